package cli

import (
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/test/bubble"
)

const (
	company  = "../../internal/policy/cases/testdata/company"
	requests = "../../internal/policy/cases/testdata/requests.yaml"
)

func TestPolicyTest(t *testing.T) {
	weir(t, "policy", "test", "-f", company, requests).want(t, exitOK, "67 of 67 rows as wanted")
	wrong := file(t, "wrong.yaml", `- {domain: shop, attributes: {api_key: a}, at: "2026-12-21T12:00:00Z", want: {caller: gold}}`)
	weir(t, "policy", "test", "-f", company, wrong).want(t, exitDenied, "row 1: group caller: got free, want gold", "0 of 1 rows")
	weir(t, "policy", "test", "-f", company, wrong, "-o", "json").want(t, exitDenied, `"row": 1`)
	gold := file(t, "clients.jsonl", `{"domain":"shop","id":"a","tier":"gold"}`)
	weir(t, "policy", "test", "-f", company, "--clients", gold, wrong).want(t, exitOK, "1 of 1 rows")
	weir(t, "policy", "test", "-f", company, "--clients", file(t, "bad.jsonl", "\n{}"), wrong).want(t, exitError, "bad.jsonl:2: domain")
}

func TestPolicyImport(t *testing.T) {
	envoy := file(t, "envoy.yaml", "domain: edge\ndescriptors:\n  - {key: path, value: /login, rate_limit: {unit: minute, requests_per_unit: 5}}\n")
	got := weir(t, "policy", "import", "--from", "envoy", envoy).want(t, exitOK, "domain: \"edge\"", "rate: 5/1m")
	weir(t, "policy", "validate", file(t, "weir.yaml", got.out)).want(t, exitOK, "domain edge, valid")
	weir(t, "policy", "import", file(t, "lost.yaml", "domain: edge\ndescriptors: [{key: a, quota_mode: true, rate_limit: {unit: day}}]\n")).want(t, exitDenied, "lost.yaml:2:", "envoy.quota_mode")
	weir(t, "policy", "import", file(t, "bad.yaml", "domain: edge\ndescriptors: [{key: a, rate_limit: {unit: eon}}]\n")).want(t, exitError, "invalid unit")
}

func TestPolicySimulateAgainst(t *testing.T) {
	old := file(t, "old.yaml", "domain: site\npolicies:\n  - {name: pace, key: [client_ip], limits: [{algorithm: sliding_log, rate: 100/1h}]}\n")
	stricter := file(t, "new.yaml", "domain: site\npolicies:\n  - {name: pace, key: [client_ip], limits: [{algorithm: sliding_log, rate: 1/1h}]}\n")
	weir(t, "simulate", "-f", stricter, "--against", old, "--generate", "2000", "--seed", "7").want(t, exitOK, "now denied, 0 requests now allowed", "client_ip=")
	weir(t, "simulate", "-f", stricter, "--against", old, "--generate", "2000", "--seed", "7", "-o", "json").want(t, exitOK, `"changed"`, `"now_allowed": 0`)
}

func TestPolicyValidateNamesLists(t *testing.T) {
	doc := file(t, "lists.yaml", "domain: site\npolicies:\n  - {name: a, key: [], match: {client_ip: {list: offices}}, limits: unlimited}\n")
	weir(t, "policy", "validate", doc).want(t, exitOK, `policies name list "offices"`, "domain site, valid")
}

func TestPolicyExplain(t *testing.T) { bubble.Run(t, testPolicyExplain) }

func testPolicyExplain(t *testing.T) {
	weir(t, "policy", "explain", "shop", "api_key=a", "path=/v1/search", "foo=1", "-f", company, "--offline", "--at", "2027-01-10T03:00:00Z").
		want(t, exitOK, "at 2027-01-10T03:00:00Z", "attributes without effect: foo", "maintenance", "the schedule is off at 2027-01-10T04:00:00+01:00")
	foreign := file(t, "lists.jsonl", `{"domain":"Shop","name":"l","attribute":"user"}`)
	weir(t, "policy", "explain", "shop", "-f", company, "--offline", "--lists", foreign).want(t, exitOK, "none is used")
	n := apitest.Open(t, apitest.Shop)
	weir(t, "policy", "explain", "shop", "client=a", "--addr", n.Addr).want(t, exitOK, "allowed (ok)", "per-client", "wins", "client=a")
	r := decode[struct {
		policy.Explanation
		Verdict struct{ Allowed bool }
	}](t, weir(t, "policy", "explain", "shop", "client=a", "--addr", n.Addr, "-o", "json").want(t, exitOK))
	if !r.Verdict.Allowed || len(r.Charges) != 2 || r.PolicyVersion != 7 || len(r.Groups) != 3 {
		t.Errorf("%+v", r)
	}
	stricter := file(t, "new.yaml", "domain: shop\npolicies:\n  - {name: new, key: [client], limits: [{algorithm: sliding_log, rate: 1/s}]}\n")
	weir(t, "policy", "explain", "shop", "client=a", "-f", stricter, "--addr", n.Addr).want(t, exitOK, "new", "wins")
}
