package node

import (
	"context"
	"errors"
	"maps"
	"runtime/debug"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/policystore/probation"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Addresses returns where the node's listeners are bound.
func (n *Node) Addresses() Addresses { return n.addr }

// ID returns the node's id.
func (n *Node) ID() string { return n.member.Self.ID }

// Members returns what the call ListMembers does, to the program that runs the node. It needs no credential.
func (n *Node) Members(ctx context.Context) (*weirv1.ListMembersResponse, error) {
	return n.admin.ListMembers(ctx, &weirv1.ListMembersRequest{})
}

// Ready returns nil while the node decides as a member of its cluster, else what is
// missing.
func (n *Node) Ready() error {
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
	if lacking := n.member.Store.Policies().Lacking; lacking != nil {
		return lacking[slices.Min(slices.Collect(maps.Keys(lacking)))]
	}
	return nil
}

// warning returns what an operator should know of a node that is ready.
func (n *Node) warning() error {
	return errors.Join(n.security.Certs.Expired(), n.member.Cluster.Warning())
}

// Seeded returns nil once the cluster has taken or refused the documents that were to
// seed it. With PoliciesFollow, a cluster that never had a document waits for those of the files.
func (n *Node) Seeded() error { return n.sources.Seeded() }

// ReportCrashes has the Go runtime write the report of a crash to the data directory too, if there is one. By
// that file the next start tells a crash during the first use of a policy version from a kill. It replaces the
// crash output of the whole process, so it is for programs that run one node.
func (n *Node) ReportCrashes() error {
	if n.storage.Dir == nil {
		return nil
	}
	return probation.ReportCrashes(n.storage.Dir.ProbationFile())
}

// answers returns nil while checks are answered, which is sooner than Ready where the
// cluster has no leader to make the node ready.
func (n *Node) answers() error {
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

// Done is closed if the node cannot go on, because one of its servers broke, its log is damaged, another
// node has its id or its cluster was recovered without it: Err says why, and Close is still to be called.
func (n *Node) Done() <-chan struct{} { return n.broken }

// Err returns why the node cannot go on, nil while it can.
func (n *Node) Err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.err
}

// register registers the metrics that are the whole node's.
func (n *Node) register() error {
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

// fail ends Done: the node cannot go on, and err says why.
func (n *Node) fail(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.err == nil {
		n.err = err
		close(n.broken)
	}
}
