package dashboard

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/file/since"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func violationPages() []*page {
	return []*page{{
		pattern: "GET /ui/violations", title: "Violations", section: "Violations", call: "GET /v1/violations",
		template: "violations", load: loadViolations,
	}}
}

// violationRows is the length of a page of violations.
const violationRows = 50

type violationList struct {
	suggestions
	Violations []*weirv1.Violation
	Next       string // the cursor of the next page
	Filtered   bool
	Problem    string // what is wrong with a filter
}

func loadViolations(ctx context.Context, q *request) (any, error) {
	get := q.Query.Get
	v := &violationList{suggestions: suggest(ctx, q), Filtered: get("domain")+get("policy")+get("attribute")+get("customer")+get("since") != ""}
	list, err := listViolations(ctx, q)
	if err != nil {
		e := errorOf(err)
		if e.Code != limiter.InvalidArgument {
			return nil, err
		}
		q.Status, v.Problem = http.StatusBadRequest, sentence(e.Error())
	}
	v.Violations, v.Next = list.GetViolations(), list.GetNextCursor()
	if get("by") == "denied" {
		slices.SortStableFunc(v.Violations, func(a, b *weirv1.Violation) int { return cmp.Compare(b.GetDenied(), a.GetDenied()) })
		v.Violations, v.Next = v.Violations[:min(len(v.Violations), violationRows)], ""
	}
	return v, nil
}

func listViolations(ctx context.Context, q *request) (*weirv1.ListViolationsResponse, error) {
	get := q.Query.Get
	in := &weirv1.ListViolationsRequest{
		Domain: get("domain"), Policy: get("policy"), Attribute: get("attribute"), Cursor: get("cursor"), Limit: violationRows,
		Customer: strings.TrimSpace(get("customer")),
	}
	if get("by") == "denied" {
		in.Limit = mostRanks
	}
	if text := strings.TrimSpace(get("since")); text != "" {
		at, err := since.Parse(text, q.Now())
		if err != nil {
			return nil, watch.Invalid("since", "%v", err)
		}
		in.Since = timestamppb.New(at)
	}
	return q.cfg.Watch.ListViolations(ctx, in)
}
