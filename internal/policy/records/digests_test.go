package records

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/attribute/credential"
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
