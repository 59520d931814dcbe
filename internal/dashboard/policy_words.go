package dashboard

import (
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// Candidate reports whether the policy is of a rollout's candidate alone.
func (r policyRow) Candidate() bool { return r.Arm == policy.Candidate }

// LimitWords returns each limit in words, as "100 a second, bursts of 200".
func (r policyRow) LimitWords() (words []string) {
	for _, l := range r.Spec().Limits {
		words = append(words, limitWords(l))
	}
	return words
}

// BriefLimits returns the limits in one short line.
func (r policyRow) BriefLimits() string {
	if r.Unlimited {
		return "unlimited"
	}
	return printable.Cut(strings.Join(r.LimitWords(), "; "), 120)
}

// KeyWords returns the attributes of the key; empty if all requests share one bucket.
func (r policyRow) KeyWords() string {
	var parts []string
	for _, part := range r.Spec().Key {
		parts = append(parts, part.String())
	}
	return printable.Cut(strings.Join(parts, ", "), 120)
}

var periodWords = map[time.Duration]string{
	time.Second: "per second", time.Minute: "per minute", time.Hour: "per hour",
	24 * time.Hour: "per day", 7 * 24 * time.Hour: "per week",
}

func limitWords(l document.Limit) string {
	n := l.Numbers
	words := amount(n.Count, l.Cost.Attribute)
	_, written, _ := strings.Cut(l.Rate, "/")
	switch {
	case n.Algorithm == bucket.Concurrency:
		words += " at a time"
	case n.Calendar == bucket.Prepaid:
		words = "a prepaid balance"
	case n.Calendar == bucket.Month && n.Anchor != 0:
		words += " per month, from the " + humanize.Ordinal(int(n.Anchor)+1)
	case n.Zone != nil:
		words += " per calendar " + n.Calendar.String()
	case periodWords[n.Period] != "":
		words += " " + periodWords[n.Period]
	default:
		words += " in " + written
	}
	if n.FirstHit {
		words += " from a key's first hit"
	}
	if n.Algorithm == bucket.TokenBucket && n.Burst != n.Count {
		words += ", bursts of " + strings.TrimSuffix(amount(n.Burst, l.Cost.Attribute), " "+l.Cost.Attribute)
	}
	if n.Algorithm == bucket.LeakyBucket {
		words += ", evenly spaced"
	}
	if l.Borrow != "" {
		words += ", more while " + l.Borrow + " has room"
	}
	if n.Block > 0 {
		words += ", then blocked for " + strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(n.Block.String())
	}
	return words
}
