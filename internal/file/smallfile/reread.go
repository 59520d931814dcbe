package smallfile

import (
	"sync"
	"time"
)

// rereadAfter is how long the content of a file is used before it is read again.
const rereadAfter = 100 * time.Millisecond

// Rereading returns a function that returns what read last gave without an error, beginning with last. It is
// safe for concurrent use.
func Rereading[T any](last T, read func() (T, error), unusable func(error)) func() T {
	var mu sync.Mutex
	readAt := time.Now()
	return func() T {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(readAt) < rereadAfter {
			return last
		}
		if now, err := read(); err != nil {
			unusable(err)
		} else {
			last = now
		}
		readAt = time.Now()
		return last
	}
}
