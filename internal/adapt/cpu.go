package adapt

import (
	"runtime"
	"time"
)

// CPUTime returns the processor time that the process has used, 0 if the system cannot tell.
func CPUTime() time.Duration { return cpuTime() }

// CPUMeter returns a function that measures which fraction of GOMAXPROCS processors the process
// has used since the previous call; 0 if the system cannot tell. GOMAXPROCS follows the CPU limit
// of a container. The function is not safe for concurrent use.
func CPUMeter() func() float64 {
	at, used := time.Now(), cpuTime()
	return func() float64 {
		since, before := at, used
		at, used = time.Now(), cpuTime()
		available := max(at.Sub(since), 1) * time.Duration(runtime.GOMAXPROCS(0))
		return min(max(float64(used-before)/float64(available), 0), 1)
	}
}
