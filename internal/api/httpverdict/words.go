package httpverdict

import "fmt"

// A unit is a length of time that a denial's text names.
type unit struct {
	seconds       int64
	article, name string
}

const day = 86400 // seconds

// units are ordered from long to short.
var units = [...]unit{{day, "a", "day"}, {3600, "an", "hour"}, {60, "a", "minute"}, {1, "a", "second"}}

// inWords returns a limit as an end user would say it, such as "5 a minute". A verdict does not say what is counted.
func (l *Limit) inWords() string {
	window := Seconds(l.Window)
	switch {
	case window <= 0:
		return fmt.Sprintf("%d at once", l.Most)
	case l.Algorithm == "fixed_window" && window >= 27*day && window <= 32*day:
		return fmt.Sprintf("%d a month", l.quota())
	}
	u := longestUnit(func(seconds int64) bool { return window%seconds == 0 })
	if window == u.seconds {
		return fmt.Sprintf("%d %s %s", l.quota(), u.article, u.name)
	}
	return fmt.Sprintf("%d in %d %ss", l.quota(), window/u.seconds, u.name)
}

// waitInWords returns a number of seconds, rounded up to the longest unit of which it has two.
func waitInWords(wait int64) string {
	if wait == 1 {
		return "1 second"
	}
	u := longestUnit(func(seconds int64) bool { return wait >= 2*seconds })
	return fmt.Sprintf("%d %ss", (wait+u.seconds-1)/u.seconds, u.name)
}

func longestUnit(suits func(seconds int64) bool) unit {
	for _, u := range units {
		if suits(u.seconds) {
			return u
		}
	}
	return units[len(units)-1]
}
