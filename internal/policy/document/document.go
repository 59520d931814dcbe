package document

import (
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/adapt/loop"
	"github.com/weir-io/weir/internal/attribute/route"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/policy/schedule"
	"github.com/weir-io/weir/internal/policy/strictyaml"
	"github.com/weir-io/weir/internal/policy/when"
)

// MaxDocument is the largest document in bytes.
const MaxDocument = bounds.MaxDocument

// Global is the domain whose policies every other domain sees. It is unrelated to [Policy.Global].
const Global = "*"

// DomainAttribute is the attribute that every request has: its domain. One of that
// name among a request's own attributes changes nothing.
const DomainAttribute = "domain"

// DefaultClientAttribute names the record of a client, unless a document says otherwise.
const DefaultClientAttribute = "client"

// ClientIP is the attribute whose values are addresses.
const ClientIP = "client_ip"

type (
	// A Problem is one thing wrong in a document: what, where, and what to do.
	Problem = strictyaml.Problem
	// Problems is everything wrong in one or more documents, as an error.
	Problems = strictyaml.Problems
)

// A Document is one parsed policy document: a domain, whole. It is immutable once it
// was compiled.
type Document struct {
	Domain   string
	Policies []Policy
	// ClientAttribute is the attribute whose value names the record of a client; "" = the
	// default.
	ClientAttribute string
	Respond         Respond
	File            string               // for messages
	Text            []byte               // as written
	Version         bucket.PolicyVersion // policy version that made it what it is; set by the log
	// LimitHistory says of each limit when its numbers last changed: see [NextHistory]. Set by
	// the log; none if it keeps none.
	LimitHistory []byte
	// LimitBirths says of each limit when its counts began, and which buckets hold them: see [NextBirths]. Set by the log too.
	LimitBirths []byte
	// Calendars has the earlier months of the domain's metered limits. Set by the log too.
	Calendars string
	// Detect changes the rules of attack detection. "RULE" is 0 for off and 1 for on, and "RULE.NUMBER" is a number.
	// "RULE.severity" is 0 for info to 2 for critical, and "exempt.ATTRIBUTE=VALUE" exempts a client.
	Detect map[string]float64

	Warnings Problems // what is valid and probably not meant
	Notes    Problems // what a reader may not expect of it
	// NotOfHTTP has those of Warnings that are about a path or host which no HTTP request has. A proxy refuses them.
	NotOfHTTP Problems

	respelled Problems // has the first value that is not in its usual spelling
	size      int      // see Size
}

// A Policy is one rule of a domain as it was written, defaults filled in.
type Policy struct {
	Name          string
	ID            string               // carries the counts through a rename; default: the name
	Match         []Condition          // sorted by attribute
	Routes        []route.Route        // any of them must match; none = every method and path
	When          *when.Condition      // nil for none
	Schedules     []*schedule.Schedule // any of them must be on; none = always
	Key           []KeyPart            // sorted by attribute; none = one bucket for all
	Labels        []Label              // for people: they change nothing
	Limits        []Limit
	Unlimited     bool   // limits: unlimited
	Group         string // default: the name
	Priority      int
	Mode          Mode
	FailMode      bucket.FailMode
	ColdStart     bucket.ColdStart
	PartitionMode bucket.PartitionMode
	Response      *Response      // to denied requests; nil for the usual one
	Adapt         *loop.Settings // nil if the limits are fixed
	Meter         *Meter         // nil if the policy is not metered
	LeaveFree     *LeaveFree     // nil if every request may use all of the limits
	Borrow        *Borrow        // nil unless one of the limits may borrow from a cap
	Lends         bool           // another policy borrows from its token bucket
	Global        bool           // the hits of all regions count
	Eventual      bool           // consistency: eventual
	// By is what its denials say in by: "emergency:NAME" for a policy of an emergency, else nothing.
	By string
	// EndsAt is when the emergency that has added it ends. ResumesAt is when it enforces again, if an emergency bypasses it.
	// Both are nanoseconds since the Unix epoch, or 0.
	EndsAt, ResumesAt int64

	// Widened is set if match has a parameter in a path, or a method or host in another letter case than requests have.
	Widened bool

	// bucketID is the result of BucketID, or empty if that is ID.
	bucketID string
	// namesPartitionMode is set if the document gives partition_mode.
	namesPartitionMode bool
	// Shares is set if another policy of the document has the same ID. Their limits of one name then have one count.
	Shares bool

	Line, Column int // where it begins in its file, from 1
}

// Lists returns the named lists that the document needs, sorted.
func (d *Document) Lists() []string {
	var names []string
	for i := range d.Policies {
		names = append(names, d.Policies[i].Lists()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Lists returns the named lists that the policy needs; a name may come twice.
func (p *Policy) Lists() (names []string) {
	for i := range p.Match {
		if c := &p.Match[i]; c.Kind == pattern.Named {
			names = append(names, c.Values[0])
		}
	}
	if p.When != nil {
		names = append(names, p.When.Lists()...)
	}
	if p.LeaveFree != nil {
		names = append(names, p.LeaveFree.When.Lists()...)
	}
	return names
}

// A Limit is one limit of a policy as it was written.
type Limit struct {
	Name    string
	Rate    string // as written, in lower case; empty for permits
	Numbers bucket.Limit
	Cost    Cost
	Global  bool   // its policy is global
	Borrow  string // the policy from whose cap it may borrow; "" for none

	// bucketName is the result of BucketName, or empty if that is Name.
	bucketName string
}

// A Condition is what match says of one attribute.
type Condition struct {
	Attribute string
	pattern.Set
}

// A Mode says whether a policy's refusals count. The numbers are those of the
// wire protocol.
type Mode uint8

// The modes.
const (
	Enforce Mode = iota + 1
	Shadow
	Off
)

var modeNames = [...]string{Enforce: "enforce", Shadow: "shadow", Off: "off"}

// String returns the word that documents use.
func (m Mode) String() string { return modeNames[m] }

var coldStartNames = [...]string{bucket.ColdHalf: "half", bucket.ColdEmpty: "empty", bucket.ColdReplay: "replay", bucket.ColdFresh: "fresh"}

var partitionModeNames = [...]string{bucket.PartitionStrict: "strict", bucket.PartitionBalanced: "balanced", bucket.PartitionOpen: "open"}

var failModeNames = [...]string{bucket.FailLocal: "local", bucket.FailOpen: "open", bucket.FailClosed: "closed"}
