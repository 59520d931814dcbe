package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/strictjson"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/history"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Explain says what a request meets, and why.
func (a *Admin) Explain(ctx context.Context, in *weirv1.ExplainRequest) (*weirv1.ExplainResponse, error) {
	q := question{domain: in.GetDomain(), attributes: codec.Attributes(in.GetAttributes()), hits: int64(in.GetHits()), version: bucket.PolicyVersion(in.GetVersion())}
	if in.GetAt() != nil {
		q.at = new(in.GetAt().AsTime())
	}
	r := limiter.Request{Domain: q.domain, Attributes: q.attributes}
	clients, bad := a.addCustomer(ctx, &r, in.GetCustomer())
	if bad != nil {
		return nil, problem.Status(bad)
	}
	if clients != nil && len(in.GetDocuments()) > 0 && clients.Secret(clients.Attribute) && !mayChange(ctx, r.Domain) {
		return nil, problem.Status(&limiter.Error{Code: limiter.InvalidArgument, Field: "customer",
			Message: "other documents could reveal its secret id, so they need the role operator: give the id as an attribute"})
	}
	q.attributes = slices.Clone(r.Attributes)
	for _, d := range in.GetDocuments() {
		q.documents = append(q.documents, document.Source{Name: d.GetFile(), Text: []byte(d.GetText())})
	}
	e, verdict, bad := a.explain(ctx, &q)
	if bad != nil {
		return nil, problem.Status(bad)
	}
	hideID(e, clients, r.Attributes)
	// The words of an explanation are those of its message.
	out := &weirv1.ExplainResponse{}
	text, err := json.Marshal(e)
	if err == nil {
		err = protojson.Unmarshal(text, out)
	}
	if err != nil {
		return nil, problem.Status(&limiter.Error{Code: limiter.Internal, Message: "encode an explanation: " + err.Error()})
	}
	out.Verdict = verdict
	return out, nil
}

// explainHTTP answers POST /v1/explain.
func (a *Admin) explainHTTP(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Domain     string               `json:"domain"`
		Attributes strictjson.Scalars   `json:"attributes"`
		Hits       int64                `json:"hits"`
		At         *string              `json:"at"`
		Version    bucket.PolicyVersion `json:"version"`
		Documents  []struct {
			Text string `json:"text"`
			File string `json:"file"`
		} `json:"documents"`
	}
	if bad := readWhole(w, r, document.MaxDocument, &in); bad != nil {
		problem.Write(w, bad)
		return
	}
	q := question{domain: in.Domain, hits: in.Hits, version: in.Version}
	if in.At != nil {
		at, err := filetext.Time(*in.At)
		if err != nil {
			problem.Write(w, &limiter.Error{Code: limiter.InvalidArgument, Field: "at", Message: err.Error()})
			return
		}
		q.at = &at
	}
	for key, value := range in.Attributes {
		if value != nil {
			q.attributes = append(q.attributes, policy.Attribute{Key: key, Value: string(*value)})
		}
	}
	slices.SortFunc(q.attributes, func(a, b policy.Attribute) int { return strings.Compare(a.Key, b.Key) })
	for _, d := range in.Documents {
		q.documents = append(q.documents, document.Source{Name: d.File, Text: []byte(d.Text)})
	}
	e, verdict, bad := a.explain(r.Context(), &q)
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	answer := struct {
		*policy.Explanation
		Verdict *body.Verdict `json:"verdict,omitempty"`
	}{Explanation: e}
	if verdict != nil {
		answer.Verdict = new(body.OfCheck(verdict))
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", answer)
}

// A question is a request to explain.
type question struct {
	domain     string
	attributes []policy.Attribute
	hits       int64                // 0 = 1
	at         *time.Time           // nil = now
	documents  []document.Source    // to be taken for those of their domains
	version    bucket.PolicyVersion // at which the domain is looked at; 0 = now
}

// explain answers a question from what checks read. The verdict is that of a peek, nil if the
// question is not about now and the policies in force.
func (a *Admin) explain(ctx context.Context, q *question) (*policy.Explanation, *weirv1.CheckResponse, *limiter.Error) {
	var refused *limiter.Error
	if q.domain, refused = confine(ctx, q.domain); refused != nil {
		return nil, nil, refused
	}
	if refused := confineSources(ctx, q.documents); refused != nil {
		return nil, nil, refused
	}
	if q.hits < 0 || q.hits > bounds.MaxHits {
		return nil, nil, &limiter.Error{Code: limiter.InvalidArgument, Field: "hits", Message: fmt.Sprintf("%d is not in 0 to %d", q.hits, int64(bounds.MaxHits))}
	}
	if q.at != nil && (q.at.Year() < 1971 || q.at.Year() > 2261) {
		return nil, nil, &limiter.Error{Code: limiter.InvalidArgument, Field: "at", Message: "the year is not in 1971 to 2261"}
	}
	// The peek comes first: it checks the request, and brings addresses to one spelling.
	frame := codec.NewFrame(codec.Check, nil)
	defer frame.Release()
	frame.Batch.Requests = append(frame.Batch.Requests, limiter.Request{Domain: q.domain, Attributes: q.attributes, Hits: q.hits, Peek: true})
	a.cfg.Limiter.Look(ctx, &frame.Batch)
	peek := &frame.Batch.Verdicts[0]
	if bad := peek.Err; bad != nil && bad.Code == limiter.InvalidArgument && bad.Field != "attributes" {
		return nil, nil, bad
	}
	if bad := a.earlier(q); bad != nil {
		return nil, nil, bad
	}
	snapshot, bad := a.with(q.documents)
	if bad != nil {
		return nil, nil, bad
	}
	f := a.cfg.Limiter.Facts()
	if q.at != nil {
		f.Now, f.Lead = q.at.UnixNano(), 0
	}
	var choice policy.Choice
	if snapshot.Choose(f, q.domain, q.attributes, &choice); choice.LacksAlias() {
		return nil, nil, limiter.ErrOnlyDigest
	}
	e := snapshot.ExplainRequest(f, q.domain, q.attributes, q.hits)
	a.hideGlobal(ctx, q.domain, e)
	if q.version != 0 {
		e.PolicyVersion = q.version
	}
	table := a.cfg.Table()
	for i := range e.Charges {
		if owner := table.Owner(e.Charges[i].Partition); owner != nil {
			e.Charges[i].Owner = owner.ID
		}
	}
	if q.at != nil || len(q.documents) > 0 || peek.Err != nil {
		return e, nil, nil
	}
	a.addFactors(e.Charges)
	verdict := &weirv1.CheckResponse{}
	if err := proto.Unmarshal(frame.AppendVerdict(nil, 0), verdict); err != nil {
		return nil, nil, &limiter.Error{Code: limiter.Internal, Message: "encode a verdict: " + err.Error()}
	}
	e.Reason, e.By = peek.Reason.String(), peek.By
	return e, verdict, nil
}

// earlier adds the documents that the domain and "*" had at the version of a question.
func (a *Admin) earlier(q *question) *limiter.Error {
	if q.version == 0 {
		return nil
	}
	st, domains := a.cfg.Policies.State(), []string{q.domain}
	if st.Domain(document.Global) != nil {
		domains = slices.DeleteFunc([]string{q.domain, document.Global}, func(d string) bool { return st.Domain(d) == nil })
	}
	for _, domain := range domains {
		was, err := history.Named(st, domain, q.version)
		if err != nil {
			return versionError(err)
		}
		q.documents = append(q.documents, document.Source{Name: fmt.Sprintf("version %d", q.version), Text: []byte(history.Text(was))})
	}
	return nil
}

// with returns the policies in force, with documents in place of those of their domains.
func (a *Admin) with(texts []document.Source) (*policy.Snapshot, *limiter.Error) {
	now := a.cfg.Snapshot()
	if len(texts) == 0 {
		return now, nil
	}
	for i := range texts {
		if texts[i].Name == "" {
			texts[i].Name = fmt.Sprintf("documents[%d]", i)
		}
	}
	docs, err := document.Load(texts)
	if err == nil {
		now, err = now.With(docs)
	}
	if err != nil {
		problems, _ := errors.AsType[document.Problems](err)
		return nil, &limiter.Error{Code: limiter.InvalidArgument, Field: "documents", Message: err.Error(), Problems: problems}
	}
	return now, nil
}
