package link

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/region/exchange"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	maxNames    = 100 // is the most domains or regions that a status lists
	maxSkew     = 250 * time.Millisecond
	listTimeout = 2 * time.Second
)

var statusTopic = fanout.NewTopic[*weirv1.ListRegionsRequest, *weirv1.ListRegionsResponse]("region-status")

// evaluate renews the link's status, logs its changes, and reports whether the region is in sync.
func (k *link) evaluate() bool {
	k.mu.Lock()
	k.status = k.sender.Status(k.of.now())
	st, warned, problem := k.status, k.warned, k.problemLocked()
	warn := !st.InSync && (warned || st.Lag > exchange.MaxLag)
	k.warned = warn
	k.mu.Unlock()
	if warn && !warned {
		k.of.cfg.Log.Warn("a region is behind: verdicts of global policies are degraded", "region", k.peer.Name, "why", problem,
			condition.While(k.isBehind), condition.Alert("RegionBehind"))
	} else if warned && !warn {
		k.of.cfg.Log.Info("a region is in sync again", "region", k.peer.Name)
	}
	return st.InSync
}

// isBehind reports whether the link is still in use, and its lag has been logged.
func (k *link) isBehind() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.warned && k.of.Behind()
}

func (k *link) problemLocked() string {
	switch st := k.status; {
	case !st.InSync && k.failure != "":
		return k.failure
	case st.NoRoom:
		return "its counts do not fit into this region's memory: raise bucket_memory"
	case st.ClockAhead.Abs() > maxSkew:
		return fmt.Sprintf("its clock differs by %v: synchronise the clocks", st.ClockAhead.Abs().Round(time.Millisecond))
	case st.InSync:
		return ""
	case st.Lag <= exchange.MaxLag:
		return "connecting and receiving its counts"
	}
	return "its counts arrive late or not at all: run `weir regions` there too"
}

// report returns the region as this node sees it.
func (k *link) report() *weirv1.RegionStatus {
	k.mu.Lock()
	st, theirs, problem := k.status, k.theirs, k.problemLocked()
	k.mu.Unlock()
	out := &weirv1.RegionStatus{
		Name: k.peer.Name, Addresses: k.peer.Addresses, InSync: st.InSync, Lag: durationpb.New(st.Lag),
		Problem: problem, Compared: theirs != nil,
	}
	if theirs == nil {
		return out
	}
	ours := k.of.setup.Load().message
	for _, digests := range []map[string]uint64{ours.GetDigests(), theirs.GetDigests()} {
		for domain := range digests {
			if ours.GetDigests()[domain] != theirs.GetDigests()[domain] {
				out.DifferingDomains = append(out.DifferingDomains, domain)
			}
		}
	}
	for domain, digest := range theirs.GetGrantDigests() {
		if own, known := ours.GetGrantDigests()[domain]; known && own != digest {
			out.DifferingDomains = append(out.DifferingDomains, domain)
		}
	}
	for _, name := range theirs.GetRegions() {
		if name != k.of.cfg.Peering.Self() && !slices.Contains(ours.GetRegions(), name) {
			out.UnjoinedRegions = append(out.UnjoinedRegions, name)
		}
	}
	out.RoundTrip = durationpb.New(st.RoundTrip)
	out.DifferingDomains, out.UnjoinedRegions = firstNames(out.DifferingDomains), firstNames(out.UnjoinedRegions)
	return out
}

// firstNames sorts names, which another region may have chosen, and bounds their number and length.
func firstNames(names []string) (first []string) {
	slices.Sort(names)
	names = slices.Compact(names)
	for _, name := range names[:min(len(names), maxNames)] {
		first = append(first, fmt.Sprintf("%.256s", name))
	}
	return first
}

func (l *Links) ownStatus(context.Context, *weirv1.ListRegionsRequest) (*weirv1.ListRegionsResponse, error) {
	out := &weirv1.ListRegionsResponse{}
	for _, k := range *l.links.Load() {
		out.Regions = append(out.Regions, k.report())
	}
	return out, nil
}

// ListRegions returns each region as the member with the worst connection to it sees it.
func (l *Links) ListRegions(ctx context.Context, in *weirv1.ListRegionsRequest) (*weirv1.ListRegionsResponse, error) {
	out, peers := &weirv1.ListRegionsResponse{Region: l.cfg.Peering.Self()}, l.cfg.Peering.Peers()
	if len(peers) == 0 {
		return out, nil
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	answers, err := statusTopic.Gather(ctx, l.asker, in)
	if err != nil {
		return nil, err
	}
	for _, peer := range peers {
		unlinked := &weirv1.RegionStatus{Name: peer.Name, Addresses: peer.Addresses, Problem: "connecting"}
		var worst *weirv1.RegionStatus
		for _, id := range answers.Nodes() {
			seen, all := unlinked, answers.Of[id].GetRegions()
			if i := slices.IndexFunc(all, func(r *weirv1.RegionStatus) bool { return r.GetName() == peer.Name }); i >= 0 {
				seen = all[i]
			}
			if worst == nil || worse(seen, worst) {
				worst = seen
			}
		}
		out.Regions = append(out.Regions, cmp.Or(worst, unlinked))
	}
	out.Missing = answers.Missing()
	return out, nil
}

func worse(a, b *weirv1.RegionStatus) bool {
	if a.GetInSync() != b.GetInSync() {
		return b.GetInSync()
	}
	return a.GetLag().AsDuration() > b.GetLag().AsDuration()
}
