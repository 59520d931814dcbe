//go:build slow

package compat

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Three nodes of the last release are replaced one by one under load, in the order of upgradeSteps. No
// check fails, every count is exact, and each node takes a change after each step. The load is metered and its ledger is exact
// too, and a reservation and a report that one binary took count once at the other. The same holds for grants and for
// reservations that are cancelled by their ids.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	forLastRelease(t, func(t *testing.T, r release) { roll(t, r, false) })
}

// The same holds with TLS, gossip keys, auth and a data key. After each step the gossip key is rotated, and all nodes
// honour new API keys. In the end every node has one audit chain, which both binaries accept.
func TestSecuredRollingUpgrade(t *testing.T) {
	t.Parallel()
	forLastRelease(t, func(t *testing.T, r release) { roll(t, r, true) })
}

// An upgradeStep restarts a node with this tree or with the last release.
type upgradeStep struct {
	node     int
	upgraded bool
}

func (s upgradeStep) binary(old, present string) string {
	if s.upgraded {
		return present
	}
	return old
}

// upgradeSteps upgrade three nodes. The last old node returns once with its release, and an upgraded one goes back once.
var upgradeSteps = []upgradeStep{{0, true}, {1, true}, {2, false}, {0, false}, {2, true}, {0, true}}

func roll(t *testing.T, r release, secured bool) {
	old, present := r.binary(t), thisTree.binary(t)
	dir := volume.InMemory(t)
	nodes := newCluster(t, dir, 3, "--snapshot", "file:"+filepath.Join(dir, coldFolder))
	if secured {
		secure(t, old, dir, nodes)
	}
	start(old, nodes...)
	if secured {
		nodes[0].bootstrap()
	}
	nodes[0].apply(change{Domain: "llm", Text: budgets})
	nodes[0].apply(change{Domain: "api", Text: plans})
	nodes[0].apply(change{Domain: "windows", Text: windows})
	nodes[0].apply(change{Domain: "shop", Text: slowQuota + "    meter: true\n"})
	settle(t, nodes)
	l := startLoad(t, nodes)
	_, audited := auditLog(t, nodes[0].Dir)

	changes := 0
	for _, step := range upgradeSteps {
		p, prefix := nodes[step.node], fmt.Sprint("client-", changes)
		finishWindows, finishTopUp, finishCalls := beginWindows(p, prefix), beginTopUp(p, nodes, old, prefix), beginCalls(p, nodes, prefix)
		process.Stop(syscall.SIGTERM, p)
		start(step.binary(old, present), p)
		for _, through := range nodes {
			changes++
			through.apply(change{Domain: "search", Text: document("search", fmt.Sprint(changes, "/1s"))})
		}
		settle(t, nodes)
		l.await(200)
		finishCalls()
		finishTopUp()
		finishWindows()
		if secured {
			changeKeys(t, p, nodes, fmt.Sprint("service-", changes))
		}
		awaitStatisticsOfAll(t, nodes)
	}
	awaitUpgraded(t, nodes)

	l.stop()
	for _, p := range nodes {
		poll.Eventually(t, "exact counts at "+p.ID, func() error { return l.countedBy(p) })
		poll.Eventually(t, "an exact ledger at "+p.ID, func() error { return l.bookedBy(p) })
		got, err := p.admin().GetPolicies(t.Context(), &weirv1.GetPoliciesRequest{Domain: "search"})
		must(t, err)
		if want := document("search", fmt.Sprint(changes, "/1s")); got.GetDocuments()[0].GetText() != want {
			t.Errorf("%s has %v, want the last change", p.ID, got)
		}
		p.caller.awaitAuditChain(t, old, p.GRPC, p.Dir, audited)
		p.caller.awaitAuditChain(t, present, p.GRPC, p.Dir, audited)
	}
	t.Logf("%d checks, %d of them degraded", l.checks.Load(), l.degraded.Load())
}

// beginCalls makes a reservation and a report with an idempotency key through a node, for several clients so that
// every node owns some. The function that it returns repeats the reports and settles through all nodes, and checks
// that each call has counted once.
func beginCalls(p *server, nodes []*server, prefix string) (finish func()) {
	report := func(client string) *weirv1.CheckRequest {
		r := spending(client, 7)
		r.Report, r.IdempotencyKey = true, "job-1"
		return r
	}
	reservations := map[string][]byte{}
	for i := 0; len(reservations) < 8; i++ {
		client := fmt.Sprint(prefix, "-", i)
		// A stalled machine may have a reservation decided without the owner, which has other guarantees.
		if v := p.reserve(client, 300); !v.GetDegraded() {
			reservations[client] = v.GetReservation()
			p.check(report(client))
		}
	}
	return func() {
		for client, reservation := range reservations {
			p.settle(reservation, 100, false)
			for _, through := range nodes {
				through.settle(reservation, 100, true)
				through.check(report(client))
			}
			poll.Eventually(p.t, "each call to count once", func() error { return p.hasUsed(client, 107) })
		}
	}
}

// changeKeys rotates the gossip key and makes a principal through one node, and checks that all nodes follow.
func changeKeys(t *testing.T, through *server, nodes []*server, principal string) {
	poll.Eventually(t, "a new gossip key", func() error {
		rotated, err := through.admin().RotateGossipKeys(t.Context(), &weirv1.RotateGossipKeysRequest{})
		if err == nil && len(rotated.GetNodeIds()) != len(nodes) {
			err = fmt.Errorf("only %v have it", rotated.GetNodeIds())
		}
		return err
	})
	keys := through.issueKeys(principal)
	for _, p := range nodes {
		keys.awaitAt(t, *p.caller, p.GRPC)
	}
}

// awaitStatisticsOfAll waits until every node gets the statistics, top keys and violations of all members.
func awaitStatisticsOfAll(t *testing.T, nodes []*server) {
	for _, p := range nodes {
		for _, call := range []string{"GetStats", "GetTopKeys", "ListViolations"} {
			poll.Eventually(t, call+" at "+p.ID, func() error {
				got, err := question{Service: "Watch", Call: call, Request: `{"domain": "shop"}`}.ask(t, p.conn)
				if err != nil {
					return err
				}
				return lacks(call, got, map[string]any{"nodes": []any{"n1", "n2", "n3"}})
			})
		}
	}
}

// slowQuota gives each user a quota of which nothing comes back during a test.
const (
	quota     = 10_000
	slowQuota = `domain: shop
policies:
  - name: users
    key: [user]
    limits: [{name: quota, algorithm: token_bucket, rate: 10000/366d, burst: 10000}, {name: window, algorithm: sliding_window, rate: 10000/366d}]
`
)

// settle waits until all nodes have the same policies and a share of the partitions, and no partition moves or
// lacks its replica.
func settle(t *testing.T, nodes []*server) {
	t.Helper()
	poll.Within(t, 2*time.Minute, "the cluster to settle", func() error {
		table, err := nodes[0].admin().GetTable(t.Context(), &weirv1.GetTableRequest{})
		if err != nil {
			return err
		}
		if slices.ContainsFunc(table.GetRows(), func(r *weirv1.Row) bool { return r.GetReplica() < 0 || r.GetTarget() >= 0 }) {
			return errors.New("a partition moves, or has no replica")
		}
		members := table.GetMembers()
		if len(members) != len(nodes) || slices.ContainsFunc(members, func(m *weirv1.Member) bool { return m.GetOwned() < 200 }) {
			return fmt.Errorf("the members are %v", members)
		}
		return agree(t, nodes[0].conn, nodes[1].conn, nodes[2].conn)
	})
}

const (
	workers        = 4
	usersPerWorker = 64 // the first of them has spent its quota
)

// A load asks through the Go client, and counts what was admitted.
type load struct {
	t                *testing.T
	stop             func()
	admitted, denied [workers][usersPerWorker]uint64 // each worker writes its own
	checks, degraded atomic.Int64
}

func userOf(worker, i int) string { return fmt.Sprintf("user-%d-%d", worker, i) }

func startLoad(t *testing.T, nodes []*server) *load {
	options := []client.Option{client.WithTimeout(poll.Patience)}
	if as := nodes[0].caller; as.tls != nil {
		options = append(options, client.WithTLS(as.tls), client.WithKey(as.key))
	}
	c, err := client.New([]string{nodes[0].GRPC, nodes[1].GRPC, nodes[2].GRPC}, options...)
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	l := &load{t: t, stop: sync.OnceFunc(func() {
		cancel()
		wg.Wait()
		must(t, c.Close())
	})}
	t.Cleanup(l.stop)
	for worker := range workers {
		l.check(c, worker, 0, quota)
		wg.Go(func() {
			pace := time.NewTicker(5 * time.Millisecond)
			defer pace.Stop()
			for i := 0; ctx.Err() == nil && !t.Failed(); i++ {
				l.check(c, worker, i%usersPerWorker, 1)
				<-pace.C
			}
		})
	}
	return l
}

// check asks once. It is not cancelled, since its hits would be unknown then.
func (l *load) check(c *client.Client, worker, i int, hits uint32) {
	user, admitted := userOf(worker, i), &l.admitted[worker][i]
	v, err := c.Check(context.Background(), client.Request{Domain: "shop", Attributes: []client.Attribute{{Key: "user", Value: user}}, Hits: hits})
	if want := *admitted < quota; err != nil || v.Allowed != want {
		l.t.Errorf("%s after %d hits: %+v, %v; want allowed = %t", user, *admitted, v, err, want)
	}
	if v.Allowed {
		*admitted += uint64(hits)
	} else {
		l.denied[worker][i]++
	}
	if l.checks.Add(1); v.Degraded {
		l.degraded.Add(1)
	}
}

// await waits for n more checks.
func (l *load) await(n int64) {
	until := l.checks.Load() + n
	poll.Eventually(l.t, "checks", poll.True(func() bool { return l.checks.Load() >= until || l.t.Failed() }))
}

// countedBy returns an error unless every user has, at a node, exactly what the load has left. The load has stopped.
func (l *load) countedBy(p *server) error {
	var wrong []string
	for worker := range l.admitted {
		for i, admitted := range l.admitted[worker] {
			got, err := p.admin().InspectKey(l.t.Context(), &weirv1.InspectKeyRequest{
				Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "user", Value: userOf(worker, i)}},
			})
			if err != nil {
				return err
			}
			for _, b := range got.GetBuckets() {
				if left := b.GetStatus().GetRemaining(); left != quota-admitted {
					wrong = append(wrong, fmt.Sprintf("%s has %d left after %d hits", userOf(worker, i), left, admitted))
				}
			}
		}
	}
	if len(wrong) > 0 {
		return errors.New(strings.Join(wrong, ", "))
	}
	return nil
}

// bookedBy returns an error unless a node's ledger has exactly what each user was admitted and denied, and tells of no
// loss. The load has stopped.
func (l *load) bookedBy(p *server) error {
	rows, err := p.ledgerRows("shop", "")
	if err != nil {
		return err
	}
	used, denied := map[string]uint64{}, map[string]uint64{}
	for _, row := range rows {
		if row.GetLimitName() != "quota" {
			continue
		}
		if strings.Contains(row.GetMark(), "lost") {
			return fmt.Errorf("a row tells of a loss: %v", row)
		}
		used[row.GetKey()["user"]] += uint64(row.GetUsed())
		denied[row.GetKey()["user"]] += row.GetDenied()
	}
	var wrong []error
	for worker := range l.admitted {
		for i, admitted := range l.admitted[worker] {
			if user := userOf(worker, i); used[user] != admitted || denied[user] != l.denied[worker][i] {
				wrong = append(wrong, fmt.Errorf("%s has %d used and %d denied, want %d and %d",
					user, used[user], denied[user], admitted, l.denied[worker][i]))
			}
		}
	}
	return errors.Join(wrong...)
}
