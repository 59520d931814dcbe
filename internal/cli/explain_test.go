package cli

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/cli/checkcmd"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A request that no policy limits passes: check says which of the reasons it is.
func TestCheckSaysWhyNoPolicyApplied(t *testing.T) { bubble.Run(t, testCheckSaysWhyNoPolicyApplied) }

func testCheckSaysWhyNoPolicyApplied(t *testing.T) {
	f := startFake(t)
	f.docs = []*weirv1.Document{
		{Domain: "shop-api", Text: "domain: shop-api\npolicies:\n  - {name: client-rate, match: {path: /v1/**}, key: [client], limits: [{algorithm: fixed_window, rate: 1/day}]}\n  - {name: out, mode: off, key: [], limits: unlimited}\n"},
		{Domain: "empty", Text: "domain: empty\npolicies: []\n"},
	}
	for _, row := range []struct {
		args string
		want []string
	}{
		{"shp-api client=a path=/v1/x", []string{`no document for domain "shp-api"`, `did you mean domain "shop-api"?`}},
		{"empty client=a", []string{`domain "empty" has no policies: every request is allowed`}},
		{"shop-api client=a path=/v2/x", []string{"none of the policies", "client-rate  no_match", `path is "/v2/x"`, "mode is off"}},
		{"shop-api cleint=a path=/v1/x", []string{`key names "client", which the request lacks`, `no policy names attribute "cleint": did you mean "client"?`}},
		{"shop-api client=a path=/v1/x --explain", []string{"1 of the policies", "client-rate  wins"}},
	} {
		args := append([]string{"check", "--addr", f.addr}, splitArgs(row.args)...)
		weir(t, args...).want(t, exitOK, row.want...)
	}
	r := decode[struct{ Explain checkcmd.Explanation }](t, weir(t, "check", "shop-api", "client=a", "--explain", "-o", "json", "--addr", f.addr).want(t, exitOK))
	if len(r.Explain.Policies) != 2 || r.Explain.Policies[0].Outcome != "no_match" || r.Explain.Summary == "" {
		t.Errorf("%+v", r.Explain)
	}
	if plain := weir(t, "check", "shop-api", "client=a", "-o", "json", "--addr", f.addr); strings.Contains(plain.out, "explain") {
		t.Errorf("an explanation that was not asked for: %s", plain.out)
	}
}

// Explain explains by the documents of the fake.
func (f *fakeNode) Explain(_ context.Context, in *weirv1.ExplainRequest) (*weirv1.ExplainResponse, error) {
	var docs []*document.Document
	for _, d := range f.docs {
		doc, err := document.Parse(d.GetFile(), []byte(d.GetText()))
		if err != nil {
			return nil, err
		}
		docs = append(docs, doc)
	}
	snapshot, _, err := policy.Compile(nil, docs, 1, policy.Secret{})
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(snapshot.ExplainRequest(policy.Facts{}, in.GetDomain(), codec.Attributes(in.GetAttributes()), 1))
	if err != nil {
		return nil, err
	}
	out := &weirv1.ExplainResponse{}
	return out, protojson.Unmarshal(text, out)
}

// Both commands tell what only the node knows, in the same words.
func TestCheckAndPolicyExplainAgree(t *testing.T) { bubble.Run(t, testCheckAndPolicyExplainAgree) }

func testCheckAndPolicyExplainAgree(t *testing.T) {
	cluster := nodetest.Start(t, 1)
	addr := cluster.Nodes[0].Addresses().GRPC
	cluster.Apply(cluster.Nodes[0], "domain: shop\npolicies: [{name: day, key: [client], limits: [{algorithm: fixed_window, rate: 1/day}]}]\n")
	weir(t, "policy", "emergency", "bypass", "sale", "shop/day", "--for", "1h", "--reason", "test", "--addr", addr).want(t, exitOK)
	checked := weir(t, "check", "shop", "client=a", "--explain", "--addr", addr).want(t, exitOK, "none of the policies", "bypassed by emergency:sale")
	_, got, _ := strings.Cut(checked.out, "policy version")
	_, want, _ := strings.Cut(weir(t, "policy", "explain", "shop", "client=a", "--addr", addr).want(t, exitOK).out, "policy version")
	if got != want {
		t.Errorf("check says %s, policy explain says %s", got, want)
	}
}
