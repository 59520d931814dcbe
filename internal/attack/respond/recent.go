package respond

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/attack/detect"
)

// Window is how far [Recent] looks back.
const Window = 5 * time.Minute

const (
	slots       = int64(Window / detect.Round)
	maxRoom     = slots * 256 << 10
	eventBytes  = 200 // of a kept event and its index, without its texts
	perClient   = 8   // events of one client in a round
	perAddress  = 64  // the same if it has several users
	maxFollowed = 16  // incidents
)

// Recent keeps the events of the last [Window] in about 8 MiB at most. A client's requests of one round are
// merged into a few events with weights, so a flood takes no more room than any other client. If a round has
// too many clients, it keeps a sample of them, chosen by a hash, and beside it one client of each incident that
// it follows. The zero Recent is ready. It belongs to one goroutine at a time.
type Recent struct {
	// Room is about the most bytes that it holds, if that is less than 8 MiB and not 0. It counts for new events.
	Room int64

	slots    [slots]slot
	followed []followed
}

// followed is an open incident.
type followed struct {
	*subjects
	target string
	round  int64 // the latest in which one of its clients became a suspect
}

// A slot is the events of one round.
type slot struct {
	round   int64
	events  []detect.Event
	clients map[client][]int // places in events
	bytes   int
	mask    uint32 // a client is kept if its hash has none of these bits
	partial bool   // clients may be missing: the events were a sample, or an address had too many users
	// suspects are kept whatever their hash is: the first client of each incident that is followed.
	suspects []client
	extra    int // the part of bytes that suspects take, beside the room of the sample
}

// Follow names the incidents whose requests must not be lost to the sample, since their proposals need them.
func (r *Recent) Follow(incidents []detect.Incident) {
	r.followed = nil
	for i := range incidents {
		in := &incidents[i]
		if !in.Open && in.Automatic && len(in.Subjects) > 0 && in.Subjects[0].Attribute == detect.ClientIP {
			r.drop(in, in.Since.UnixNano()) // an attack does not make its clients known ones
		}
	}
	for _, remarks := range []bool{false, true} { // alarms get the places first
		for i := range incidents {
			in := &incidents[i]
			wanted := in.Open && len(in.Subjects) > 0 && (in.Severity == detect.Info) == remarks
			if wanted && len(r.followed) < maxFollowed {
				r.followed = append(r.followed, followed{subjects: newSubjects(in), target: in.Target})
			}
		}
	}
}

// Add notes an event. It copies the texts that it keeps.
func (r *Recent) Add(e *detect.Event) {
	round := e.At / int64(detect.Round)
	s := &r.slots[(round%slots+slots)%slots]
	if s.clients == nil || s.round != round {
		*s = slot{round: round, clients: map[client][]int{}}
	}
	for i := range r.followed {
		if f := &r.followed[i]; f.round != round && detect.Targets(f.target, e.Path) {
			if has, _ := f.have(e); has {
				f.round, s.suspects = round, append(s.suspects, clientOf(e))
			}
		}
	}
	s.partial = s.partial || e.Weight > 1
	room := min(cmp.Or(r.Room, maxRoom), maxRoom) / slots
	for s.add(e); int64(s.bytes-s.extra) > room && s.mask < 1<<31; {
		events := s.events
		*s = slot{round: round, clients: map[client][]int{}, mask: s.mask<<1 | 1, suspects: s.suspects}
		for i := range events {
			s.add(&events[i])
		}
	}
}

func (s *slot) add(e *detect.Event) {
	id := clientOf(e)
	extra := s.mask != 0 && id.hash()&s.mask != 0
	if extra && !slices.Contains(s.suspects, id) {
		return
	}
	places := s.clients[id]
	for i, at := range places {
		k := &s.events[at]
		alike := k.Path == e.Path && k.Agent == e.Agent && k.Status == e.Status
		if i == perAddress-1 || k.User == e.User && (alike || i >= perClient-1) {
			k.Weight += int(weight(e))
			s.partial = s.partial || k.User != e.User
			return
		}
	}
	k, before := *e, s.bytes
	k.Weight = int(weight(e))
	for _, text := range [...]*string{&k.User, &k.UserAttribute, &k.Agent, &k.Method, &k.Path} {
		*text = strings.Clone(*text)
		s.bytes += len(*text)
	}
	if s.bytes += eventBytes; extra {
		s.extra += s.bytes - before
	}
	s.clients[clientOf(&k)] = append(places, len(s.events))
	s.events = append(s.events, k)
}

// hash is FNV-1a, folded to 32 bits.
func (c client) hash() uint32 {
	h := uint64(14695981039346656037)
	addr := c.addr.As16()
	for _, part := range [...][]byte{addr[:], []byte(c.user)} {
		for _, b := range part {
			h = (h ^ uint64(b)) * 1099511628211
		}
	}
	return uint32(h ^ h>>32)
}

// Events returns a copy of the events of the [Window] before now, round by round.
func (r *Recent) Events(now time.Time) (events []detect.Event) {
	for s := range r.window(now) {
		events = append(events, s.events...)
	}
	return events
}

// window returns the slots of the [Window] before now, the oldest first.
func (r *Recent) window(now time.Time) iter.Seq[*slot] {
	return func(yield func(*slot) bool) {
		last := now.UnixNano() / int64(detect.Round)
		for round := last - slots; round <= last; round++ {
			if s := &r.slots[(round%slots+slots)%slots]; s.round == round && !yield(s) {
				return
			}
		}
	}
}

// Forget erases the events that have a subject.
func (r *Recent) Forget(subject detect.Subject) {
	r.drop(&detect.Incident{Subjects: []detect.Subject{subject}}, math.MinInt64)
	r.followed = nil
}

// drop removes the events of an incident's subjects from a time on.
func (r *Recent) drop(in *detect.Incident, since int64) {
	erased := newSubjects(in)
	for i := range r.slots {
		s := &r.slots[i]
		events := slices.DeleteFunc(s.events, func(e detect.Event) bool {
			has, _ := erased.have(&e)
			return has && e.At >= since
		})
		mask := s.mask // all that is left stays, suspects too
		*s = slot{round: s.round, partial: s.partial, clients: map[client][]int{}}
		for j := range events {
			s.add(&events[j])
		}
		s.mask = mask
	}
}

// Bytes returns about how much memory r holds.
func (r *Recent) Bytes() (n int64) {
	for i := range r.slots {
		n += int64(r.slots[i].bytes)
	}
	return n
}
