package httpapi

// This file serves the calls by which clients prepare for an outage, and account for one.

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/security/auth"
)

// rulesHeader lists the tags of the rules that the caller of a check has. It is a header because a node of the previous
// release refuses a field that it does not know.
const rulesHeader = "Weir-Rules"

// maxTags bounds the tags that are read of rulesHeader.
const maxTags = 16

// appendTags appends the tags of rulesHeader. One that is malformed is 0, which no rules have, so verdicts describe everything.
func appendTags(tags []uint64, h http.Header) []uint64 {
	for _, list := range h[rulesHeader] {
		for text := range strings.SplitSeq(list, ",") {
			if len(tags) == maxTags {
				return tags
			}
			tag, _ := strconv.ParseUint(strings.TrimSpace(text), 10, 64)
			tags = append(tags, tag)
		}
	}
	return tags
}

// rules answers GET /v1/rules. It waits in no queue, so that a new client gets its rules from an overloaded node too.
func (s *Server) rules(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	for name := range query {
		if name != "domain" && name != "tag" {
			problem.Write(w, unknownField(name, "this call: the parameters are domain and tag"))
			return
		}
	}
	tag, err := strconv.ParseUint(cmp.Or(query.Get("tag"), "0"), 10, 64)
	if err != nil {
		problem.Write(w, bad("tag", "%.64q is not a tag: send the number that earlier rules had, or leave it out", query.Get("tag")))
		return
	}
	if starting := s.cfg.Gate.Check(); starting != nil {
		problem.Write(w, starting)
		return
	}
	rules, refused := s.cfg.Limiter.Rules(auth.CallerOf(r.Context()), query.Get("domain"), tag)
	if refused != nil {
		problem.Write(w, refused)
		return
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", rules)
}

// reportLoss answers POST /v1/loss.
func (s *Server) reportLoss(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Domain   string  `json:"domain"`
		FirstAge float64 `json:"first_age"`
		LastAge  float64 `json:"last_age"`
	}
	refused := s.receive(w, r, maxReport, &in)
	if refused == nil {
		refused = s.cfg.Limiter.ReportLoss(r.Context(), in.Domain, in.FirstAge, in.LastAge)
	}
	if refused != nil {
		problem.Write(w, refused)
		return
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", struct{}{})
}
