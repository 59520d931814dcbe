package bubble

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

func TestDialsReachNoRealPort(t *testing.T) {
	outside := httptest.NewServer(http.NotFoundHandler())
	defer outside.Close()
	Run(t, func(t *testing.T) {
		if _, err := netstack.Dial(t.Context(), "tcp", outside.Listener.Addr().String()); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a dial: %v, want it refused", err)
		}
		if _, err := http.Get(outside.URL); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("the default HTTP client: %v, want it refused", err)
		}
		if _, err := net.DefaultResolver.LookupHost(t.Context(), "weir.invalid"); err == nil || !strings.Contains(err.Error(), "in memory") {
			t.Errorf("a lookup: %v, want an error of the network in memory", err)
		}
	})
	resp, err := http.Get(outside.URL)
	if err != nil {
		t.Fatalf("after the bubble: %v", err)
	}
	_ = resp.Body.Close()
}

func TestClockStoppers(t *testing.T) {
	const (
		asleep  = "goroutine 1 [sleep (durable), synctest bubble 1]:\nf()"
		locked  = "goroutine 2 [sync.Mutex.Lock, synctest bubble 1]:\ng()"
		reading = "goroutine 3 [IO wait, synctest bubble 1]:\nh()"
		running = "goroutine 4 [runnable, synctest bubble 1]:\ni()"
		outside = "goroutine 5 [IO wait]:\nj()"
	)
	for _, tt := range []struct {
		stacks []string
		want   string
	}{
		{[]string{asleep, outside}, ""},
		{[]string{asleep, locked, outside}, locked},
		{[]string{reading}, reading},
		{[]string{locked, running}, ""},
	} {
		if got := strings.TrimSpace(clockStoppers(strings.Join(tt.stacks, "\n\n"))); got != tt.want {
			t.Errorf("clockStoppers(%q) = %q, want %q", tt.stacks, got, tt.want)
		}
	}
}

// With the race detector, this aborts the process if the bubble has several threads.
func TestDueTimersFireInManyGoroutines(t *testing.T) {
	Run(t, func(t *testing.T) {
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				for range 20_000 {
					if fired := <-time.After(0); !fired.Equal(Start) {
						t.Errorf("a timer fired at %v, want %v", fired, Start)
					}
				}
			})
		}
		wg.Wait()
	})
}
