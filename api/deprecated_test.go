package api

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/api/apitest"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	_ "github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

var _ = AdminConfig{Policies: (*policystore.Store)(nil), Log: (*policystore.Store)(nil)}

// open serves a node through this package's servers until the test ends.
func open(t *testing.T, ready, answers func() error) *apitest.Node {
	t.Helper()
	n := apitest.New(t, apitest.Shop)
	table := ring.Place([]ring.Member{{ID: "n1", State: ring.Up}})
	a := NewAdmin(AdminConfig{
		NodeID: "n1", Limiter: n.Limiter, Policies: n.Log, Log: n.Log, Snapshot: n.Log.Policies,
		Table: func() *ring.Table { return table },
	})
	g := NewGRPC(GRPCConfig{Limiter: n.Limiter, Admin: a, Ready: ready, Answers: answers})
	h := NewHTTP(HTTPConfig{Limiter: n.Limiter, Admin: a, Ready: ready, Answers: answers})
	served := make(chan error, 2)
	listen := func(serve func(net.Listener) error) string {
		l, err := netstack.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() { served <- serve(l) }()
		return l.Addr().String()
	}
	n.Addr, n.URL = listen(g.Serve), "http://"+listen(h.Serve)
	ctx := context.WithoutCancel(t.Context())
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections()
		if err := errors.Join(g.Shutdown(ctx), h.Shutdown(ctx), <-served, <-served); err != nil {
			t.Error(err)
		}
	})
	n.Conn = apitest.Dial(t, n.Addr)
	n.Client, n.Admin = weirv1.NewLimiterClient(n.Conn), weirv1.NewAdminClient(n.Conn)
	return n
}

const check = `{"domain": "shop", "attributes": {"client": "acme"}}`

func TestChecksWaitForAnswersOrReady(t *testing.T) { bubble.Run(t, testChecksWaitForAnswersOrReady) }

func testChecksWaitForAnswersOrReady(t *testing.T) {
	yes, no := func() error { return nil }, func() error { return errors.New("no table") }
	for _, c := range []struct {
		name           string
		ready, answers func() error
		code           codes.Code
		status         int
	}{
		{"neither", nil, nil, codes.OK, http.StatusOK},
		{"not ready", no, nil, codes.Unavailable, http.StatusServiceUnavailable},
		{"answers before it is ready", no, yes, codes.OK, http.StatusOK},
	} {
		n := open(t, c.ready, c.answers)
		v, err := n.Client.Check(t.Context(), apitest.Request("shop", "client", "acme"))
		if status.Code(err) != c.code || v.GetAllowed() != (c.code == codes.OK) {
			t.Errorf("%s: Check = %v, %v, want %v", c.name, v, err, c.code)
		}
		if got := n.Do(t, http.MethodPost, "/v1/check", check); got.StatusCode != c.status {
			t.Errorf("%s: POST /v1/check = %d %s, want %d", c.name, got.StatusCode, got.Text, c.status)
		}
	}
}

func TestAdminCalls(t *testing.T) { bubble.Run(t, testAdminCalls) }

func testAdminCalls(t *testing.T) {
	n, ctx := open(t, nil, nil), t.Context()
	text := strings.Replace(apitest.Shop, "8/day", "9/day", 1)
	applied, err := n.Admin.ApplyPolicies(ctx, &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: text}}})
	if err != nil || len(applied.GetPlan()) != 1 {
		t.Errorf("ApplyPolicies = %v, %v, want a plan of one policy", applied, err)
	}
	if got, err := n.Admin.GetPolicies(ctx, &weirv1.GetPoliciesRequest{}); err != nil || len(got.GetDocuments()) != 1 {
		t.Errorf("GetPolicies = %v, %v, want one document", got, err)
	}
	if got, err := n.Admin.GetTable(ctx, &weirv1.GetTableRequest{}); err != nil || len(got.GetRows()) != ring.Partitions {
		t.Errorf("GetTable = %d rows, %v, want all", len(got.GetRows()), err)
	}
	if got, err := n.Admin.ListMembers(ctx, &weirv1.ListMembersRequest{}); err != nil || len(got.GetMembers()) != 1 {
		t.Errorf("ListMembers = %v, %v, want one member", got, err)
	}
	key := &weirv1.InspectKeyRequest{Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "client", Value: "acme"}}}
	if got, err := n.Admin.InspectKey(ctx, key); err != nil || len(got.GetBuckets()) != 2 {
		t.Errorf("InspectKey = %v, %v, want two buckets", got, err)
	}
	if _, err := n.Admin.ListRollouts(ctx, &weirv1.ListRolloutsRequest{}); status.Code(err) != codes.Unimplemented {
		t.Errorf("ListRollouts = %v, want Unimplemented", err)
	}
}

func TestAdminRoutes(t *testing.T) { bubble.Run(t, testAdminRoutes) }

func testAdminRoutes(t *testing.T) {
	n := open(t, nil, nil)
	for _, c := range []struct {
		method, path, body string
		want               int
	}{
		{http.MethodGet, "/v1/policies", "", http.StatusOK},
		{http.MethodGet, "/v1/policies/shop", "", http.StatusOK},
		{http.MethodPut, "/v1/policies/shop", apitest.Shop, http.StatusOK},
		{http.MethodDelete, "/v1/policies/shop", "", http.StatusMethodNotAllowed},
		{http.MethodGet, "/v1/rollouts", "", http.StatusNotFound},
	} {
		if got := n.Do(t, c.method, c.path, c.body); got.StatusCode != c.want {
			t.Errorf("%s %s = %d %s, want %d", c.method, c.path, got.StatusCode, got.Text, c.want)
		}
	}
}
