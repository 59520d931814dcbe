package terms

import (
	"cmp"
	"math/rand/v2"
	"testing"
	"time"
)

func date(text string) time.Time {
	at, _ := time.Parse(time.DateOnly, text)
	return at
}

// ofMoves returns the calendar of a record of release v0.5.0.
func ofMoves(day, usual int, moves Moves) Calendar {
	present := Entry{Month: Month{Day: day}}
	return Calendar{Own: moves.History(present).Append(present), Usual: History{{Month: Month{Day: usual}}}}
}

func TestPeriod(t *testing.T) {
	for _, tt := range []struct {
		day, usual int
		moves      Moves
		date, want string
	}{
		{0, 0, nil, "2027-02-28", "2027-02-01 2027-02-28"},
		{0, 15, nil, "2027-02-14", "2027-01-15 2027-02-14"},
		{31, 15, nil, "2027-02-27", "2027-01-31 2027-02-27"},
		{31, 0, nil, "2027-02-28", "2027-02-28 2027-03-30"},
		{30, 0, nil, "2028-02-28", "2028-01-30 2028-02-28"},
		{29, 0, nil, "2028-02-29", "2028-02-29 2028-03-28"},
		{5, 0, Moves{"2027-01-20": 17}, "2027-01-20", "2027-01-17 2027-02-04"},
		{5, 0, Moves{"2027-01-20": 17}, "2027-01-16", "2026-12-17 2027-01-16"},
		{17, 0, Moves{"2027-01-17": 0}, "2027-01-17", "2027-01-01 2027-02-16"},
		{22, 0, Moves{"2027-01-20": 17, "2027-02-06": 5}, "2027-02-05", "2027-02-05 2027-02-21"},
	} {
		p := ofMoves(tt.day, tt.usual, tt.moves).At(date(tt.date))
		if got := Format(p.First) + " " + Format(p.Last); got != tt.want {
			t.Errorf("%+v: got %s", tt, got)
		}
	}
}

// Release v0.5.0 began a period on each date that was the day in force at its midnight.
func TestMovesKeepTheirPeriods(t *testing.T) {
	random, first := rand.New(rand.NewPCG(1, 2)), date("2027-01-01")
	for range 300 {
		day, usual, moves := random.IntN(32), random.IntN(32), Moves{}
		for range random.IntN(5) {
			moves[first.AddDate(0, 0, random.IntN(120)).Format(time.DateOnly)] = random.IntN(32)
		}
		calendar := ofMoves(day, usual, moves)
		for at := first; at.Month() < time.July; at = at.AddDate(0, 0, 1) {
			inForce, next := day, ""
			for moved, before := range moves {
				if moved >= at.Format(time.DateOnly) && (next == "" || moved < next) {
					inForce, next = before, moved
				}
			}
			inForce = cmp.Or(inForce, usual, 1)
			want := at.Day() == inForce || (at.Day() < inForce && at.AddDate(0, 0, 1).Day() == 1)
			if got := calendar.At(at).Start.Equal(at); got != want {
				t.Fatalf("day %d, usual %d, moves %v: a period begins on %v: got %t, want %t", day, usual, moves, at, got, want)
			}
		}
	}
}

// Whatever changes, the periods follow each other, those that have ended stay, and a hit is never booked into one of them.
func TestThePastStays(t *testing.T) {
	zones := []string{"", "Europe/Berlin", "America/Los_Angeles", "America/Havana", "Pacific/Kiritimati", "Pacific/Pago_Pago"}
	for seed := range uint64(400) {
		random, first := rand.New(rand.NewPCG(seed, 3)), date("2027-01-01")
		c, now := Calendar{Own: History{{}}, Usual: History{{}}}, first
		var ended []Period
		for range 30 {
			now = now.Add(time.Duration(1+random.Int64N([]int64{120, 24 * 60, 40 * 24 * 60}[random.IntN(3)])) * time.Minute)
			ended = ended[:0]
			for p := range c.Periods(first) {
				if p.End.After(now) {
					break
				}
				ended = append(ended, p)
			}
			next := Entry{Month: Month{Day: random.IntN(32), Zone: zones[random.IntN(len(zones))]}}
			if how := []Transition{Move, Move, Adopt, Begin, Leave, "policy"}[random.IntN(6)]; how == "policy" {
				c.Usual = c.Usual.Before(now, Move).Append(next)
			} else {
				c.Own = c.Own.Before(now, how).Append(next)
			}
			open := c.At(now)
			tag, _ := open.TagAt(now)
			n, before := 0, Period{}
			for p := range c.Periods(first) {
				switch {
				case n < len(ended) && p != ended[n]:
					t.Fatalf("seed %d: at %v, the period\n%+v has become\n%+v", seed, now, ended[n], p)
				case n > 0 && (!p.Start.Equal(before.End) || p.Closes.Before(p.End) || p.WindowStart.Before(before.WindowStart)):
					t.Fatalf("seed %d: at %v, the period\n%+v follows\n%+v", seed, now, p, before)
				case p.Reached(DateOf(now, open.Zone), tag) != !p.Start.After(now):
					t.Fatalf("seed %d: a hit at %v with the tag %d in\n%+v is on the wrong side of\n%+v", seed, now, tag, open, p)
				}
				if n, before = n+1, p; p.Start.After(now) {
					break
				}
			}
		}
	}
}

func TestASubscriptionHasNoHitsOfAZoneFurtherEast(t *testing.T) {
	at := date("2027-01-20").Add(19 * time.Hour) // it is the 21st in Tokyo
	own := History{{Month: Month{Zone: "Asia/Tokyo"}}}.Before(at, Move).Append(Entry{})
	own = own.Before(at.Add(time.Minute), Begin).Append(Entry{Month: Month{Day: 20}})
	if p := (Calendar{Own: own, Usual: History{{}}}).At(at.Add(time.Hour)); p.Reached(DateOf(date("2027-01-21"), time.UTC), 0) {
		t.Errorf("the hits that were booked in Tokyo's time belong to %+v", p)
	}
}

func TestALongHistoryDropsLabelsFirst(t *testing.T) {
	h, now := History{{Tier: "free"}}, date("2027-01-01")
	h = h.Before(now, Begin).Append(Entry{Tier: "pro"})
	for i := range 2 * MaxHistory {
		now = now.Add(time.Minute)
		h = h.Before(now, Move).Since(time.Time{}).Append(Entry{Tier: "pro", Labels: map[string]string{"seen": Format(Date(i))}})
	}
	if len(h) != MaxHistory+1 || h[0].Then != Begin || h[0].Tier != "free" {
		t.Errorf("got %d entries from %+v on, want %d from the free tier on", len(h), h[0], MaxHistory+1)
	}
}

func TestAPromotedDocumentChangesItsMonthThen(t *testing.T) {
	day := func(n int) map[string]Month { return map[string]Month{"plan/budget": {Day: n}} }
	current := Calendars{}.Next(day(1), day(10), date("2027-01-05"))
	candidate := current.Next(day(10), day(20), date("2027-02-08"))
	promoted := ReadCalendars(candidate.Postpone(current, date("2027-02-12")).Encode())
	calendar := Calendar{Usual: promoted.Of("plan/budget", Month{Day: 20})}
	for at, want := range map[string]string{"2027-01-09": "2027-01-01 2027-01-09", "2027-02-09": "2027-01-10 2027-02-09", "2027-02-12": "2027-02-10 2027-02-19"} {
		if p := calendar.At(date(at)); Format(p.First)+" "+Format(p.Last) != want {
			t.Errorf("on %s: got %s %s, want %s", at, Format(p.First), Format(p.Last), want)
		}
	}
}

// A settlement corrects the day of its reservation until that day is over in the zone in which it was booked.
func TestAPeriodClosesWhenItsLastDayIsOverInEarlierZonesToo(t *testing.T) {
	const west, east = "America/Los_Angeles", "Asia/Tokyo" // a day ends there at 08:00 and at 15:00 UTC
	for _, tt := range []struct {
		from, to string
		// moved is when the client changes its zone, and start is when it begins a subscription, if it does. All are in UTC.
		moved, start, closes string
	}{
		{west, east, "01-10 10:00", "", "01-31 15:05"},
		{west, east, "01-31 10:00", "", "02-01 08:05"},
		{east, west, "01-31 10:00", "", "02-01 08:05"},
		{west, east, "01-10 10:00", "01-17 11:00", "01-17 15:05"},
		{west, east, "01-17 10:00", "01-17 11:00", "01-18 08:05"},
	} {
		in2027 := func(text string) time.Time {
			at, err := time.Parse(time.DateTime, "2027-"+text+":00")
			if err != nil {
				t.Fatal(err)
			}
			return at
		}
		own := History{{Month: Month{Zone: tt.from}}}.Before(in2027(tt.moved), Move).Append(Entry{Month: Month{Zone: tt.to}})
		if tt.start != "" {
			own = own.Before(in2027(tt.start), Begin).Append(Entry{Month: Month{Day: 17, Zone: tt.to}})
		}
		january := Calendar{Own: own, Usual: History{{}}}.At(date("2027-01-05"))
		if !january.Closes.Equal(in2027(tt.closes)) {
			t.Errorf("%+v: the period closes at %v", tt, january.Closes.UTC())
		}
	}
}
