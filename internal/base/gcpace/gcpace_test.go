package gcpace

import (
	"runtime"
	"runtime/metrics"
	"testing"
	"testing/synctest"
	"time"

	_ "github.com/weir-io/weir/internal/test/testenv"
)

func TestPercent(t *testing.T) {
	const mib = 1 << 20
	for _, tt := range []struct {
		name            string
		allocated, live uint64
		want            int
	}{
		{"idle", mib / 10, 8 * mib, 100},
		{"some load", 24 * mib, 8 * mib, 300},
		{"full load", 500 * mib, 8 * mib, 400},
		{"before the first collection", 500 * mib, 0, 800},
		{"a large heap", 500 * mib, 40 * mib, 100},
	} {
		if got := percentFor(tt.allocated, tt.live); got != tt.want {
			t.Errorf("%s: got GOGC=%d, want %d", tt.name, got, tt.want)
		}
	}
}

var garbage []byte

func percent() uint64 {
	samples := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64()
}

// burst allocates much during one interval.
func burst() {
	synctest.Wait()
	for range 2 * maxGarbage >> 16 {
		garbage = make([]byte, 1<<16)
	}
	runtime.GC() // a collection that runs beside the loop takes its allocations for live
	time.Sleep(interval)
	synctest.Wait()
}

func TestFollowsTheLoad(t *testing.T) {
	t.Setenv("GOGC", "")
	synctest.Test(t, func(t *testing.T) {
		stop := Start()
		burst()
		if got := percent(); got <= defaultPercent {
			t.Errorf("under load GOGC is %d, want more", got)
		}
		time.Sleep(interval)
		synctest.Wait()
		if got := percent(); got != defaultPercent {
			t.Errorf("after the load GOGC is %d, want %d", got, defaultPercent)
		}
		burst()
		stop()
		if got := percent(); got != defaultPercent {
			t.Errorf("after the stop GOGC is %d, want %d", got, defaultPercent)
		}
	})
}

func TestCollectsLessOftenWhileLoading(t *testing.T) {
	t.Setenv("GOGC", "")
	synctest.Test(t, func(t *testing.T) {
		defer Start()()
		done := Loading()
		time.Sleep(interval)
		synctest.Wait()
		if got := percent(); got != loadingPercent {
			t.Errorf("while loading GOGC is %d, want %d", got, loadingPercent)
		}
		done()
		time.Sleep(interval)
		synctest.Wait()
		if got := percent(); got != defaultPercent {
			t.Errorf("after loading GOGC is %d, want %d", got, defaultPercent)
		}
	})
}

func TestHonoursGOGC(t *testing.T) {
	t.Setenv("GOGC", "100")
	synctest.Test(t, func(t *testing.T) {
		want := percent()
		defer Start()()
		burst()
		if got := percent(); got != want {
			t.Errorf("GOGC is %d, want it to stay %d", got, want)
		}
	})
}
