package policy

import (
	"cmp"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/policy/document"
)

// An Explanation says all that decides what a request meets, in the words of the API. It is
// made of what [Snapshot.Choose] reads and did; its verdict is added by who asks buckets.
type Explanation struct {
	PolicyVersion bucket.PolicyVersion `json:"policy_version"`
	At            time.Time            `json:"at"`
	Reason        string               `json:"reason"`       // "blocked", "exempt", "no_policy", or "ok" where limits decide and have room
	By            string               `json:"by,omitempty"` // if a list or a client's record decides
	Problem       string               `json:"problem,omitempty"`
	Derived       map[string]string    `json:"derived"` // attributes that no request can send
	Ignored       []string             `json:"ignored"` // attributes that were sent and change nothing
	Client        *ClientFacts         `json:"client"`  // the client's record, null for none
	Lists         []ListFact           `json:"lists"`   // lists that hold something of the request
	Groups        []GroupFacts         `json:"groups"`
	Charges       []ChargeFacts        `json:"charges"`
}

// ClientFacts are what is known of a client.
type ClientFacts struct {
	ID     string            `json:"id"`
	Tier   string            `json:"tier,omitempty"`
	Access string            `json:"access"`
	Labels map[string]string `json:"labels,omitempty"`
	Limits ClientLimits      `json:"limits,omitempty"`
}

// A ListFact is a value of a request that is in a list.
type ListFact struct {
	List   string `json:"list"`
	Value  string `json:"value"`
	Action string `json:"action"`
}

// GroupFacts are what became of the policies of a group.
type GroupFacts struct {
	Domain   string     `json:"domain"`
	Group    string     `json:"group"`
	Policies []Standing `json:"policies"` // who wins over whom first, those off last
}

// A Standing is what became of one policy of a group.
type Standing struct {
	Policy  string            `json:"policy"`
	Outcome string            `json:"outcome"`
	Why     string            `json:"why"`
	Labels  map[string]string `json:"labels,omitempty"`
}

// ChargeFacts are a limit that the request is counted against.
type ChargeFacts struct {
	Policy    string            `json:"policy"`
	LimitName string            `json:"limit_name"`
	Mode      string            `json:"mode"`
	Key       map[string]string `json:"key"`
	Cost      int64             `json:"cost"`
	Partition int               `json:"partition"`
	Owner     string            `json:"owner,omitempty"` // set by a node
	Global    bool              `json:"global,omitempty"`

	// Of an adaptive limit:
	Signal   string        `json:"signal,omitempty"`
	SignalID bucket.Signal `json:"-"`
	Factor   float64       `json:"factor,omitempty"` // set by a node, for the present only
}

// A trace is what a choice asked records for.
type trace struct {
	read  map[string]bool
	lists []ListFact
}

func (t *trace) list(list, value, action string) {
	if f := (ListFact{list, value, action}); !slices.Contains(t.lists, f) {
		t.lists = append(t.lists, f)
	}
}

var accessNames = [...]string{NoAccess: "none", Allow: "allow", Block: "block"}

// String returns the word that records use.
func (a Access) String() string { return accessNames[a] }

// ExplainRequest says what a request of some hits meets, and why. It is for people: it walks
// all policies and allocates.
func (s *Snapshot) ExplainRequest(f Facts, domain string, attributes []Attribute, hits int64) *Explanation {
	e := &Explanation{PolicyVersion: s.Version, At: time.Unix(0, f.Date()).UTC(), Reason: "ok", Derived: map[string]string{}, Ignored: []string{}, Lists: []ListFact{}, Groups: []GroupFacts{}, Charges: []ChargeFacts{}}
	c := Choice{scratch: choiceScratch{trace: &trace{read: map[string]bool{}}}}
	s.Choose(f, domain, attributes, &c)
	switch {
	case c.Access == Block:
		e.Reason = "blocked"
	case c.Access == Allow || c.Exempt && !slices.ContainsFunc(c.Winners, func(w Winner) bool { return !w.Shadow }):
		e.Reason = "exempt"
	case !slices.ContainsFunc(c.Winners, func(w Winner) bool { return !w.Shadow }):
		e.Reason = "no_policy"
	}
	e.By = c.By
	if c.AmbiguousBill {
		e.Problem = string(urlpath.OtherBill)
	}
	if len(c.Trials) > 0 {
		e.PolicyVersion = c.Trials[0].Deciding()
	}
	sc := &c.scratch
	sc.ask(f, domain, attributes)
	sc.access(s, s.domains[domain])
	e.client(sc, s.domains[domain].clientAttribute())
	for _, contest := range s.explain(&c, domain) {
		g := GroupFacts{Domain: contest.Domain, Group: contest.Group}
		for _, p := range contest.Contenders {
			g.Policies = append(g.Policies, e.standing(p))
		}
		e.Groups = append(e.Groups, g)
	}
	for i := range c.Winners {
		e.charge(&c.Winners[i], sc, hits)
	}
	e.attributes(s, sc)
	e.Lists = append(e.Lists, sc.trace.lists...)
	return e
}

// standing tells what became of a policy. No policy applies if a list or a client's record decides.
func (e *Explanation) standing(c Contender) Standing {
	if e.By != "" && c.Outcome <= Reported {
		c.Outcome, c.Why = Loses, "it matches, but the request is "+e.Reason+" by "+e.By
	}
	s := Standing{Policy: c.Policy.Name, Outcome: c.Outcome.String(), Why: c.Why}
	for _, l := range c.Policy.spec.Labels {
		if s.Labels == nil {
			s.Labels = map[string]string{}
		}
		s.Labels[l.Name] = l.Value
	}
	return s
}

// client tells the client's record.
func (e *Explanation) client(sc *choiceScratch, attribute string) {
	c := sc.client
	if c == nil || c.former {
		return
	}
	e.Client = &ClientFacts{ID: sc.sent(attribute), Tier: c.tier, Access: NoAccess.String(), Limits: c.limits, Labels: map[string]string{}}
	if c.until == 0 || sc.facts.Date() < c.until {
		e.Client.Access = c.access.String()
	}
	for _, l := range c.labels {
		e.Client.Labels[l.Key] = l.Value
	}
}

// charge tells the limits of a winner.
func (e *Explanation) charge(w *Winner, sc *choiceScratch, hits int64) {
	mode := document.Enforce
	if w.Shadow {
		mode = document.Shadow
	}
	key := map[string]string{}
	for i := range w.Policy.spec.Key {
		k := &w.Policy.spec.Key[i]
		key[k.Attribute] = k.SpellSource(sc.Value(k.Source()))
		if k.Source() == httpattr.NamePath && w.reading > 0 {
			key[k.Attribute] = k.SpellSource(w.pathOf(sc.attributes))
		}
	}
	for i := range w.Limits {
		l := &w.Limits[i]
		cost, err := l.Hits(max(hits, 1), sc.attributes)
		if err == nil && hits <= 1 && !w.Shadow && l.Unpriced(sc.attributes) {
			err = l.UnpricedError()
		}
		if err != nil {
			e.Problem = err.Error()
		}
		c := ChargeFacts{Policy: w.Policy.Name, LimitName: l.Name, Mode: mode.String(), Key: key, Cost: cost, Partition: w.Hash.Partition()}
		c.Global = l.Rule.Global
		if set := w.Policy.spec.Adapt; set != nil {
			c.Signal, c.SignalID = set.Signal, l.Rule.Signal
		}
		e.Charges = append(e.Charges, c)
	}
}

// attributes tells which attributes the request could not have sent, and which change nothing.
func (e *Explanation) attributes(s *Snapshot, sc *choiceScratch) {
	read := sc.trace.read
	for _, d := range s.documents(sc.domain) {
		if d == nil {
			continue
		}
		read[d.clientAttribute()] = true
		for _, name := range d.names {
			read[name] = true
		}
		for i := range d.policies {
			for j := range d.policies[i].Limits {
				cost := d.policies[i].Limits[j].Cost
				read[cost.Attribute] = true
				for _, w := range *cmp.Or(cost.Weights, new(document.Weights)) {
					read[w.Attribute] = true
				}
			}
		}
	}
	for name := range read {
		if name != document.DomainAttribute && sc.hasSource(name) && sc.derive(name) != "" {
			e.Derived[name] = sc.derive(name)
		}
	}
	if read[httpattr.NamePath] {
		read[urlpath.RawAttribute] = true
	}
	read[credential.Attribute], read[reserved.DryRun] = true, true
	if sc.agent.read {
		read[httpattr.NameUserAgent] = true
	}
	if sc.placed || sc.agent.compared {
		read[document.ClientIP] = true
	}
	for _, a := range sc.attributes {
		if sc.hasSource(a.Key) || !read[a.Key] {
			e.Ignored = append(e.Ignored, a.Key)
		}
	}
}
