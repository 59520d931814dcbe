package cli

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
)

func TestClientFields(t *testing.T) { bubble.Run(t, testClientFields) }

func testClientFields(t *testing.T) {
	c := nodetest.Start(t, 1)
	c.Apply(c.Nodes[0], "domain: api\npolicies: [{name: v1.plan, key: [client], limits: [{name: l, algorithm: fixed_window, rate: 9/month}]}]")
	for _, step := range []struct {
		command string
		code    int
		want    []string
	}{
		{"set api a --label a.b=c --limit v1.plan/l:rate=20/month --month-day 31", exitOK, []string{"created", "+ labels.a.b: c"}},
		{"set api a --limit v1.plan/l:rate=40/month --until 2200-01-01", exitOK, []string{"+ overrides.v1.plan.l.until: 2200-01-01T00:00:00Z"}},
		{"set api a --access block --for 1h", exitOK, []string{"+ access_until"}},
		{"set api a --access allow", exitOK, []string{"~ access: block -> allow", "- access_until", "does not bill"}},
		{"set api a --unset labels.a.b --unset overrides.v1.plan/l", exitOK, []string{"- labels.a.b: c", "- overrides.v1.plan.l.rate"}},
		{"set api a --month-day 31", exitOK, []string{"unchanged"}},
		{"set api a --tier Pro -o json", exitOK, []string{"names the tier", `"+ tier: Pro"`}},
		{"grant api a v1.plan/l 1_000 --id x --for 100d", exitOK, []string{"+ grants.x: 1000 of v1.plan/l", "outlasts the period"}},
		{"put api a", exitOK, []string{"- limits.v1.plan.l.rate: 20/month", "- month.day: 31", "- tier: Pro"}},
		{"get api a", exitOK, []string{`"amount": 1000`}},
		{"set other a --month-day 2", exitOK, []string{"the month has no effect"}},
		{"set api a", exitUsage, []string{"nothing would change"}},
		{"set api a --tier t --for 1h", exitOK, []string{"+ tier_until"}},
		{"set api a --note n --for 1h", exitUsage, []string{"--limit"}},
		{"set api a --access block --until 2020-01-01", exitUsage, []string{"has passed"}},
		{"set api a --unset labels --label a=b", exitUsage, []string{"--unset labels"}},
		{"set api a --unset tier --tier pro", exitUsage, []string{"--unset tier"}},
		{"set api a --unset teir", exitError, []string{"not a field"}},
		{"grant api a v1.plan/l --id y", exitUsage, []string{"the amount"}},
		{"grant api a v1.plan/l $5 --id y", exitUsage, []string{"not a whole number"}},
	} {
		weir(t, splitArgs("clients "+step.command+" --addr "+c.Nodes[0].Addresses().GRPC)...).want(t, step.code, step.want...)
	}
}

// A file may name a client by its id or by the hash of that, whichever of the two its record is stored under.
func TestReplaceKeepsAClientUnderItsOtherName(t *testing.T) {
	bubble.Run(t, testReplaceKeepsAClientUnderItsOtherName)
}

func testReplaceKeepsAClientUnderItsOtherName(t *testing.T) {
	c := nodetest.Start(t, 1)
	c.Apply(c.Nodes[0], "domain: api\nclients: {attribute: api_key}\n"+
		"policies: [{name: p, key: [api_key], meter: true, limits: [{name: l, algorithm: fixed_window, rate: 9/month}]}]")
	do := func(command string, want ...string) string {
		t.Helper()
		return weir(t, splitArgs(command+" --addr "+c.Nodes[0].Addresses().GRPC)...).want(t, exitOK, want...).out
	}
	hashOf := func(id string) string {
		do("check api api_key=" + id)
		return regexp.MustCompile(`#\w{12}`).FindString(do("billing --domain api --period current --customer " + id))
	}
	for _, id := range []string{"sk-1", hashOf("sk-2"), "sk-3"} {
		do("clients grant api " + id + " p/l 5 --id pay")
	}
	text := fmt.Sprintf("{\"domain\":\"api\",\"id\":%q}\n{\"domain\":\"api\",\"id\":\"sk-2\"}\n{\"domain\":\"api\",\"id\":\"new\"}", hashOf("sk-1"))
	do("clients apply --replace api -f "+file(t, "clients.ndjson", text), "of these, 1 removed")
	do("clients get api sk-1", `"pay"`)
	do("clients get api sk-2", `"pay"`)

	do("clients remove api sk-2")
	renamed := file(t, "api.yaml", "domain: api\nclients: {attribute: api_key}\npolicies: [{name: q, key: [], limits: unlimited}]")
	do("policy apply --dry-run "+renamed, "for example "+hashOf("sk-1"))
}

func TestApplyShowsAndMergesChanges(t *testing.T) { bubble.Run(t, testApplyShowsAndMergesChanges) }

func testApplyShowsAndMergesChanges(t *testing.T) {
	c := nodetest.Start(t, 1)
	c.Apply(c.Nodes[0], "domain: shop\npolicies: [{name: p, key: [client], limits: [{name: l, algorithm: token_bucket, rate: 9/s}]}]")
	at := func(args ...string) result { return weir(t, append(args, "--addr", c.Nodes[0].Addresses().GRPC)...) }
	at("clients", "set", "shop", "acme", "--tier", "gold", "--for", "1h", "--label", "region=eu").want(t, exitOK, "tier_until")
	customers := file(t, "customers.ndjson", `{"domain":"shop","id":"acme","tier":"gold","labels":{"stripe":"cus_1"}}`+"\n")

	at("clients", "apply", "-f", customers, "--dry-run").want(t, exitOK, "- labels.region", "- tier_until", "1 record would change")
	at("clients", "apply", "-f", customers, "--merge").want(t, exitOK)
	at("clients", "get", "shop", "acme").want(t, exitOK, "tier_until", `"region": "eu"`, `"stripe": "cus_1"`)
	at("clients", "apply", "-f", customers, "--merge", "--dry-run").want(t, exitOK, "0 records would change")
	at("clients", "apply", "-f", customers).want(t, exitOK, "shop/acme loses", "labels.region")
}
