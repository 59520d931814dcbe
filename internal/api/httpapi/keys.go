package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
)

// routeKeys adds the paths that clients call beside checks.
func (s *Server) routeKeys() {
	s.route("/v1/release", map[string]http.HandlerFunc{http.MethodPost: s.release}, bounds.MaxMessage)
	s.route("/v1/renew", map[string]http.HandlerFunc{http.MethodPost: s.renew}, bounds.MaxMessage)
	s.route("/v1/pause", map[string]http.HandlerFunc{http.MethodPost: s.pause}, body.MaxKey)
	s.route("/v1/rules", map[string]http.HandlerFunc{http.MethodGet: s.rules}, 0)
	s.route("/v1/loss", map[string]http.HandlerFunc{http.MethodPost: s.reportLoss}, maxReport)
	s.route("/v1/keys/reset", map[string]http.HandlerFunc{http.MethodPost: s.reset}, body.MaxKey)
}

// receive reads a request that says everything in its body, if the node answers yet. It refuses a query,
// since a dry_run there would be ignored.
func (s *Server) receive(w http.ResponseWriter, r *http.Request, most int64, to any) *limiter.Error {
	if r.URL.RawQuery != "" {
		return &limiter.Error{Code: limiter.InvalidArgument,
			Message: "this call has no query: write its parameters as fields of the body"}
	}
	if bad := problem.ReadJSON(w, r, most, to); bad != nil {
		return bad
	}
	return s.cfg.Gate.Check()
}

// permitList is a JSON list of permits in base64.
type permitList [][]byte

// UnmarshalJSON counts the permits before it reads them.
func (p *permitList) UnmarshalJSON(b []byte) error {
	if bytes.Count(b, []byte(",")) >= bounds.MaxItems {
		return fmt.Errorf("too many permits: send at most %d at once", bounds.MaxItems)
	}
	if json.Unmarshal(b, (*[][]byte)(p)) != nil {
		return fmt.Errorf("permits is not a list of base64 strings: send %s", releaseExample)
	}
	return nil
}

const releaseExample = `{"permits": ["…"]}, with the permit fields of verdicts`

// release answers POST /v1/release.
func (s *Server) release(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Permits permitList `json:"permits"`
	}
	if bad := s.receive(w, r, bounds.MaxMessage, &in); bad != nil {
		problem.Write(w, bad)
		return
	}
	if in.Permits == nil {
		problem.Write(w, &limiter.Error{Code: limiter.InvalidArgument, Field: "permits",
			Message: "is missing: send " + releaseExample})
		return
	}
	released, err := s.cfg.Limiter.Release(r.Context(), in.Permits)
	if err != nil {
		problem.Write(w, problem.Of(err))
		return
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", map[string]int{"released": released})
}

// renew answers POST /v1/renew.
func (s *Server) renew(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Permits permitList `json:"permits"`
	}
	if bad := s.receive(w, r, bounds.MaxMessage, &in); bad != nil {
		problem.Write(w, bad)
		return
	}
	ttl, err := s.cfg.Limiter.Renew(r.Context(), in.Permits)
	if err != nil {
		problem.Write(w, problem.Of(err))
		return
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", map[string]float64{"ttl": ttl.Seconds()})
}

// reset answers POST /v1/keys/reset.
func (s *Server) reset(w http.ResponseWriter, r *http.Request) {
	var in body.Key
	if bad := s.receive(w, r, body.MaxKey, &in); bad != nil {
		problem.Write(w, bad)
		return
	}
	key := limiter.Request{Domain: in.Domain, Attributes: codec.Attributes(in.Attributes)}
	reset := s.cfg.Limiter.ResetEverywhere
	if in.Force {
		reset = s.cfg.Limiter.ResetWithBalances
	}
	limits, unreached, err := reset(r.Context(), key, in.Policy)
	if err != nil {
		problem.Write(w, problem.Of(err))
		return
	}
	out := body.Reset{Limits: make([]body.LimitName, len(limits)), UnreachedRegions: unreached}
	for i := range limits {
		out.Limits[i] = body.LimitName{Policy: limits[i].Policy.Name, LimitName: limits[i].Limit.Name}
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", out)
}
