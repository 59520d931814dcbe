package limiter_test

import "testing"

// A block ends when a reservation that filled its limit is given back.
func TestReservationsThatAreGivenBackLeaveNoBlock(t *testing.T) {
	w := newWorld(t, "domain: d\npolicies: [{name: login, key: [user], limits: [{algorithm: sliding_log, rate: 3/1m, block: 10m}]}]\n")
	r := request("d", "user", "a")
	r.Reserve = true
	var open [][]byte
	for range 5 {
		if v := w.check(t, r); v.Allowed {
			open = append(open, v.AppendReservation(nil))
		}
	}
	for _, reservation := range open {
		if err := w.Settle(t.Context(), reservation, 0); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 4 { // failed logins
		if v := w.check(t, r); v.Allowed != (i < 3) {
			t.Errorf("login %d: %+v", i+1, v.Limits)
		}
	}
}
