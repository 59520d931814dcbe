package policy_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

const everywhere = `domain: shop
policies:
- {name: far, global: true, key: [client], limits: [{algorithm: sliding_log, rate: 60/m}]}
- {name: near, key: [client], limits: [{algorithm: token_bucket, rate: 5/s}]}
`

// edited returns the document everywhere after some replacements.
func edited(t *testing.T, oldNew ...string) []*document.Document {
	t.Helper()
	d, err := document.Parse("", []byte(strings.NewReplacer(oldNew...).Replace(everywhere)))
	if err != nil {
		t.Fatal(err)
	}
	return []*document.Document{d}
}

func named(t *testing.T, prev *policy.Snapshot, secret, naming byte, oldNew ...string) *policy.Snapshot {
	t.Helper()
	s, _, err := policy.CompileNamed(prev, edited(t, oldNew...), 1, policy.Secret{secret}, policy.Secret{naming}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// hashesOf returns the hashes of a key and of the limit, for the policies far and near.
func hashesOf(s *policy.Snapshot, client string) (hashes [2][2]bucket.Hash) {
	var c policy.Choice
	s.Choose(policy.Facts{}, "shop", []policy.Attribute{{Key: "client", Value: client}}, &c)
	for _, w := range c.Winners {
		hashes[w.Policy.Ordinal%2] = [2]bucket.Hash{w.Hash, w.Limits[0].Rule.Hash}
	}
	return hashes
}

func TestNamingKey(t *testing.T) {
	base := named(t, nil, 1, 9)
	with, _ := base.With(edited(t, "60/m", "70/m"))
	other, _, _ := policy.Compile(base, edited(t), 2, policy.Secret{2})
	for _, tt := range []struct {
		name              string
		s                 *policy.Snapshot
		sameFar, sameNear bool
	}{
		{"another secret", named(t, base, 2, 9), true, false},
		{"another naming key", named(t, base, 1, 8), false, true},
		{"With", with, true, true},
		{"Compile with another secret", other, false, false},
		{"the same family", named(t, base, 1, 9, "sliding_log", "fixed_window"), true, true},
		{"other families", named(t, base, 1, 9, "sliding_log", "token_bucket", "token_bucket", "sliding_log"), false, true},
		{"not global", named(t, base, 1, 9, "true", "false"), false, true},
	} {
		got, was := hashesOf(tt.s, "a"), hashesOf(base, "a")
		if far, near := got[0] == was[0], got[1] == was[1]; far != tt.sameFar || near != tt.sameNear {
			t.Errorf("%s: the hashes stay: %v and %v, want %v and %v", tt.name, far, near, tt.sameFar, tt.sameNear)
		}
	}
}

func TestAKeyOfARolloutHasTheBucketOfOneArm(t *testing.T) {
	var prev *policy.Snapshot
	for naming := range byte(2) {
		current, final := named(t, nil, 7, naming, "true", "false"), named(t, nil, 7, naming)
		s, err := current.WithRollout(prev, policy.Rollout{Domain: "shop", Version: 2, Percent: 50, Candidate: edited(t)[0]})
		if err != nil || len(s.GlobalRules()) != 1 || len(s.GlobalDigests()) != 0 {
			t.Fatalf("WithRollout: %v, want one global rule and no digest", err)
		}
		for i := range 50 {
			key := fmt.Sprint(i)
			if got := hashesOf(s, key); got != hashesOf(current, key) && got != hashesOf(final, key) {
				t.Fatalf("naming key %d: key %s has a bucket that neither document has", naming, key)
			}
		}
		prev = s
	}
}

func TestGlobalDigests(t *testing.T) {
	const want = 0x5d1dd016b249d11b // regions of different releases compare it
	for _, tt := range []struct {
		old, new string
		same     bool
	}{
		{"policies:", "# comment\npolicies:", true},
		{"5/s", "6/s", true},
		{"60/m", "60/60s", true},
		{"far,", "far, mode: enforce, labels: {team: a},", true},
		{"60/m", "61/m", false},
		{"far,", "far, mode: shadow,", false},
		{"far,", "far, match: {a: b},", false},
		{"far,", `far, when: 'attr.a == "b"',`, false},
		{"[client]", "[user]", false},
	} {
		if got := named(t, nil, 1, 2, tt.old, tt.new).GlobalDigests()["shop"]; (got == want) != tt.same {
			t.Errorf("%q: digest %#x, want the same: %v", tt.new, got, tt.same)
		}
	}
}

func TestAClientCannotHaveALongGlobalLog(t *testing.T) {
	for rate, want := range map[string]string{"256/m": "<nil>", "257/m": "limits.far.1.rate: a global sliding_log"} {
		err := named(t, nil, 1, 2).CheckLimits("shop", policy.ClientLimits{"far": {"1": {"rate": rate}}})
		if !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("rate %s: %v, want %s", rate, err, want)
		}
	}
}
