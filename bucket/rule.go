package bucket

import (
	"github.com/zeebo/xxh3"

	"github.com/weir-io/weir/bucket/internal/rules"
)

// Rules and their parts.
type (
	// A Hash is 128 bits that name a key, or, combined with a limit's own hash by Xor, one bucket.
	Hash = rules.Hash
	// A Rule is a Limit as charges name it. Its exported fields never change once a charge
	// has named it, and it is used by pointer only.
	Rule = rules.Rule
	// A PolicyVersion counts the changes of a cluster's policies. 0 is before the first.
	PolicyVersion = rules.PolicyVersion
	// A FailMode says what decides when neither the owner nor anyone acting for it can.
	FailMode = rules.FailMode
	// A PartitionMode says how much a node may admit on rights, while no owner with a lease decides.
	PartitionMode = rules.PartitionMode
	// A ColdStart says what an unknown key counts as used when a partition has lost keys.
	ColdStart = rules.ColdStart
	// A Signal identifies the measurements that adaptive rules follow. The zero Signal is none.
	Signal = rules.Signal
	// A RuleReader reads rules and remembers them by their bytes. It belongs to one goroutine at a time.
	RuleReader = rules.RuleReader
)

// Partitions is the number of slices the key space has, for the life of a cluster.
const Partitions = rules.Partitions

// The fail modes.
const (
	FailLocal  = rules.FailLocal  // the asked node's share of the limit
	FailOpen   = rules.FailOpen   // allow and count nothing
	FailClosed = rules.FailClosed // deny
)

// The partition modes; the zero value means PartitionBalanced.
const (
	PartitionStrict   = rules.PartitionStrict   // nothing
	PartitionBalanced = rules.PartitionBalanced // the rights that the node holds
	PartitionOpen     = rules.PartitionOpen     // the whole limit
)

// The cold starts; the zero value means ColdHalf.
const (
	ColdHalf   = rules.ColdHalf   // half of the limit, rounded up
	ColdEmpty  = rules.ColdEmpty  // all of it
	ColdReplay = rules.ColdReplay // half, until a cold copy tells; then what it tells
	ColdFresh  = rules.ColdFresh  // nothing, until a cold copy tells; then what it tells
)

// DomainID returns the Domain of the rules of a domain. It is never 0.
func DomainID(name string) uint64 { return max(xxh3.HashString(name), 1) }

// SharedDomain is the Domain of the rules of all domains without a document, which share one account.
const SharedDomain = rules.SharedDomain

// ErrMalformed is wrapped by the errors of reading rules and buckets that no store wrote.
// Nothing of what was read has been applied.
var ErrMalformed = rules.ErrMalformed

// AppendRule appends all that another node needs to decide by r.
func AppendRule(b []byte, r *Rule) []byte { return rules.AppendRule(b, r) }

// ReadRule reads what AppendRule appended, and nothing behind it. Fields that it does not
// know are skipped. The error wraps ErrMalformed; it includes numbers that Validate
// refuses.
func ReadRule(b []byte) (*Rule, error) { return rules.ReadRule(b) }
