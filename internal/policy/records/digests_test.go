package records

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/billing/terms"
)

func TestLookupsByDigestAllocateNothing(t *testing.T) {
	key := strings.Repeat("sk-1", 40)
	e := (*Table)(nil).Edit()
	if err := e.ReadClients("clients", fmt.Appendf(nil, `{"domain":"api","id":%q}`, credential.Digest(key))); err != nil {
		t.Fatal(err)
	}
	e.PutList(&List{Domain: "api", Name: "stolen", Attribute: "api_key", Entries: []Entry{{Value: key}, {Value: "10.0.0.0/8"}}})
	e.HashList("api", "stolen")
	table := e.Table()
	allocations := testing.AllocsPerRun(10, func() {
		if table.Client("api", key, 1) == nil || table.Client("api", "sk-2", 1) != nil {
			t.Error("the record applies to another client than its own")
		}
		if !table.InList("api", "stolen", key, 1) || !table.InList("api", "stolen", "10.1.2.3", 1) {
			t.Error("the list has lost a value")
		}
	})
	if allocations != 0 {
		t.Errorf("the lookups allocate %v times", allocations)
	}
	if got := table.StoredValue("api", "stolen", key); got != credential.Digest(key) {
		t.Errorf("the list stores %q, want the digest", got)
	}
}

// A client has two records if a release that knows no digests has written one beside that of its digest.
func TestHashClientKeepsTheGrantsOfBothRecords(t *testing.T) {
	const key = "sk-1"
	now := time.Date(2027, 1, 9, 0, 0, 0, 0, time.UTC)
	record := func(id, tier string, grants map[string]int64) *Client {
		var each []string
		for id, amount := range grants {
			each = append(each, fmt.Sprintf(`%q: {"limit": "wallet/balance", "amount": %d, "given": "2027-01-01T00:00:00Z"}`, id, amount))
		}
		c, err := ParseClient(fmt.Appendf(nil, `{"domain": "api", "id": %q, "tier": %q, "grants": {%s}}`, id, tier, strings.Join(each, ",")))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	for _, tt := range []struct {
		name                      string
		keyRemoved, digestRemoved bool
		wantTier                  string
	}{
		{"both are present", false, false, "of the key"},
		{"the digest was removed", false, true, "of the key"},
		{"the key was removed", true, false, "of the digest"},
		{"both were removed", true, true, "of the key"},
	} {
		e := (*Table)(nil).Edit()
		put := func(c *Client, removed bool) {
			if removed {
				e.PutFormer(c.Removed(now))
			} else {
				e.PutClient(c)
			}
		}
		put(record(credential.Digest(key), "of the digest", map[string]int64{"first": 90_000, "second": 5000, "earlier:wallet/balance": 9}), tt.digestRemoved)
		put(record(key, "of the key", map[string]int64{"first": 90_000, "third": 30, "earlier:wallet/balance": 7}), tt.keyRemoved)
		e.HashClient("api", key, "aliases", true)
		table := e.Table()

		got, sum := table.KnownClient("api", key), int64(0)
		for _, g := range got.Grants {
			sum += g.Amount
		}
		if got.ID != credential.Digest(key) || got.Tier != tt.wantTier || sum != 95_039 || got.Aliases() != "aliases" {
			t.Errorf("%s: got %+v with %d in all, want the tier %q and 95039", tt.name, got, sum, tt.wantTier)
		}
		if present := table.GetClient("api", got.ID) != nil; present == (tt.keyRemoved && tt.digestRemoved) {
			t.Errorf("%s: the client has a record: %t", tt.name, present)
		}
		for c := range table.ReadableClients {
			t.Errorf("%s: %s is still readable", tt.name, c.ID)
		}
	}
}

// A record with too many grants could not be read again.
func TestHashClientLeavesRecordsWhoseGrantsDoNotFitIntoOne(t *testing.T) {
	const key = "sk-1"
	for grants, wantMerged := range map[int]bool{terms.MaxGrants / 2: true, terms.MaxGrants/2 + 1: false} {
		e := (*Table)(nil).Edit()
		for side, id := range []string{key, credential.Digest(key)} {
			c := &Client{Domain: "api", ID: id, Grants: map[string]terms.Grant{}}
			for i := range grants {
				c.Grants[fmt.Sprint(side, "-", i)] = terms.Grant{Limit: "wallet/balance", Amount: 1}
			}
			e.PutClient(c)
		}
		e.HashClient("api", key, "aliases", true)
		table, kept := e.Table(), 0
		for c := range table.Clients("api") {
			kept += len(c.Grants)
		}
		if merged := table.KnownClient("api", key).ID != key; merged != wantMerged || kept != 2*grants {
			t.Errorf("two records with %d grants each: merged = %t, with %d grants in all", grants, merged, kept)
		}
		for range table.ReadableClients {
			t.Errorf("two records with %d grants each: the leader would hash them again and again", grants)
		}
	}
}
