package active

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/state"
)

// A builder puts together what is in force: all documents that compile, and of a domain whose
// newest one does not, the last good one. One domain never holds another back.
type builder struct {
	compiler *Compiler
	budgets  map[bucket.PolicyVersion]budget // by change
	ahead    map[*state.Version]*parseResult // see parseAhead
	was      *Set
	to       *state.State
	now      *Set
	snapshot *policy.Snapshot // of now.Docs; nil before the first compilation
}

// maxEarlier is how many earlier texts of a domain are tried if its newest is no good and none
// is in force yet.
const maxEarlier = 8

// An attempt is a document that may come into force.
type attempt struct {
	doc     *document.Document
	domain  *state.Domain
	earlier []*state.Version // to try next, the newest last
}

// Build returns the set of a state at a time, in nanoseconds since the Unix epoch. It takes over
// from was what has not changed.
func (cp *Compiler) Build(was *Set, st *state.State, now int64) *Set {
	defer cp.work()()
	cp.drafts.dropPlan()
	b := &builder{compiler: cp, budgets: map[bucket.PolicyVersion]budget{}, was: was, to: st, now: &Set{State: st}}
	b.now.Emergencies, b.now.Until = running(st, now)
	if was.State.Identity == st.Identity && was.State.Naming() == st.Naming() &&
		slices.Equal(was.State.Domains, st.Domains) && slices.Equal(was.State.Rollouts, st.Rollouts) &&
		slices.Equal(was.Emergencies, b.now.Emergencies) && maps.Equal(was.State.Warm, st.Warm) { // a change of records
		*b.now = *was
		b.now.State = st
		b.finish(was.Snapshot, was.Snapshot.Hash)
		return b.now
	}
	condition.End(cp.cfg.Log, cp) // what still fails is logged again
	var changed []*attempt
	for i, d := range st.Domains {
		newest, old := d.Newest(), documentIn(was.Docs, d.Name)
		if q, held := was.quarantine(d.Name, newest.Version); held {
			b.now.Quarantined = append(b.now.Quarantined, q)
			if old != nil {
				b.now.Docs = append(b.now.Docs, old)
			}
			continue
		}
		switch {
		case newest.Text.Empty():
		case old != nil && old.Version == newest.Version:
			b.now.Docs = append(b.now.Docs, old)
		default:
			b.parseAhead(st.Domains[i:])
			if c := b.next(&attempt{domain: d, earlier: d.Texts}); c != nil {
				changed = append(changed, c)
			}
		}
	}
	b.add(changed)
	if b.snapshot == nil { // nothing is new that can be used
		b.snapshot = b.compile(b.now.Docs)
	}
	b.now.current, b.snapshot = b.snapshot, b.withRollouts(b.snapshot)
	slices.SortStableFunc(b.now.Quarantined, func(x, y Quarantined) int { return strings.Compare(x.Domain, y.Domain) })
	b.finish(b.snapshot, st.Hash())
	return b.now
}

// finish puts a snapshot in force under the version of the state. Its hash is that of the log's
// documents: nodes have one hash at one version, also while one of them holds a document back or
// ends an emergency a moment later than the others.
func (b *builder) finish(s *policy.Snapshot, hash string) {
	named := s.WithInlineSecret(b.to.InlineSecret())
	named.Version, named.Hash = b.to.Version, hash
	named.Lacking = b.now.lacking()
	b.now.Snapshot = named
}

// documentIn returns the document of a domain, nil if there is none.
func documentIn(docs []*document.Document, domain string) *document.Document {
	if i, there := slices.BinarySearchFunc(docs, domain, byDomain); there {
		return docs[i]
	}
	return nil
}

func byDomain(d *document.Document, domain string) int { return strings.Compare(d.Domain, domain) }

// next returns the attempt with the newest of its texts that can be parsed, nil if there is
// none. If the domain's newest text cannot, it is quarantined.
func (b *builder) next(c *attempt) *attempt {
	for len(c.earlier) > 0 {
		text := c.earlier[len(c.earlier)-1]
		c.earlier = c.earlier[:len(c.earlier)-1]
		if text.Text.Empty() {
			return nil
		}
		doc, err := b.parsed(c.domain.Name, text)
		if err == nil {
			c.doc = doc
			return c
		}
		if c = b.quarantine(c, text.Version, err); c == nil || c.doc != nil {
			return c
		}
	}
	return nil
}

// errNotAdmitted wraps the errors of Config.Admit.
var errNotAdmitted = errors.New("not admitted")

// parsed returns a text of a domain as a document, if it is admitted and fits the budget of its change.
func (b *builder) parsed(domain string, v *state.Version) (*document.Document, error) {
	if admit := b.compiler.cfg.Admit; admit != nil {
		if err := admit(v.Version); err != nil {
			return nil, fmt.Errorf("%w: %w", errNotAdmitted, err)
		}
	}
	r := b.ahead[v]
	if r == nil {
		r = new(parseResult)
		r.doc, r.err = b.compiler.parsed(domain, v)
	}
	doc, err := r.doc, r.err
	if err != nil {
		return nil, err
	}
	spent := b.budgets[v.Version]
	if err := spent.spend(doc); err != nil {
		return nil, err
	}
	b.budgets[v.Version] = spent
	return doc, nil
}

// quarantine notes that a text of a domain cannot come into force, and returns what is tried
// in its place: the document in force, an earlier text, or nil.
func (b *builder) quarantine(c *attempt, version bucket.PolicyVersion, err error) *attempt {
	newest := c.domain.Newest().Version
	if version == newest {
		b.now.Quarantined = append(b.now.Quarantined, Quarantined{Domain: c.domain.Name, Version: version, Reason: reasonOf(err)})
		if old := documentIn(b.was.Docs, c.domain.Name); old != nil {
			return &attempt{domain: c.domain, doc: old}
		}
	}
	if len(c.domain.Texts)-len(c.earlier) > maxEarlier && !errors.Is(err, errNotAdmitted) { // such a text costs no time
		return nil
	}
	return &attempt{domain: c.domain, earlier: c.earlier}
}

// add puts documents in force that compile together with those that are. If they do not, it
// bisects them to find the ones that fail.
func (b *builder) add(changed []*attempt) {
	if len(changed) == 0 {
		return
	}
	docs := slices.Clone(b.now.Docs)
	for _, c := range changed {
		i, _ := slices.BinarySearchFunc(docs, c.domain.Name, byDomain)
		docs = slices.Insert(docs, i, c.doc)
	}
	snapshot, err := b.laid(docs)
	switch {
	case err == nil:
		b.now.Docs, b.snapshot = docs, snapshot
	case len(changed) > 1:
		b.add(changed[:len(changed)/2])
		b.add(changed[len(changed)/2:])
	default:
		c := b.quarantine(changed[0], changed[0].doc.Version, err)
		if c != nil && c.doc == nil {
			c = b.next(c)
		}
		if c != nil {
			b.add([]*attempt{c})
		}
	}
}

// compile compiles documents that were in force together before, or none at all.
func (b *builder) compile(docs []*document.Document) *policy.Snapshot {
	snapshot, err := b.laid(docs)
	if err != nil {
		b.compiler.cfg.Log.Error("policies that were active do not compile again: they stay as they were", "err", err,
			condition.Until(b.compiler))
		return b.was.current
	}
	return snapshot
}

// laid compiles documents with the emergencies on top of them, or without these if they do not
// compile together.
func (b *builder) laid(docs []*document.Document) (*policy.Snapshot, error) {
	compile := func(docs []*document.Document) (*policy.Snapshot, error) {
		snapshot, _, err := b.compiler.guarded(docs, func() (*policy.Snapshot, []string, error) {
			return policy.CompileNamed(b.was.Snapshot, docs, b.to.Version, b.to.Identity.Secret, b.to.Naming(), b.to.Warm)
		})
		return snapshot, err
	}
	if len(b.now.Emergencies) == 0 {
		return compile(docs)
	}
	all, err := overlay(docs, b.now.Emergencies)
	if err == nil {
		var snapshot *policy.Snapshot
		if snapshot, err = compile(all); err == nil {
			return snapshot, nil
		}
	}
	snapshot, alone := compile(docs)
	if alone == nil {
		b.compiler.cfg.Log.Error("emergencies cannot be activated with these policies", "policy_version", b.to.Version, "err", err,
			condition.Until(b.compiler))
	}
	return snapshot, alone
}

// reasonOf returns the first line of an error, which omits the stack trace of a panic.
func reasonOf(err error) string {
	if problems, ok := errors.AsType[document.Problems](err); ok && len(problems) > 0 {
		return problems[0].String()
	}
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}
