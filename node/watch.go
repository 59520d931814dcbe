package node

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/adapt"
	"github.com/weir-io/weir/bounds"
	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attack/incidents"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/accuracy"
	"github.com/weir-io/weir/internal/watch/cost"
	"github.com/weir-io/weir/internal/watch/decisionlog"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/stats"
	"github.com/weir-io/weir/internal/watch/tap"
	"github.com/weir-io/weir/internal/watch/usage"
	"github.com/weir-io/weir/internal/watch/violations"
	"github.com/weir-io/weir/limiter"
	"github.com/weir-io/weir/policystore"
)

// Defaults and bounds of watching.
const (
	defaultWatchRate   = 50_000 // checks a second
	defaultWatchMemory = 64 << 20
	minWatchMemory     = 4 << 20
	maxWatchAttributes = 16
	maxWatchSecrets    = 64
)

// The shares of WatchMemory, in hundredths.
const (
	usageShare      = 40
	statsShare      = 20
	violationsShare = 30
	decisionsShare  = 5
	costShare       = 3
	accuracyShare   = 2
)

var (
	defaultWatchAttributes = []string{"client_ip", "user", "client", "path", "method", "user_agent", reserved.Country, reserved.ASN}
	defaultWatchSecrets    = []string{"api_key", "token", "session", "password", "authorization"}
)

// watching are the parts that note checks. They are nil if Config.Watch is off.
type watching struct {
	names      *label.Namer // never nil
	stats      *stats.Series
	usage      *usage.Counter
	violations *violations.Tracker
	cost       *cost.Meter
	accuracy   *accuracy.Meter
	incidents  *incidents.Tracker
	decisions  *decisionlog.Log // nil without Config.DecisionLog, whatever Config.Watch is
}

// validateWatch reports the settings of watching that cannot work.
func (c *Config) validateWatch(bad func(flag, format string, args ...any)) {
	if c.WatchRate < 0 {
		bad("watch-rate", "%d is negative: give the checks a second to look at, like %d", c.WatchRate, defaultWatchRate)
	}
	if c.WatchMemory != 0 && c.WatchMemory < minWatchMemory {
		bad("watch-memory", "%d bytes are too few: give at least 4MiB, or --watch=false", c.WatchMemory)
	}
	names := func(flag string, all []string, most int) {
		if len(all) > most {
			bad(flag, "%d names are too many: give at most %d", len(all), most)
		}
		for i, name := range all {
			if !bounds.IsName(name) {
				bad(flag, "%.80q is not a name: use %s", name, bounds.NameRule)
			} else if slices.Contains(all[:i], name) {
				bad(flag, "%q stands twice: give it once", name)
			}
		}
	}
	names("watch-attributes", c.WatchAttributes, maxWatchAttributes)
	names("watch-secrets", c.WatchSecrets, maxWatchSecrets)
	if path := filepath.Clean(c.DecisionLog); c.DecisionLog != "" && !audit.IsStream(path) {
		if chain, access := c.auditFiles(); path == filepath.Clean(chain) || path == access {
			bad("decision-log", "%s is the audit log or the access log: give another file, like decisions.jsonl", path)
		}
	}
	if _, err := cost.ParsePrices(c.Prices); err != nil {
		bad("prices", "%v", err)
	}
	if share := c.DecisionLogAllowed; math.IsNaN(share) || share < 0 || share > 1 {
		bad("decision-log-allowed", "%v is not a share: give 0 to 1, like 0.01 for one check in a hundred", share)
	}
}

// watchConfig returns the configuration of a part of watching that has a share of the memory.
func (n *Node) watchConfig(share int64) watch.Config {
	return watch.Config{
		NodeID: n.self.ID, Memory: cmp.Or(n.cfg.WatchMemory, defaultWatchMemory) / 100 * share, Members: n.cluster,
		Namer: n.watch.names, Policies: n.store.Policies, Clock: n.cfg.Clock, Metrics: n.cfg.Registry, Logger: n.log,
		Shed: &n.shed,
	}
}

// openDecisionLog opens the decision log, if there is one. It comes before the store, whose events it takes.
func (n *Node) openDecisionLog() (err error) {
	if n.cfg.DecisionLog == "" {
		return nil
	}
	n.watch.decisions, err = decisionlog.Open(decisionlog.Config{
		Path: n.cfg.DecisionLog, Allowed: n.cfg.DecisionLogAllowed, Rate: cmp.Or(n.cfg.WatchRate, defaultWatchRate),
		Memory: cmp.Or(n.cfg.WatchMemory, defaultWatchMemory) / 100 * decisionsShare,
		NodeID: n.self.ID, Clock: n.cfg.Clock, Metrics: n.cfg.Registry, Logger: n.log,
	})
	if err != nil {
		return fmt.Errorf("--decision-log: %w: give a file that this node may write, or - for standard output", err)
	}
	return nil
}

// noteEvent writes an event of an emergency or a rollout to the decision log.
func (n *Node) noteEvent(e policystore.Event) {
	if n.watch.decisions != nil {
		n.watch.decisions.Note(decisionlog.Event(e))
	}
}

// makeWatch makes the parts that note checks, and returns what shows checks to them; nil if there are none.
func (n *Node) makeWatch() (limiter.Observer, error) {
	names := label.Config{Attributes: n.cfg.WatchAttributes, Secrets: n.cfg.WatchSecrets, NoText: !n.cfg.KeyNames}
	if len(names.Attributes) == 0 {
		names.Attributes = defaultWatchAttributes
	}
	if len(names.Secrets) == 0 {
		names.Secrets = defaultWatchSecrets
	}
	w := &n.watch
	w.names = label.New(names)
	var watchers []tap.Watcher
	if n.cfg.Watch {
		w.stats = stats.New(n.watchConfig(statsShare), n.cfg.DataDir, n.dataKeys)
		w.usage = usage.New(n.watchConfig(usageShare))
		w.violations = violations.New(n.watchConfig(violationsShare), n.ownerOf)
		prices, err := cost.ParsePrices(n.cfg.Prices)
		if err != nil {
			return nil, err
		}
		w.cost = cost.New(cost.Config{
			Config: n.watchConfig(costShare), CPU: adapt.CPUTime, Buckets: n.buckets.Weights, Stats: w.stats, Prices: prices,
		})
		w.accuracy = accuracy.New(accuracy.Config{
			Config: n.watchConfig(accuracyShare), Offset: n.offsetOf, Epoch: func() uint64 { return uint64(n.cluster.Table().Epoch) },
		})
		// Detection has as much memory again, within bounds of its own.
		w.incidents = incidents.New(incidents.Config{Config: n.watchConfig(100), Store: n.store, Recorder: n.recorder()})
		watchers = append(watchers, w.stats, w.usage, w.violations, w.cost, w.accuracy, w.incidents)
	}
	if w.decisions != nil {
		watchers = append(watchers, w.decisions)
	}
	if len(watchers) == 0 {
		return nil, nil
	}
	held := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "weir_watch_bytes", Help: "Memory that usage, violations and the decision log hold.",
	}, func() float64 { return float64(w.bytes()) })
	return tap.New(cmp.Or(n.cfg.WatchRate, defaultWatchRate), w.names, watchers...), n.cfg.Registry.Register(held)
}

// bytes returns the memory that the parts hold.
func (w *watching) bytes() (sum int64) {
	if w.stats != nil {
		sum += w.stats.Bytes() + w.usage.Bytes() + w.violations.Bytes() + w.cost.Bytes() + w.accuracy.Bytes()
	}
	if w.decisions != nil {
		sum += w.decisions.Bytes()
	}
	return sum
}

// runWatch starts the goroutines of watching, which end with ctx.
func (n *Node) runWatch(ctx context.Context) {
	if w := &n.watch; w.stats != nil {
		n.wg.Go(func() { w.stats.Run(ctx) })
		n.wg.Go(func() { w.usage.Run(ctx) })
		n.wg.Go(func() { w.violations.Run(ctx) })
		n.wg.Go(func() { w.cost.Run(ctx) })
		n.wg.Go(func() { w.accuracy.Run(ctx) })
		n.wg.Go(func() { w.incidents.Run(ctx) })
	}
}

// closeWatch writes what watching keeps, once no check is made any more.
func (n *Node) closeWatch() {
	if n.watch.decisions != nil {
		n.watch.decisions.Close()
	}
	if w := &n.watch; w.stats != nil {
		if err := w.stats.Close(); err != nil {
			n.log.Warn("the latest statistics of checks were not saved", "err", err)
		}
	}
}

// ownerOf returns the id of the node that owns a key, "" for none.
func (n *Node) ownerOf(h bucket.Hash) string {
	if m := n.cluster.Table().Owner(h.Partition()); m != nil {
		return m.ID
	}
	return ""
}

// offsetOf returns how far the time of a partition is from this node's clock, 0 if another node owns it.
func (n *Node) offsetOf(partition int) time.Duration {
	if m := n.cluster.Table().Owner(partition); m == nil || m.ID != n.self.ID {
		return 0
	}
	return n.buckets.Offset(n.cfg.Clock.Now(), partition)
}

// watched returns cfg such that accuracy learns of what changes buckets outside of checks.
func (w *watching) watched(cfg limiter.Config) limiter.Config {
	if w.accuracy != nil {
		cfg.Keys, cfg.Reported = w.accuracy.Keys(cfg.Keys), w.accuracy.Reported
	}
	return cfg
}
