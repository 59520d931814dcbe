package policy

import (
	"net/netip"
	"unique"
	"unsafe"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/billing/terms"
)

// Facts are what a choice depends on besides the request and the policies. One value may
// serve a whole batch.
type Facts struct {
	// Now is weir's own time in nanoseconds since the Unix epoch. Windows and billing periods follow it.
	Now int64
	// Lead is by how many nanoseconds Now is ahead of a wall clock that was set back.
	Lead int64
	// Records is nil if there are none.
	Records Records
	// Served, unless it is 0, is when the hits of a report or a refund were served. The block of a client's record does not apply then.
	Served int64
	// Ignores, unless it is NoAccess, makes records and lists give neither that access nor a higher one.
	Ignores Access
	// Digests lets the digest of a credential stand for the credential. It is set for an operator's requests, and not for checks.
	Digests bool
	// Geography says where addresses are; nil = requests say so themselves. Like Records it is
	// asked on the way of checks, but only if policies name it.
	Geography Geography
	// Secrets mark attributes as credentials, beside the default words. Clients are not told the conditions on those.
	Secrets credential.Words
}

// Date returns the time by the corrected clock. Schedules and end dates follow it.
func (f *Facts) Date() int64 { return f.Now - f.Lead }

func (f *Facts) ignores(a Access) bool { return f.Ignores != NoAccess && a >= f.Ignores }

// Geography says where addresses are.
type Geography interface {
	// Find sets what is known of an address and leaves the rest.
	Find(ip netip.Addr, p *Place)
}

// A Place is where an address is. Fields that are not known are empty.
type Place struct {
	Country   string // two letters, as ISO 3166-1 has them
	Continent string // two letters: AF, AN, AS, EU, NA, OC or SA
	ASN       string // number of the autonomous system
}

// Records are the clients and lists of one moment. They are asked on the way of every
// check: a call must not block nor allocate, and is made by many goroutines at a time.
//
// Records may also have a method HasRanges(domain, list string, now int64) bool. Without it, no request has agent.verified.
// With a method ActingLists(domain string) []ActingList, clients learn by which attributes lists allow requests.
type Records interface {
	// Client returns what is known of a client, nil if there is no record or it has ended.
	Client(domain, id string, now int64) *Client
	// InList reports whether a value, or the network of an address, is in a list: the
	// domain's own list of that name, or else that of domain "*".
	InList(domain, list, value string, now int64) bool
	// ListAccess returns the list that allows or blocks a request, nil if none does. Those
	// that block come first.
	ListAccess(domain string, r Values, now int64) *ActingList
}

// An ActingList is a list that allows or blocks those who are in it.
type ActingList struct {
	Name      string
	By        string // what verdicts say, as "list:bots"
	Attribute string // whose values it has
	Access    Access
}

// Values are the attributes of a request.
type Values interface {
	// Value returns the value of an attribute, "" if it is absent.
	Value(attribute string) string
}

// An Access says that a request passes, or does not, whatever the policies say.
type Access uint8

// The accesses that records can give a request: the higher one decides.
const (
	NoAccess Access = iota // policies decide
	Allow
	Block
)

// A Client is what the matcher knows of a client by its record. It is used by pointer only:
// it remembers what its limits come to under the policies in force.
type Client struct {
	tier   string
	labels []Attribute
	access Access
	until  int64 // end of access in nanoseconds since the Unix epoch, 0 = none
	limits ClientLimits
	// month is the zero handle if the client has no month of its own.
	month unique.Handle[terms.Month]
	// own is nil if the client has no limits, overrides or grants, and its calendar has never changed.
	own *ownTerms
	// former is set if the client's record has expired or was removed.
	former bool
	// tierEnded is set if the record's tier has ended. A request cannot name another one then.
	tierEnded bool
}

// EndTier marks a new client as one whose tier has ended.
func (c *Client) EndTier() { c.tierEnded = true }

// NewClient returns a client. Access ends at until, in nanoseconds since the Unix epoch; 0 is
// never. The maps must not be changed any more.
func NewClient(tier string, labels map[string]string, access Access, until int64, limits ClientLimits) *Client {
	c := &Client{tier: tier, access: access, until: until, limits: limits}
	c.addLimits(limits, ownLimit)
	for name, value := range labels {
		c.labels = append(c.labels, Attribute{name, value})
	}
	return c
}

// ask prepares the scratch for a request.
func (sc *choiceScratch) ask(f Facts, domain string, attributes []Attribute) {
	sc.facts = f
	sc.begin(domain, attributes)
}

// begin is ask if the facts are set.
func (sc *choiceScratch) begin(domain string, attributes []Attribute) {
	sc.domain, sc.attributes = domain, attributes
	sc.client, sc.placed, sc.ended, sc.failed, sc.overridden = nil, false, false, 0, ""
	sc.agent.read, sc.agent.compared, sc.lacksAlias = false, false, false
}

// answered drops what belongs to the request's caller.
func (sc *choiceScratch) answered() {
	sc.client, sc.domain, sc.attributes = nil, "", nil
}

// access finds the client's record, and says what records decide by themselves. They also block a request
// that they would block without the parameters of its path.
func (sc *choiceScratch) access(s *Snapshot, d *domainPolicies) (access Access, by string) {
	if sc.facts.Records == nil {
		return NoAccess, ""
	}
	if urlpath.HasParameters(sc.sent(httpattr.NamePath)) {
		access, by = sc.strippedAccess(s, d)
		if access == Block {
			return access, by
		}
	}
	return sc.accessAsSent(s, d)
}

// accessAsSent is access for the attributes as they are. The facts must have records.
func (sc *choiceScratch) accessAsSent(s *Snapshot, d *domainPolicies) (access Access, by string) {
	sc.findClient(s, d.clientAttribute())
	if c := sc.client; c != nil && (c.until == 0 || sc.facts.Date() < c.until) {
		access, by, sc.accessBy = c.access, byClient, d.clientAttribute()
	}
	if (access == Block && sc.facts.Served != 0) || sc.facts.ignores(access) {
		access = NoAccess
	}
	if access != Block {
		if l := sc.facts.Records.ListAccess(sc.domain, (*listValues)(sc), sc.facts.Date()); l != nil {
			if sc.trace != nil {
				sc.trace.list(l.Name, sc.Value(l.Attribute), l.Access.String())
			}
			if sc.outlook.records != nil {
				sc.noteEntryEnd(l.Name, sc.Value(l.Attribute))
			}
			if l.Access > access && !sc.facts.ignores(l.Access) {
				access, by, sc.accessBy = l.Access, l.By, l.Attribute
			}
		}
	}
	if access == NoAccess {
		by = ""
	}
	return access, by
}

// A hashedSource is [Records] that can tell whether the id of any record is a hash.
type hashedSource interface {
	HasHashedClients() bool
}

// findClient looks up the record of the request's client, by the value of an attribute or else by its hash.
func (sc *choiceScratch) findClient(s *Snapshot, attribute string) {
	id := sc.recordValue(sc.sent(attribute))
	if id == "" {
		return
	}
	sc.client = sc.lookUpClient(id)
	if sc.client == nil {
		if source, ok := sc.facts.Records.(hashedSource); ok && source.HasHashedClients() {
			sc.key = s.AppendValueHash(append(sc.key[:0], id...), 0, 0)
			id = unsafe.String(&sc.key[0], len(sc.key))
			sc.client = sc.lookUpClient(id)
		}
	}
	if sc.client != nil && sc.outlook.records != nil {
		sc.noteClientEnds(id)
	}
}

// byClient is what verdicts say if a client's record decided.
const byClient = "client"

// Value implements [Values].
func (sc *choiceScratch) Value(attribute string) string {
	if sc.trace != nil {
		sc.trace.read[attribute] = true
	}
	if reserved.Name(attribute) {
		return sc.derive(attribute)
	}
	return sc.sent(attribute)
}

// sent returns the value of an attribute as the request has it.
func (sc *choiceScratch) sent(name string) string { return valueOf(sc.attributes, name) }

func valueOf(attributes []Attribute, name string) string {
	for i := range attributes {
		if attributes[i].Key == name {
			return attributes[i].Value
		}
	}
	return ""
}
