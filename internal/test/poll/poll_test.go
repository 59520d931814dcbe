package poll_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
)

func TestUntilAsksLessOftenInALongWait(t *testing.T) {
	for _, tt := range []struct {
		wait, late time.Duration
		calls      int
	}{
		{wait: 20 * time.Millisecond, late: 7 * time.Millisecond, calls: 5},
		{wait: 10 * time.Second, late: 50 * time.Millisecond, calls: 230},
	} {
		synctest.Test(t, func(t *testing.T) {
			end, calls := time.Now().Add(tt.wait), 0
			poll.Eventually(t, "the end", poll.True(func() bool {
				calls++
				return !time.Now().Before(end)
			}))
			if late := time.Since(end); late > tt.late || calls > tt.calls {
				t.Errorf("a wait of %v ended %v late after %d calls, want at most %v and %d", tt.wait, late, calls, tt.late, tt.calls)
			}
		})
	}
}

// A recorder is a test that Eventually may end.
type recorder struct {
	testing.TB
	fatal string
}

func (r *recorder) Fatalf(format string, args ...any) { r.fatal = fmt.Sprintf(format, args...) }

func TestEventuallyEndsTheTest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorder{TB: t}
		began := time.Now()
		poll.Eventually(r, "a leader", poll.True(func() bool { return false }))
		if took := time.Since(began); took != poll.Patience || !strings.Contains(r.fatal, "a leader") {
			t.Errorf("%q after %v, want the test ended after %v", r.fatal, took, poll.Patience)
		}
		r.fatal = ""
		poll.Eventually(r, "nothing", poll.True(func() bool { return true }))
		if r.fatal != "" {
			t.Errorf("the test ended with %q although the condition was true", r.fatal)
		}
	})
}
