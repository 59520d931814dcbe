package admin_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"go.uber.org/goleak"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/admin"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/bubble"
	_ "github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestAdmin(t *testing.T) { bubble.Run(t, testAdmin) }

func testAdmin(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	members, err := d.Admin.ListMembers(t.Context(), &weirv1.ListMembersRequest{})
	if err != nil {
		t.Fatal(err)
	}
	n1 := &weirv1.Member{NodeId: "n1", Boot: 1, State: weirv1.Member_STATE_UP, GrpcAddr: "127.0.0.1:1", Owned: 1024, RaftSuffrage: "voter"}
	apitest.Same(t, "ListMembers", members, &weirv1.ListMembersResponse{
		Members: []*weirv1.Member{n1}, NodeId: "n1", Leader: "n1", ClusterId: "c1", TableEpoch: 3, PolicyVersion: 7, PolicyHash: d.Log.Policies().Hash,
	})
	table, err := d.Admin.GetTable(t.Context(), &weirv1.GetTableRequest{})
	if err != nil || table.GetEpoch() != 3 || len(table.GetRows()) != 1024 || len(table.GetMembers()) != 1 {
		t.Errorf("GetTable: epoch %d, %d rows, %d members, %v", table.GetEpoch(), len(table.GetRows()), len(table.GetMembers()), err)
	}
	docs, err := d.Admin.GetPolicies(t.Context(), &weirv1.GetPoliciesRequest{Domain: "shop"})
	if err != nil || len(docs.GetDocuments()) != 1 || docs.GetDocuments()[0].GetText() != apitest.Shop || docs.GetPolicyVersion() != 7 {
		t.Errorf("GetPolicies: %v, %v", docs, err)
	}
	if _, err := d.Admin.GetPolicies(t.Context(), &weirv1.GetPoliciesRequest{Domain: "other"}); status.Code(err) != codes.NotFound {
		t.Errorf("GetPolicies of a domain without: %v, want NOT_FOUND", err)
	}
	acme := apitest.Request("shop", "client", "acme")
	for range 2 { // to look consumes nothing
		got, err := d.Admin.InspectKey(t.Context(), &weirv1.InspectKeyRequest{Domain: "shop", Attributes: acme.GetAttributes()})
		if err != nil || len(got.GetBuckets()) != 2 || got.GetPolicyVersion() != 7 {
			t.Fatalf("InspectKey: %v, %v", got, err)
		}
		pace := got.GetBuckets()[0]
		if s := pace.GetStatus(); s.GetLimitName() != "pace" || s.GetRemaining() != 5 || s.GetMode() != weirv1.Mode_MODE_ENFORCE || pace.GetOwner() != "n1" {
			t.Errorf("InspectKey: %v, want pace with all 5 left at n1", pace)
		}
	}
	stale := &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: "domain: other\npolicies: []\n"}}, IfVersion: new(uint64(6))}
	if _, err := d.Admin.ApplyPolicies(t.Context(), stale); status.Code(err) != codes.Aborted {
		t.Errorf("ApplyPolicies of another version: %v, want ABORTED", err)
	}
	if _, err := d.Admin.ApplyPolicies(t.Context(), &weirv1.ApplyPoliciesRequest{}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("ApplyPolicies of nothing: %v, want INVALID_ARGUMENT", err)
	}
}

// A planned is a fake of the policies that returns the plan that a test has set.
type planned struct {
	*apitest.Log
	plan []document.PlanEntry
}

func (p *planned) Plan(policystore.Change) ([]document.PlanEntry, []string, error) {
	return p.plan, nil, nil
}

func (p *planned) Apply(context.Context, policystore.Change) (policystore.Result, error) {
	return policystore.Result{PolicyVersion: 8}, nil
}

// A change that was made must not fail because its plan is long.
func TestLongPlansAreCut(t *testing.T) {
	d := apitest.New(t, apitest.Shop)
	p := &planned{Log: d.Log}
	for i := range 150 {
		p.plan = append(p.plan, document.PlanEntry{Domain: "shop", Policy: fmt.Sprint(i), Action: document.Change, Changes: []string{strings.Repeat("x", 120<<10)}})
	}
	service := admin.New(admin.Config{Policies: p, Log: p, Snapshot: d.Log.Policies})
	got, err := service.ApplyPolicies(t.Context(), &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: "any"}}})
	if err != nil || got.GetPolicyVersion() != 8 {
		t.Fatalf("version %d, %v", got.GetPolicyVersion(), err)
	}
	if size := proto.Size(got); size > 8<<20 {
		t.Errorf("an answer of %d bytes, want at most 8 MiB", size)
	}
	rest := fmt.Sprintf("%d more policies", 150-len(got.GetPlan()))
	if n := len(got.GetPlan()); n < 40 || len(got.GetWarnings()) != 1 || !strings.Contains(got.GetWarnings()[0], rest) {
		t.Errorf("%d entries, warnings %q; want as many as fit and how many are missing", n, got.GetWarnings())
	}
}

func TestDocumentsThatAreTooLargeTogether(t *testing.T) {
	bubble.Run(t, testDocumentsThatAreTooLargeTogether)
}

func testDocumentsThatAreTooLargeTogether(t *testing.T) {
	d := apitest.Open(t)
	var docs []*document.Document
	for _, domain := range []string{"a", "b", "c"} {
		docs = append(docs, &document.Document{Domain: domain, Text: []byte("domain: " + domain + "\npolicies: []\n" + strings.Repeat("# filler\n", 3<<20/9))})
	}
	d.Log.SetDocuments(docs)
	if _, err := d.Admin.GetPolicies(t.Context(), &weirv1.GetPoliciesRequest{}); status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "one domain") {
		t.Errorf("9 MB of documents: %.200v; want RESOURCE_EXHAUSTED and what to do", err)
	}
	for _, doc := range docs {
		got, err := d.Admin.GetPolicies(t.Context(), &weirv1.GetPoliciesRequest{Domain: doc.Domain})
		if err != nil || got.GetDocuments()[0].GetText() != string(doc.Text) {
			t.Errorf("domain %s: %v", doc.Domain, err)
		}
	}
	if got := d.Do(t, "GET", "/v1/policies", ""); got.StatusCode != 200 { // HTTP has no such bound
		t.Errorf("over HTTP: status %d", got.StatusCode)
	}
}

// A malformed message is the client's mistake on every method.
func TestMalformedMessages(t *testing.T) { bubble.Run(t, testMalformedMessages) }

func testMalformedMessages(t *testing.T) {
	d := apitest.Open(t)
	for _, m := range weirv1.Admin_ServiceDesc.Methods {
		method := "/" + weirv1.Admin_ServiceDesc.ServiceName + "/" + m.MethodName
		if _, err := d.Raw(t.Context(), method, []byte{0xff}); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s: %v, want INVALID_ARGUMENT", m.MethodName, err)
		}
	}
}
