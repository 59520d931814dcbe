package notify

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"
)

// severities are in rising order.
var severities = []string{"info", "warning", "critical"}

// An Alert is one instance of an alert that fires, or has fired.
type Alert struct {
	Name        string            `json:"name"`
	Severity    string            `json:"severity"`
	Labels      map[string]string `json:"labels,omitempty"` // tell instances apart; they are not changed once given
	Summary     string            `json:"summary"`
	Description string            `json:"description"`
	Runbook     string            `json:"runbook_url"`
	Since       time.Time         `json:"since"`
	Until       time.Time         `json:"until,omitzero"` // zero while it fires
	// Silenced keeps the alert from receivers that have not been told of it yet. The others still get its end.
	Silenced bool `json:"-"`
	// Incidental names the labels that are no part of the id.
	Incidental []string `json:"-"`
}

// id is the same for an instance at every node and at every time.
func (a *Alert) id() string {
	sum := sha256.New()
	_, _ = fmt.Fprintf(sum, "%q%q", a.Name, a.Severity) // a hash takes all
	for _, name := range slices.Sorted(maps.Keys(a.Labels)) {
		if !slices.Contains(a.Incidental, name) {
			_, _ = fmt.Fprintf(sum, "%q%q", name, a.Labels[name])
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:12])
}

// An entry is an alert in the ledger of one receiver.
type entry struct {
	Alert
	ID string `json:"id"`
	// Told is when the receiver last took the news that it fires; zero before that.
	Told time.Time `json:"told,omitzero"`
	// Cluster is the cluster's id in that message. A recovery changes the id, and PagerDuty needs the old one.
	Cluster string `json:"cluster,omitempty"`

	// refusal is the answer with which the receiver has rejected the alert for good. It is not handed to other nodes.
	refusal string
	sending bool // a message with the entry is on its way
}

// maxEntries bounds the ledger of a receiver.
const maxEntries = 1000

// A ledger holds the alerts that fire, and those whose end a receiver has yet to hear of, by id. It takes the place
// of a queue: however long a receiver is down, an instance has one entry.
type ledger map[string]*entry

// update makes firing the alerts that fire. It returns how many ended alerts were given up for lack of room.
func (l ledger) update(now time.Time, firing []Alert) (dropped int) {
	fires := make(map[string]bool, len(firing))
	for _, a := range firing {
		id := a.id()
		if a.Silenced && (l[id] == nil || l[id].Told.IsZero() && !l[id].sending) {
			delete(l, id)
			continue
		}
		if fires[id] = true; l[id] == nil {
			l[id] = &entry{ID: id}
		}
		l[id].Alert = a
	}
	for id, e := range l {
		if !fires[id] && e.Until.IsZero() {
			if e.refusal != "" && e.Told.IsZero() {
				delete(l, id)
			}
			e.Until, e.refusal = now, ""
		}
	}
	if excess := len(l) - maxEntries; excess > 0 {
		for _, e := range slices.SortedFunc(maps.Values(l), lessNeeded)[:excess] {
			if delete(l, e.ID); !e.Until.IsZero() {
				dropped++
			}
		}
	}
	return dropped
}

// add takes the entries of another ledger that l lacks, and notes those that only the other has told.
func (l ledger) add(other ledger) {
	for id, e := range other {
		switch mine := l[id]; {
		case e == nil || e.ID != id:
		case mine == nil && len(l) < maxEntries:
			l[id] = e
		case mine != nil && mine.Told.IsZero() && e.Until.IsZero():
			mine.Told, mine.Cluster = e.Told, e.Cluster
		}
	}
}

// lessNeeded orders entries by how well a ledger can do without them: the ended, the less severe, the untold first.
func lessNeeded(a, b *entry) int {
	rank := func(e *entry) (r int) {
		if e.Until.IsZero() {
			r = 2 * len(severities)
		}
		if !e.Told.IsZero() {
			r++
		}
		return r + 2*slices.Index(severities, e.Severity)
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), a.Since.Compare(b.Since), cmp.Compare(a.ID, b.ID))
}

// A group is the news of one message: instances of one alert that fire, or that are resolved.
type group struct {
	resolved bool
	entries  []entry // at least one
}

func (g *group) status() string {
	if g.resolved {
		return "resolved"
	}
	return "firing"
}

// due returns the news that a receiver lacks, the most severe first, in groups of at most size. An alert that ended
// before it was told comes as firing first. If refresh is above 0, alerts that fire are due again so often.
func (l ledger) due(now time.Time, size int, refresh time.Duration) (groups []group) {
	for _, resolved := range []bool{false, true} {
		var news []entry
		for _, e := range l {
			if e.refusal != "" {
				continue
			}
			ended := !e.Told.IsZero() && !e.Until.IsZero()
			stale := e.Until.IsZero() && refresh > 0 && now.Sub(e.Told) >= refresh
			if resolved && ended || !resolved && (e.Told.IsZero() || stale) {
				news = append(news, *e)
			}
		}
		slices.SortFunc(news, func(a, b entry) int {
			return cmp.Or(cmp.Compare(slices.Index(severities, b.Severity), slices.Index(severities, a.Severity)),
				cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
		})
		for i, e := range news {
			if !resolved {
				e.Until = time.Time{}
			}
			if i == 0 || e.Name != news[i-1].Name || e.Severity != news[i-1].Severity || len(groups[len(groups)-1].entries) == size {
				groups = append(groups, group{resolved: resolved})
			}
			last := &groups[len(groups)-1]
			last.entries = append(last.entries, e)
		}
	}
	return groups
}

// told notes that the receiver has taken a group. An alert that fires again meanwhile is told anew.
func (l ledger) told(now time.Time, cluster string, g group) {
	for _, sent := range g.entries {
		switch e := l[sent.ID]; {
		case e == nil:
		case !g.resolved:
			e.Told, e.Cluster = now, cmp.Or(e.Cluster, cluster)
		case e.Until.IsZero():
			e.Told = time.Time{}
		default:
			delete(l, sent.ID)
		}
	}
}

// setSending records whether a group is on its way to the receiver.
func (l ledger) setSending(g group, sending bool) {
	for _, sent := range g.entries {
		if e := l[sent.ID]; e != nil {
			e.sending = sending
		}
	}
}

// rejected records that a group must not be sent again.
func (l ledger) rejected(g group, answer string) {
	for _, sent := range g.entries {
		if e := l[sent.ID]; e != nil && e.Until.IsZero() {
			e.refusal = answer
		} else {
			delete(l, sent.ID)
		}
	}
}
