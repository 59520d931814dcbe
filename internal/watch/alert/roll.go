package alert

import (
	"maps"
	"slices"
	"time"
)

// A Member is one node of the table, as this node sees it.
type Member struct {
	ID       string
	Alive    bool // it answers pings, as members of any release do
	Leaving  bool // it is drained
	Replaced bool // it is down, and a new member takes its place
	Voter    bool
	Zone     string
}

const (
	// patience is how long the readings of a member are missed before alerts are resolved without them.
	patience = 30 * time.Second
	// The cluster gives a dead member up after ten minutes. One that leaves the table before givenUp was removed or replaced.
	givenUp = 9 * time.Minute
	// lostFor is how long a member that was given up is down, unless another takes its place or the cluster is stateless.
	lostFor = 24 * time.Hour
)

// A roll says which members are absent. It is not changed once it is made.
type roll struct {
	Unheard map[string]time.Time `json:"unheard"` // since when a member has given no readings
	Down    map[string]loss      `json:"down"`
}

// A loss is a member that is down.
type loss struct {
	Since   time.Time `json:"since"`
	Members int       `json:"members"` // the size that the cluster must regain
}

// next returns the roll after a round, and tells the round who is down and whether it is partial.
func (before roll) next(r *round, members []Member) roll {
	after := roll{Unheard: map[string]time.Time{}, Down: map[string]loss{}}
	r.members = members
	size := 0
	for _, m := range members {
		if !m.Replaced {
			size++
		}
	}
	if !r.stateless {
		for _, id := range before.stillLost(r.now, members, size) {
			after.Down[id] = before.Down[id]
			size++
		}
	}
	for _, m := range members {
		if _, answered := r.readings[m.ID]; answered {
			continue
		}
		since, known := before.Unheard[m.ID]
		if !known {
			since = r.now
		}
		after.Unheard[m.ID], r.partial = since, r.partial || r.now.Sub(since) < patience
		if m.Replaced {
			continue
		}
		if l, known := before.Down[m.ID]; known && !m.Alive {
			after.Down[m.ID] = l
		} else if !m.Alive && !m.Leaving {
			after.Down[m.ID] = loss{r.now, size}
		}
	}
	// The judge of a minority sees too little to resolve what the judge of all has found.
	r.partial = r.partial || !r.led && 2*len(r.readings) <= len(members)
	r.down = slices.Collect(maps.Keys(after.Down))
	return after
}

// stillLost returns the members that were given up, and whose places are still empty. Each new member takes one place. size
// counts the members that have no successor.
func (before roll) stillLost(now time.Time, members []Member, size int) (lost []string) {
	for _, id := range slices.Sorted(maps.Keys(before.Down)) {
		gone := !slices.ContainsFunc(members, func(m Member) bool { return m.ID == id })
		if age := now.Sub(before.Down[id].Since); gone && age >= givenUp && age < lostFor {
			lost = append(lost, id)
		}
	}
	if slices.ContainsFunc(members, func(m Member) bool { return !m.Alive && !m.Replaced }) {
		return lost // a new member replaces that one first
	}
	for {
		filled := slices.IndexFunc(lost, func(id string) bool { return size+len(lost) > before.Down[id].Members })
		if filled < 0 {
			return lost
		}
		lost = slices.Delete(lost, filled, filled+1)
	}
}
