package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// The node's own time is two hours ahead, as after one start with a wrong clock. Everything here is to end after a minute.
func TestDatesFollowTheCorrectedClock(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		began := time.Now().UTC()
		end := began.Add(time.Minute)
		n := nodetest.Start(t, 1, func(cfg *node.Config) {
			ahead := clock.NewSystem()
			ahead.Advance(2 * time.Hour)
			cfg.Clock, cfg.SeedDocument = ahead, fmt.Sprintf(`
domain: shop
policies:
  - {name: plan, key: [client], limits: [{name: day, algorithm: fixed_window, rate: 10/day}]}
  - {name: pro, group: plan, match: {client.tier: pro}, key: [client], limits: [{name: day, algorithm: fixed_window, rate: 99/day}]}
  - {name: closed, match: {door: a}, schedule: {hours: "%s-%s"}, key: [], limits: [{rate: 0/day}]}
  - {name: shut, match: {door: b}, key: [], limits: [{rate: 0/day}]}
`, began.Format("15:04"), end.Format("15:04"))
		}).Nodes[0]
		at := func(line string) result { return weir(t, append(splitArgs(line), "--addr", n.Addresses().GRPC)...) }
		for _, change := range []string{
			"clients set shop blocked --access block --for 1m",
			"clients set shop dated --access block --until " + end.Format(time.RFC3339),
			"clients set shop trial --tier pro --for 1m",
			"clients set shop raised --limit plan/day:rate=20/day --for 1m",
			"clients grant shop granted plan/day 5 --id a --for 1m",
			"clients put shop removed --tier pro", "clients remove shop removed",
			"clients set shop raised --label seat=1", "clients set shop trial --label seat=1", // a later change keeps the ends
			"lists put shop abusers 192.0.2.9 --of client_ip --action block",
			"lists add shop abusers 192.0.2.1 --for 1m", "lists add shop abusers 192.0.2.2",
			"policy emergency bypass sale shop/shut --for 1m --reason sale",
			"silence WeirClockSkew --for 1m",
		} {
			at(change).want(t, exitOK)
		}
		at("doctor").want(t, exitOK, "the clock was set back", "2h0m0s early")
		for i, wait := range []time.Duration{50 * time.Second, 20 * time.Second} {
			time.Sleep(wait)
			for attribute, want := range map[string][2]string{
				"client=blocked": {"denied", "10"}, "client=dated": {"denied", "10"}, "client=trial": {"99", "10"}, "client=raised": {"20", "10"},
				"client=granted": {"15", "10"}, "client=removed": {"10", "10"}, "client_ip=192.0.2.1": {"denied", "0"},
				"door=a": {"denied", "0"}, "door=b": {"0", "denied"},
			} {
				r, got := at("check shop -o json "+attribute), "denied"
				if r.code != exitDenied {
					got = fmt.Sprint(decode[struct{ Limit int }](t, r).Limit)
				}
				if got != want[i] {
					t.Errorf("%s after %v: %s, want %s", attribute, time.Since(began), got, want[i])
				}
			}
			for list, word := range map[string]string{"policy emergency list": "sale", "lists get shop abusers": "192.0.2.1", "alerts -o json": `"until"`} {
				if out := at(list).out; strings.Contains(out, word) != (i == 0) {
					t.Errorf("%s after %v:\n%s", list, time.Since(began), out)
				}
			}
		}
	})
}
