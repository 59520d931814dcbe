package cli

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// A dateClock is a clock that a test sets.
type dateClock struct{ ahead atomic.Int64 }

func (c *dateClock) Now() int64 { return time.Now().UnixNano() + c.ahead.Load() }

// skipTo sets the clock to the noon of a day of 2031.
func (c *dateClock) skipTo(month time.Month, day int) {
	c.ahead.Store(int64(time.Until(time.Date(2031, month, day, 12, 0, 0, 0, time.UTC))))
}

const monthlyShop = `domain: shop
policies: [{name: plan, global: true, meter: {days: 62}, key: [client], limits: [{algorithm: fixed_window, rate: 99/month}]}]
`

func TestBillingFailsIfBillsHaveExpired(t *testing.T) {
	bubble.Run(t, testBillingFailsIfBillsHaveExpired)
}

func testBillingFailsIfBillsHaveExpired(t *testing.T) {
	clock := new(dateClock)
	clock.skipTo(time.January, 2)
	c := nodetest.Start(t, 1, func(c *node.Config) { c.Clock = clock })
	c.Apply(c.Nodes[0], monthlyShop)
	run := func(line string) result {
		return weir(t, append(splitArgs(line), "--addr", c.Nodes[0].Addresses().GRPC)...)
	}
	run("check shop client=early").want(t, exitOK)
	clock.skipTo(time.February, 2)
	run("check shop client=late").want(t, exitOK)
	clock.skipTo(time.March, 20)
	r := run("billing --domain shop --since 2031-01-03").
		want(t, exitError, "late,plan,1,2031-02-01,2031-02-28,1,", "before 2031-01-17", "--since 2031-03-20T12:00:")
	if strings.Contains(r.err, "the next export can have") {
		t.Errorf("an export that has failed names the next one as usual: %s", r.err)
	}
	run("billing --domain shop --since=").want(t, exitUsage, "--since is empty")
	run("billing --domain shop --period 2031-01").want(t, exitOK, "early,plan,1,2031-01-01,2031-01-31,1,")
	run("billing --domain shop --since 30d").want(t, exitOK, "late,plan", "the next export can have")
	if r := run("billing --domain shop --since 1d"); !strings.HasPrefix(r.err, "the next export can have") {
		t.Errorf("an export without rows does not name the next --since before its own: %s", r.err)
	}
}

func TestBillingOfAGlobalPolicyNeedsAllRegions(t *testing.T) {
	bubble.Run(t, testBillingOfAGlobalPolicyNeedsAllRegions)
}

func testBillingOfAGlobalPolicyNeedsAllRegions(t *testing.T) {
	clock := new(dateClock)
	clock.skipTo(time.January, 2)
	var at [2]node.Addresses
	for i := range at {
		at[i] = nodetest.Start(t, 1, func(c *node.Config) { c.Clock, c.RegionAddr = clock, "127.0.0.1:0" }).Nodes[0].Addresses()
	}
	in := func(region int, line string) result {
		return weir(t, append(splitArgs(line), "--addr", at[region].GRPC)...)
	}
	token := in(0, "regions invite --name r0 --address "+at[0].Region).want(t, exitOK).out
	in(1, "regions join "+token+" --name r1 --address "+at[1].Region).want(t, exitOK)
	all := inRegions(t, at[0].GRPC, at[1].GRPC)
	all("policy apply - --yes", monthlyShop).want(t, exitOK)
	in(0, "check shop client=both --hits 2").want(t, exitOK)
	in(1, "check shop client=both --hits 5").want(t, exitOK)
	in(1, "check shop client=abroad").want(t, exitOK)
	clock.skipTo(time.February, 2)

	const export = "billing --domain shop --since 7d"
	for _, line := range []string{export, export + " --customer client=abroad"} {
		if r := in(0, line).want(t, exitUsage, "--all-regions"); r.out != "" {
			t.Errorf("%s has printed a part of the bill: %s", line, r.out)
		}
	}
	in(0, "billing --domain shop").want(t, exitOK, ",2,hits,0,0,regional,,2031-02-01T00:05:00Z") // a part has no row_id
	type bill struct {
		Lossy bool
		Rows  []struct {
			RowID string `json:"row_id"`
			Marks []string
		}
	}
	got := decode[bill](t, all(export+" -o json", "").want(t, exitOK))
	if got.Lossy || len(got.Rows) != 2 || got.Rows[1].RowID == "" || len(got.Rows[1].Marks) > 0 {
		t.Errorf("all regions have %+v, want two exact rows with ids", got)
	}
}
