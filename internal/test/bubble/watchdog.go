package bubble

import (
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"time"
)

const (
	// watchEvery is the real time between two looks at the goroutines.
	watchEvery = 5 * time.Second
	// maxStacks bounds the stack traces of all goroutines, in bytes.
	maxStacks = 16 << 20
)

var (
	bubbleState = regexp.MustCompile(`^goroutine \d+ \[(.*), synctest bubble`)
	waiting     = regexp.MustCompile(`^(sync\.|IO wait|select|chan )`)
)

// stackBuffer is not on the heap, because some tests bound what the process allocates. Only one bubble runs at a time.
var stackBuffer [maxStacks]byte

// watchClock panics if the virtual clock cannot advance, until stop is called. Without it, such a test would hang until
// the timeout of go test. It looks at the states of goroutines and not at the time, so a stall does not mislead it.
func watchClock() (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for before := ""; ; {
			select {
			case <-done:
				return
			case <-time.After(watchEvery):
			}
			now := clockStoppers(string(stackBuffer[:runtime.Stack(stackBuffer[:], true)]))
			if now != "" && now == before {
				panic(fmt.Sprintf("these goroutines stop the virtual clock, because they wait for a mutex or for "+
					"something outside the bubble:\n\n%s", now))
			}
			before = now
		}
	})
	return func() {
		close(done)
		wg.Wait()
	}
}

// clockStoppers returns the stacks of a bubble's goroutines whose wait keeps the clock from advancing. It returns "" if
// any goroutine of the bubble can run.
func clockStoppers(stacks string) string {
	var found strings.Builder
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		state := bubbleState.FindStringSubmatch(stack)
		if state == nil || strings.Contains(state[1], "(durable)") {
			continue
		}
		if !waiting.MatchString(state[1]) {
			return ""
		}
		found.WriteString(stack + "\n\n")
	}
	return found.String()
}
