package decide

import (
	"reflect"
	"testing"

	"github.com/weir-io/weir/internal/security/auth"
)

// A question that was kept for one caller gives another no domain outside its scope.
func TestKeptQuestionsHonourEachCallersScope(t *testing.T) {
	var recent questions
	callers := []*auth.Caller{nil, {Scope: auth.Scope{"shop"}}, {Scope: auth.Scope{"bank"}}, nil}
	for _, query := range []string{"domain=shop&hits=2", "hits=2", "domain=shop&hits=x"} {
		for i, caller := range callers {
			for range 2 {
				got, refused := recent.parse(query, caller)
				want, wantRefused := parse(query, caller)
				if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(refused, wantRefused) {
					t.Errorf("%q of caller %d: got %+v and %v, want %+v and %v", query, i, got, refused, want, wantRefused)
				}
			}
		}
	}
}
