package httpapi

import (
	"net/http"

	"github.com/weir-io/weir/api/problem"
	"github.com/weir-io/weir/limiter"
)

// maxSettle is the most bytes of a settlement: a reservation of 2 KiB in base64, and
// 32 costs with their names.
const maxSettle = 8 << 10

// settle answers POST /v1/settle.
func (s *Server) settle(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Reservation []byte             `json:"reservation"`
		Hits        *uint32            `json:"hits"`
		Costs       map[string]*uint32 `json:"costs"`
		Repeat      bool               `json:"repeat"`
	}
	if bad := problem.ReadJSON(w, r, maxSettle, &in); bad != nil {
		problem.Write(w, bad)
		return
	}
	if in.Hits == nil && len(in.Costs) == 0 {
		problem.Write(w, settleError("hits and costs are missing"))
		return
	}
	costs := map[string]int64{}
	for name, hits := range in.Costs {
		if name == "" || hits == nil {
			problem.Write(w, settleError("each of costs needs a name and a number"))
			return
		}
		costs[name] = int64(*hits)
	}
	if in.Hits != nil {
		costs[""] = int64(*in.Hits)
	}
	if err := s.cfg.Gate.Check(); err != nil {
		problem.Write(w, err)
		return
	}
	left, err := s.cfg.Limiter.Settlement(r.Context(), in.Reservation, costs, in.Repeat)
	if err != nil {
		problem.Write(w, problem.Of(err))
		return
	}
	limits := make([]settledLimit, len(left))
	for i, l := range left {
		limits[i] = settledLimit{l.Policy, l.LimitName, l.Limit, l.Remaining, l.Reset.Seconds(), l.Degraded != 0 || l.Cold}
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", map[string]any{"limits": limits})
}

type settledLimit struct {
	Policy    string  `json:"policy"`
	LimitName string  `json:"limit_name"`
	Limit     int64   `json:"limit"`
	Remaining int64   `json:"remaining"`
	Reset     float64 `json:"reset"`
	Degraded  bool    `json:"degraded"`
}

func settleError(why string) *limiter.Error {
	return bad("", `the body is not a settlement: %s: send {"reservation": "…", "hits": 40}`, why)
}
