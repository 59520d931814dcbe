package document_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
)

const borrower = `domain: d
policies:
  - {name: tenant, key: [tenant], limits: [{name: share, algorithm: token_bucket, rate: 5/s, burst: 5, borrow: service}]}
  - {name: service, key: [], limits: [{name: cap, algorithm: token_bucket, rate: 20/s, burst: 20}]}
`

func TestBorrowThatCannotBeRight(t *testing.T) {
	const second = "}, {name: more, algorithm: token_bucket, rate: 1/s"
	for _, c := range []struct{ old, new, want string }{
		{"borrow: service", "borrow: other", `no policy "other"`},
		{"borrow: service", "borrow: tenant", "another group"},
		{"token_bucket, rate: 5/s, burst: 5", "fixed_window, rate: 5/s", "fixed_window has no borrow"},
		{"token_bucket, rate: 20/s", "leaky_bucket, rate: 20/s", "exactly one"},
		{"burst: 20", "burst: 20" + second, "exactly one"},
		{"borrow: service", "borrow: service" + second + ", borrow: service", "only one limit"},
		{"burst: 20", "burst: 20, borrow: tenant", "borrows too"},
		{"key: [],", "key: [], mode: shadow,", "has mode shadow"},
		{"key: [],", "key: [], meter: true,", "the ledger"},
		{"key: [tenant],", "key: [tenant], meter: true,", "the ledger"},
		{"key: [],", "key: [], global: true,", "each region"},
		{"burst: 5", "burst: 5, block: 1m", "remove block"},
		{"burst: 5", "burst: 5, cost: {attribute: tokens}", "the same cost"},
		{"burst: 20", "burst: 1", "2 or more"},
	} {
		_, err := document.Parse("d.yaml", []byte(strings.Replace(borrower, c.old, c.new, 1)))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.new, err, c.want)
		}
	}
}

func TestGuaranteeThatTheCapCannotKeep(t *testing.T) {
	for numbers, warned := range map[string]bool{"20/s, burst: 10": false, "21/s, burst: 10": true, "20/s, burst: 11": true} {
		d, err := document.Parse("d.yaml", []byte(strings.Replace(borrower, "5/s, burst: 5", numbers, 1)))
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(d.Warnings); strings.Contains(got, "cannot keep this guarantee") != warned {
			t.Errorf("%s: got the warnings %s", numbers, got)
		}
	}
}

func TestShadowThatWouldBorrow(t *testing.T) {
	d, err := document.Parse("d.yaml", []byte(strings.Replace(borrower, "key: [tenant],", "key: [tenant], mode: shadow,", 1)))
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(d.Warnings); !strings.Contains(got, "does not borrow") {
		t.Errorf("got the warnings %s", got)
	}
}

func TestPlanShowsBorrow(t *testing.T) {
	with, _ := document.Parse("d.yaml", []byte(borrower))
	without, _ := document.Parse("d.yaml", []byte(strings.Replace(borrower, ", borrow: service", "", 1)))
	if got := fmt.Sprint(document.Diff(without, with)); !strings.Contains(got, "borrow") {
		t.Errorf("the plan is %s", got)
	}
}
