package patch_test

import (
	"testing"

	"github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/test/errtest"
)

func TestObjectsOnlyWhereTheyBelong(t *testing.T) {
	for fields, valid := range map[string]bool{
		`"expires":{}`: false, `"tier":{"a":null}`: false, `"expires":null`: true, `"labels":{}`: true, `"month":{"day":2}`: true,
	} {
		if _, _, err := patch.Parse([]byte(`{"domain":"api","id":"acme",` + fields + "}")); !errtest.ContainsIf(!valid, err, "is not an object") {
			t.Errorf("%s: got %v, want valid = %v", fields, err, valid)
		}
	}
}
