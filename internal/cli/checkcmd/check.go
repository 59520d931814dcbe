package checkcmd

import (
	"context"
	"strings"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/limiter/keyusage"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Check is the command weir check.
type Check struct {
	nodes.Flags
	input.Request
	Hits    uint32 `default:"1" help:"What the request costs."`
	Peek    bool   `help:"Report whether the request would be allowed, without consuming anything."`
	Explain bool   `help:"Show for every policy of the domain why it applies or not."`
}

// Help is shown by --help.
func (Check) Help() string {
	return `Exits 0 when the request is allowed, 3 when it is denied, 2 when the request is invalid, 1 when no node could decide. If your credential is limited to one domain, you may omit the domain.

Examples:

  weir check demo user=alice path=/login
  weir check shop-api client=acme method=GET path=/v1/orders/7 --hits 5 --peek -o json
  weir check shop-api client=acme --explain
  weir check demo user=alice >/dev/null && deploy`
}

// Run asks and prints the verdict.
func (c *Check) Run(ctx context.Context, s *console.Streams) error {
	if err := c.Load(); err != nil {
		return err
	}
	domain, attrs, err := c.ReadOwn(c.HasCredential())
	if err != nil {
		return err
	}
	if c.Hits == 0 {
		return console.Usage("--hits: 0 hits cost nothing: give --peek to ask without consuming")
	}
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.Check, &weirv1.CheckRequest{Domain: domain, Attributes: attrs, Hits: c.Hits, Peek: c.Peek})
	if err != nil {
		return nodes.Misasked(err)
	}
	var why *Explanation
	if openGate := r.GetReason() == weirv1.Reason_REASON_NO_POLICY; c.Explain || openGate && !s.JSON {
		question := &weirv1.ExplainRequest{Domain: domain, Attributes: attrs, Hits: c.Hits}
		if why, err = explainRequest(ctx, &c.Flags, question, r); err != nil {
			if c.Explain {
				return err
			}
			if !nodes.Refused(err) { // a key for checks alone gets no hints
				s.Warn("%v", err)
			}
			err = nil // the verdict is there all the same
		}
	}
	if s.JSON {
		err = s.PrintJSON(struct {
			body.Verdict
			Explain *Explanation `json:"explain,omitempty"`
		}{body.OfCheck(r), why})
	} else {
		PrintVerdict(s, r)
		if why != nil {
			why.print(s, c.Explain)
		}
	}
	if err != nil {
		return err
	}
	if !r.GetAllowed() {
		return console.Denied
	}
	return nil
}

// PrintVerdict says a verdict in words.
func PrintVerdict(s *console.Streams, r *weirv1.CheckResponse) {
	answer := "denied"
	if r.GetAllowed() {
		answer = "allowed"
	}
	reason := weirv1.Word(r.GetReason())
	switch {
	case r.GetBy() != "":
		reason += " by " + r.GetBy()
	case r.GetReason() == weirv1.Reason_REASON_EXEMPT:
		reason += ": the policy that applies is unlimited"
	}
	if r.GetPolicy() == "" && r.GetRetryAfter() > 0 {
		reason += " for " + console.Seconds(r.GetRetryAfter())
	}
	if r.GetBorrowed() {
		reason += ", borrowed from a cap"
	}
	if r.GetEstimated() {
		reason += ", estimated"
	}
	if r.GetRepeated() {
		reason += ", repeated and not counted again"
	}
	degraded := ""
	if r.GetDegraded() {
		degraded = ", degraded: " + weirv1.Word(r.GetDegradedReason())
	}
	s.Printf("%s (%s%s)\n", answer, reason, degraded)
	var t console.Table
	t.Head = []string{"POLICY", "LIMIT NAME", "ALGORITHM", "LIMIT", "REMAINING", "RESET", "RETRY", "WAIT", ""}
	cold := r.GetDegradedReason() == weirv1.DegradedReason_DEGRADED_REASON_COLD
	row := func(l limitFields, remark string) {
		retry := "-"
		if v := l.GetRetryAfter(); v < 0 {
			retry = "never"
		} else if v > 0 {
			retry = console.Seconds(v)
		}
		wait := "-"
		if l.GetWait() > 0 {
			wait = console.Seconds(l.GetWait())
		}
		left, fullAgain := usageCells(l)
		t.Add(l.GetPolicy(), l.GetLimitName(), weirv1.Word(l.GetAlgorithm()), console.Grouped(l.GetLimit()),
			left, fullAgain, retry, wait, remark)
	}
	if r.GetPolicy() != "" {
		row(r, "decided")
	}
	for _, o := range r.GetOthers() {
		remark := ""
		if o.GetMode() == weirv1.Mode_MODE_SHADOW {
			remark = "shadow"
			if !o.GetAllowed() {
				remark = "shadow: would deny"
			}
		}
		if o.GetDegradedReason() == weirv1.DegradedReason_DEGRADED_REASON_COLD {
			remark, cold = strings.TrimPrefix(remark+", cold", ", "), true
		}
		row(o, remark)
	}
	if len(t.Rows) > 0 {
		t.Print(s.Out, "  ")
	}
	if cold {
		s.Printf("  cold: this key's earlier count was lost, and cold_start assumes it; weir cluster warm ends that\n")
	}
	if r.GetDegradedReason() == weirv1.DegradedReason_DEGRADED_REASON_REGION {
		s.Printf("  region: the latest hits of another region are missing; weir regions shows which\n")
	}
	if p := r.GetPermit(); len(p) > 0 {
		s.Printf("  permit %x\n", p)
	}
}

// usageCells returns the cells of the columns REMAINING and RESET.
func usageCells(l limitFields) (left, fullAgain string) {
	if _, known := keyusage.Of(l.GetLimit(), l.GetRemaining(), 0, l.GetDegraded()); !known {
		return "unknown", "unknown"
	}
	return console.Grouped(l.GetRemaining()), console.Seconds(l.GetReset_())
}

// limitFields are the fields that a verdict and a limit's status share.
type limitFields interface {
	GetPolicy() string
	GetLimitName() string
	GetAlgorithm() weirv1.Algorithm
	GetLimit() uint64
	GetRemaining() uint64
	GetReset_() float64
	GetRetryAfter() float64
	GetWait() float64
	GetDegraded() bool
}

var (
	_ limitFields = (*weirv1.CheckResponse)(nil)
	_ limitFields = (*weirv1.LimitStatus)(nil)
)
