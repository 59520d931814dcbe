package cli

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// endOfFebruary is the midnight after which the exports of these tests run. The period closes five minutes later.
var endOfFebruary = time.Date(2031, time.March, 1, 0, 0, 0, 0, time.UTC)

func (c *dateClock) set(now time.Time) { c.ahead.Store(int64(time.Until(now))) }

// endedAt fails the test unless the clock has reached a time, by no more than the command's interval of polling and its calls.
func (c *dateClock) endedAt(t *testing.T, want time.Time) {
	t.Helper()
	if now := time.Unix(0, c.Now()).UTC(); now.Before(want) || now.Sub(want) > 1500*time.Millisecond {
		t.Errorf("the export has ended at %v, want %v", now, want)
	}
}

func TestBillingWaitsForAPeriodThatIsAboutToClose(t *testing.T) {
	bubble.Run(t, testBillingWaitsForAPeriodThatIsAboutToClose)
}

func testBillingWaitsForAPeriodThatIsAboutToClose(t *testing.T) {
	clock := new(dateClock)
	clock.skipTo(time.January, 20)
	c := nodetest.Start(t, 1, func(c *node.Config) { c.Clock = clock })
	c.Apply(c.Nodes[0], monthlyShop)
	args := func(line string) []string { return append(splitArgs(line), "--addr", c.Nodes[0].Addresses().GRPC) }
	export := func(flags string) result { return weir(t, args("billing --domain shop "+flags)...) }
	weir(t, args("check shop client=acme --hits 11")...).want(t, exitOK)
	clock.skipTo(time.February, 20)
	weir(t, args("check shop client=acme --hits 22")...).want(t, exitOK)

	clock.set(endOfFebruary)
	export("--since 30d").want(t, exitOK, "2031-01-01,2031-01-31,11,")
	export("--period 2031-02").want(t, exitOK, "2031-02-01,2031-02-28,22,")
	clock.endedAt(t, endOfFebruary)

	interrupted, interrupt := context.WithCancel(t.Context())
	time.AfterFunc(10*time.Second, interrupt)
	if r := weirIn(interrupted, "", args("billing --domain shop")...); r.code == exitOK || r.out != "" {
		t.Errorf("an export that is interrupted ends with code %d and the output %q, want a failure without rows", r.code, r.out)
	}
	clock.endedAt(t, endOfFebruary.Add(10*time.Second))

	var meanwhile sync.WaitGroup
	defer meanwhile.Wait()
	meanwhile.Go(func() {
		time.Sleep(3 * time.Minute)
		report := apitest.Request("shop", "client", "acme")
		report.Report, report.Age, report.IdempotencyKey, report.Hits = true, 600, "late", 5
		if _, err := c.Nodes[0].Limiter.Check(t.Context(), report); err != nil {
			t.Error(err)
		}
	})
	r := export("").want(t, exitOK, "waiting until 2031-03-01T00:05:00Z", "2031-02-01,2031-02-28,27,", ",2031-03-01T00:05:00Z,")
	clock.endedAt(t, endOfFebruary.Add(5*time.Minute))
	if final := export("--since 1d"); r.out != final.out {
		t.Errorf("the export that has waited prints\n%swant the final row\n%s", r.out, final.out)
	}
}

func TestBillingWaitsForTheRegionWhoseClockIsBehind(t *testing.T) {
	bubble.Run(t, testBillingWaitsForTheRegionWhoseClockIsBehind)
}

func testBillingWaitsForTheRegionWhoseClockIsBehind(t *testing.T) {
	var clocks [2]dateClock
	var addrs []string
	for i := range clocks {
		clocks[i].skipTo(time.January, 20)
		c := nodetest.Start(t, 1, func(c *node.Config) { c.Clock = &clocks[i] })
		c.Apply(c.Nodes[0], monthlyShop)
		addrs = append(addrs, c.Nodes[0].Addresses().GRPC)
		weir(t, "check", "shop", "client=acme", "--hits=1", "--addr", addrs[i]).want(t, exitOK)
		clocks[i].skipTo(time.February, 20)
		weir(t, "check", "shop", "client=acme", "--hits=20", "--addr", addrs[i]).want(t, exitOK)
	}
	clocks[0].set(endOfFebruary.Add(4*time.Minute + 50*time.Second))
	clocks[1].set(endOfFebruary.Add(4*time.Minute + 40*time.Second))
	type row struct {
		To    string
		Used  int
		RowID string `json:"row_id"`
	}
	export := func(flags string) []row {
		r := inRegions(t, addrs...)("billing --domain shop -o json "+flags, "").want(t, exitOK)
		return decode[struct{ Rows []row }](t, r).Rows
	}
	got := export("")
	clocks[1].endedAt(t, endOfFebruary.Add(5*time.Minute))
	if final := export("--since 1d"); len(got) != 1 || got[0].Used != 40 || got[0].RowID == "" || !slices.Equal(got, final) {
		t.Errorf("got %+v, want one row of 40 with the id that it has in %+v", got, final)
	}
}

func TestBillingWaitsThroughARestart(t *testing.T) { bubble.Run(t, testBillingWaitsThroughARestart) }

func testBillingWaitsThroughARestart(t *testing.T) {
	clock := new(dateClock)
	clock.skipTo(time.February, 20)
	c := nodetest.Start(t, 1, func(c *node.Config) { c.Clock = clock })
	c.Apply(c.Nodes[0], strings.Replace(monthlyShop, "99/month", "99/month, zone: Asia/Tokyo", 1))
	addr := c.Nodes[0].Addresses().GRPC
	weir(t, "check", "shop", "client=acme", "--hits=22", "--addr", addr).want(t, exitOK)
	closes := endOfFebruary.Add(-9*time.Hour + 5*time.Minute)
	clock.set(closes.Add(-30 * time.Second))

	exported := make(chan result, 1)
	go func() { exported <- weir(t, "billing", "--domain", "shop", "--addr", addr) }()
	time.Sleep(5 * time.Second)
	c.Leave(c.Nodes[0])
	time.Sleep(5 * time.Second)
	c.Nodes[0].Config.GRPCAddr = addr
	c.Restart(c.Nodes[0])
	(<-exported).want(t, exitOK, "2031-02-01,2031-02-28,22,", ",2031-02-28T15:05:00Z,")
	clock.endedAt(t, closes)
}
