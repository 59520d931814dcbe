package state

import (
	"maps"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// maxWarm is how many domains can be declared warm one by one. Declaring all warm makes room again.
const maxWarm = 10_000

// checkWarm returns the refusal of a change that ends a cold state.
func (st *State) checkWarm(o *Origin, c *weirv1.Warm) Result {
	switch _, again := st.Warm[c.GetDomain()]; {
	case len(c.GetDomain()) > maxDomain:
		return st.Refuse(ErrInvalid, "a domain has 1 to %d bytes, not %d", maxDomain, len(c.GetDomain()))
	case c.GetDomain() != "" && !again && len(st.Warm) >= maxWarm:
		return st.Refuse(ErrInvalid, "%d domains were declared warm one by one: end the cold state of all", maxWarm)
	}
	return st.check(o, false, nil)
}

// warm ends the cold state of a domain or of all.
func (st *State) warm(o Origin, c *weirv1.Warm) Result {
	if made, again := st.Made(o.ID); again {
		return made
	}
	if refused := st.checkWarm(&o, c); refused.Err() != nil {
		return refused
	}
	domain := c.GetDomain()
	since := max(st.Warm[domain], o.Time)
	next := policy.Warm{}
	maps.Copy(next, st.Warm)
	r := &Revision{Kind: weirv1.ChangeKind_CHANGE_KIND_WARM}
	if domain != "" {
		r.Domains, o.Plan = []string{domain}, []string{"end the cold state of domain " + domain}
	} else {
		maps.DeleteFunc(next, func(_ string, own int64) bool { return own <= since })
		o.Plan = []string{"end the cold state of all domains"}
		for _, d := range st.Domains {
			if !d.Newest().Text.Empty() {
				r.Domains = append(r.Domains, d.Name)
			}
		}
	}
	next[domain], st.Warm = since, next
	st.record(&o, r)
	return st.result()
}

// addWarm adds a snapshot's record of when a domain was declared warm.
func (st *State) addWarm(payload []byte) error {
	var w weirv1.Warm
	if err := proto.Unmarshal(payload, &w); err != nil {
		return err
	}
	if st.Warm == nil {
		st.Warm = policy.Warm{}
	}
	st.Warm[w.GetDomain()] = w.GetTimeNanos()
	return nil
}
