package admin

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/file/since"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/security/audit/chain"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Audit answers the calls of weir.v1.Audit and the requests below /v1/audit.
type Audit struct {
	weirv1.UnimplementedAuditServer
	log  *audit.Log
	head func() chain.Head
}

// NewAudit returns an Audit: register it with the gRPC server and mount it on the HTTP server.
func NewAudit(log *audit.Log, head func() chain.Head) *Audit { return &Audit{log: log, head: head} }

// privatePaths are [Paths] that can keep answers from caches and from foreign host names.
type privatePaths interface {
	HandlePrivate(path string, methods map[string]http.HandlerFunc)
}

// Mount adds the paths of the audit log to an HTTP server.
func (a *Audit) Mount(paths Paths) {
	handle := paths.Handle
	if server, ok := paths.(privatePaths); ok {
		handle = server.HandlePrivate
	}
	handle("/v1/audit", map[string]http.HandlerFunc{http.MethodGet: a.listHTTP})
	handle("/v1/audit/head", map[string]http.HandlerFunc{http.MethodGet: a.headHTTP})
}

// List returns one page of records.
func (a *Audit) List(ctx context.Context, in *weirv1.AuditListRequest) (*weirv1.AuditListResponse, error) {
	limit, bad := pageSize(uint64(in.GetLimit()))
	if bad != nil {
		return nil, problem.Status(bad)
	}
	page, err := a.log.List(ctx, audit.Query{
		After: in.GetAfterIndex(), Limit: limit, Since: in.GetSinceNanos(), Actor: in.GetActor(), Action: in.GetAction(),
	})
	if err != nil {
		return nil, problem.Status(problem.Of(err))
	}
	out := &weirv1.AuditListResponse{NextIndex: page.Next}
	for i, line := range page.Lines {
		r := &page.Records[i]
		out.Records = append(out.Records, &weirv1.AuditRecord{
			Index: r.Index, TimeNanos: line.Time, Actor: r.Actor, Credential: r.Credential, Address: r.Address, Action: r.Action, Object: r.Object,
			Before: r.Before, After: r.After, Reason: r.Reason, Outcome: r.Outcome, Prev: line.Prev, Hash: line.Hash, Line: line.Text,
		})
	}
	return out, nil
}

// Head returns the end of the chain.
func (a *Audit) Head(context.Context, *weirv1.AuditHeadRequest) (*weirv1.AuditHeadResponse, error) {
	head := a.head()
	return &weirv1.AuditHeadResponse{Index: head.Index, Hash: head.Hash, Records: head.Records}, nil
}

func (a *Audit) headHTTP(w http.ResponseWriter, _ *http.Request) {
	head := a.head()
	problem.WriteJSON(w, http.StatusOK, "application/json", map[string]any{"index": head.Index, "hash": head.Hash, "records": head.Records})
}

func (a *Audit) listHTTP(w http.ResponseWriter, r *http.Request) {
	q, bad := auditQueryOf(r)
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	page, err := a.log.List(r.Context(), q)
	if err != nil {
		problem.Write(w, problem.Of(err))
		return
	}
	var out struct {
		Records    []json.RawMessage `json:"records"`
		NextCursor string            `json:"next_cursor,omitempty"`
	}
	out.Records = make([]json.RawMessage, len(page.Lines))
	for i, line := range page.Lines {
		out.Records[i] = json.RawMessage(line.Text)
	}
	if page.Next != 0 {
		out.NextCursor = base64.RawURLEncoding.EncodeToString(strconv.AppendUint(nil, page.Next, 10))
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", out)
}

func auditQueryOf(r *http.Request) (audit.Query, *limiter.Error) {
	l, bad := listingOf(r, []string{"after_index"}, []string{"since", "actor", "action"})
	q := audit.Query{After: l.numbers["after_index"], Limit: l.limit, Actor: l.texts["actor"], Action: l.texts["action"]}
	if bad != nil {
		return q, bad
	}
	if l.after != "" {
		after, err := strconv.ParseUint(l.after, 10, 64)
		if err != nil {
			return q, errCursor
		}
		q.After = max(q.After, after)
	}
	if text := l.texts["since"]; text != "" {
		at, err := since.Parse(text, time.Now())
		if err != nil {
			return q, &limiter.Error{Code: limiter.InvalidArgument, Field: "since", Message: err.Error()}
		}
		q.Since = int64(at.Sub(time.Unix(0, 0))) // saturates, unlike UnixNano
	}
	return q, nil
}

// recorded makes a change that is no entry of the log, after its record. The errors of change are gRPC's.
func (a *Admin) recorded(ctx context.Context, r chain.Record, change func() error) error {
	err := a.cfg.Recorder.Do(ctx, r, change)
	if errors.Is(err, audit.ErrUnrecorded) {
		return problem.Status(&limiter.Error{Code: limiter.Shed, Message: err.Error()})
	}
	return err
}

// memberRecord returns the audit record of an operator's request about a member.
func (a *Admin) memberRecord(action, id, after string) chain.Record {
	r := chain.Record{Action: action, Object: chain.Cut(id, 128), Before: "none", After: after}
	if t := a.cfg.Table(); t.Find(id) >= 0 {
		r.Before = weirv1.Word(weirv1.Member_State(t.Members[t.Find(id)].State))
	}
	return r
}
