package lease

import (
	"cmp"
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

// A Book records when the leader last granted a lease to each process. It is reset with every term,
// since a new leader does not know the grants of earlier ones.
type Book struct {
	t    *event.Timings
	self string

	term      uint64 // 0 = this node does not lead
	voters    []string
	since     int64 // monotonic time from which on answers are known
	stepped   int64 // of the latest Tick
	confirmed int64 // of the latest round that a majority confirmed; 0 = none

	heard   []heard         // by process
	barred  []event.Process // being moved by force: they get no answer
	epochs  []epochAt       // tables applied here: the newest older than Wait, and all later ones
	waiting []Renewal       // came after the round began
	asking  []Renewal       // the round is for
	round   Round           // the newest one
	began   int64           // monotonic time of the round
	open    bool            // a round is under way
	agreed  []string        // voters that confirmed the term in this round
	early   []string        // voters that were asked in this round before they knew of the term
}

type heard struct {
	who    event.Process
	at     int64 // monotonic time of the latest answer
	leased bool  // an earlier answer had reached it then
	// unleasedSince is the monotonic time of the first answer in a row that it has asked for without a lease.
	unleasedSince int64
}

type epochAt struct {
	at    int64
	epoch ring.Epoch
}

// A Round is the number of one time that a leader asks the voters for their term. It rises by one
// with each.
type Round uint64

// A Renewal is a process's request for a lease. Epoch is of the table it has applied; Leased
// says that it has a lease already.
type Renewal struct {
	From   event.Process
	Number Number
	Epoch  ring.Epoch
	Leased bool
}

// NewBook returns the book of a node that does not lead.
func NewBook(self string, t *event.Timings) *Book { return &Book{t: t, self: self} }

// Lead starts the book for a term; term 0 ends it. It may be called again with the same term to
// update the voters.
func (b *Book) Lead(now event.Time, term uint64, voters []string) {
	if term != b.term {
		*b = Book{t: b.t, self: b.self, term: term, since: now.Mono, stepped: now.Mono, round: b.round}
	}
	b.voters = voters
}

// Leading reports whether this node leads, that is whether the term is not 0.
func (b *Book) Leading() bool { return b.term != 0 }

// Term returns the term in which this node leads, 0 if it does not.
func (b *Book) Term() uint64 { return b.term }

// Tick notes that this node's loop ran. A leader whose loop was late may have missed renewals, so
// it waits as long as after its election before it counts a process as lost.
func (b *Book) Tick(now event.Time) {
	if now.Mono-b.stepped > int64(b.t.Stall) {
		b.since = now.Mono
	}
	b.stepped = now.Mono
	if b.open && now.Mono-b.began > int64(b.t.Renew) {
		b.waiting = append(b.asking, b.waiting...) // the round timed out: its renewals join the next one
		b.asking, b.open = nil, false
	}
}

// Applied notes the epoch of a table that this node applied.
func (b *Book) Applied(now event.Time, epoch ring.Epoch) {
	b.epochs = append(b.epochs, epochAt{now.Mono, epoch})
	old := 0
	for old+1 < len(b.epochs) && now.Mono-b.epochs[old+1].at > int64(b.t.Wait) {
		old++
	}
	b.epochs = b.epochs[old:]
}

// behind reports whether a process has not applied what this leader had applied Wait ago.
func (b *Book) behind(now event.Time, epoch ring.Epoch) bool {
	return slices.ContainsFunc(b.epochs, func(e epochAt) bool { return now.Mono-e.at > int64(b.t.Wait) && epoch < e.epoch })
}

// Arrived notes a renewal. A newer one of the same process replaces an older one.
func (b *Book) Arrived(r Renewal) {
	if b.term == 0 {
		return
	}
	b.waiting = slices.DeleteFunc(b.waiting, func(o Renewal) bool { return o.From == r.From })
	b.waiting = append(b.waiting, r)
}

// Confirm begins a round if renewals wait and none is under way. ask says that the
// voters other than this node are to confirm the term in this round: what they said
// before a renewal came proves nothing about it.
func (b *Book) Confirm(now event.Time) (round Round, ask bool) {
	if b.open || len(b.waiting) == 0 || b.term == 0 {
		return 0, false
	}
	b.round++
	b.began, b.open = now.Mono, true
	b.asking, b.waiting = b.waiting, nil
	b.agreed, b.early = b.agreed[:0], nil
	if slices.Contains(b.voters, b.self) {
		b.agreed = append(b.agreed, b.self)
	}
	return b.round, true
}

// Confirmed notes the newest term that a voter knows. Only this leader's own term confirms it.
func (b *Book) Confirmed(voter string, round Round, term uint64) {
	switch {
	case !b.open || round != b.round || !slices.Contains(b.voters, voter) || slices.Contains(b.agreed, voter):
	case term == b.term:
		b.agreed = append(b.agreed, voter)
	case term < b.term && !slices.Contains(b.early, voter):
		b.early = append(b.early, voter)
	}
}

// AskAgain returns the voters that have answered the open round with an older term since the last call. The
// first round of a term may overtake the news of the election, and leases have little time left then.
func (b *Book) AskAgain() (round Round, voters []string) {
	if b.open {
		voters, b.early = b.early, nil
	}
	return b.round, voters
}

// Answers returns the renewals that are to be answered now and notes that they were. It
// returns none before a majority of the voters has confirmed the term.
func (b *Book) Answers(now event.Time) []Renewal {
	if !b.open || 2*len(b.agreed) <= len(b.voters) {
		return nil
	}
	if !b.isConfirmed(now) {
		b.since = now.Mono // renewals may have been lost in the same way as the confirmations
	}
	b.open, b.confirmed = false, now.Mono
	answers := slices.DeleteFunc(b.asking, func(r Renewal) bool {
		return slices.Contains(b.barred, r.From) || b.behind(now, r.Epoch)
	})
	b.asking = nil
	for _, r := range answers {
		i, found := b.find(r.From)
		if !found {
			b.heard = slices.Insert(b.heard, i, heard{who: r.From})
		}
		h := &b.heard[i]
		if !found || h.leased || now.Mono-h.at > int64(b.maxGap()) {
			h.unleasedSince = now.Mono
		}
		h.at, h.leased = now.Mono, r.Leased
	}
	return answers
}

// maxGap is the longest time between two confirmed rounds at a healthy leader, which begins one for each of its own
// renewals.
func (b *Book) maxGap() time.Duration { return 2*b.t.Renew + b.t.Stall }

// isConfirmed reports whether most voters have lately confirmed the term. A sole voter needs no confirmation.
func (b *Book) isConfirmed(now event.Time) bool {
	return len(b.voters) == 1 || now.Mono-max(b.since, b.confirmed) <= int64(b.maxGap())
}

// ConfirmedAt returns the monotonic time at which a majority last confirmed a round of this term, or 0 if none has.
func (b *Book) ConfirmedAt() int64 { return b.confirmed }

func (b *Book) find(p event.Process) (int, bool) {
	return slices.BinarySearchFunc(b.heard, p, func(h heard, p event.Process) int {
		return cmp.Or(cmp.Compare(h.who.ID, p.ID), cmp.Compare(h.who.Boot, p.Boot))
	})
}

// Renews reports whether a process had an answer lately, and a lease when it asked.
func (b *Book) Renews(now event.Time, p event.Process) bool {
	i, found := b.find(p)
	return found && b.heard[i].leased && now.Mono-b.heard[i].at < int64(b.t.Lease)
}

// MissesAnswers reports whether a process that is not lost has been answered for half a lease, and still had none.
// Answers from before the last stall or gap in the confirmations do not count. Each of those restarts the wait for
// [Book.Lost], so a process that stayed barred through them could keep its rows without a lease for ever.
func (b *Book) MissesAnswers(now event.Time, p event.Process) bool {
	i, found := b.find(p)
	if !found || b.heard[i].leased || b.heard[i].at < b.since {
		return false
	}
	return b.heard[i].at-b.heard[i].unleasedSince >= int64(b.t.Lease/2) && b.Unanswered(now, p) <= b.t.Wait
}

// Lost reports whether no lease of a process can be good any more, neither one that this
// leader gave nor one of an earlier leader. It reports false while most voters do not confirm the term, because this
// leader is then more likely at fault than the process.
func (b *Book) Lost(now event.Time, p event.Process) bool {
	return b.Unanswered(now, p) > b.t.Wait && b.isConfirmed(now)
}

// Unanswered returns for how long this leader has not answered a process. It counts from the election at most, and from
// the end of the last stall or gap in the confirmations. It returns 0 if this node does not lead.
func (b *Book) Unanswered(now event.Time, p event.Process) time.Duration {
	if b.term == 0 {
		return 0
	}
	last := b.since
	if i, found := b.find(p); found {
		last = max(last, b.heard[i].at)
	}
	return time.Duration(now.Mono - last)
}

// Bar keeps processes from getting an answer while their rows are moved by force; it
// replaces the list of before.
func (b *Book) Bar(processes []event.Process) { b.barred = processes }
