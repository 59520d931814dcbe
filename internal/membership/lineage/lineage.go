// Package lineage tells a cluster that was recovered from the cluster that it was before.
//
// A cluster keeps its id for life. Among its nodes it goes by a name, which is the id until the first
// recovery, and then the id with a suffix such as "-r1-5f3a9c0e": the number of recoveries and a random
// token. Nodes of different names never talk to each other. The package is pure.
package lineage

import (
	"fmt"
	"strings"
)

const suffixFormat = "-r%d-%08x"

// parse returns the id in a name, and the number of its recoveries.
func parse(name string) (id string, recoveries uint32) {
	i := strings.LastIndex(name, "-r")
	if i <= 0 {
		return name, 0
	}
	var token uint32
	_, err := fmt.Sscanf(name[i:], suffixFormat, &recoveries, &token)
	if err != nil || recoveries == 0 || name[i:] != fmt.Sprintf(suffixFormat, recoveries, token) {
		return name, 0
	}
	return name[:i], recoveries
}

// Split returns the cluster's id in a name and the suffix behind it, which is empty before the first recovery.
func Split(name string) (id, suffix string) {
	id, _ = parse(name)
	return id, name[len(id):]
}

// Next returns the name of a cluster after one more recovery. token is random: it keeps two survivors
// apart that were both recovered.
func Next(name string, token uint32) string {
	id, recoveries := parse(name)
	return id + fmt.Sprintf(suffixFormat, recoveries+1, token)
}

// Supersedes reports whether two names are of one cluster, and the first is of a later recovery.
func Supersedes(name, former string) bool {
	id, recoveries := parse(name)
	formerID, before := parse(former)
	return id == formerID && recoveries > before
}
