package admin

import (
	"net/http"

	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// maxDrain is the most bytes of the body of a drain.
const maxDrain = 1 << 10

// mountCluster adds the paths of members, and of the buckets that they own.
func (a *Admin) mountCluster(paths Paths) {
	paths.Handle("/v1/keys/inspect", map[string]http.HandlerFunc{http.MethodPost: a.inspectHTTP})
	paths.Handle("/v1/members", map[string]http.HandlerFunc{http.MethodGet: a.membersHTTP})
	paths.Handle("/v1/members/{node}/drain", map[string]http.HandlerFunc{http.MethodPost: a.drainHTTP})
	paths.Handle("/v1/warm", map[string]http.HandlerFunc{http.MethodPost: a.warmHTTP})
}

// inspectHTTP answers POST /v1/keys/inspect.
func (a *Admin) inspectHTTP(w http.ResponseWriter, r *http.Request) {
	var in body.Key
	if bad := readWhole(w, r, body.MaxKey, &in); bad != nil {
		problem.Write(w, bad)
		return
	}
	out, bad := a.inspect(r.Context(), limiter.Request{Domain: in.Domain, Attributes: codec.Attributes(in.Attributes)}, in.Policy)
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", body.OfInspection(out))
}

// membersHTTP answers GET /v1/members.
func (a *Admin) membersHTTP(w http.ResponseWriter, r *http.Request) {
	out, err := a.ListMembers(r.Context(), &weirv1.ListMembersRequest{})
	if err != nil {
		writeStatus(w, err)
		return
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", body.OfMembers(out))
}

// drainHTTP answers POST /v1/members/{node}/drain, whose body may be empty.
func (a *Admin) drainHTTP(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Undo bool `json:"undo"`
	}
	if r.ContentLength != 0 || r.URL.RawQuery != "" || r.Header.Get("If-Match") != "" {
		if bad := readWhole(w, r, maxDrain, &in); bad != nil {
			problem.Write(w, bad)
			return
		}
	}
	id := r.PathValue("node")
	if !bounds.IsName(id) {
		problem.Write(w, &limiter.Error{Code: limiter.NotFound, Field: "node", Message: "is not the id of a node: see /v1/members"})
		return
	}
	out, err := a.DrainMember(r.Context(), &weirv1.DrainMemberRequest{NodeId: id, Undo: in.Undo})
	if err != nil {
		writeStatus(w, err)
		return
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", map[string]any{"node_id": id, "undo": in.Undo, "epoch": out.GetEpoch()})
}

// writeStatus answers with the error of a gRPC call.
func writeStatus(w http.ResponseWriter, err error) {
	st := status.Convert(err)
	problem.Write(w, &limiter.Error{Code: limiter.Code(st.Code()), Message: st.Message()})
}
