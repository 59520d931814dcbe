package await

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestUntil(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		err := Until(t.Context(), "the third call", func() error {
			if calls++; calls < 3 {
				return errors.New("too few")
			}
			return nil
		})
		if err != nil || calls != 3 {
			t.Errorf("Until = %v after %d calls, want nil after 3", err, calls)
		}
		never := errors.New("the disk is away")
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		err = Until(ctx, "the disk", func() error { return never })
		if !errors.Is(err, never) || !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "the disk") {
			t.Errorf("Until = %v, want what was waited for, the last error and that of the context", err)
		}
		ctx, cancel = context.WithCancel(t.Context())
		cancel()
		if err := Until(ctx, "the disk", func() error { return never }); !errors.Is(err, context.Canceled) {
			t.Errorf("Until = %v, want context.Canceled", err)
		}
	})
}

func TestSleepAndLoopEndWithTheirContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 4500*time.Millisecond)
		defer cancel()
		began, calls := time.Now(), 0
		if err := Sleep(ctx, time.Second); err != nil || time.Since(began) != time.Second {
			t.Errorf("Sleep = %v after %v, want nil after 1s", err, time.Since(began))
		}
		Loop(ctx, time.After, time.Second, func() { calls++ })
		err := Sleep(ctx, time.Hour)
		if calls != 3 || !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != 4500*time.Millisecond {
			t.Errorf("%d calls, and Sleep = %v after %v, want 3 and an error after 4.5s", calls, err, time.Since(began))
		}
	})
}
