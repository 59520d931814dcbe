// Package watching is the subsystem that observes a node: statistics, usage, violations, attacks, the decision log,
// alerts and traces. A Watching is safe for concurrent use once it is attached.
package watching

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/api/watchapi"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/billing/ledger"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/file/filepoll"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/internal/watch/alert"
	"github.com/weir-io/weir/internal/watch/decisionlog"
	"github.com/weir-io/weir/internal/watch/directory"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/notify"
	"github.com/weir-io/weir/internal/watch/tracing"
	"github.com/weir-io/weir/node/internal/subsystem"
	"github.com/weir-io/weir/node/internal/subsystem/member"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// Config holds the settings of watching. Its fields mean what those of node.Config do, except that Rate and Memory
// must be set.
type Config struct {
	subsystem.Env
	NodeID string
	On     bool // the decision log, alerts and traces also work without it
	Rate   int
	Memory int64
	Names  label.Config
	Prices []string
	// Stateless is that of [alert.Config].
	Stateless bool

	DataDir  string
	DataKeys *seal.Keys

	DecisionLog        string
	DecisionLogAllowed float64
	Notify             string
	RootCAs            *x509.CertPool // verify the servers of receivers; nil = those of the system
	OTLPEndpoint       string
	TraceShare         float64

	Shed *shed.Counts
	// Notes returns what a diagnosis says about the node besides its metrics.
	Notes func() alert.Notes

	// Settings are those that a bug report may show, and Regions lists the other regions.
	Settings map[string]string
	Regions  func(context.Context, *weirv1.ListRegionsRequest) (*weirv1.ListRegionsResponse, error)
}

// A Watching observes one node.
type Watching struct {
	// Customers finds the records of clients by what watching shows of them.
	Customers *directory.Directory
	Tracer    *tracing.Tracer   // nil if tracing is off
	API       *watchapi.Service // answers the questions of clients; Attach sets it

	cfg           Config
	member        *member.Member
	names         *label.Namer
	receivers     []notify.Receiver
	receiversText atomic.Pointer[string] // see Receivers
	alerts        *alert.Alerter
	ledger        *ledger.Ledger
	decisions     *decisionlog.Log // nil without a decision log
	observer      limiter.Observer // nil if nothing records checks
	recorders
}

// Open reads the receivers of alerts, and opens the decision log and the exporter of traces.
func Open(ctx context.Context, cfg Config) (w *Watching, err error) {
	w = &Watching{cfg: cfg, names: label.New(withDefaults(cfg.Names))}
	w.Customers = directory.New(w.names)
	if cfg.Notify != "" {
		if w.receivers, err = notify.ReadReceivers(cfg.Notify); err != nil {
			return nil, fmt.Errorf("--notify: %w", err)
		}
	}
	w.receiversText.Store(new(subsystem.SortedText(w.receivers)))
	if err := w.openDecisionLog(); err != nil {
		return nil, err
	}
	if err := w.openTracer(ctx); err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// Attach builds the parts that record the member's checks, and those that evaluate alerts and answer clients.
func (w *Watching) Attach(m *member.Member, changes *audit.Recorder) error {
	w.member = m
	if err := w.makeObserver(changes); err != nil {
		return err
	}
	w.alerts = alert.New(alert.Config{
		NodeID: w.cfg.NodeID, Members: m.Cluster, Table: w.alertMembers, Cluster: m.Store.ClusterName, Receivers: w.receivers, Transport: w.transport(),
		Leader: func() string { id, _ := m.Store.Leader(); return id },
		Dir:    statefile.Dir{Path: w.cfg.DataDir, Keys: w.cfg.DataKeys, Logger: w.cfg.Log},
		Notes:  w.cfg.Notes, Registry: w.cfg.Metrics, Clock: w.cfg.Clock, Logger: w.cfg.Log, Stateless: w.cfg.Stateless,
	})
	w.ledger = ledger.New(ledger.Config{
		Calendars: func(domain string) terms.Calendars { return m.Store.State().Calendars(domain) },
		Domains: func() (names []string) {
			for _, d := range m.Store.State().Domains {
				names = append(names, d.Name)
			}
			return names
		},
		Customers: w.Customers, Replaced: m.Replaced,
		Config: w.partConfig(0), Buckets: m.Buckets, InSync: m.Cluster.InSync, Records: m.Store.Records, AbsentSince: m.AbsentSince,
		UnsentSince: m.UnsentSince,
		Joined:      func() bool { return len(m.Store.State().Regions.GetPeers()) > 0 },
		Owner:       func(partition int) string { return w.ownerOf(bucket.Hash{Lo: uint64(partition)}) },
	})
	w.API = watchapi.New(watchapi.Config{
		Config: w.partConfig(0), Stats: w.stats, Usage: w.usage, Violations: w.violations, Cost: w.cost,
		Accuracy: w.accuracy, Incidents: w.incidents, Alerts: w.alerts, Recorder: changes, Ledger: w.ledger,
		Log: m.Store,
		Doctor: watchapi.DoctorConfig{
			Member: m.Cluster, Quorum: w.quorum, Incompatible: m.Cluster.Incompatible, Regions: w.cfg.Regions,
			Version: w.cfg.Version, Settings: w.cfg.Settings, Metrics: w.cfg.Metrics,
		},
	})
	return nil
}

// Reload reads the file of receivers again, unless it is a pipe. After an error the receivers stay as they were.
func (w *Watching) Reload() error {
	if w.cfg.Notify == "" || filepoll.Irregular(w.cfg.Notify) {
		return nil
	}
	receivers, err := notify.ReadReceivers(w.cfg.Notify)
	if err != nil {
		return fmt.Errorf("--notify: %w", err)
	}
	w.alerts.SetReceivers(receivers)
	w.receiversText.Store(new(subsystem.SortedText(receivers)))
	return nil
}

// Receivers returns a text that is equal at nodes with the same receivers. It holds their secrets.
func (w *Watching) Receivers() string { return *w.receiversText.Load() }

// Names returns texts that are equal at nodes which count by the same attributes, and which hash the same ones.
func (w *Watching) Names() (attributes, secrets string) {
	names := withDefaults(w.cfg.Names)
	return subsystem.SortedText(names.Attributes), subsystem.SortedText(names.Secrets)
}

// quorum says why there is no leader, or that one more failure would lose the quorum. A node without a table says
// what it waits for.
func (w *Watching) quorum() string {
	c := w.member.Cluster
	if err := c.Ready(); err != nil && len(c.Table().Members) == 0 {
		return err.Error()
	}
	return c.QuorumWarning()
}

func (w *Watching) alertMembers() (all []alert.Member) {
	servers, _ := w.member.Store.Servers() // none if raft is down
	replaced := w.member.Replaced()
	for _, m := range w.member.Cluster.Table().Members {
		_, alive := w.member.Cluster.Answers(m.ID)
		all = append(all, alert.Member{
			ID: m.ID, Zone: m.Zone, Alive: alive, Leaving: m.State == ring.Leaving, Replaced: slices.Contains(replaced, m.ID),
			Voter: slices.ContainsFunc(servers, func(s ring.Server) bool { return s.ID == m.ID && s.Voter }),
		})
	}
	return all
}

// Observed returns cfg with the hooks through which a limiter's checks, and its other changes of buckets, are observed.
func (w *Watching) Observed(cfg limiter.Config) limiter.Config {
	cfg.Observer, cfg.Namer = w.observer, w.ledger.Name
	if w.Tracer != nil {
		cfg.Tracer = w.Tracer
	}
	if w.accuracy != nil {
		cfg.Keys, cfg.Reported = w.accuracy.Keys(cfg.Keys), w.accuracy.Reported
	}
	return cfg
}

// Run evaluates alerts and does the background work of the recorders until ctx ends.
func (w *Watching) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { w.alerts.Run(ctx) })
	wg.Go(func() { w.ledger.Announce(ctx, w.alerts.Listeners) })
	for _, r := range w.all() {
		wg.Go(func() { r.Run(ctx) })
	}
	wg.Wait()
}

// FinishNotices waits for the quota notices that are being sent, so that the next owners do not repeat them.
func (w *Watching) FinishNotices(ctx context.Context) { w.ledger.FinishNotices(ctx) }

// EndStreams ends the streams that clients follow, so that the servers can stop.
func (w *Watching) EndStreams() {
	if w.API != nil {
		w.API.EndStreams()
	}
}

// Close writes the rest of the decision log and of the statistics. It is called after Run has returned.
func (w *Watching) Close() {
	if w.decisions != nil {
		w.decisions.Close()
	}
	if w.stats != nil {
		if err := w.stats.Close(); err != nil {
			w.cfg.Log.Warn("the latest statistics of checks were not saved", "err", err, condition.Event)
		}
	}
}

// transport returns the transport to receivers, or nil for the notifier's own.
func (w *Watching) transport() http.RoundTripper {
	if w.cfg.RootCAs == nil {
		return nil
	}
	trust := &tls.Config{RootCAs: w.cfg.RootCAs, MinVersion: tls.VersionTLS12}
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: netstack.Dialer(), DisableKeepAlives: true, TLSClientConfig: trust,
	}
}

// Credential reports whether the name of an attribute says that its values are credentials.
func (w *Watching) Credential(attribute string) bool { return w.names.Credential(attribute) }

// ClientLabel returns a client's id, or the hash that top keys show if the domain names its clients by a secret.
func (w *Watching) ClientLabel(s *policy.Snapshot, domain, id string) string {
	if clients := w.Customers.Of(s, nil, domain, 0); clients.Secret(clients.Attribute) {
		return clients.ShowID(id)
	}
	return id
}
