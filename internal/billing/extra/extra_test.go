package extra

import (
	"testing"
	"time"
)

func TestAnAllowanceEndsOnce(t *testing.T) {
	const hour, windowEnd = int64(time.Hour), 100 * int64(time.Hour)
	amounts := Amounts{10 * hour: 200, 20 * hour: 30, 25 * hour: -5}
	before, between, after := amounts.At(0), amounts.At(10*hour), amounts.At(30*hour)
	for _, c := range []struct {
		name          string
		bucket, next  Allowance
		now, want     int64
		wantsOutdated bool
	}{
		{"the first ends", before, between, 11 * hour, 200, false},
		{"both end while the key is idle", before, after, 30 * hour, 230, false},
		{"the owner's clock is behind", before, between, 10*hour - 1, 200, false},
		{"it was dropped from the record", before, Allowance{}, 11 * hour, 200, false},
		{"it is withdrawn early", before, Allowance{}, 5 * hour, 0, false},
		{"the last rule came from an older release", Allowance{}, between, 11 * hour, 0, false},
		{"it lasts for the whole window", Amounts{windowEnd: 7}.At(0), Allowance{Ended: 7}, windowEnd, 0, false},
		{"a late settlement", between, before, 11 * hour, 0, true},
		{"a charge from the slower of two clocks", between, before, 10*hour - 1, 0, true},
	} {
		got, outdated := c.bucket.EndedBy(c.next, c.now, windowEnd), c.next.Outdated(c.bucket, c.now)
		if got != c.want || outdated != c.wantsOutdated {
			t.Errorf("%s: got %d and outdated %t, want %d and %t", c.name, got, outdated, c.want, c.wantsOutdated)
		}
	}
}
