package detect

import (
	"net/netip"
	"strings"
	"time"
)

// An Event is one request. Fields that are not known are zero.
type Event struct {
	At     int64 // nanoseconds since the Unix epoch
	Weight int   // how many requests it stands for in a sample; 0 means 1
	Addr   netip.Addr
	// User is the value of the attribute UserAttribute, which is "user" if it is empty.
	User, UserAttribute string
	Agent, Method, Path string
	Query               uint32 // a hash of the query, 0 for none
	Status              int
	Denied              bool // by a limit or a list
	WithinLimit         bool // a limit applied to it, and allowed it
	Impostor            bool // Agent declares a bot, and Addr is outside that bot's published ranges
}

// A Kind is a kind of attack.
type Kind string

// The kinds of attack.
const (
	Flood              Kind = "flood"
	DistributedFlood   Kind = "distributed_flood"
	CredentialStuffing Kind = "credential_stuffing"
	Scraping           Kind = "scraping"
	SlowDrip           Kind = "slow_drip"
	KeyRotation        Kind = "key_rotation"
	Enumeration        Kind = "enumeration"
)

// Kinds returns all kinds of attack.
func Kinds() []Kind {
	return []Kind{Flood, DistributedFlood, CredentialStuffing, Scraping, SlowDrip, KeyRotation, Enumeration}
}

// A Severity says how urgent an incident is. Info is a remark, and the others are alarms.
type Severity string

// The severities.
const (
	Info     Severity = "info"
	Warning  Severity = "warning"
	Critical Severity = "critical"
)

// A rank says which incident gets a request that several could count. A higher one takes it from a lower one.
type rank uint8

const (
	rateRemark rank = iota + 1 // says only that clients send much
	shapeRemark
	alarm
)

func rankOf(k Kind, s Severity) rank {
	switch {
	case s != Info:
		return alarm
	case family(k) == Flood:
		return rateRemark
	}
	return shapeRemark
}

func (f *finding) rank() rank  { return rankOf(f.kind, f.severity) }
func (c *incident) rank() rank { return rankOf(c.Kind, c.Severity) }

// The attributes that subjects name, besides an [Event.UserAttribute].
const (
	ClientIP  = "client_ip"
	User      = "user"
	UserAgent = "user_agent"
	Path      = "path"
)

// UserAttributes are the attributes that name a request's user. The first one that has a value counts. Nodes send each
// other places in this list, so its order is fixed.
var UserAttributes = [...]string{User, "client", "api_key"}

// MaxSubjects is the most subjects of an incident.
const MaxSubjects = 2000

// A Subject is a value of an attribute. That of client_ip is an address or a network.
type Subject struct {
	Attribute string `json:"attribute"`
	Value     string `json:"value"`
}

// Evidence is one figure of an incident beside the usual one, which is 0 if none is known.
type Evidence struct {
	What     string  `json:"what"`
	Value    float64 `json:"value"`
	Baseline float64 `json:"baseline"`
}

// An Incident is one attack. It names the requests from Since to Until that have one of its subjects and its target.
type Incident struct {
	ID       string    `json:"id"` // 12 hexadecimal digits, from the domain, the time and the first subject
	Kind     Kind      `json:"kind"`
	Severity Severity  `json:"severity"`
	Since    time.Time `json:"since"`    // the first request, rounded down to a second
	Until    time.Time `json:"until"`    // the latest request, rounded up to a second
	Detected time.Time `json:"detected"` // when the alarm was raised
	Open     bool      `json:"open"`
	Subjects []Subject `json:"subjects"` // all of one attribute; more may join while it is open
	// Target is a path, or the start of paths and a star, or "" for all paths.
	Target     string     `json:"target"`
	Checks     uint64     `json:"checks"`
	Confidence float64    `json:"confidence"` // 0 to 1; a score, not a probability
	Evidence   []Evidence `json:"evidence"`
	Rule       string     `json:"rule"`
	Automatic  bool       `json:"automatic"` // its rule allows a response without an operator
}

// Targets reports whether a path is part of a target.
func Targets(target, path string) bool {
	if start, ok := strings.CutSuffix(target, "*"); ok {
		return strings.HasPrefix(path, start)
	}
	return target == "" || target == path
}
