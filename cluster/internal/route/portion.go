package route

import (
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/ring"
)

// A portionState is how far a portion has come. The zero value is no state.
type portionState uint8

const (
	undecided   portionState = iota + 1 // it is to be sent or decided here, or waits for its answer
	deferred                            // a shadow's: waits for the verdict
	stopped                             // this node owns it and may not decide now: its partition is being handed over
	behind                              // another node named its owner by a table that this one does not have yet
	decided                             // by its owner, on rights, or by a fail mode
	unanswered                          // the node that was tried did not decide: see fallBack
	undecidable                         // no node decided, and it is no take or peek
	failed                              // err says why
)

// A portionEvent is what happens to a portion.
type portionEvent uint8

const (
	turned       portionEvent = iota // it has a node to try next
	settled                          // a node decided it
	missed                           // the node was out of reach, late or without a right, or a wait is over
	overdrawn                        // a member denied it on its own share, and others may have room
	held                             // it met a hand-over at this node
	outdated                         // an answer named an owner by a newer table
	broke                            // it was shed or too large, or its caller has gone
	withheld                         // the lease or loan on which this node decided it has ended
	verdictKnown                     // the enforcing portions of its item have come to an end
	givenBack                        // it took hits, and its item is refused
	noneLeft                         // no node is left to try: its charges are denied
	givenUp                          // the same, and it is no take or peek
	portionEvents
)

// transitions has the next state of a portion, by its state and an event. No other event happens in a state. A
// portion begins undecided or deferred, and ends decided, undecidable or failed.
var transitions = [...][portionEvents]portionState{
	undecided: {
		turned: undecided, settled: decided, missed: unanswered, overdrawn: unanswered,
		held: stopped, outdated: behind, broke: failed,
	},
	deferred:    {verdictKnown: undecided},
	stopped:     {turned: undecided, missed: unanswered},
	behind:      {turned: undecided, outdated: behind},
	unanswered:  {turned: undecided, noneLeft: decided, givenUp: undecidable, broke: failed},
	decided:     {withheld: unanswered, givenBack: undecided},
	failed:      {noneLeft: decided}, // only a shadow's, which must not fail its item
	undecidable: {},
}

// A portion is the charges of one item at one owner: decided together, there.
type portion struct {
	item       int32
	first, end int32 // its charges are those at order[first:end]
	kind       wire.Kind
	owner      int16        // place in the view it was split by; none once it was turned
	state      portionState // changed by on alone
	shadow     bool         // charges that deny nothing, apart from those that do
	via        wire.Via
	step       step  // how far it has fallen back
	walked     int16 // members that this step has passed, if it tries several; see walk
	overdrawn  bool  // a member has denied it on its share, and the statuses say so
	reached    bool  // its owner was reached, and did not decide
	doubtful   bool  // a node that did not answer may have applied it
	redirects  uint8
	askedAgain bool // of a receiver that was behind, or that the item reached late
	refunding  bool // it was taken, and the item refused
	peer       Peer // that is asked, or was asked last
	epoch      ring.Epoch

	missedOwner Peer // the owner that did not decide; nil if that is this node, or cannot be dialled

	told      string     // id of the owner that the last answer named
	toldEpoch ring.Epoch // of the table by which it did

	here     bool  // this node decided it
	basis    basis // on which it did, until that is confirmed
	allowed  bool
	released uint64
	err      error
}

// on moves a portion to the state that follows an event.
func (p *portion) on(e portionEvent) {
	if p.state = transitions[p.state][e]; p.state == 0 {
		panic("route: a portion met an event that its state does not allow")
	}
}

// took reports whether a node has allowed the take of a portion. Shadows are also allowed if no node is left to decide them.
func (p *portion) took() bool {
	return p.kind == wire.Take && p.state == decided && p.allowed && p.step != exhausted
}

// overdraw has a portion go on to another member's share, and keeps the denial in case none has room.
func (p *portion) overdraw() {
	p.on(overdrawn)
	p.overdrawn = true
}

// fail ends a portion with an error.
func (p *portion) fail(err error) {
	p.on(broke)
	p.err = err
}
