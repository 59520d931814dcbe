package httpapi

import (
	"net/http"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/limiter"
)

// pause answers POST /v1/pause.
func (s *Server) pause(w http.ResponseWriter, r *http.Request) {
	var in struct {
		body.Key
		Seconds float64 `json:"seconds"`
	}
	bad := s.receive(w, r, body.MaxKey, &in)
	if bad == nil && in.Force {
		bad = &limiter.Error{Code: limiter.InvalidArgument, Field: "force", Message: "is not a field of a pause: leave it out"}
	}
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	key := limiter.Request{Domain: in.Domain, Attributes: codec.Attributes(in.Attributes)}
	left, err := s.cfg.Limiter.Pause(r.Context(), key, in.Policy, in.Seconds)
	if err != nil {
		problem.Write(w, problem.Of(err))
		return
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", map[string]float64{"paused": left.Seconds()})
}
