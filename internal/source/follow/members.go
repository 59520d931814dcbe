package follow

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/policystore/state"
)

// Topic names the questions that [Follower.Answer] answers.
const Topic = "policy-files"

var filesTopic = fanout.LegacyTopic(Topic, fanout.JSON[[]string](), fanout.JSON[answer]())

const (
	askTimeout = 5 * time.Second
	// briefTimeout is for domains that files did not write: a member that hangs must not hold up their rollback.
	briefTimeout = 500 * time.Millisecond
	maxAsked     = 1000 // domains in one question
)

// An answer is what a node says of its files. The question is a list of domains, which may be empty.
type answer struct {
	Path     string               `json:"path,omitempty"`     // of the files; "" = the node follows none
	Digest   string               `json:"digest,omitempty"`   // of their documents; "" = they are invalid or changing
	Version  bucket.PolicyVersion `json:"version"`            // the newest in its log
	Followed string               `json:"followed,omitempty"` // the first domain of the question that it follows
	// Domains has a digest for each domain in the last valid files of a stateless node.
	Domains map[string]string `json:"domains,omitempty"`
}

// Answer answers a question of another Follower.
func (f *Follower) Answer(ctx context.Context, question []byte) ([]byte, error) {
	return filesTopic.Serve(ctx, question, func(_ context.Context, domains []string) (answer, error) {
		return f.answer(domains), nil
	})
}

func (f *Follower) answer(domains []string) answer {
	st := f.cfg.Store.State()
	a := answer{Version: st.Version}
	if !f.cfg.Follow {
		return a
	}
	v := f.view.Load()
	a.Path, a.Digest = f.cfg.Path, v.offered
	if f.cfg.Stateless != nil {
		a.Domains = v.good.digests
	}
	for _, domain := range domains {
		_, listed := v.good.docs[domain]
		d := st.Domain(domain)
		if listed || (fromFiles(d, v.equal) && !has(st, new(f.withoutFiles(d)))) {
			a.Followed = domain
			break
		}
	}
	return a
}

// ask returns the answers of the members by id, and the members that gave none. A member that does not serve the topic
// yet counts as following no files.
func (f *Follower) ask(ctx context.Context, domains []string) (answers map[string]answer, silent []string) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	got, _ := filesTopic.Gather(ctx, f.asker, domains) // strings always have JSON
	for id := range got.Unsupported {
		got.Of[id] = answer{}
	}
	clear(got.Unsupported)
	return got.Of, got.Missing()
}

// lags reports whether a member has a newer log than st. A difference to st may then lack a domain.
func lags(st *state.State, answers map[string]answer) bool {
	for _, a := range answers {
		if a.Version > st.Version {
			return true
		}
	}
	return false
}

// Check returns an error that says why and what to do, if this node or a member that answers follows one of
// the domains.
func (f *Follower) Check(ctx context.Context, domains []string) error {
	if a := f.answer(domains); a.Followed != "" {
		return a.refusal(f.cfg.NodeID)
	}
	st, timeout := f.cfg.Store.State(), briefTimeout
	if slices.ContainsFunc(domains, func(domain string) bool { return fromFiles(st.Domain(domain), nil) }) {
		timeout = askTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for part := range slices.Chunk(domains, maxAsked) {
		answers, _ := f.ask(ctx, part)
		for _, id := range slices.Sorted(maps.Keys(answers)) {
			if a := answers[id]; a.Followed != "" {
				return a.refusal(id)
			}
		}
	}
	return nil
}

func (a answer) refusal(id string) error {
	return fmt.Errorf("domain %s follows the files at %s of node %s (policies_follow), so it refuses changes by hand: "+
		"change the files; for relief at once, use weir policy emergency", a.Followed, a.Path, id)
}

// A tally is what the members that follow files have: by id, a digest or why there is none.
type tally map[string]string

// Why a tally has no digest for a member.
const (
	invalidOrChanging = "invalid or changing"
	noResponse        = "no response"
)

// count makes a tally. A silent member counts as following other files, unless its last answer was that it follows
// none. idle has those members, and count keeps it up to date.
func count(answers map[string]answer, silent []string, idle map[string]bool) tally {
	t := tally{}
	maps.DeleteFunc(idle, func(id string, _ bool) bool { return !slices.Contains(silent, id) })
	for id, a := range answers {
		switch {
		case a.Path == "":
			idle[id] = true
		case a.Digest == "":
			t[id] = invalidOrChanging
		default:
			t[id] = a.Digest
		}
	}
	for _, id := range silent {
		if !idle[id] {
			t[id] = noResponse
		}
	}
	return t
}

// holders returns the members that have a digest, sorted.
func (t tally) holders(digest string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t)), func(id string) bool { return t[id] != digest })
}

// agreesOn reports whether more than half have a digest. Two digests cannot both have that.
func (t tally) agreesOn(digest string) bool { return 2*len(t.holders(digest)) > len(t) }

// reason returns the reason of a change to the files with a digest.
func (t tally) reason(digest string) string {
	return fmt.Sprintf("files %s, at %d of %d nodes that follow", digest, len(t.holders(digest)), len(t))
}

// disagreement says why files without a majority are not proposed.
func (t tally) disagreement() string {
	return "most nodes that follow files must have the same ones: " + t.String()
}

func (t tally) String() string {
	var all []string
	for _, id := range slices.Sorted(maps.Keys(t)) {
		all = append(all, id+": "+t[id])
	}
	return strings.Join(all, ", ")
}
