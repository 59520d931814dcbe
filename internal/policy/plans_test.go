package policy_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
)

const budget = `{name: budget, algorithm: fixed_window, rate: %s}`

// plans returns a document of two plans that have one id. Each is given by its rate and further fields.
func plans(freeRate, proRate, pro string) string {
	return fmt.Sprintf("domain: shop\npolicies:\n  - {name: free, id: plan, group: plan, key: [client], limits: ["+budget+"]}\n"+
		"  - {name: pro, id: plan, match: {client.tier: pro}, %s, limits: ["+budget+"]}\n", freeRate, pro, proRate)
}

const likeFree = "group: plan, key: [client]"

func TestWhichPoliciesMayShareAnID(t *testing.T) {
	for _, tt := range []struct{ rate, fields, want string }{
		{"9/month", likeFree, ""},
		{"9/month", "key: [client]", "one group"},
		{"9/month", "group: plan, key: [client, user]", "the same key"},
		{"9/month", "group: plan, key: [{client: [lower]}]", "the same key"},
		{"9/month", likeFree + ", global: true", "global"},
		{"9/day", likeFree, "window"},
		{"9/month, zone: Europe/Berlin", likeFree, "window"},
		{"9/month, cost: {attribute: cents}", likeFree, "unit"},
	} {
		_, err := document.Parse("", []byte(plans("1/month", tt.rate, tt.fields)))
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
}

func TestOnlyPlansShareABucketWithOtherNumbers(t *testing.T) {
	buckets := strings.ReplaceAll(plans("1/s", "9/s", likeFree), "fixed_window", "token_bucket")
	for text, refused := range map[string]bool{
		buckets: false, strings.Replace(buckets, "client.tier", "model", 1): true,
		strings.NewReplacer("client.tier", "model", "9/s", "1/s").Replace(buckets): false,
		strings.Replace(plans("1/s", "9/s", likeFree), "client.tier", "model", 1):  false,
	} {
		if _, err := document.Parse("", []byte(text)); !errtest.ContainsIf(refused, err, "repeated: the id") {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func TestAShadowDoesNotChargeASharedCountTwice(t *testing.T) {
	facts, c := policy.Facts{Records: known(t, `{"domain":"shop","id":"acme","tier":"pro"}`)}, new(policy.Choice)
	compile(t, plans("1/month", "9/month", likeFree+", mode: shadow")).Choose(facts, "shop", attributes("client", "acme"), c)
	if got := show(c); got != "free" {
		t.Errorf("got %q, want free alone", got)
	}
}

// A bucket takes only rules that are not older than its own, so plans must keep one version. An edit of one plan must
// not reset the keys of the other.
func TestPlansKeepOneVersion(t *testing.T) {
	was := parseAll(t, plans("1/month", "9/month", likeFree))[0]
	was.Version, was.LimitHistory = 3, document.NextHistory(nil, was, document.Usage{Carry: bucket.Additive})
	next := parseAll(t, plans("1/month", "20/month", likeFree))[0]
	next.Version, next.LimitHistory = 4, document.NextHistory(was, next, document.Usage{Carry: bucket.Afresh})
	if got, want := fmt.Sprint(next.Past()), "[[{4 0 0}] [{4 3 4}]]"; got != want {
		t.Errorf("after an edit: got %s, want %s", got, want)
	}
	was.LimitHistory, was.Version = document.AbortHistory(was, next, document.Usage{Carry: bucket.Proportional}), 5
	if got, want := fmt.Sprint(was.Past()), "[[{5 0 0}] [{5 1 0}]]"; got != want {
		t.Errorf("after an aborted rollout: got %s, want %s", got, want)
	}
}

// Regions drop the states that are older than the reset of their rule, and cannot tell which plan a state is of.
func TestTheResetOfOnePlanDropsNoStateOfAnother(t *testing.T) {
	global := func(rate string) *document.Document {
		return parseAll(t, strings.ReplaceAll(plans(rate, "9/month", likeFree), "key:", "global: true, key:"))[0]
	}
	was, next := global("1/month"), global("2/month")
	was.Version, next.Version = 3, 4
	next.LimitHistory = document.NextHistory(was, next, document.Usage{Carry: bucket.Afresh})
	s, _, err := policy.Compile(nil, []*document.Document{next}, 4, policy.Secret{})
	if err != nil {
		t.Fatal(err)
	}
	if r := s.GlobalRules()[s.Policies[0].Limits[0].Rule.Hash]; r.AfreshSince != 0 {
		t.Errorf("the regions drop all states before version %d", r.AfreshSince)
	}
}

func TestTermsEndAndAllocateNothing(t *testing.T) {
	s, c := compile(t, plans("100/month", "900/month", likeFree)), new(policy.Choice)
	table := known(t, `{"domain":"shop","id":"day","month":{"day":17}}`,
		fmt.Sprintf(`{"domain":"shop","id":%q,"tier":"pro"}`, s.AppendValueHash([]byte("secret"), 0, 0)),
		`{"domain":"shop","id":"id","tier":"pro","limits":{"plan":{"budget":{"rate":"7/month"}},"free":{"budget":{"rate":"8/month"}}}}`,
		`{"domain":"shop","id":"name","limits":{"plan":{"budget":{"rate":"7/month"}},"free":{"budget":{"rate":"8/month"}}}}`,
		`{"domain":"shop","id":"all","month":{"day":17},"limits":{"free":{"budget":{"rate":"200/month"}}},
		"overrides":{"free":{"budget":{"rate":"400/month","until":"2027-01-02T00:00:00Z"}}},
		"grants":{"a":{"limit":"plan/budget","amount":1,"until":"2027-01-03T00:00:00Z"},"b":{"limit":"other/budget","amount":2}}}`)
	for _, tt := range []struct {
		client, day   string
		count, anchor int64
	}{
		{"all", "01", 401, 16}, {"all", "02", 201, 16}, {"all", "03", 200, 16}, {"all", "01", 401, 16},
		{"day", "01", 100, 16}, {"secret", "01", 900, 0}, {"stranger", "01", 100, 0}, {"id", "01", 7, 0}, {"name", "01", 8, 0},
	} {
		facts, request := at(t, "2027-01-"+tt.day+"T00:00:00Z"), attributes("client", tt.client)
		facts.Records = table
		allocations := testing.AllocsPerRun(10, func() { s.Choose(facts, "shop", request, c) })
		if l := c.Winners[0].Limits[0].Rule.Limit; l.Count != tt.count || int64(l.Anchor) != tt.anchor || allocations > 0 {
			t.Errorf("%+v: got %+v with %v allocations", tt, l, allocations)
		}
	}
}
