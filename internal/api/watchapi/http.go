package watchapi

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Paths is an HTTP server.
type Paths interface {
	HandlePrivate(path string, methods map[string]http.HandlerFunc)
}

// Mount adds the routes of watching to an HTTP server.
func (s *Service) Mount(paths Paths) {
	get := func(path string, h http.HandlerFunc) {
		paths.HandlePrivate(path, map[string]http.HandlerFunc{http.MethodGet: h})
	}
	get("/v1/stats", asked(s, s.GetStats))
	get("/v1/keys/top", asked(s, s.GetTopKeys))
	get("/v1/usage", s.usageHTTP)
	get("/v1/ledger", s.ledgerHTTP)
	get("/v1/billing", s.billingHTTP)
	get("/v1/violations", asked(s, s.ListViolations))
	get("/v1/violations/stream", s.streamHTTP)
	get("/v1/cost", asked(s, s.GetCost))
	get("/v1/alerts", asked(s, s.ListAlerts))
	get("/v1/incidents", asked(s, s.ListIncidents))
	get("/v1/incidents/{id}", s.incidentHTTP)
	get("/v1/incidents/stream", s.incidentStreamHTTP) // after {id}, which answers its other methods
	post := func(path string, h http.HandlerFunc) {
		paths.HandlePrivate(path, map[string]http.HandlerFunc{http.MethodPost: h})
	}
	post("/v1/keys/forget", s.forgetHTTP)
	post("/v1/silences", s.silenceHTTP)
	post("/v1/incidents/{id}/apply", answered(s.ApplyResponse))
	post("/v1/incidents/{id}/undo", answered(s.UndoResponse))
	post("/v1/incidents/{id}/dismiss", answered(s.DismissIncident))
}

// asked returns the handler of a call whose request is the query.
func asked[Q any, P interface {
	*Q
	proto.Message
}, A proto.Message](s *Service, call func(context.Context, P) (A, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		in := P(new(Q))
		if _, err := s.readQuery(r, in); err != nil {
			write(w, nil, err)
			return
		}
		out, err := call(r.Context(), in)
		write(w, out, err)
	}
}

// write answers with a message, or else an error.
func write(w http.ResponseWriter, out proto.Message, err error) {
	if err != nil {
		problem.Write(w, problem.Of(err))
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(append(render.JSON(out), '\n')) // an error means that the client has disconnected
}

// usageHTTP answers GET /v1/usage.
func (s *Service) usageHTTP(w http.ResponseWriter, r *http.Request) {
	in := &weirv1.GetUsageRequest{}
	query, err := s.readQuery(r, in, "format")
	format := strings.ToLower(query.Get("format"))
	if err == nil && format != "" && format != "json" && format != "csv" {
		err = watch.Invalid("format", "%.32q is not json or csv", format)
	}
	if err != nil {
		write(w, nil, err)
		return
	}
	out, err := s.GetUsage(r.Context(), in)
	if err != nil || format != "csv" {
		write(w, out, err)
		return
	}
	WriteCSV(w, out)
}

// WriteCSV answers with usage as a file. Its name and the fields of the header say what it lacks.
func WriteCSV(w http.ResponseWriter, usage *weirv1.GetUsageResponse) {
	w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	name := "usage" // a browser keeps the name, and no header
	if rows := len(usage.GetRows()); usage.GetDistinct() > uint64(rows) {
		name += fmt.Sprintf("-top-%d-of-%d", rows, usage.GetDistinct())
		w.Header().Set("Weir-Distinct", strconv.FormatUint(usage.GetDistinct(), 10))
	}
	if share := usage.GetLookedAt(); share > 0 && share < 1 {
		name += "-sampled"
		w.Header().Set("Weir-Looked-At", strconv.FormatFloat(share, 'f', -1, 64))
	}
	if since := usage.GetSince(); since != nil {
		name += "-since-" + since.AsTime().Format("20060102T150405Z")
		w.Header().Set("Weir-Since", since.AsTime().Format(time.RFC3339))
	}
	if len(usage.GetMissing())+len(usage.GetGaps()) > 0 {
		name += "-incomplete"
	}
	for _, gap := range render.Gaps(usage) {
		w.Header().Add("Weir-Gap", gap)
	}
	w.Header().Set("Content-Disposition", `attachment; filename="`+name+`.csv"`)
	if missing := usage.GetMissing(); len(missing) > 0 {
		w.Header().Set("Weir-Missing", strings.Join(missing, ", "))
	}
	_ = render.UsageCSV(w, usage) // an error means that the client has disconnected
}

// maxForget bounds the body of POST /v1/keys/forget: JSON may take six bytes for one of the value.
const maxForget = 6*bounds.MaxValue + 1024

// forgetHTTP answers POST /v1/keys/forget. The value is in the body, since addresses end up in logs.
func (s *Service) forgetHTTP(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Attribute string `json:"attribute"`
		Value     string `json:"value"`
		Domain    string `json:"domain"`
	}
	if r.URL.RawQuery != "" {
		write(w, nil, watch.Invalid("", "this call has no query: write its parameters as fields of the body"))
		return
	}
	if bad := problem.ReadJSON(w, r, maxForget, &in); bad != nil {
		write(w, nil, bad)
		return
	}
	out, err := s.Forget(r.Context(), &weirv1.ForgetRequest{Attribute: in.Attribute, Value: in.Value, Domain: in.Domain})
	write(w, out, err)
}
