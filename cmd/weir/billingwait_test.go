package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/api/apitest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// onWrite is a writer that calls a function with each text.
type onWrite func(text string)

func (f onWrite) Write(p []byte) (int, error) {
	f(string(p))
	return len(p), nil
}

func TestBillingWaitsForAPeriodThatIsAboutToClose(t *testing.T) {
	t.Parallel()
	clock := new(dateClock)
	afterMidnight := func(minutes int) {
		clock.ahead.Store(int64(time.Until(time.Date(2031, time.March, 1, 0, minutes, 0, 0, time.UTC))))
	}
	clock.skipTo(time.January, 20)
	c := nodetest.Start(t, 1, func(c *node.Config) { c.Clock = clock })
	c.Apply(c.Nodes[0], monthlyShop)
	args := func(line string) []string { return append(strings.Fields(line), "--addr", c.Nodes[0].Addresses().GRPC) }
	// export runs weir billing, and calls a function when the command says that it waits.
	export := func(ctx context.Context, flags string, meanwhile func()) result {
		ctx, cancel := context.WithTimeout(ctx, poll.Patience)
		defer cancel()
		var out, diagnostics strings.Builder
		code := run(ctx, args("billing --domain shop "+flags), strings.NewReader(""), &out, onWrite(func(text string) {
			diagnostics.WriteString(text)
			if strings.Contains(text, "waiting") {
				meanwhile()
			}
		}))
		return result{code, out.String(), diagnostics.String()}
	}
	mustNotWait := func() { t.Error("the export waits") }
	weir(t, args("check shop client=acme --hits 11")...).want(t, exitOK)
	clock.skipTo(time.February, 20)
	weir(t, args("check shop client=acme --hits 22")...).want(t, exitOK)

	afterMidnight(1)
	export(t.Context(), "--since 30d", mustNotWait).want(t, exitOK, "2031-01-01,2031-01-31,11,")
	export(t.Context(), "--period 2031-02", mustNotWait).want(t, exitOK, "2031-02-01,2031-02-28,22,")

	interrupted, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	if r := export(interrupted, "", interrupt); r.code == exitOK || r.out != "" {
		t.Errorf("an export that is interrupted ends with code %d and the output %q, want a failure without rows", r.code, r.out)
	}

	r := export(t.Context(), "", func() {
		afterMidnight(3)
		report := apitest.Request("shop", "client", "acme")
		report.Report, report.Age, report.IdempotencyKey, report.Hits = true, 600, "late", 5
		if _, err := c.Nodes[0].Limiter.Check(t.Context(), report); err != nil {
			t.Error(err)
		}
		afterMidnight(5)
	}).want(t, exitOK, "waiting until 2031-03-01T00:05:00Z", "2031-02-01,2031-02-28,27,", ",2031-03-01T00:05:00Z,")
	if final := export(t.Context(), "--since 1d", mustNotWait); r.out != final.out {
		t.Errorf("the export that has waited prints\n%swant the final row\n%s", r.out, final.out)
	}
}
