package client

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client/internal/transport"
	"github.com/weir-io/weir/internal/base/bounds"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// An Attribute is one thing known about a request. Names are 1 to 64 characters of
// A-Z a-z 0-9 _ . : - and values 1 to 2,048 bytes of UTF-8.
type Attribute struct{ Key, Value string }

// Attr returns an Attribute.
func Attr(key, value string) Attribute { return Attribute{key, value} }

// A Request is what a client asks about.
type Request struct {
	// Domain of the policies. It may be empty if the client's credential has one domain.
	Domain string
	// Attributes, at most 32 and no key twice. One with an empty value is left out:
	// what is not known about a request is not an attribute of it.
	Attributes []Attribute
	// Hits is what the request costs; 0 means 1.
	Hits uint32
	// Peek asks whether the hits would fit and consumes nothing.
	Peek bool
	// Limit is the limit to decide by in place of policies; there are no attributes then.
	// Nodes refuse it unless their setting inline_limits is on.
	Limit *Limit
	// IdempotencyKey, of at most 255 bytes, lets [Client.Report] and [Client.Refund] be repeated: only the first call
	// with a key has an effect.
	IdempotencyKey string
	// Age tells [Client.Report] and [Client.Refund] how long ago the hits happened, up to seven days. They then go to the
	// plan and the window of that time. It needs an IdempotencyKey. Other calls ignore it.
	Age time.Duration

	intent intent
	// maxWait is how far ahead a turn may be booked.
	maxWait time.Duration
	// reservationID names a reservation, so that it can be cancelled without its answer.
	reservationID string
	// followedUp asks for a verdict that names its Client.
	followedUp bool
	local      decided
	// fallsBack asks for [FailLocal], whatever the client's own mode is.
	fallsBack bool
	// defaultMode asks for the client's own mode, or else for [FailLocal].
	defaultMode bool
	// onUnreported is told if the request's late report is given up. If it is nil, that is logged.
	onUnreported *func(error)
	// byCounts says that an [Async] decides in place of [FailLocal] if no node answers, and reports before its next verdict.
	byCounts bool
	// remembered has the verdict described, and kept in the client's memory.
	remembered bool
	// rules is the tag of the rules that the memory has for the domain of a remembered request.
	rules uint64
	// ofAsync is set if an [Async] decides by the counts in the verdict, also if the request is a peek.
	ofAsync bool
	// requests and age are those of a report for several requests, and of a late one.
	requests uint32
	age      float64
	// sent is set in a request without a verdict that a node may have counted, and in its late report.
	sent sentCheck
}

// An intent says what is done with the hits of a request.
type intent uint8

const (
	take     intent = iota
	report          // count them whether or not there is room
	refund          // give them back
	reserve         // take them, and settle the cost later
	withdraw        // cancel the reservation that has the request's id
)

// A Limit is one that a request brings along. Its count belongs to the domain, the name and the
// key; the numbers may change from request to request, and what was used stays used.
type Limit struct {
	Name      string
	Key       []byte        // whom to limit: 1 to 2,048 bytes of anything
	Algorithm string        // as verdicts have it: token_bucket, fixed_window, …
	Count     uint64        // hits a period, or permits
	Period    time.Duration // how long a permit is held at most, for concurrency
	Burst     uint64        // of token and leaky buckets; 0 means Count
	// Anchor is "first_hit" for a fixed_window that begins with the key's first hit, and not on the clock's grid.
	Anchor string
}

// fill writes the limit to a message.
func (l *Limit) fill(p *weirv1.InlineLimit) {
	algorithm := weirv1.Algorithm(max(slices.Index(algorithmWords, strings.ToLower(l.Algorithm)), 0))
	if l.Anchor != "" { // nodes refuse an algorithm beside an anchor
		algorithm = 0
	}
	*p = weirv1.InlineLimit{
		Name: l.Name, Key: l.Key, Algorithm: algorithm, Count: l.Count, Period: l.Period.Seconds(), Burst: l.Burst, Anchor: l.Anchor,
	}
}

// malformed returns why a request cannot be sent, or not beside others, as the status a
// node would give it: what is not UTF-8 gRPC cannot encode, and what is too large a node
// does not read. nil = it can.
func (r *Request) malformed() error {
	if why := malformed(r.Domain, bounds.MaxName); why != "" {
		return status.Error(codes.InvalidArgument, "domain: "+why)
	}
	for i, a := range r.Attributes {
		if why := malformed(a.Key, bounds.MaxName); why != "" {
			return status.Errorf(codes.InvalidArgument, "attributes[%d].key: %s", i, why)
		}
		if why := malformed(a.Value, bounds.MaxValue); why != "" {
			return status.Errorf(codes.InvalidArgument, "attributes[%d].value: %s", i, why)
		}
	}
	if r.Limit != nil {
		if why := malformed(r.Limit.Name, bounds.MaxName); why != "" {
			return status.Error(codes.InvalidArgument, "limit.name: "+why)
		}
		if n := len(r.Limit.Key); n > bounds.MaxValue {
			return status.Errorf(codes.InvalidArgument, "limit.key: has %d bytes: give at most %d", n, bounds.MaxValue)
		}
		if l := r.Limit; l.Anchor != "" && (l.Anchor != "first_hit" || !strings.EqualFold(l.Algorithm, "fixed_window")) {
			return status.Error(codes.InvalidArgument, "limit.anchor: give first_hit with the algorithm fixed_window, or leave it out")
		}
	}
	return nil
}

// malformed says what is wrong with a text of at most so many bytes, "" for nothing.
func malformed(s string, most int) string {
	switch {
	case len(s) > most:
		return fmt.Sprintf("has %d bytes: give at most %d", len(s), most)
	case !utf8.ValidString(s):
		return "is not valid UTF-8"
	}
	return ""
}

func (r *Request) proto() *weirv1.CheckRequest {
	m := new(checkMessage)
	r.fill(m)
	return &m.request
}

// fill writes the request to m, and reuses the memory that m has.
func (r *Request) fill(m *checkMessage) {
	p, pointers := &m.request, m.request.Attributes[:0]
	*p = weirv1.CheckRequest{
		Domain: r.Domain, Hits: r.Hits, Peek: r.Peek, IdempotencyKey: r.IdempotencyKey,
		Report: r.intent == report, Refund: r.intent == refund || r.intent == withdraw,
		Reserve: r.intent == reserve || r.intent == withdraw, ReservationId: r.reservationID,
		AllowedLocally: r.local.allowed, DeniedLocally: r.local.denied,
		Describe: r.remembered, Rules: r.rules, Requests: r.requests, Age: r.age, CheckId: r.sent.id,
	}
	if r.Age != 0 && (r.intent == report || r.intent == refund) && r.requests == 0 {
		p.Age = r.Age.Seconds()
	}
	if r.maxWait != 0 {
		p.MaxWait = r.maxWait.Seconds()
	}
	if r.Limit != nil {
		if m.limit == nil {
			m.limit = new(weirv1.InlineLimit)
		}
		r.Limit.fill(m.limit)
		p.Limit = m.limit
	}
	if n := len(r.Attributes); len(m.attributes) < n {
		m.attributes, pointers = make([]weirv1.Attribute, n), make([]*weirv1.Attribute, 0, n)
	}
	for i, a := range joinSecrets(r.Attributes) {
		if a.Value != "" {
			m.attributes[i].Key, m.attributes[i].Value = a.Key, a.Value
			pointers = append(pointers, &m.attributes[i])
		}
	}
	p.Attributes = pointers
}

// A Reason says why a verdict is what it is.
type Reason string

// The reasons.
const (
	OK          Reason = "ok"          // every limit that applies had room
	Limited     Reason = "limited"     // a limit had no room
	NoPolicy    Reason = "no_policy"   // nothing enforces, or the domain is unknown: allowed
	Blocked     Reason = "blocked"     // by a list
	Exempt      Reason = "exempt"      // unlimited: allowed
	Unavailable Reason = "unavailable" // no reachable node may decide, and fail_mode denies
)

// Never is the RetryAfter of a request that can never be admitted: it asks for more
// than the limit holds at most.
const Never time.Duration = -1

// A Permit is a place taken in a concurrency limit. It is opaque.
type Permit []byte

// A LimitStatus is what one limit says of a request.
type LimitStatus struct {
	Allowed   bool   // whether this limit had room
	Policy    string // empty if no limit decided
	LimitName string
	Algorithm string // token_bucket, leaky_bucket, fixed_window, sliding_window, sliding_log or concurrency
	Limit     uint64 // most hits that can be had at once
	Remaining uint64 // hits that would still fit
	Reset     time.Duration
	Window    time.Duration // in which Limit hits come back; 0 for permits
	// RetryAfter is the time until this very request would fit if nothing else comes;
	// 0 when it does, Never when it cannot. For the reason Blocked it is 0 unless the block ends.
	RetryAfter time.Duration
	Wait       time.Duration // time to the request's booked turn, or to that at a leaky bucket
	Degraded   bool          // something else than the full owner decided, or the count is supposed
	// DegradedReason says why: unleased, replica, own_right, open, closed, memory, cold or region, and
	// no_answer of [WithNoAnswer].
	DegradedReason string
	Shadow         bool   // the policy only reports
	Permit         Permit // for Release; nil if nothing is held
}

// A Verdict is the answer to one request. The embedded status is that of the limit
// that decided, with the Wait that is the longest of all; its names and numbers are
// unset when none did.
type Verdict struct {
	LimitStatus
	Reason        Reason
	PolicyVersion uint64
	Others        []LimitStatus // the other limits charged, shadow ones too
	Estimated     bool          // it was allowed without its owners, as `consistency: eventual` permits: Remaining and Reset may be off
	Borrowed      bool          // it is allowed beyond one of its limits, because a cap had room to spare
	Repeated      bool          // a limit knew the IdempotencyKey, perhaps from a retry, and did not count the call again
	By            string        // what decided if no limit did: "client", or "list:NAME"
	// Response is what the policy that denied wants HTTP servers to answer, as [Middleware]
	// does; nil for the usual answer.
	Response *Response
	Err      error // of one item of a batch: it was not decided, all else is unset
	// Local is set if the client has decided by itself, as [FailLocal] does. The DegradedReason is no_answer then.
	Local bool
	// PathReadings is set if a node has counted the request under each reading of its attribute weir.raw_path.
	PathReadings bool

	turn        []byte  // for Settle, if a booked turn is not used
	reservation []byte  // for Settle
	metered     bool    // the ledger shows the reservation as unsettled until it is settled
	from        *Client // makes the further calls of Middleware, whatever Checker has wrapped it
	refusal     error   // of the client's credential or TLS, if that is why [WithNoAnswer] gave the verdict
	// charges are the limits of a remembered verdict, as the client's memory has them.
	charges []charge
	// admission is set if [FailLocal] has admitted the request.
	admission *localAdmission
	// sent tells an [Async] of a check without an answer that a node may have counted.
	sent sentCheck
}

// whyUnanswered returns what OnError is told of a verdict that [WithNoAnswer] gave.
func (v *Verdict) whyUnanswered() error {
	if v.refusal != nil {
		return v.refusal
	}
	return ErrNoNode
}

// A Response is an answer to a denied request over HTTP. Fields that are unset change nothing.
type Response struct {
	Status      int
	ContentType string // of Body
	Body        string
	Headers     map[string]string
}

// responseOf converts a response, which may be nil.
func responseOf(r *weirv1.Response) *Response {
	if r == nil {
		return nil
	}
	return &Response{Status: int(r.GetStatus()), ContentType: r.GetContentType(), Body: r.GetBody(), Headers: r.GetHeaders()}
}

// Permits returns all places the request took in concurrency limits.
func (v *Verdict) Permits() []Permit {
	var held []Permit
	if len(v.Permit) > 0 {
		held = append(held, v.Permit)
	}
	for i := range v.Others {
		if len(v.Others[i].Permit) > 0 {
			held = append(held, v.Others[i].Permit)
		}
	}
	return held
}

func verdict(r *weirv1.CheckResponse) Verdict {
	if err := transport.ItemError(r.GetError()); err != nil {
		return Verdict{Err: err}
	}
	v := Verdict{
		LimitStatus: LimitStatus{
			Allowed: r.GetAllowed(), Policy: r.GetPolicy(), LimitName: r.GetLimitName(),
			Algorithm: algorithmWords.of(r.GetAlgorithm()),
			Limit:     r.GetLimit(), Remaining: r.GetRemaining(),
			Reset: duration(r.GetReset_()), Window: window(r.GetWindow()), RetryAfter: duration(r.GetRetryAfter()), Wait: duration(r.GetWait()),
			Degraded: r.GetDegraded(), DegradedReason: degradedWords.of(r.GetDegradedReason()),
			Permit: r.GetPermit(),
		},
		Reason:        Reason(reasonWords.of(r.GetReason())),
		PolicyVersion: r.GetPolicyVersion(), By: r.GetBy(), reservation: r.GetReservation(), turn: r.GetTurn(),
		Borrowed: r.GetBorrowed(), Repeated: r.GetRepeated(), PathReadings: r.GetPathReadings(), metered: r.GetMetered(),
		Estimated: r.GetEstimated(),
	}
	v.Response = responseOf(r.GetResponse())
	for _, o := range r.GetOthers() {
		v.Others = append(v.Others, LimitStatus{
			Allowed: o.GetAllowed(), Policy: o.GetPolicy(), LimitName: o.GetLimitName(),
			Algorithm: algorithmWords.of(o.GetAlgorithm()),
			Limit:     o.GetLimit(), Remaining: o.GetRemaining(),
			Reset: duration(o.GetReset_()), Window: window(o.GetWindow()), RetryAfter: duration(o.GetRetryAfter()), Wait: duration(o.GetWait()),
			Degraded: o.GetDegraded(), DegradedReason: degradedWords.of(o.GetDegradedReason()),
			Shadow: o.GetMode() == weirv1.Mode_MODE_SHADOW, Permit: o.GetPermit(),
		})
	}
	return v
}

// words has the words of an enum's values, by their numbers: limited for REASON_LIMITED, and "" for the unspecified value.
type words[E ~int32] []string

// The words of verdicts are computed once, because each conversion to lower case allocates.
var (
	algorithmWords = newWords[weirv1.Algorithm](weirv1.Algorithm_name, "ALGORITHM_")
	degradedWords  = newWords[weirv1.DegradedReason](weirv1.DegradedReason_name, "DEGRADED_REASON_")
	reasonWords    = newWords[weirv1.Reason](weirv1.Reason_name, "REASON_")
)

// newWords returns the words of an enum whose numbers have no gaps.
func newWords[E ~int32](names map[int32]string, prefix string) words[E] {
	w := make(words[E], len(names))
	for value, name := range names {
		w[value] = strings.ToLower(strings.TrimSuffix(strings.TrimPrefix(name, prefix), "UNSPECIFIED"))
	}
	return w
}

// of returns the word for a value, or its number if only a newer node knows it.
func (w words[E]) of(value E) string {
	if value >= 0 && int(value) < len(w) {
		return w[value]
	}
	return strconv.Itoa(int(value))
}

// window returns a limit's window to the nanosecond. Rounded up further, it would understate the quota of a second.
func window(seconds float64) time.Duration {
	if seconds < 0 || seconds > time.Hour.Seconds() {
		return duration(seconds)
	}
	return time.Duration(math.Round(seconds * float64(time.Second)))
}

// duration returns seconds of the protocol, which are whole microseconds, as a
// Duration that is never shorter. Negative ones are Never.
func duration(seconds float64) time.Duration {
	if seconds < 0 {
		return Never
	}
	us := math.Round(seconds * 1e6)
	if us/1e6 < seconds {
		us++
	}
	if us >= math.MaxInt64/1e3 {
		return math.MaxInt64
	}
	return time.Duration(us) * time.Microsecond
}
