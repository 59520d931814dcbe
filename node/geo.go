package node

import (
	"context"
	"slices"
	"strings"
	"time"
)

const (
	geoTopic   = "geo"                  // asks for the geographic databases of a node
	geoTimeout = 250 * time.Millisecond // a warning must not hold up a rollback while a member is away
)

func (n *Node) answerGeo(context.Context, []byte) ([]byte, error) {
	return []byte(strings.Join(n.cfg.GeoDB, ",")), nil
}

// withoutGeo returns the sorted ids of the members that answer and have no geographic database.
func (n *Node) withoutGeo(ctx context.Context) (ids []string) {
	ctx, cancel := context.WithTimeout(ctx, geoTimeout)
	defer cancel()
	answers, _ := n.cluster.Gather(ctx, geoTopic, nil)
	for id, files := range answers {
		if len(files) == 0 {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}
