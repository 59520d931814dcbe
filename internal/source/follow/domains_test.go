package follow

import (
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// rollbackRounds is the 30 s within which the files of the running nodes are active.
const rollbackRounds = 60

// A release has the rate of each domain in a node's files.
type release map[string]int

func (r release) files() (all []document.Source) {
	for domain, rate := range r {
		all = append(all, document.Source{Name: domain + ".yaml", Text: []byte(doc(domain, rate))})
	}
	return all
}

// newStatelessWorld returns n stateless nodes whose domain shop is active at rate 1.
func newStatelessWorld(t *testing.T, n int) *world {
	w := &world{t: t, st: state.New()}
	w.st.Identity.Cluster = "c1"
	w.deploy(n, release{"shop": 1})
	w.want(1, "shop=1")
	return w
}

// deploy adds n stateless nodes whose policies are a text, as those of embedded nodes are.
func (w *world) deploy(n int, r release) (added []*member) {
	for range n {
		files, err := OpenStateless("policies", r.files())
		w.must(err)
		added = append(added, w.join(files))
	}
	return added
}

func (w *world) join(files *Stateless) *member {
	m := new(member)
	w.started++
	m.Follower = New(Config{
		NodeID: fmt.Sprint("s", w.started), Stateless: files, Store: w, Members: w, Logger: slog.New(slog.NewTextHandler(&m.log, nil)),
	})
	w.nodes = append(w.nodes, m)
	return m
}

func (w *world) leave(gone ...*member) {
	w.nodes = slices.DeleteFunc(slices.Clone(w.nodes), func(m *member) bool { return slices.Contains(gone, m) })
}

// kill leaves members in the table.
func (w *world) kill(gone ...*member) {
	for _, m := range gone {
		m.away, m.dead = errAway, true
	}
}

func (w *world) wantAfter(rounds int, rates string) {
	w.t.Helper()
	if w.rounds(rounds); w.rates() != rates {
		w.t.Fatalf("after %d rounds the log has %q, want %q", rounds, w.rates(), rates)
	}
}

func TestAnAbortedReleaseIsUndone(t *testing.T) {
	for name, end := range map[string]func(*world, ...*member){"stopped": (*world).leave, "killed": (*world).kill} {
		t.Run(name, func(t *testing.T) {
			w := newStatelessWorld(t, 2)
			w.byHand(doc("manual", 9))
			added := w.deploy(3, release{"shop": 7, "extra": 1})
			w.wantAfter(rollbackRounds, "extra=1 manual=9 shop=7")
			end(w, added...)
			w.wantAfter(rollbackRounds, "manual=9 shop=1")
		})
	}
}

func TestAnAbortedReleaseRestoresAManualDocument(t *testing.T) {
	w := newStatelessWorld(t, 2)
	w.byHand(doc("manual", 9))
	for range 2 {
		canary := w.deploy(1, release{"shop": 1, "manual": 8})
		w.wantAfter(2, "manual=8 shop=1")
		w.leave(canary...)
		w.wantAfter(rollbackRounds, "manual=9 shop=1")
		w.must(w.nodes[0].Check(t.Context(), []string{"manual"}))
	}
}

func TestARolloutHoldsUpOnlyItsOwnDomain(t *testing.T) {
	w := newStatelessWorld(t, 1)
	w.byHand(doc("manual", 9))
	_, err := w.apply(policystore.Change{
		Origin: policystore.Origin{Actor: "ann"}, Documents: []state.Document{{Text: doc("manual", 7)}},
		Rollout: &weirv1.RolloutTerms{Stages: []uint32{25, 100}},
	})
	w.must(err)
	w.deploy(2, release{"shop": 2, "manual": 8, "store": 1})
	w.wantAfter(4, "manual=9 shop=2 store=1")
	w.logged(1, "the cluster refuses", 1)
}

func TestAMemberLosesItsSayOnceAnotherHasItsAddress(t *testing.T) {
	w := newStatelessWorld(t, 1)
	crashed := w.deploy(2, release{"shop": 1})
	w.rounds(1)
	w.kill(crashed...)
	for _, m := range append(crashed, w.deploy(1, release{"shop": 2})...) {
		m.addr = "10.0.0.2:7071"
	}
	w.deploy(1, release{"shop": 2})
	w.wantAfter(2, "shop=2")
}

func TestANodeWaitsUntilItsNewDomainIsActive(t *testing.T) {
	w := newStatelessWorld(t, 3)
	canary := w.deploy(1, release{"shop": 2, "store": 1})[0]
	if canary.Awaited() == nil {
		t.Error("the node would return verdicts before its domain has policies")
	}
	w.wantAfter(1, "shop=1 store=1")
	w.must(canary.Awaited())
	w.rounds(patienceRounds)
	w.logged(3, "most nodes that have the domain shop", 1)
	w.metrics(3, 0, 1, 0)
	w.logged(0, "are not active", 0) // the others lack only a domain that is not theirs
	w.logged(0, "no domain in common", 0)
	w.metrics(0, 0, 0, 0)
}

func TestANodeDoesNotWaitForADomainThatItCannotAdd(t *testing.T) {
	for name, c := range map[string]struct {
		cause  func(*world)
		rounds int
	}{
		"the cluster refuses it":  {func(w *world) { w.refuse = errInvalid }, 1},
		"the log takes no change": {func(w *world) { w.refuse = errAway }, patienceRounds},
	} {
		t.Run(name, func(t *testing.T) {
			w := newStatelessWorld(t, 2)
			c.cause(w)
			canary := w.deploy(1, release{"shop": 1, "store": 1})[0]
			w.wantAfter(c.rounds, "shop=1")
			w.must(canary.Awaited())
		})
	}
}

func TestWithoutAMajorityARunningNodeHasTheActiveDocument(t *testing.T) {
	w := newStatelessWorld(t, 1)
	first := w.nodes[0]
	w.deploy(1, release{"shop": 2})
	w.want(1, "shop=1")
	w.deploy(1, release{"shop": 3})
	w.want(1, "shop=1")
	w.leave(first)
	w.want(2, "shop=2")
}

func TestASlowMemberCountsAgainstAChange(t *testing.T) {
	w := newStatelessWorld(t, 2)
	slow := w.deploy(1, release{"shop": 1, "blog": 1})[0]
	w.want(2, "blog=1 shop=1")
	slow.away = errAway
	w.deploy(3, release{"shop": 2, "store": 1})
	w.wantAfter(4*rollbackRounds, "blog=1 shop=1 store=1")
	w.kill(slow)
	w.wantAfter(goneRounds-1, "blog=1 shop=1 store=1")
	w.wantAfter(rollbackRounds-goneRounds, "shop=2 store=1")
}

func TestMembersWithOtherDomainsSeldomPoll(t *testing.T) {
	w := newStatelessWorld(t, 2)
	w.deploy(2, release{"blog": 1})
	w.want(2, "blog=1 shop=1")
	w.polls = 0
	w.rounds(160)
	if w.polls > 40 {
		t.Errorf("four nodes polled %d times in 80 s, want each at most every 8 s", w.polls)
	}
	w.logged(0, "no domain in common", 1)
	w.leave(w.nodes[2:]...)
	if w.want(3, "shop=1"); w.nodes[0].view.Load().isMixed {
		t.Error("the note outlasts the other service's nodes")
	}
}

func TestADomainOutlastsAFileThatIsBrieflyGone(t *testing.T) {
	w := newStatelessWorld(t, 2)
	w.nodes = append(w.nodes, &member{dir: t.TempDir()})
	w.write(2, "shop.yaml", doc("shop", 1))
	w.write(2, "blog.yaml", doc("blog", 1))
	dir := w.nodes[2].dir
	files, err := OpenStateless(dir, nil)
	w.must(err)
	w.nodes = w.nodes[:2]
	w.join(files).dir = dir
	w.want(2, "blog=1 shop=1")

	w.remove(2, "blog.yaml")
	w.rounds(emptyRounds - 2)
	w.write(2, "blog.yaml", doc("blog", 1))
	w.want(2, "blog=1 shop=1")
	w.write(2, "blog.yaml", "error: not found\n") // as after a failed download
	w.want(2, "blog=1 shop=1")
	w.remove(2, "blog.yaml")
	w.want(3, "shop=1")
}

// Whatever came before, each domain of a running node has policies. They are those of the majority if there is one, and
// otherwise those of a running node. No other domain has policies.
func TestPoliciesDependOnlyOnTheRunningNodes(t *testing.T) {
	for seed := range uint64(slow.Size(3, 100)) {
		r := rand.New(rand.NewPCG(seed, 2))
		w := newStatelessWorld(t, 1)
		running := map[*member]release{w.nodes[0]: {"shop": 1}}
		for range 12 {
			if m := w.nodes[r.IntN(len(w.nodes))]; r.IntN(2) == 0 && len(running) > 1 {
				[]func(...*member){w.leave, w.kill}[r.IntN(2)](m)
				delete(running, m)
			} else {
				files := release{[]string{"shop", "blog"}[r.IntN(2)]: 1 + r.IntN(3), []string{"shop", "api"}[r.IntN(2)]: 1 + r.IntN(2)}
				running[w.deploy(1, files)[0]] = files
			}
			w.rounds(r.IntN(goneRounds + 10))
		}
		w.rounds(rollbackRounds)
		rates := w.rates()
		for _, domain := range []string{"api", "blog", "shop"} {
			holders, votes := 0, map[int]int{}
			for _, files := range running {
				if rate := files[domain]; rate > 0 {
					holders++
					votes[rate]++
				}
			}
			var active int
			_, after, _ := strings.Cut(rates, domain+"=")
			_, _ = fmt.Sscan(after, &active) // it stays 0 without the domain
			lacksMajority := slices.ContainsFunc(slices.Collect(maps.Values(votes)), func(n int) bool { return 2*n > holders && votes[active] != n })
			if (active != 0 || holders != 0) && (votes[active] == 0 || lacksMajority) {
				t.Errorf("seed %d: the log has %q, and the running nodes have these rates of %s: %v", seed, rates, domain, votes)
			}
		}
		w.want(int(w.st.Version), rates)
	}
}

// Members of different releases compare these digests.
func TestDigestOfADomain(t *testing.T) {
	if got, want := digestOf("abc"), "ba7816bf8f01cfea"; got != want {
		t.Errorf("digestOf = %s, want %s", got, want)
	}
}
