package policy_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/applied"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
)

const byRepository = `
domain: shop
policies:
  - {name: repo, routes: ["/{owner}/{repo}/**", "POST /:owner/:repo"], key: [route.owner, route.repo], limits: [{rate: 1/h}]}
`

func TestKeysOfNamedSegments(t *testing.T) {
	s := compile(t, byRepository)
	forged := []policy.Attribute{{Key: "route.owner", Value: "x"}, {Key: "route.repo", Value: "y"}}
	hashes := map[string]bucket.Hash{}
	for line, want := range map[string]string{ // one key for each reading that matches
		"GET /acme/shop/info/refs":                    "acme shop",
		"POST /acme/shop":                             "acme shop",
		"POST /ACME/Shop/":                            "acme shop",
		"GET /%61cme//sh%4Fp/x?y":                     "acme shop",
		"GET /acme;v=1/shop;x/y":                      "acme shop",
		"GET /acme/shop/" + strings.Repeat("x", 3000): "acme shop",
		"GET /acme/blog/x":                            "acme blog",
		"GET /acmes/hop/x":                            "acmes hop",
		"GET /acme/shop/a%2Fb":                        "acme shop",
		"GET /acme%2Fshop/a/b":                        "acme shop, acme/shop a",
		"POST /acme%2fShop/A":                         "acme shop, acme/shop a",
		"GET //x/acme/shop/y":                         "x acme, acme shop",
		"POST /acme/;x":                               "acme ;",
		"GET /acme":                                   "",
	} {
		var c policy.Choice
		var r policy.Reader
		attributes := append(requestOf(line), forged...)
		s.Choose(policy.Facts{}, "shop", attributes, &c)
		r.Load(s, policy.Facts{}, "shop", attributes)
		var keys []string
		for _, w := range c.Winners {
			r.SelectReading(w.Policy, w.Hash)
			parts := w.Policy.Spec().Key
			key := fmt.Sprintf("%s %s", r.AppendPart(nil, &parts[0]), r.AppendPart(nil, &parts[1]))
			if known, ok := hashes[key]; ok && known != w.Hash {
				t.Errorf("%.60s: %s has a second bucket", line, key)
			}
			keys, hashes[key] = append(keys, key), w.Hash
		}
		if got := strings.Join(keys, ", "); got != want {
			t.Errorf("%.60s: keys %q, want %q", line, got, want)
		}
	}
	for key, hash := range hashes { // as weir keys reset and the dashboard name a key
		var c policy.Choice
		owner, repo, _ := strings.Cut(strings.ToUpper(key), " ")
		named := []policy.Attribute{{Key: "route.owner", Value: owner}, {Key: "route.repo", Value: repo}}
		if err := s.ByName(policy.Facts{}, "shop", "repo", named, &c); err != nil || c.Winners[0].Hash != hash {
			t.Errorf("ByName(%v) finds another bucket: %v", named, err)
		}
		s.Choose(policy.Facts{}, "shop", named, &c)
		if len(c.Winners) > 0 {
			t.Errorf("%v matches without a path", named)
		}
	}
	buckets := map[bucket.Hash]bool{}
	for hash := range maps.Values(hashes) {
		buckets[hash] = true
	}
	if len(buckets) != len(hashes) {
		t.Errorf("%d keys have %d buckets", len(hashes), len(buckets))
	}
}

func TestNamedSegmentsAllocateNothing(t *testing.T) {
	s, attributes := compile(t, byRepository), requestOf("GET /Acme;v=1/shop/x")
	var c policy.Choice
	if n := testing.AllocsPerRun(10, func() { s.Choose(policy.Facts{}, "shop", attributes, &c) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestNamedSegmentsAreDescribedAsStepsOfThePath(t *testing.T) {
	s := compile(t, byRepository)
	for _, line := range []string{"GET /a/b/c", "GET /a%2Fb/c/d"} { // a client knows only one reading
		var c policy.Choice
		s.Choose(policy.Facts{}, "shop", requestOf(line), &c)
		described := s.Describe(new(applied.Buffer), "shop", requestOf(line), &c).Policies
		if len(described) != 1 {
			t.Errorf("%s: %d policies are described, want 1", line, len(described))
		}
		for _, p := range described {
			if !slices.Equal(p.Key, []string{"path"}) || p.Steps["path"] != "lower, segment/1, segment/2" || !p.Normalized {
				t.Errorf("%s: got %+v", line, p)
			}
		}
	}
}

func TestSegmentsWithoutOnePositionAreRefused(t *testing.T) {
	for fields, want := range map[string]string{
		`routes: ["/a/{x}", "GET /*/:x/**"], key: [{route.x: nfc}, path]`: "",
		`routes: ["/{x}/**/{y}"], key: [route.x]`:                         "",
		`routes: ["/a/{x}", "/a/b/{x}"], key: [route.x]`:                  "is segment 2 of",
		`routes: ["/a/{x}", "/b/*"], key: [route.x]`:                      "has no segment {x}",
		`routes: ["/**/{x}"], key: [route.x]`:                             "has ** before {x}",
		`routes: ["/a**/{x}"], key: [route.x]`:                            "has ** before {x}",
		`routes: ["/{x}/{x}"], key: [route.x]`:                            "twice",
		`match: {path: "/{x}"}, key: [route.x]`:                           "it has none",
		`routes: ["/{x}"], match: {route.x: a}, key: []`:                  "only key can name",
		`routes: ["/{x}"], when: 'attr["route.x"] == "a"', key: []`:       "only key can name",
	} {
		text := []byte("domain: shop\npolicies: [{name: a, limits: [{rate: 1/h}], " + fields + "}]\n")
		if _, err := document.ParseChange("a.yaml", text); !errtest.ContainsIf(want != "", err, want) {
			t.Errorf("%s: got %v, want %q", fields, err, want)
		}
		if _, err := document.Parse("a.yaml", text); err != nil {
			t.Errorf("%s: a stored document does not load: %v", fields, err)
		}
	}
}
