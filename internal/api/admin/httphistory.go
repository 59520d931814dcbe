package admin

import (
	"net/http"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/api/problem"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func (a *Admin) mountHistory(paths Paths) {
	paths.Handle("/v1/history", map[string]http.HandlerFunc{http.MethodGet: a.getHistory})
	paths.Handle("/v1/policies/{domain}/history", map[string]http.HandlerFunc{http.MethodGet: a.getHistory})
	paths.Handle("/v1/policies/{domain}/diff", map[string]http.HandlerFunc{http.MethodGet: a.getDiff})
	paths.Handle("/v1/policies/{domain}/rollback", map[string]http.HandlerFunc{http.MethodPost: a.postRollback})
}

// getHistory lists changes: all, or those of the domain in the path.
func (a *Admin) getHistory(w http.ResponseWriter, r *http.Request) {
	numbers, texts, bad := queryOf(r, []string{"limit", "cursor"}, []string{"policy"})
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	got, bad := a.history(r.Context(), &weirv1.GetHistoryRequest{
		Domain: r.PathValue("domain"), Policy: texts["policy"], Before: numbers["cursor"], Limit: uint32(min(numbers["limit"], maxPage+1)),
	})
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", body.OfHistory(got))
}

// getDiff says what changed between two versions.
func (a *Admin) getDiff(w http.ResponseWriter, r *http.Request) {
	numbers, _, bad := queryOf(r, []string{"from", "to"}, nil)
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	from := numbers["from"]
	got, bad := a.diff(r.Context(), &weirv1.DiffPoliciesRequest{Domain: r.PathValue("domain"), From: from, To: numbers["to"]})
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", body.OfDiff(got, from))
}

// A rollbackBody is the body of POST /v1/policies/{domain}/rollback.
type rollbackBody struct {
	To           uint64  `json:"to"`
	DryRun       bool    `json:"dry_run"`
	IfVersion    *uint64 `json:"if_version"`
	Actor        string  `json:"actor"`
	ChangeReason string  `json:"change_reason"`
	Usage        string  `json:"usage"`
	Force        bool    `json:"force"`
}

// postRollback brings an earlier document back, or plans that.
func (a *Admin) postRollback(w http.ResponseWriter, r *http.Request) {
	var in rollbackBody
	if bad := readWhole(w, r, 64<<10, &in); bad != nil {
		problem.Write(w, bad)
		return
	}
	change, bad := a.rollbackOf(r.Context(), &weirv1.RollbackRequest{
		Domain: r.PathValue("domain"), To: in.To, DryRun: in.DryRun, IfVersion: in.IfVersion, Actor: in.Actor, ChangeReason: in.ChangeReason, Usage: in.Usage,
		Force: in.Force,
	})
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	patient(w)
	got, bad := a.change(r.Context(), *change, in.DryRun)
	a.answerPlan(w, change, got, in.DryRun, bad)
}
