package rules

import "testing"

// The rules' numbers are counted right while many goroutines share them.
func TestRulesInParallel(t *testing.T) {
	r := NewRegistry()
	done := make(chan struct{})
	for g := range 4 {
		go func() {
			defer func() { done <- struct{}{} }()
			for i := range 2000 {
				rule := &Rule{Version: PolicyVersion((i + g) % 7)} // equal to those of others by value
				n := r.Acquire(rule)
				if got := r.Get(n).Rule; got.Version != rule.Version {
					t.Errorf("number %d is version %d, want %d", n, got.Version, rule.Version)
				}
				if again := r.Acquire(rule); again != n {
					t.Errorf("numbers %d and %d for one rule", n, again)
				} else {
					r.Release(again)
				}
				r.Release(n)
			}
		}()
	}
	for range 4 {
		<-done
	}
	if n := r.Count(); n != 0 || len(*r.list.Load()) > 64 {
		t.Errorf("%d rules in use, %d numbers", n, len(*r.list.Load()))
	}
}
