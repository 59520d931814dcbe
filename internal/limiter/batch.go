package limiter

import (
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/applied"
)

// A Reason says why a verdict is what it is. The numbers are those of the wire
// protocol.
type Reason uint8

// The reasons.
const (
	OK          Reason = iota + 1
	Limited            // a limit had no room
	NoPolicy           // nothing enforces: allowed
	Blocked            // by a list
	Exempt             // unlimited
	Unavailable        // no reachable node may decide, fail_mode denies
)

var reasonNames = [...]string{"", "ok", "limited", "no_policy", "blocked", "exempt", "unavailable"}

// String returns the word that clients see, as "no_policy".
func (r Reason) String() string { return reasonNames[r] }

var degradedNames = [...]string{"", "unleased", "replica", "own_right", "open", "closed", "memory", "cold", "region"}

// DegradedName returns the word that clients see for d, as "own_right"; empty when
// the full owner decided.
func DegradedName(d bucket.Degraded) string { return degradedNames[d] }

// A Request is what a client asks about.
type Request struct {
	Domain     string
	Attributes []policy.Attribute // Check brings client_ip to one spelling in place
	Hits       int64              // 0 = 1
	NoHits     bool               // ask for no hits at all: allowed exactly if no limit is in debt
	Peek       bool               // only say whether the hits would fit
	// Free makes the request's own hits 0. Unlike NoHits, it leaves fixed costs and those of attributes as they are.
	Free bool
	// Intent tells a request for hits from one that reports hits that have happened, or
	// gives hits back. Those two are always allowed.
	Intent bucket.Intent
	// Reserve has the verdict, if it allows, carry a reservation: see [Limiter.Settle]. With Peek, every verdict
	// carries one that has taken nothing, so that a request which was served without a verdict can be settled.
	Reserve bool
	// Describe has the verdict on a check or a peek carry a Description.
	Describe bool
	// Rules is the tag of the rules that the client has for the domain, or 0.
	Rules uint64
	// Requests, unless it is 0, is the number of requests that a report or a refund stands for. Hits is their sum then.
	Requests uint32
	// Age, unless it is 0, makes the request a late report of hits that happened so many seconds ago. In a refund, it
	// is the age of the hits that are given back.
	Age float64
	// Quiet keeps a late report from causing notices, also at later requests.
	Quiet bool
	// Imported makes the request a report of what one client has used in its period before weir counted. With Peek, the
	// verdict has the limits that would count it.
	Imported bool
	// Elsewhere counts only in a peek.
	Elsewhere Elsewhere
	// IdempotencyKey, if not empty, keeps further reports or refunds with the same key from having an effect.
	IdempotencyKey string
	// ReservationID, if not empty, names a reservation. The same request with the intent Return cancels it.
	ReservationID string
	// CheckID, unless it is 0, is the same in all attempts of one check and in its late report, which then count once.
	// A request with another domain, other hits or other attributes is another check.
	CheckID uint64
	// CheckAge is set in a repeat of that check. It is the seconds since its first attempt was sent.
	CheckAge float64
	// MaxWait, if above 0, is how long the caller would wait for a turn at token and leaky buckets.
	MaxWait time.Duration
	// Inline is the only limit that is asked, instead of those of policies; nil for none.
	// Attributes must be empty then. See [Inline.Overrides] for the exception.
	Inline *Inline
	Err    *Error // set by a front end that could not read the request: passed on
}

// SetIntent makes r report hits or give them back, as the fields of a client's request
// say. Both at once are an error, which r keeps.
func (r *Request) SetIntent(report, refund bool) {
	switch {
	case report && refund:
		r.Err = errExclusive
	case report:
		r.Intent = bucket.Report
	case refund:
		r.Intent = bucket.Return
	}
}

// hits returns what the request costs.
func (r *Request) hits() int64 {
	if r.NoHits || r.Free {
		return 0
	}
	if r.Requests != 0 {
		return r.Hits
	}
	return max(r.Hits, 1)
}

// cost returns what the request costs a limit. It is an error if an attribute says so and is not a number.
func (r *Request) cost(l *policy.CompiledLimit) (int64, error) {
	if r.NoHits {
		return 0, nil
	}
	if r.Requests != 0 {
		return r.costOfAll(l)
	}
	return l.Hits(r.hits(), r.Attributes)
}

// adjusts reports whether the request reports hits, gives them back or is to be settled.
func (r *Request) adjusts() bool { return r.Intent != bucket.Ask || r.Reserve }

// A LimitStatus is one limit charged and what its bucket says.
type LimitStatus struct {
	bucket.Status
	Policy *policy.CompiledPolicy
	Limit  *policy.CompiledLimit
	Hash   bucket.Hash // H of the key
	Hits   int64       // asked for
	Shadow bool

	tooLate  int64   // hits that the burst has room for, and that would wait longer than max_wait
	borrowed bool    // it had no room, and was not charged
	unpriced bool    // it is billed without its cost, so its row needs a mark
	day      int32   // of its charge
	issuer   *issuer // signs its permit
}

// Room returns the hits that the count or the burst has left. That is Remaining, except in a leaky bucket with max_wait.
func (s *LimitStatus) Room() int64 { return s.Remaining + s.tooLate }

// Window returns how long it takes, as of at, until as many hits as the limit has come
// back: the length of its window, or the time from empty to full; 0 for permits.
func (s *LimitStatus) Window(at int64) time.Duration { return s.Limit.Rule.Limit.Window(at) }

// A Verdict is the answer to one request. Limits points into the batch and is
// valid until the batch is reused.
type Verdict struct {
	Err      *Error // set instead of all else
	Allowed  bool
	Borrowed bool // it is allowed beyond one of its limits, because a cap had room to spare
	Repeated bool // a limit knew its IdempotencyKey or ReservationID, so the call had no effect on that limit
	Metered  bool // the ledger shows its reservation as unsettled, and all members can settle that as it was reserved
	// Estimated is set if the request was allowed without its owners. The numbers of its limits may be off.
	Estimated bool
	// PathReadings is set if the request has its raw path, and was counted under each reading of it.
	PathReadings bool
	Reason       Reason
	By           string // the record or emergency that decided, as "client", "list:bots" or "emergency:flood"
	Degraded     bucket.Degraded
	Wait         time.Duration // the longest of all
	Deciding     int           // place in Limits of the limit that decided, -1 for none
	Limits       []LimitStatus // every limit charged, in document order
	// Description is nil unless the request has asked for it. Like Limits, it points into the batch.
	Description *applied.Description
	// BlockedFor is the time until a record no longer blocks the request, or 0 if its block has no end.
	BlockedFor time.Duration

	issuer     issuer               // set only if the verdict may carry a signed token
	version    bucket.PolicyVersion // of the deciding arm of a rollout, 0 outside of rollouts
	first, end int32                // its limits within the batch
	item       int32                // place of the item that has its charges; of no meaning if it has none
}

// A Batch is requests and their verdicts, in the same order, with all the memory
// it takes to get from one to the other. The zero Batch is ready; Reset makes it
// ready again.
type Batch struct {
	// Rules, unless it is empty, stands for [Request.Rules] of all requests: the tags of the rules that the client has.
	Rules []uint64

	Requests []Request
	// Together has the requests, at most MaxTogether, decided as one: hits are taken for
	// all of them or for none. Each verdict still says whether its own request found
	// room. Peeks and requests with an Intent are decided each for itself.
	Together bool
	// Lenient is for a front end whose caller lets a request pass on an error. With Together, there
	// may be more than MaxTogether requests, and an invalid one leaves the others to be decided,
	// unless its cost is not a number.
	Lenient bool
	// MaxLimits, if above 0, bounds the limits that apply to the requests, counted over all of them. Beyond
	// it Check takes no hits, gives every verdict an error and sets TooLarge.
	MaxLimits int
	// AnswerBytes, if set, returns the fewest bytes that a limit takes in the answer, before it is decided.
	// A batch whose limits exceed [bounds.MaxAnswer] by that count is TooLarge too.
	AnswerBytes func(*LimitStatus) int
	// Memory, if set, is asked before the batch holds more than about a thousand limits. If it has too
	// little, Check takes no hits, gives every verdict an error and sets Shed to it.
	Memory Memory
	// Partial has Check refuse nothing for MaxLimits or Memory. It ends with the request that reaches them,
	// and the requests after that have no verdict. It excludes Together.
	Partial bool

	TooLarge bool
	Shed     *Error // set if Memory had too little
	Verdicts []Verdict
	Version  bucket.PolicyVersion // of the policies in force; see VersionOf
	At       int64                // when they were decided, by the limiter's clock

	facts    policy.Facts
	choice   policy.Choice
	limits   []LimitStatus // of all verdicts, one for each charge of decision
	decision charge.Batch
	features features
	unseen   bool // set during [Limiter.Look]

	described applied.Buffer
	borrowing borrowing
	compared  comparisons
	checked   checked
	load      load
	tally     tally
	lazy      *lazyDeadline

	day        calendarDay
	reader     policy.Reader
	lastInline *inlineLimit // of the last request with one: the next mostly has the same
}

// VersionOf returns the policy version of one of the verdicts: Version, or under a rollout the
// version of the arm that decided.
func (b *Batch) VersionOf(v *Verdict) bucket.PolicyVersion {
	if v.version != 0 {
		return v.version
	}
	return b.Version
}

// maxKept is the most charges whose memory a Batch keeps: those of 10,000 requests under
// a few limits each, some 13 MB.
const maxKept = 1 << 16

// Reset forgets requests and verdicts and keeps their memory, unless it has become
// very much.
func (b *Batch) Reset() {
	if cap(b.compared.others) > maxKept {
		b.compared = comparisons{}
	}
	if cap(b.limits) > maxKept {
		b.limits, b.decision, b.borrowing = nil, charge.Batch{}, borrowing{}
		clear(b.Verdicts[:cap(b.Verdicts)]) // they point to the limits
	}
	b.Requests, b.Verdicts, b.Version, b.Together = b.Requests[:0], b.Verdicts[:0], 0, false
	b.At, b.Lenient, b.MaxLimits, b.AnswerBytes, b.Memory, b.Partial = 0, false, 0, nil, nil, false
	b.TooLarge, b.Shed, b.Rules = false, nil, b.Rules[:0]
}

// begin makes room for the verdicts of the requests.
func (b *Batch) begin(version bucket.PolicyVersion, at int64) {
	b.Version, b.At, b.features, b.day = version, at, 0, calendarDay{}
	b.beginLoad()
	if n := len(b.Requests); cap(b.Verdicts) < n { // slices.Grow allocates twice under the race detector
		b.Verdicts = make([]Verdict, n, max(n, min(2*cap(b.Verdicts), bounds.MaxItems)))
	}
	b.Verdicts = b.Verdicts[:len(b.Requests)]
	b.limits = b.limits[:0]
	b.described.Reset()
	b.decision.Items, b.decision.Charges = b.decision.Items[:0], b.decision.Charges[:0]
	b.checked, b.lastInline = checked{}, nil
}
