package cli

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestPolicyHistory(t *testing.T) { bubble.Run(t, testPolicyHistory) }

func testPolicyHistory(t *testing.T) {
	n := apitest.Open(t, apitest.Shop)
	at := func(args ...string) result { return weir(t, append(args, "--addr", n.Addr)...) }
	faster := file(t, "shop.yaml", strings.Replace(apitest.Shop, "rate: 10/s", "rate: 20/s", 1))
	at("policy", "apply", "-f", faster, "--yes", "--reason", "sale").want(t, exitOK, "policy version 8")
	at("policy", "history", "shop").want(t, exitOK, "8* ", ": sale", "7* ", "ann: test")
	if r := at("policy", "show", "shop", "--version", "7"); r.out != apitest.Shop {
		t.Errorf("version 7 is shown as %q, want it byte for byte", r.out)
	}
	at("policy", "show", "shop", "--version", "9").want(t, exitError, "the newest is 8")
	at("policy", "diff", "--domain", "shop", "--from", "7").want(t, exitDenied, "~ shop/per-client", "10/s -> 20/s")
	at("policy", "diff", "--domain", "shop", "--from", "8").want(t, exitOK, "nothing differs")
	at("policy", "diff", "--domain", "shop").want(t, exitUsage, "--from")
	// If others have changed the document since --if-version, their change is shown beside
	// the refused one.
	at("policy", "apply", "-f", faster, "--yes", "--if-version", "7").want(t, exitError, "changed by others since version 7", "10/s -> 20/s", "your change")
	at("policy", "rollback", "shop", "--to", "7", "--yes").want(t, exitUsage, "--reason")
	at("policy", "rollback", "shop", "--to", "7", "--dry-run").want(t, exitOK, "20/s -> 10/s")
	at("policy", "rollback", "shop", "--to", "7", "--yes", "--reason", "too fast").want(t, exitOK, "policy version 9")
	at("policy", "history", "shop", "--last", "1", "-o", "json").want(t, exitOK, `"kind": "rollback"`, `"rollback_to": 7`, `"change_reason": "too fast"`)
}

func TestRollbackGoesToThePreviousDocument(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		_, at := policyCommands(t)
		apply := func(domain, rate string) {
			text := "domain: " + domain + "\npolicies: [{name: p, key: [user], limits: [{algorithm: fixed_window, rate: " + rate + "}]}]"
			at("apply", "-f", file(t, "p.yaml", text), "--yes").want(t, exitOK, "applied")
		}
		at("rollback", "shop", "--dry-run").want(t, exitError, "no policies of domain")
		apply("shop", "10/m")
		at("rollback", "shop", "--dry-run").want(t, exitError, "no earlier document")
		apply("shop", "20/m")
		apply("blog", "5/m")
		apply("shop", "30/m")
		apply("blog", "6/m")
		at("rollback", "shop", "--yes", "--reason", "r").want(t, exitOK, "30/m -> 20/m", "applied")
		at("rollback", "shop", "--dry-run").want(t, exitOK, "20/m -> 30/m")
		at("delete", "blog", "--yes", "--reason", "r").want(t, exitOK, "applied")
		at("rollback", "blog", "--yes", "--reason", "r").want(t, exitOK, "+ blog/p", "applied")
	})
}

// policyCommands starts a real node, and returns a function that runs weir policy against it.
func policyCommands(t *testing.T) (*nodetest.Cluster, func(args ...string) result) {
	c := nodetest.Start(t, 1)
	at := func(args ...string) result {
		return weir(t, slices.Concat([]string{"policy"}, args, []string{"--addr", c.Nodes[0].Addresses().GRPC, "--timeout", "1m"})...)
	}
	return c, at
}

func TestVersionsAtARealNode(t *testing.T) { bubble.Run(t, testVersionsAtARealNode) }

func testVersionsAtARealNode(t *testing.T) {
	c, at := policyCommands(t)
	web := &apitest.Node{URL: "http://" + c.Nodes[0].Addresses().HTTP}
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	text := func(domain, match string) string {
		return "domain: " + domain + "\npolicies: [{name: p, match: {user: " + match + "}, key: [], limits: unlimited}]\n"
	}
	at("apply", "--file", file(t, "1.yaml", text("shop", "ann")), "--yes").want(t, exitOK, "version 1")
	at("apply", "--file", file(t, "2.yaml", text("shop", "bob")), "--yes").want(t, exitOK, "version 2")
	var policies strings.Builder // twice this is more than a message
	for i := range 270 {
		fmt.Fprintf(&policies, "- {name: p%d, key: [], limits: unlimited} # %s\n", i, strings.Repeat("x", 10_000))
	}
	large := func(domain string) string {
		return file(t, "large.yaml", "domain: "+domain+"\npolicies:\n"+policies.String())
	}
	at("apply", "-f", large("a"), "-f", large("b"), "--yes").want(t, exitOK, "540 to add", "version 3")
	tooLarge := &weirv1.ApplyPoliciesRequest{Documents: slices.Repeat([]*weirv1.Document{{Text: policies.String()}}, 26)}
	if _, err := nodes.Apply(t.Context(), &nodes.Flags{Addr: []string{c.Nodes[0].Addresses().GRPC}, Timeout: time.Minute}, tooLarge); err == nil || !strings.Contains(err.Error(), "at most 64 MiB") {
		t.Errorf("a change of 67 MiB: %v", err)
	}
	at("apply", file(t, "3.yaml", text("shop", "eve")), "--if-version", "1", "--yes").want(t, exitError, "changed by others", "bob", "your change", "eve")
	at("apply", file(t, "3.yaml", text("shop", "eve")), "--if-version", "1", "--yes", "-o", "json").want(t, exitError, `"theirs":[{`, `"yours":[{`)
	at("apply", file(t, "4.yaml", text("shop", "{list: none}")), "--yes", "-o", "json").want(t, exitError, `"problems":[{"file"`)
	at("diff", "--domain", "shop", "--from", "0").want(t, exitDenied, "+ shop/p")
	if tag := web.Do(t, "GET", "/v1/policies/shop", "").Header.Get("ETag"); tag != `"2"` {
		t.Errorf("ETag %s, want the version of the domain, 2", tag)
	}
	for _, tt := range []struct{ method, path, body, want string }{
		{"PUT", "/v1/policies/shop", text("shop", "''"), `"problems":[{"column":`},
		{"POST", "/v1/policies/shop/rollback", `{"to":1,"if_version":1,"change_reason":"r"}`, `"theirs":[{`},
		{"GET", "/metrics", "", `weir_policy_changes_total{kind="policies"} 3`},
	} {
		if got := web.Do(t, tt.method, tt.path, tt.body); !strings.Contains(got.Text, tt.want) {
			t.Errorf("%s %s: %.500s, want %s", tt.method, tt.path, got.Text, tt.want)
		}
	}
}
