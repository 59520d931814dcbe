package document_test

import (
	"reflect"
	"testing"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
)

// A limit's numbers are as old as their last change, whatever else changes in the document.
func TestLimitHistory(t *testing.T) {
	var old *document.Document
	for version, step := range []struct {
		a, b  string // rates of two limits
		carry bucket.Carry
		want  []document.LimitPast
	}{
		{"10/s", "10/s", bucket.Afresh, []document.LimitPast{{Version: 5}, {Version: 5}}}, // new limits have no past
		{"20/s", "10/s", bucket.Proportional, []document.LimitPast{{6, bucket.Proportional, 0}, {Version: 5}}},
		{"20/s", "30/s", bucket.Afresh, []document.LimitPast{{6, bucket.Proportional, 0}, {7, bucket.Afresh, 7}}},
		{"20/s", "40/s", bucket.AsIs, []document.LimitPast{{6, bucket.Proportional, 0}, {8, bucket.AsIs, 7}}},
		{"20/s", "40/s", bucket.Afresh, []document.LimitPast{{6, bucket.Proportional, 0}, {8, bucket.AsIs, 7}}},
	} {
		next := parse(t, doc("shop", "name: p, labels: {step: x}, limits: [{name: a, algorithm: token_bucket, rate: "+step.a+"}, {name: b, algorithm: sliding_log, rate: "+step.b+"}]"))
		next.LimitHistory = document.NextHistory(old, next, document.Usage{Carry: step.carry})
		next.Version = bucket.PolicyVersion(version) + 5
		if got := next.Past()[0]; !reflect.DeepEqual(got, step.want) {
			t.Errorf("version %d: %+v, want %+v", next.Version, got, step.want)
		}
		old = next
	}
	// A history that does not fit the document's limits is ignored.
	other := parse(t, doc("shop", "name: p"))
	other.Version, other.LimitHistory = 3, old.LimitHistory
	if got := other.Past()[0]; !reflect.DeepEqual(got, []document.LimitPast{{Version: 3}}) {
		t.Errorf("%+v", got)
	}
}
