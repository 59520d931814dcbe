package schedule

import (
	"testing"
	"time"
	_ "time/tzdata"
)

// On never changes before the instant that Next names, also on the days on which the clock is set.
func TestNext(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	for _, month := range []time.Month{time.March, time.October} {
		begin := time.Date(2027, month, 26, 0, 0, 0, 0, time.UTC).UnixNano()
		for i, s := range []Schedule{
			{Hours: []Hours{{150, 170}, {600, dayMinutes}}},
			{Hours: []Hours{{1320, 135}}, Days: 1 << time.Saturday},
			{Days: 1 << time.Sunday},
			{Dates: []Dates{{Date{0, month, 28}, Date{0, month, 31}}}},
			{From: begin + int64(time.Hour), Until: begin + int64(50*time.Hour), Hours: []Hours{{0, 300}}},
		} {
			s.Zone = berlin
			on, next := s.On(begin), s.Next(begin)
			for now := begin; now < begin+int64(7*24*time.Hour); now += int64(time.Minute) {
				if now >= next {
					on, next = s.On(now), s.Next(now)
				}
				if s.On(now) != on || next <= now {
					t.Fatalf("schedule %d at %v: on = %v, but Next said %v", i, time.Unix(0, now), !on, time.Unix(0, next))
				}
			}
		}
	}
}
