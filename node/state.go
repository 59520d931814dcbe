package node

import (
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
)

// ID returns the node's id.
func (n *instance) ID() string { return n.member.Self.ID }

// Ready returns nil while the node decides as a member of its cluster, else what is
// missing.
func (n *instance) Ready() error {
	if err := n.member.Failure(); err != nil {
		return err
	}
	if n.member.Draining() {
		return errors.New("the node is draining")
	}
	if err := n.member.Store.Status().Disk; err != nil {
		return err
	}
	if err := n.security.Certs.Unusable(); err != nil {
		return err
	}
	if err := n.member.Cluster.Ready(); err != nil {
		return err
	}
	if err := n.member.CountsBack(); err != nil {
		return err
	}
	if err := n.sources.InForce(); err != nil {
		return err
	}
	if own := n.cfg.InProcess; own != nil && own.Domain != "" && !n.member.HasDocument(own.Domain) {
		return fmt.Errorf("the cluster has no policies for domain %s: most of its nodes must have them in their files", own.Domain)
	}
	if lacking := n.member.Store.Policies().Lacking; lacking != nil {
		return lacking[slices.Min(slices.Collect(maps.Keys(lacking)))]
	}
	return nil
}

// takesClients returns nil if clients that have a working node may move to this one.
func (n *instance) takesClients() error {
	if err := n.Ready(); err != nil {
		return err
	}
	if !n.member.Cluster.Leased() {
		return errors.New("the node has no lease, so it may be cut off from the cluster")
	}
	if n.shed.Overloaded() {
		return errors.New("the node is overloaded")
	}
	return nil
}

// warning returns what an operator should know of a node that is ready.
func (n *instance) warning() error {
	return errors.Join(n.security.Certs.Expired(), n.member.Cluster.Warning())
}

// answers returns nil while checks are answered, which is sooner than Ready where the
// cluster has no leader to make the node ready.
func (n *instance) answers() error {
	if err := n.member.Failure(); err != nil {
		return err
	}
	if n.sources.InForce() != nil {
		return n.Ready()
	}
	if err := n.member.Cluster.CanAnswer(); err != nil {
		return err
	}
	return n.member.CountsBack()
}

// register registers the metrics that are the whole node's.
func (n *instance) register() error {
	build := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "weir_build_info", Help: "Always 1; its labels say what was built.", ConstLabels: prometheus.Labels{"version": n.cfg.Version},
	})
	build.Set(1)
	memory := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "weir_bucket_memory_bytes", Help: "The setting bucket_memory, which bounds weir_bucket_bytes.",
	})
	memory.Set(float64(n.cfg.BucketMemory))
	n.metrics.registerRuntime()
	var errs []error
	if n.kept != nil {
		errs = append(errs, n.metrics.registerAsIs(n.kept.startOvers))
	}
	for _, c := range []prometheus.Collector{build, memory, &n.shed, n.rollouts, stateMetrics{n}, n.connections} {
		errs = append(errs, n.metrics.Register(c))
	}
	return errors.Join(errs...)
}

// buildVersion returns the version that the binary was built as.
func buildVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		return info.Main.Version
	}
	return "unknown"
}
