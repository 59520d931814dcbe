package problem_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/errreason"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/document"
)

func TestProblemsKeepTheirReason(t *testing.T) {
	w := httptest.NewRecorder()
	problem.Write(w, &limiter.Error{Code: limiter.InvalidArgument, Reason: errreason.UpgradePending, Problems: document.Problems{{Line: 5}}})
	if got := w.Body.String(); !strings.Contains(got, `"reason":"upgrade_pending"`) || !strings.Contains(got, `"line":5`) {
		t.Errorf("got %s, want the reason and the line", got)
	}
}
