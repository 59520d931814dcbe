package detect

import (
	"cmp"
	"maps"
	"slices"
)

// A mean follows a value. It is the plain mean at first, and then forgets.
type mean struct {
	Value float64 `json:"v"`
	Count float64 `json:"n"`
}

func (m *mean) add(value, memory float64) {
	m.Count = min(m.Count+1, memory)
	m.Value += (value - m.Value) / m.Count
}

// A baseline is the usual requests a second: lately, and at each hour of the day in UTC.
type baseline struct {
	Lately mean     `json:"lately"`
	Hours  [24]mean `json:"hours"`
}

const roundsAnHour = float64(hour / round)

func hourOf(at int64) int { return int((at%day + day) % day / hour) }

func (b *baseline) add(at int64, value float64) {
	b.Lately.add(value, roundsAnHour/2)
	b.Hours[hourOf(at)].add(value, 7*roundsAnHour)
}

// at returns the usual value. An hour counts once an earlier day has shown it.
func (b *baseline) at(now int64) float64 {
	if h := b.Hours[hourOf(now)]; h.Count > roundsAnHour {
		return max(h.Value, (h.Value+b.Lately.Value)/2)
	}
	return b.Lately.Value
}

// Bounds of what is learned.
const (
	maxTargets  = 1000
	learnLag    = 30 // rounds that wait to be learned, since they may be the start of a flood
	leastRounds = 5  // that must be learned before any alarm
)

// usual is all that a Detector has learned.
type usual struct {
	Began      int64       `json:"began"`
	Domain     [1]baseline `json:"domain"`  // a list, since earlier releases save further figures after it
	Strangers  rates       `json:"bare"`    // requests a second of strangers by shape; "" is all
	Recognised float64     `json:"dressed"` // requests a second of the other clients
	Traits     rates       `json:"traits"`  // requests a second of all clients by trait
	Seconds    float64     `json:"seconds"` // that these rates rest on
}

func newUsual() usual { return usual{Strangers: rates{}, Traits: rates{}} }

func (u *usual) ready() bool { return u.Domain[0].Lately.Count >= leastRounds }

// lag returns how many rounds wait to be learned. They are fewer while few have been learned.
func (u *usual) lag() int {
	return min(max(2*(int(u.Domain[0].Lately.Count)-leastRounds), 0)+2, learnLag)
}

// rate returns the usual requests a second of the whole domain.
func (u *usual) rate(now int64) float64 { return u.Domain[0].at(now) }

// learnTargets takes the hits of some seconds into the rates.
func (u *usual) learnTargets(hits []*hit, seconds float64) {
	strangers, recognised := rates{}, 0.0
	var all, logins, failed, wrong, denied, errors float64
	for _, h := range unnamed(hits) {
		all, wrong = all+h.weight, wrong+h.weightIf(h.wrong())
		logins, failed = logins+h.weightIf(h.login), failed+h.weightIf(h.login && h.refused())
		denied, errors = denied+h.weightIf(h.denied), errors+h.weightIf(h.status >= 500)
		switch rate := h.weight / seconds; {
		case !h.from.stranger():
			recognised += rate
		case !h.path.file:
			strangers[""] += rate
			strangers[h.path.shape] += h.weightIf(h.path.shape != "") / seconds
		}
	}
	u.Seconds = min(u.Seconds+seconds, float64(6*hour/second))
	part := min(seconds/u.Seconds, 1)
	u.Recognised += (recognised - u.Recognised) * part
	u.Strangers.blend(strangers, part)
	u.Traits.blend(rates{
		"all": all / seconds, "login": logins / seconds, "failed": failed / seconds, "wrong": wrong / seconds,
		"denied": denied / seconds, "errors": errors / seconds,
	}, part)
}

// share returns the usual requests with one trait as a share of those with another.
func (u *usual) share(trait, of string) float64 { return u.Traits[trait] / cmp.Or(u.Traits[of], 1) }

// rates are requests a second by target.
type rates map[string]float64

// blend replaces a part of each rate by the latest one, and drops the rarest targets.
func (r rates) blend(latest rates, part float64) {
	for target, rate := range r {
		if r[target] = rate * (1 - part); rate*float64(day/second) < 1 {
			delete(r, target)
		}
	}
	for target, rate := range latest {
		r[target] += rate * part
	}
	if len(r) > maxTargets {
		least := slices.Sorted(maps.Values(r))[len(r)-maxTargets*3/4]
		maps.DeleteFunc(r, func(_ string, rate float64) bool { return rate <= least })
	}
}
