package gubernator

import "testing"

// This name is a part of a bucket's key. The expected value is that of v0.9.0.
func TestNameOfALimitNeverChanges(t *testing.T) {
	const want = "requests_per_second:ba3fa0c0702c7296f4d3575a73d0ed4c:leaky"
	if got := limitName("requests per second", leakyBucket); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
