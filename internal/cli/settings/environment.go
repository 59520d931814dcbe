package settings

import (
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// notSettings match variables that begin like settings of weir and are none: those of
// the files in deploy, and those that Kubernetes gives containers for a service whose name
// begins with weir.
var notSettings = regexp.MustCompile(`^WEIR_(IMAGE|PEERS_NET)$|^WEIR_(\w+_)?(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT(_\d+_(TCP|UDP)(_(PROTO|PORT|ADDR))?)?)$`)

// An Unknown is a WEIR_ variable of the environment that no command reads.
type Unknown struct {
	Name  string
	Meant string // a guess; may be empty
}

// String says so to a person.
func (v Unknown) String() string {
	if v.Meant != "" {
		return v.Name + " in the environment is not a setting: did you mean " + v.Meant + "?"
	}
	return v.Name + " in the environment is not a setting: see weir serve --help"
}

// UnknownVariables returns the variables of an environment (as os.Environ has it) that
// look like settings of weir and are none.
func UnknownVariables(environ []string, model *kong.Node) []Unknown {
	known := []string{"WEIR_KEY", "WEIR_GOSSIP_KEYS_TEXT"}               // no flag takes a key: command lines are public
	_ = kong.Visit(model, func(n kong.Visitable, next kong.Next) error { // the visitor fails never
		if flag, ok := n.(*kong.Flag); ok {
			known = append(known, flag.Envs...)
		}
		return next(nil)
	})
	var unknown []Unknown
	for _, e := range environ {
		name, _, _ := strings.Cut(e, "=")
		if strings.HasPrefix(name, "WEIR_") && !slices.Contains(known, name) && !notSettings.MatchString(name) {
			unknown = append(unknown, Unknown{Name: name, Meant: Closest(name, known)})
		}
	}
	return unknown
}
