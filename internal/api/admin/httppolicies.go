package admin

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// writeGrace is how long the answer to a change may take to be written.
const writeGrace = 15 * time.Second

// Paths is where an HTTP server adds paths, with a handler for each method.
type Paths interface {
	Handle(path string, methods map[string]http.HandlerFunc)
}

// Mount adds the paths below /v1/policies to an HTTP server.
func (a *Admin) Mount(paths Paths) {
	paths.Handle("/v1/policies", map[string]http.HandlerFunc{http.MethodGet: a.listPolicies, http.MethodPost: a.postPolicies})
	paths.Handle("/v1/policies/{domain}", map[string]http.HandlerFunc{http.MethodGet: a.getPolicies, http.MethodPut: a.putPolicies, http.MethodDelete: a.deletePolicies})
	paths.Handle("/v1/explain", map[string]http.HandlerFunc{http.MethodPost: a.explainHTTP})
	paths.Handle("/v1/factors", map[string]http.HandlerFunc{http.MethodGet: a.factorsHTTP})
	a.mountHistory(paths)
	a.mountRecords(paths)
	a.mountEmergencies(paths)
	a.mountRollouts(paths)
	a.mountCluster(paths)
}

func (a *Admin) listPolicies(w http.ResponseWriter, r *http.Request) {
	query, err := listingOf(r, []string{"version"}, nil)
	if err != nil {
		problem.Write(w, err)
		return
	}
	got, err := a.policies(r.Context(), "", bucket.PolicyVersion(query.numbers["version"]))
	if err != nil {
		problem.Write(w, err)
		return
	}
	w.Header().Set("ETag", etag(got.GetPolicyVersion()))
	out := body.OfPolicies(got)
	if query.asked {
		out.Documents, out.NextCursor = pageOf(query, out.Documents, func(d body.Document) string { return d.Domain })
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", out)
}

// getPolicies answers with a document as it was written.
func (a *Admin) getPolicies(w http.ResponseWriter, r *http.Request) {
	version, err := versionOf(r)
	if err != nil {
		problem.Write(w, err)
		return
	}
	got, err := a.policies(r.Context(), r.PathValue("domain"), bucket.PolicyVersion(version))
	if err != nil {
		problem.Write(w, err)
		return
	}
	w.Header().Set("ETag", etag(got.GetDocuments()[0].GetVersion()))
	w.Header().Set("Content-Type", "application/yaml")
	_, _ = w.Write([]byte(got.GetDocuments()[0].GetText())) // an error means that the client has disconnected
}

// putPolicies makes the body the policies of the domain, or plans it.
func (a *Admin) putPolicies(w http.ResponseWriter, r *http.Request) {
	in, bad := changeOf(r)
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	text, bad := problem.ReadBody(w, r, document.MaxDocument, nil)
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	in.Documents = []*weirv1.Document{{Domain: r.PathValue("domain"), Text: string(text)}}
	a.answerChange(w, r, in)
}

// deletePolicies empties the domain, or plans that.
func (a *Admin) deletePolicies(w http.ResponseWriter, r *http.Request) {
	in, bad := changeOf(r)
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	domain := r.PathValue("domain")
	if _, bad := a.policies(r.Context(), domain, 0); bad != nil {
		problem.Write(w, bad)
		return
	}
	in.Documents = []*weirv1.Document{{Domain: domain, Text: fmt.Sprintf("domain: %q\npolicies: []\n", domain)}}
	a.answerChange(w, r, in)
}

// A changeBody is the body of POST /v1/policies: documents of several domains in one change.
type changeBody struct {
	Documents []struct {
		Text string `json:"text"`
		File string `json:"file"`
	} `json:"documents"`
	DryRun       bool    `json:"dry_run"`
	IfVersion    *uint64 `json:"if_version"`
	Actor        string  `json:"actor"`
	ChangeReason string  `json:"change_reason"`
	Usage        string  `json:"usage"`
	Force        bool    `json:"force"`
}

// postPolicies applies the documents of the body in one change, or plans it.
func (a *Admin) postPolicies(w http.ResponseWriter, r *http.Request) {
	var body changeBody
	if bad := readWhole(w, r, document.MaxDocument, &body); bad != nil {
		problem.Write(w, bad)
		return
	}
	in := &weirv1.ApplyPoliciesRequest{DryRun: body.DryRun, IfVersion: body.IfVersion, Actor: body.Actor, ChangeReason: body.ChangeReason, Usage: body.Usage}
	in.Force = body.Force
	for _, d := range body.Documents {
		in.Documents = append(in.Documents, &weirv1.Document{Text: d.Text, File: d.File})
	}
	a.answerChange(w, r, in)
}

// answerChange makes a change, or plans it, and answers with the plan.
func (a *Admin) answerChange(w http.ResponseWriter, r *http.Request, in *weirv1.ApplyPoliciesRequest) {
	patient(w)
	got, bad := a.apply(r.Context(), in)
	a.answerPlan(w, changeOfStale(in, bad), got, in.GetDryRun(), bad)
}

// answerPlan answers with the plan of a change, or with why it was not made.
func (a *Admin) answerPlan(w http.ResponseWriter, change *policystore.Change, got *weirv1.ApplyPoliciesResponse, dryRun bool, bad *limiter.Error) {
	if bad != nil && bad.Code == problem.Stale {
		problem.WriteWith(w, bad, body.OfConflict(a.conflict(change)))
		return
	}
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	w.Header().Set("ETag", etag(got.GetPolicyVersion()))
	problem.WriteJSON(w, http.StatusOK, "application/json", body.OfPlan(got, dryRun))
}

// patient lets the answer come after a change, which may take longer than the server lets
// others write. If the deadline cannot be set, the server's holds.
func patient(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout + writeGrace))
}

// versionOf reads the query of a request that asks for a version, 0 if it does not.
func versionOf(r *http.Request) (uint64, *limiter.Error) {
	numbers, _, bad := queryOf(r, []string{"version"}, nil)
	if bad != nil {
		return 0, bad
	}
	return numbers["version"], nil
}

// queryOf reads a query of numbers and texts. A GET ignores other parameters, such as those that get round
// a cache. In a change they are an error.
func queryOf(r *http.Request, numbers, texts []string) (map[string]uint64, map[string]string, *limiter.Error) {
	raw := r.URL.RawQuery
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		raw = only(raw, slices.Concat(numbers, texts))
	}
	query, err := url.ParseQuery(raw)
	if err != nil {
		return nil, nil, &limiter.Error{Code: limiter.InvalidArgument, Message: fmt.Sprintf("the query cannot be read: %v: separate parameters with & and escape special characters", err)}
	}
	gotNumbers, gotTexts := map[string]uint64{}, map[string]string{}
	for name, values := range query {
		switch {
		case len(values) > 1:
			err = errors.New("comes twice: give it once")
		case slices.Contains(texts, name):
			gotTexts[name] = values[0]
		case slices.Contains(numbers, name):
			if gotNumbers[name], err = strconv.ParseUint(values[0], 10, 64); err != nil {
				err = fmt.Errorf("%q is not a whole number", values[0])
			}
		default:
			err = fmt.Errorf("is not a parameter: there are %s", strings.Join(append(slices.Clone(numbers), texts...), ", "))
		}
		if err != nil {
			return nil, nil, &limiter.Error{Code: limiter.InvalidArgument, Field: name, Message: err.Error()}
		}
	}
	return gotNumbers, gotTexts, nil
}

// etag names a policy version.
func etag(version uint64) string { return `"` + strconv.FormatUint(version, 10) + `"` }

// changeOf reads what the query and If-Match say of a change.
func changeOf(r *http.Request) (*weirv1.ApplyPoliciesRequest, *limiter.Error) {
	in := &weirv1.ApplyPoliciesRequest{}
	bad := func(field, format string, args ...any) (*weirv1.ApplyPoliciesRequest, *limiter.Error) {
		return nil, &limiter.Error{Code: limiter.InvalidArgument, Field: field, Message: fmt.Sprintf(format, args...)}
	}
	query, err := url.ParseQuery(r.URL.RawQuery) // unlike Query it says what it cannot read: it may have been dry_run
	if err != nil {
		return bad("", "the query cannot be read: %v: separate parameters with & and escape special characters", err)
	}
	for name, values := range query {
		var err error
		switch value := values[0]; name {
		case "dry_run":
			in.DryRun, err = strconv.ParseBool(value)
		case "force":
			in.Force, err = strconv.ParseBool(value)
		case "if_version":
			var version uint64
			version, err = strconv.ParseUint(value, 10, 64)
			in.IfVersion = &version
		case "actor":
			in.Actor = value
		case "change_reason":
			in.ChangeReason = value
		case "usage":
			in.Usage = value
		default:
			return bad(name, "is not a parameter: there are dry_run, if_version, usage, force, actor and change_reason")
		}
		if err != nil || len(values) > 1 {
			return bad(name, "%q cannot be read: give dry_run=1 or if_version=N, once", strings.Join(values, " "))
		}
	}
	if match := r.Header.Get("If-Match"); match != "" && match != "*" {
		version, err := strconv.ParseUint(strings.Trim(match, `"`), 10, 64)
		if err != nil || in.IfVersion != nil && in.GetIfVersion() != version {
			return bad("If-Match", "%q is not the policy version that the change is for: send the ETag of GET /v1/policies back", match)
		}
		in.IfVersion = &version
	}
	return in, nil
}
