package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/test/chaos/load"
	"github.com/weir-io/weir/internal/watch/oracle"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// domain is that of all policies of a run.
const domain = "chaos"

// hotKeys are asked for more often than their limit allows.
const hotKeys = 20

// The streams of requests that clients send. Their limits are written into the cluster's
// policies, and the oracle judges by them.
var (
	hotStream = load.Stream{
		Name: "hot", Weight: 22, Keys: hotKeys,
		Limit: oracle.Limit{Algorithm: oracle.TokenBucket, Count: 2, Period: time.Second, Burst: 4},
	}
	pageStream = load.Stream{
		Name: "pages", Weight: 18, Keys: 10_000, Skew: 1.1,
		Limit: oracle.Limit{Algorithm: oracle.FixedWindow, Count: 20, Period: 10 * time.Second},
	}
	searchStream = load.Stream{
		Name: "search", Weight: 5, Keys: 200, Skew: 1.1,
		Limit: oracle.Limit{Algorithm: oracle.SlidingLog, Count: 10, Period: 10 * time.Second},
	}
	busyStream = load.Stream{
		Name: "busy", Weight: 3, Keys: 20,
		Limit: oracle.Limit{Algorithm: oracle.FixedWindow, Count: 50, Period: time.Hour},
	}
	// These three must keep the ceilings of their partition modes. Each of five members has a right of 2.
	ceilingLimit   = oracle.Limit{Algorithm: oracle.FixedWindow, Count: 10, Period: 5 * time.Second}
	balancedStream = load.Stream{Name: "balanced", Weight: 20, Keys: 10, Limit: ceilingLimit}
	strictStream   = load.Stream{Name: "strict", Weight: 20, Keys: 10, Limit: ceilingLimit}
	openStream     = load.Stream{Name: "open", Weight: 6, Keys: 3, Limit: ceilingLimit}
	// withinStream has the default algorithm. At 1,000 checks per second, its keys are offered two thirds of their limit.
	withinStream = load.Stream{
		Name: "within", Weight: 6, Keys: 6,
		Limit: oracle.Limit{Algorithm: oracle.SlidingWindow, Count: 300, Period: 20 * time.Second},
	}
	// The requests of pairStream meet the policy "wide" too, which denies none and mostly has another owner.
	pairStream = load.Stream{Name: "pair", Weight: 300, Keys: 40, Limit: ceilingLimit}
	// ledgerStream denies none and forgets none, so its counts show whether the hits of all sides were added up.
	ledgerStream = load.Stream{Name: "ledger", Weight: 2, Keys: 40, Limit: oracle.Limit{Algorithm: oracle.SlidingLog, Count: 10_000, Period: time.Hour}}
	// eventualStream is ledgerStream with eventual consistency, so its counts show whether the asked nodes have reported all hits.
	eventualStream = load.Stream{Name: "eventual", Weight: 10, Keys: 40, Limit: ledgerStream.Limit}
	// windowStream has the default algorithm, at a count from which hits share cells. Its bursts are too large for a share
	// of the limit, so only scenarios without degraded verdicts have it.
	windowStream = load.Stream{
		Name: "window", Weight: 10, Keys: 1, Callers: oracle.Callers,
		Limit: oracle.Limit{Algorithm: oracle.SlidingWindow, Count: 250, Period: 4 * time.Second},
	}
	// idleStream is asked for before and after all that happens only.
	idleStream = load.Stream{
		Name: "idle", Keys: idleKeys,
		Limit: oracle.Limit{Algorithm: oracle.FixedWindow, Count: 10, Period: time.Hour},
	}
)

// wideOnly is a path that meets the policy "wide" alone.
const wideOnly = "pair-wide"

// base are the streams of a scenario that says nothing else, and streams are all there are.
var (
	base    = []load.Stream{hotStream, pageStream, searchStream, busyStream, balancedStream, strictStream, openStream, withinStream}
	streams = append([]load.Stream{idleStream, pairStream, ledgerStream, eventualStream, windowStream}, base...)
)

// sparse returns a load of 10,000 keys by Zipf's law, of which some 45 exceed their limits, and 20 hot
// ones that are offered three times theirs.
func sparse() []load.Stream {
	pages, balanced, strict := pageStream, balancedStream, strictStream
	pages.Weight, balanced.Weight, strict.Weight = 82, 6, 6
	return []load.Stream{pages, balanced, strict, withinStream}
}

// asked returns the streams that are asked for all the time.
func (s *Scenario) asked() []load.Stream {
	if most, bounded := s.Bounds[Degraded]; bounded && most == 0 && !s.SetsBack {
		return append([]load.Stream{windowStream}, s.askedAtRandom()...)
	}
	return s.askedAtRandom()
}

func (s *Scenario) askedAtRandom() []load.Stream {
	if s.Sparse {
		return sparse()
	}
	if s.Pairs {
		return append([]load.Stream{pairStream}, base...)
	}
	if s.judges(Unreported) {
		return append([]load.Stream{eventualStream}, base...)
	}
	if _, judged := s.Bounds[Uncounted]; judged {
		return append([]load.Stream{ledgerStream}, base...)
	}
	return base
}

// limits returns the limits of all streams by name, for the oracle.
func limits() map[string]oracle.Limit {
	all := map[string]oracle.Limit{}
	for _, s := range streams {
		all[s.Name] = s.Limit
	}
	return all
}

// policies returns a document with one policy for each stream.
func policies() string {
	var b strings.Builder
	fmt.Fprintf(&b, "domain: %s\npolicies:\n", domain)
	for _, s := range streams {
		fmt.Fprintf(&b, "  - name: %s\n    match: {path: /%s}\n    key: [user]\n    limits:\n      - {name: all, algorithm: %s, rate: %d/%v", s.Name, s.Name, s.Limit.Algorithm, s.Limit.Count, s.Limit.Period)
		if s.Limit.Burst > 0 {
			fmt.Fprintf(&b, ", burst: %d", s.Limit.Burst)
		}
		b.WriteString("}\n")
		if s.Name == eventualStream.Name {
			b.WriteString("    consistency: eventual\n")
		}
		switch s.Name {
		case openStream.Name, withinStream.Name: // they have the default mode
		case strictStream.Name:
			b.WriteString("    partition_mode: strict\n")
		default:
			b.WriteString("    partition_mode: balanced\n")
		}
	}
	fmt.Fprintf(&b, "  - {name: wide, match: {path: [/%s, /%s]}, key: [user], limits: [{name: all, algorithm: sliding_log, rate: 10000/1h}]}\n",
		pairStream.Name, wideOnly)
	return b.String()
}

func attributes(stream, key string) []*weirv1.Attribute {
	return []*weirv1.Attribute{{Key: "user", Value: key}, {Key: "path", Value: "/" + stream}}
}

// otherPolicy returns a document that no client meets.
func otherPolicy(rate int) string {
	return fmt.Sprintf("domain: other\npolicies:\n  - {name: all, key: [user], limits: [{algorithm: fixed_window, rate: %d/s}]}\n", rate)
}
