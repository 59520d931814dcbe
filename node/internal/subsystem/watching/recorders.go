package watching

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/adapt"
	"github.com/weir-io/weir/internal/attack/incidents"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/accuracy"
	"github.com/weir-io/weir/internal/watch/cost"
	"github.com/weir-io/weir/internal/watch/decisionlog"
	"github.com/weir-io/weir/internal/watch/directory"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/stats"
	"github.com/weir-io/weir/internal/watch/tap"
	"github.com/weir-io/weir/internal/watch/usage"
	"github.com/weir-io/weir/internal/watch/violations"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/ring"
)

// The shares of Config.Memory, in hundredths.
const (
	usageShare      = 40
	statsShare      = 20
	violationsShare = 30
	decisionsShare  = 5
	costShare       = 3
	accuracyShare   = 2
)

var defaultAttributes = []string{"client_ip", "user", "client", "path", "method", "user_agent", reserved.Country, reserved.ASN}

// A recorder records one aspect of the checks that a node decides.
type recorder interface {
	tap.Watcher
	Run(context.Context)
}

// recorders are all nil if watching is off.
type recorders struct {
	stats      *stats.Series
	usage      *usage.Counter
	violations *violations.Tracker
	cost       *cost.Meter
	accuracy   *accuracy.Meter
	incidents  *incidents.Tracker
}

func (r *recorders) all() []recorder {
	if r.stats == nil {
		return nil
	}
	return []recorder{r.stats, r.usage, r.violations, r.cost, r.accuracy, r.incidents}
}

func withDefaults(names label.Config) label.Config {
	if len(names.Attributes) == 0 {
		names.Attributes = defaultAttributes
	}
	return names.WithDefaultSecrets()
}

// partConfig returns the configuration of a part that has a share of the memory.
func (w *Watching) partConfig(share int64) watch.Config {
	return watch.Config{
		NodeID: w.cfg.NodeID, Memory: w.cfg.Memory / 100 * share, Members: w.member.Cluster, Namer: w.names,
		Policies: w.member.Store.Policies, Clock: w.cfg.Clock, Metrics: w.cfg.Metrics, Logger: w.cfg.Log, Shed: w.cfg.Shed,
		Table: func() []ring.Member { return w.member.Cluster.Table().Members },
		Clients: func(domain string) *directory.Clients {
			return w.Customers.Of(w.member.Store.Policies(), w.member.Store.Records(), domain, w.cfg.Clock.Now())
		},
	}
}

// openDecisionLog opens the decision log, if there is one. It comes before the store, whose events it takes.
func (w *Watching) openDecisionLog() (err error) {
	if w.cfg.DecisionLog == "" {
		return nil
	}
	w.decisions, err = decisionlog.Open(decisionlog.Config{
		Path: w.cfg.DecisionLog, Allowed: w.cfg.DecisionLogAllowed, Rate: w.cfg.Rate,
		Memory: w.cfg.Memory / 100 * decisionsShare,
		NodeID: w.cfg.NodeID, Clock: w.cfg.Clock, Metrics: w.cfg.Metrics, Logger: w.cfg.Log,
	})
	if err != nil {
		return fmt.Errorf("--decision-log: %w: give a file that this node may write, or - for standard output", err)
	}
	return nil
}

// RecordEvent writes an event of an emergency or a rollout to the decision log.
func (w *Watching) RecordEvent(e policystore.Event) {
	if w.decisions != nil {
		w.decisions.Note(decisionlog.Event(e))
	}
}

// makeObserver builds the recorders, and the observer that passes checks to them and to the decision log.
func (w *Watching) makeObserver(changes *audit.Recorder) error {
	if w.cfg.On {
		if err := w.makeRecorders(changes); err != nil {
			return err
		}
	}
	var watchers []tap.Watcher
	for _, r := range w.all() {
		watchers = append(watchers, r)
	}
	if w.decisions != nil {
		watchers = append(watchers, w.decisions)
	}
	if len(watchers) == 0 {
		return nil
	}
	w.observer = tap.New(w.cfg.Rate, w.names, watchers...)
	return w.cfg.Metrics.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "weir_watch_bytes", Help: "Memory that usage, violations and the decision log hold.",
	}, func() float64 { return float64(w.bytes()) }))
}

func (w *Watching) makeRecorders(changes *audit.Recorder) error {
	prices, err := cost.ParsePrices(w.cfg.Prices)
	if err != nil {
		return err
	}
	m := w.member
	w.stats = stats.New(w.partConfig(statsShare), w.cfg.DataDir, w.cfg.DataKeys)
	w.usage = usage.New(w.partConfig(usageShare))
	w.violations = violations.New(w.partConfig(violationsShare), w.ownerOf)
	w.cost = cost.New(cost.Config{
		Config: w.partConfig(costShare), CPU: adapt.CPUTime, Buckets: m.Buckets.Weights, Stats: w.stats, Prices: prices,
	})
	w.accuracy = accuracy.New(accuracy.Config{
		Config: w.partConfig(accuracyShare), Offset: w.offsetOf, Epoch: func() uint64 { return uint64(m.Cluster.Table().Epoch) },
	})
	// Detection gets another Config.Memory, which it clamps to bounds of its own.
	w.incidents = incidents.New(incidents.Config{
		Config: w.partConfig(100), Store: m.Store, Recorder: changes,
		Dir: statefile.Dir{Path: w.cfg.DataDir, Keys: w.cfg.DataKeys, Logger: w.cfg.Log},
	})
	return nil
}

// bytes returns the memory that the parts hold.
func (w *Watching) bytes() (sum int64) {
	if w.stats != nil {
		sum += w.stats.Bytes() + w.usage.Bytes() + w.violations.Bytes() + w.cost.Bytes() + w.accuracy.Bytes()
	}
	if w.decisions != nil {
		sum += w.decisions.Bytes()
	}
	return sum
}

// ownerOf returns the id of the node that owns a key, "" for none.
func (w *Watching) ownerOf(h bucket.Hash) string {
	if m := w.member.Cluster.Table().Owner(h.Partition()); m != nil {
		return m.ID
	}
	return ""
}

// offsetOf returns how far the time of a partition is from this node's clock, 0 if another node owns it.
func (w *Watching) offsetOf(partition int) time.Duration {
	if m := w.member.Cluster.Table().Owner(partition); m == nil || m.ID != w.cfg.NodeID {
		return 0
	}
	return w.member.Buckets.Offset(w.cfg.Clock.Now(), partition)
}
