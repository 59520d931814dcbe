package httpapi

import (
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/file/strictjson"
	"github.com/weir-io/weir/internal/limiter"
)

// maxSettle is the most bytes of a settlement: a reservation of 2 KiB in base64, and twice
// 32 costs with their names.
const maxSettle = 10 << 10

// sentCosts are the costs of a settlement as they are written in JSON.
type sentCosts struct {
	Hits  *strictjson.Scalar `json:"hits"`
	Costs strictjson.Scalars `json:"costs"`
}

// byName returns the costs as the limiter takes them.
func (c *sentCosts) byName() (costs map[string]float64, err *limiter.Error) {
	if c.Hits == nil && len(c.Costs) == 0 {
		return nil, settleError("hits and costs are missing")
	}
	costs = map[string]float64{}
	for name, cost := range c.Costs {
		if name == "" || cost == nil {
			return nil, settleError("each of costs needs a name and a number")
		}
		if costs[name], err = costOf("costs", *cost); err != nil {
			return nil, err
		}
	}
	if c.Hits != nil {
		costs[""], err = costOf("hits", *c.Hits)
	}
	return costs, err
}

// costOf reads a cost, which may have been in quotes as it is in the attributes of a check.
func costOf(field string, sent strictjson.Scalar) (float64, *limiter.Error) {
	cost, err := strconv.ParseFloat(string(sent), 64)
	switch {
	case err != nil || !json.Valid([]byte(sent)):
		return 0, bad(field, "%.40q is not a number: give what the request cost", sent)
	case cost < 0:
		return 0, bad(field, "%v is negative: give what the request cost", cost)
	}
	return cost, nil
}

// settle answers POST /v1/settle.
func (s *Server) settle(w http.ResponseWriter, r *http.Request) {
	var in struct {
		sentCosts
		Reservation []byte     `json:"reservation"`
		Repeat      bool       `json:"repeat"` // has no effect; the SDKs of v0.10.0 send it
		Revision    uint32     `json:"revision"`
		Previous    *sentCosts `json:"previous"`
	}
	if bad := problem.ReadJSON(w, r, maxSettle, &in); bad != nil {
		problem.Write(w, bad)
		return
	}
	costs, bad := in.byName()
	bill := limiter.Bill{Costs: costs, Revision: in.Revision}
	if (in.Revision > 0) != (in.Previous != nil) {
		bad = settleError("a correction needs both previous and a revision from 1 on")
	}
	if bad == nil && in.Previous != nil {
		bill.Previous, bad = in.Previous.byName()
	}
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	if err := s.cfg.Gate.Check(); err != nil {
		problem.Write(w, err)
		return
	}
	left, err := s.cfg.Limiter.SettleBill(r.Context(), in.Reservation, bill)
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
