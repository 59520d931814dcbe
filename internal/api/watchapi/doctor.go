package watchapi

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/billing/ledger"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/watch/alert"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// DoctorConfig is what weir.v1.Doctor needs besides the parts of watching.
type DoctorConfig struct {
	Member fanout.Caller
	// Quorum says why there is no leader, or that one more failure would lose the quorum.
	Quorum func() string
	// Incompatible returns an error if the node has no leader because other nodes refuse its release. May be nil.
	Incompatible func() error
	Regions      func(context.Context, *weirv1.ListRegionsRequest) (*weirv1.ListRegionsResponse, error)
	Version      string
	// Settings are those of the node, without secrets and names.
	Settings map[string]string
	Metrics  prometheus.Gatherer
}

// doctorTime is how long members may take to answer the doctor.
const doctorTime = 2 * time.Second

// allIncidents is more incidents than a cluster keeps.
const allIncidents = 1000

// Diagnose returns what is wrong. If ctx ends early, the members that have not answered are missing.
func (s *Service) Diagnose(ctx context.Context, _ *weirv1.DiagnoseRequest) (*weirv1.DiagnoseResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, doctorTime)
	defer cancel()
	facts := alert.Facts{Regions: map[string]string{}}
	var asking sync.WaitGroup
	defer asking.Wait()
	if auth.CallerOf(ctx).Limited() {
		list, _ := s.ListIncidents(ctx, &weirv1.ListIncidentsRequest{Open: true, Limit: allIncidents}) // none if detection is off
		for _, incident := range list.GetIncidents() {
			facts.Incidents = append(facts.Incidents, incident.GetSeverity())
		}
	} else {
		asking.Go(func() { facts.LedgerMarked = s.ledgerMarked(ctx) })
		asking.Go(func() {
			list, _ := s.cfg.Doctor.Regions(ctx, &weirv1.ListRegionsRequest{}) // the metrics show the problem anyway
			for _, r := range list.GetRegions() {
				facts.Regions[r.GetName()] = r.GetProblem()
			}
		})
	}
	return s.cfg.Alerts.Diagnose(ctx, func() alert.Facts {
		asking.Wait()
		facts.Quorum = s.cfg.Doctor.Quorum()
		if s.cfg.Doctor.Incompatible != nil {
			facts.Incompatible = s.cfg.Doctor.Incompatible()
		}
		return facts
	})
}

// ledgerMarks remembers whether the ledger is marked, since finding that out may read all of it.
type ledgerMarks struct {
	marked atomic.Bool

	reading sync.Mutex // guards due
	due     time.Time
}

// ledgerMarked reports whether the ledger has a recent loss that nobody has accepted. A reading serves for a hundred
// times as long as it took, and for 20 s at most: one that waited for a failed owner is followed by its loss.
func (s *Service) ledgerMarked(ctx context.Context) bool {
	m, began := &s.marks, time.Now()
	if !s.cfg.Policies().Metered() {
		return false
	}
	if !m.reading.TryLock() {
		return m.marked.Load()
	}
	defer m.reading.Unlock()
	if began.After(m.due) {
		today := time.Unix(0, s.cfg.Clock.Now()).UTC().Format(time.DateOnly)
		if losses, err := s.cfg.Ledger.Losses(ctx, today); err == nil {
			m.marked.Store(len(ledger.Unaccepted(losses)) > 0)
			m.due = began.Add(min(100*time.Since(began), 20*time.Second))
		}
	}
	return m.marked.Load()
}

// A doctorServer is weir.v1.Doctor.
type doctorServer struct {
	weirv1.UnimplementedDoctorServer
	s *Service
}

func (g doctorServer) Diagnose(ctx context.Context, in *weirv1.DiagnoseRequest) (*weirv1.DiagnoseResponse, error) {
	return withStatus(g.s.Diagnose(ctx, in))
}

func (g doctorServer) GetNodeReport(ctx context.Context, in *weirv1.GetNodeReportRequest) (*weirv1.GetNodeReportResponse, error) {
	return withStatus(g.s.nodeReport(ctx, in))
}
