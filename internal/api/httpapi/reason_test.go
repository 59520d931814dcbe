package httpapi

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/limiter"
)

func TestErrorsHaveTheirReasonInJSON(t *testing.T) {
	for reason, e := range map[string]*limiter.Error{
		"overloaded":      admission.ErrOverloaded,
		"upgrade_pending": {Code: limiter.InvalidArgument, Reason: "upgrade_pending", Message: "any text"},
		"unknown_field":   readCheck([]byte(`{"newer":1}`), new(limiter.Request)),
	} {
		w := httptest.NewRecorder()
		problem.Write(w, e)
		for _, got := range []string{w.Body.String(), string(appendError(nil, e))} {
			if !strings.Contains(got, `"reason":"`+reason+`"`) {
				t.Errorf("got %s, want the reason %s", got, reason)
			}
		}
	}
}
