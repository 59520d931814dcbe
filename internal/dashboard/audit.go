package dashboard

import (
	"context"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/audit"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func auditPages() []*page {
	return []*page{{pattern: "GET /ui/audit", title: "Audit", section: "Audit", call: "GET /v1/audit", template: "audit", load: loadAudit}}
}

const auditRows = 50

type auditView struct {
	audit.Page
	Head *weirv1.AuditHeadResponse
}

func loadAudit(ctx context.Context, q *request) (any, error) {
	head, err := q.cfg.Audit.Head(ctx, &weirv1.AuditHeadRequest{})
	if err != nil {
		return nil, err
	}
	before := head.GetIndex() + 1
	if text := q.Query.Get("cursor"); text != "" {
		cursor, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return nil, &limiter.Error{Code: limiter.InvalidArgument, Message: "the cursor is not the index of a record: leave it out for the newest"}
		}
		before = min(before, cursor)
	}
	records, err := q.cfg.AuditLog.Newest(ctx, audit.Query{
		Before: before, Limit: auditRows, Actor: strings.TrimSpace(q.Query.Get("actor")), Action: strings.TrimSpace(q.Query.Get("action")),
	})
	return &auditView{records, head}, err
}

// NameInAudit returns the name of the customer whose record an audit record is about, or "".
func (q *request) NameInAudit(action, object string) string {
	domain, id, _ := strings.Cut(object, "/")
	if !strings.HasPrefix(action, "clients.") || !q.MayIn("GET /v1/clients/{domain}", domain) {
		return ""
	}
	return q.NameOf(domain, q.cfg.Policies().ClientAttribute(domain), id)
}
