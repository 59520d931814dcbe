//go:build faultinject

package clock

import (
	"os"
	"sync/atomic"
	"time"
)

// faultFile names, in the environment, a file that holds a duration such as "-1h". The wall clock of this
// process is wrong by that much, as if the machine's clock had been set.
const faultFile = "WEIR_CLOCK_FAULT"

var fault atomic.Int64 // nanoseconds

// Wall returns the wall clock of a reading in nanoseconds since the Unix epoch, with the injected fault.
func Wall(t time.Time) int64 { return t.UnixNano() + fault.Load() }

// readFault reads the file again. A file that is missing or half written changes nothing.
func readFault() {
	text, err := os.ReadFile(os.Getenv(faultFile))
	if err != nil {
		return
	}
	if d, err := time.ParseDuration(string(text)); err == nil {
		fault.Store(int64(d))
	}
}
