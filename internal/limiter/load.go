package limiter

import (
	"math"
	"slices"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy"
)

// A request of a few bytes can meet hundreds of limits, so the size of a message says little about the
// memory of its batch. This file bounds that memory while limits are chosen.

// A Memory is what a front end has taken of a budget for one batch.
type Memory interface {
	// Cover takes as much more as makes it n bytes, and reports false if there is not enough.
	Cover(n int64) bool
}

const (
	limitCost = 320  // bytes that one limit of a request takes until it is answered
	loadStep  = 1024 // limits that a batch has without asking its Memory, and that it asks for at a time
)

// A load is what the limits of a batch come to.
type load struct {
	room int // how many the batch may hold before it is weighed

	// While counting is set, the limits of each request are added up and dropped.
	counting       bool
	limits, others int // others are those of a rollout's second arm
	answer         int // bytes, at least

	full     bool // no further request is chosen
	repeated bool // the requests were counted before
}

// held returns how many limits the batch has in memory.
func (b *Batch) held() int { return len(b.limits) + len(b.compared.others) }

// beginLoad prepares the weighing of a batch.
func (b *Batch) beginLoad() {
	b.load, b.TooLarge, b.Shed = load{room: math.MaxInt}, false, nil
	if b.MaxLimits > 0 || b.Memory != nil || b.AnswerBytes != nil {
		b.load.room = min(loadStep, b.most())
	}
}

// most returns how many limits the batch may hold before all of them are counted.
func (b *Batch) most() int {
	if b.MaxLimits > 0 {
		return min(b.MaxLimits, maxKept)
	}
	return maxKept
}

func (b *Batch) covers(limits int) bool {
	return b.Memory == nil || b.Memory.Cover(int64(limits)*limitCost)
}

// widen reports whether the batch may hold n limits, or as many as it can without counting.
func (b *Batch) widen(n int) bool {
	if n = min(n, b.most()); n > b.load.room && b.covers(n) {
		b.load.room = n
	}
	return n <= b.load.room
}

// looksLarge reports whether a bounded batch must be counted if its other requests are like the first n.
func (b *Batch) looksLarge(n int) bool {
	return b.load.room < math.MaxInt && !b.Partial && b.held()*len(b.Requests)/n > b.most()
}

// weigh is called after the i-th request if its limits have filled the room of the batch.
func (b *Batch) weigh(i int) {
	switch fits := b.held() <= b.most(); {
	case fits && !b.load.counting && !b.looksLarge(i+1) && b.widen(b.held()+loadStep):
	case b.Partial:
		if b.load.full = true; fits {
			b.Shed = errNoMemory
		}
	default:
		b.load.counting, b.load.room = true, 0
		b.count()
		b.drop()
	}
}

// count adds the limits in memory to the load.
func (b *Batch) count() {
	b.load.limits += len(b.limits)
	b.load.others += len(b.compared.others)
	for i := 0; b.AnswerBytes != nil && i < len(b.limits); i++ {
		b.load.answer += b.AnswerBytes(&b.limits[i])
	}
	b.TooLarge = b.MaxLimits > 0 && b.load.limits > b.MaxLimits || b.load.answer > bounds.MaxAnswer
	b.load.full = b.TooLarge
}

// drop forgets all limits that were chosen.
func (b *Batch) drop() {
	b.limits, b.decision.Items, b.decision.Charges = b.limits[:0], b.decision.Items[:0], b.decision.Charges[:0]
	b.compared.requests, b.compared.others = b.compared.requests[:0], b.compared.others[:0]
}

// smallAnswer is the number of limits up to which the size of an answer is not worth adding up: the
// longest names take 256 bytes with all else.
const smallAnswer = bounds.MaxAnswer / 256

// admit refuses a batch whose requests were all chosen, if it is beyond a bound. If it is within them but
// its limits were only counted, admit chooses them again.
func (b *Batch) admit(l *Limiter, snapshot *policy.Snapshot) {
	counted := b.load.counting
	if !counted && !b.Partial && len(b.limits) > smallAnswer {
		b.count()
	}
	switch {
	case b.TooLarge:
		b.drop()
		b.refuse(errTooManyLimits)
	case !counted:
	case !b.covers(b.load.limits + b.load.others):
		b.Shed = errNoMemory
		b.refuse(errNoMemory)
	default:
		b.drop() // the last requests, if they met no limit
		b.limits, b.decision.Charges = slices.Grow(b.limits, b.load.limits), slices.Grow(b.decision.Charges, b.load.limits)
		b.load = load{room: math.MaxInt, repeated: true}
		b.chooseAll(l, snapshot)
	}
}

var (
	errTooManyLimits = &Error{Code: InvalidArgument, Field: "requests", Message: "too many limits apply: send smaller batches"}
	errNoMemory      = &Error{Code: Shed,
		Message: "no check was decided: the node has no memory now for the limits that apply; retry, or send smaller batches"}
)
