package httpapi

import (
	"net/http"

	"github.com/weir-io/weir/internal/adapt/loop"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/security/auth"
)

// maxReport is the most bytes of a report: two names and four numbers.
const maxReport = 4 << 10

// report answers POST /v1/report.
func (s *Server) report(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Domain     string  `json:"domain"`
		Signal     string  `json:"signal"`
		Count      uint32  `json:"count"`
		Errors     uint32  `json:"errors"`
		LatencySum float64 `json:"latency_sum"`
		InFlight   uint32  `json:"in_flight"`
	}
	bad := problem.ReadJSON(w, r, maxReport, &in)
	if bad == nil {
		in.Domain, bad = s.cfg.Limiter.ConfineSignal(auth.CallerOf(r.Context()), in.Domain, in.Signal)
	}
	if bad == nil {
		bad = s.cfg.Gate.Check()
	}
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	factor, err := s.cfg.Limiter.ReportSignal(in.Domain, in.Signal, loop.Figures{
		Count: uint64(in.Count), Errors: uint64(in.Errors), LatencySum: in.LatencySum, InFlight: uint64(in.InFlight),
	})
	if err != nil {
		problem.Write(w, problem.Of(err))
		return
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", map[string]float64{"factor": factor})
}
