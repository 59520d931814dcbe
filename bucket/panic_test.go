package bucket_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
)

// net/http recovers from panics, so a program with an embedded node goes on after one.
func TestPanicLeavesNoPartitionLocked(t *testing.T) {
	s := bucket.NewStore(bucket.Config{Memory: 1 << 20})
	func() {
		defer func() {
			if recover() == nil {
				t.Error("a charge without a rule did not panic")
			}
		}()
		s.Take(1, []bucket.Charge{{Hits: 1}}, make([]bucket.Status, 1))
	}()
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.Usage() // it locks each partition
	}()
	select {
	case <-done:
	case <-time.After(30 * time.Second):
		t.Fatal("the partition is still locked")
	}
}
