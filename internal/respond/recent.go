package respond

import (
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/detect"
)

// Window is how far [Recent] looks back.
const Window = 5 * time.Minute

const (
	slots      = int64(Window / detect.Round)
	slotBytes  = 256 << 10 // so a Recent holds about 8 MiB at most
	eventBytes = 200       // of a kept event and its index, without its texts
	perClient  = 8         // events of one client in a round
)

// Recent keeps the events of the last [Window] in about 8 MiB at most. A client's requests of one round are
// merged into a few events with weights, so a flood takes no more room than any other client. If a round has
// too many clients, it keeps a sample of them, chosen by a hash. The zero Recent is ready. It belongs to one
// goroutine at a time.
type Recent struct{ slots [slots]slot }

// A slot is the events of one round.
type slot struct {
	round   int64
	events  []detect.Event
	clients map[client][]int // places in events
	bytes   int
	mask    uint32 // a client is kept if its hash has none of these bits
}

// Add notes an event. It copies the texts that it keeps.
func (r *Recent) Add(e *detect.Event) {
	round := e.At / int64(detect.Round)
	s := &r.slots[(round%slots+slots)%slots]
	if s.clients == nil || s.round != round {
		*s = slot{round: round, clients: map[client][]int{}}
	}
	for s.add(e); s.bytes > slotBytes && s.mask < 1<<31; {
		events := s.events
		*s = slot{round: round, clients: map[client][]int{}, mask: s.mask<<1 | 1}
		for i := range events {
			s.add(&events[i])
		}
	}
}

func (s *slot) add(e *detect.Event) {
	id := clientOf(e)
	if s.mask != 0 && id.hash()&s.mask != 0 {
		return
	}
	places := s.clients[id]
	for i, at := range places {
		k := &s.events[at]
		if i == perClient-1 || k.Path == e.Path && k.User == e.User && k.Agent == e.Agent && k.Status == e.Status {
			k.Weight += int(weight(e))
			return
		}
	}
	k := *e
	k.Weight = int(weight(e))
	for _, text := range [...]*string{&k.User, &k.UserAttribute, &k.Agent, &k.Method, &k.Path} {
		*text = strings.Clone(*text)
		s.bytes += len(*text)
	}
	s.bytes += eventBytes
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
	last := now.UnixNano() / int64(detect.Round)
	for round := last - slots; round <= last; round++ {
		if s := &r.slots[(round%slots+slots)%slots]; s.round == round {
			events = append(events, s.events...)
		}
	}
	return events
}

// Forget erases the events that have a subject.
func (r *Recent) Forget(subject detect.Subject) {
	erased := newSubjects(&detect.Incident{Subjects: []detect.Subject{subject}})
	for i := range r.slots {
		s := &r.slots[i]
		events := slices.DeleteFunc(s.events, func(e detect.Event) bool {
			has, _ := erased.have(&e)
			return has
		})
		*s = slot{round: s.round, clients: map[client][]int{}, mask: s.mask}
		for j := range events {
			s.add(&events[j])
		}
	}
}

// Bytes returns about how much memory r holds.
func (r *Recent) Bytes() (n int64) {
	for i := range r.slots {
		n += int64(r.slots[i].bytes)
	}
	return n
}
