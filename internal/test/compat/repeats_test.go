//go:build slow

package compat

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A repeatedCheck is the only check of its user.
type repeatedCheck struct {
	id    uint64
	began time.Time
}

func (c repeatedCheck) user() string { return fmt.Sprint("user-", c.id) }

func (c repeatedCheck) send(through *server, r *weirv1.CheckRequest) {
	r.Domain, r.CheckId, r.Attributes = "shop", c.id, []*weirv1.Attribute{{Key: "user", Value: c.user()}}
	_, err := weirv1.NewLimiterClient(through.conn).Check(through.t.Context(), r)
	must(through.t, err)
}

// Attempts go through random nodes at each stage of an upgrade, and on both sides of each restart.
func TestRepeatsDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	forLastRelease(t, func(t *testing.T, r release) {
		old, present := r.binary(t), thisTree.binary(t)
		nodes, random := newCluster(t, volume.InMemory(t), 3), rand.New(rand.NewPCG(1, 2))
		start(old, nodes...)
		nodes[0].apply(change{Domain: "shop", Text: slowQuota + "    meter: true\n"})
		settle(t, nodes)
		anyNode := func() *server { return nodes[random.IntN(len(nodes))] }
		begin := func() (checks []repeatedCheck) {
			for range 100 {
				c := repeatedCheck{random.Uint64(), time.Now()}
				c.send(anyNode(), &weirv1.CheckRequest{})
				checks = append(checks, c)
			}
			return checks
		}
		for _, p := range nodes {
			before := begin()
			process.Stop(syscall.SIGTERM, p)
			start(present, p)
			settle(t, nodes)
			for when, checks := range map[string][]repeatedCheck{"before": before, "after": begin()} {
				for _, c := range checks {
					age := time.Since(c.began).Seconds()
					c.send(anyNode(), &weirv1.CheckRequest{Hits: 1, CheckAge: age})
					c.send(anyNode(), &weirv1.CheckRequest{Hits: 1, Requests: 1, Age: age, IdempotencyKey: c.user()})
				}
				p.awaitBills(fmt.Sprintf("checks from %s the upgrade of %s", when, p.ID), checks, 1)
			}
		}
		checks := begin()
		for _, c := range checks {
			c.send(anyNode(), &weirv1.CheckRequest{Hits: 2})
		}
		nodes[0].awaitBills("ids that were used again", checks, 3)
	})
}

// awaitBills waits until the row of each check has some hits, or more hits and a mark. Some rows must have no mark.
func (p *server) awaitBills(what string, checks []repeatedCheck, hits int64) {
	poll.Eventually(p.t, "the rows of "+what, func() error {
		rows, err := p.ledgerRows("shop", "")
		if err != nil {
			return err
		}
		used, marks := map[string]int64{}, map[string]string{}
		for _, row := range rows {
			if row.GetLimitName() != "quota" {
				continue
			}
			used[row.GetKey()["user"]] += row.GetUsed()
			marks[row.GetKey()["user"]] += row.GetMark()
		}
		unmarked := 0
		for _, c := range checks {
			got, mark := used[c.user()], marks[c.user()]
			if got < hits || (got > hits && mark == "") {
				return fmt.Errorf("%s has %d hits and the mark %q, want %d", c.user(), got, mark, hits)
			}
			if mark == "" {
				unmarked++
			}
		}
		if unmarked == 0 {
			return fmt.Errorf("all %d rows are marked", len(checks))
		}
		p.t.Logf("%s: %d of %d rows have no mark", what, unmarked, len(checks))
		return nil
	})
}
