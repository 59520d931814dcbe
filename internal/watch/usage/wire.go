package usage

import (
	"encoding/json"
	"errors"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/varint"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/sketch"
)

// topic names the questions of this package and their format.
const topic = "usage/1"

// Bounds of what members send each other.
const (
	maxQuestion   = 256 << 10          // bytes
	maxPolicyName = 4 * bounds.MaxName // with room for the prefixes of those that records and emergencies bring
	maxRows       = 4096
	maxFloors     = 512
	maxText       = 2 << 20 // bytes of the texts of all rows
	maxCount      = 1 << 53 // so that the sum of all members cannot overflow
)

var errMalformed = errors.New("usage: malformed message of a member")

// A question asks a member for its top rows. It is sent as JSON.
type question struct {
	Window    int      // place in windows
	Domains   []string // as watch.Covers takes them
	Attribute string   // "" for keys
	Policy    string
	By        int // sketch.Checks or sketch.Denied
	Rows      int
	Only      []uint64 // if not empty, the sorted hashes of the only rows that are wanted
}

func decodeQuestion(b []byte) (q question, err error) {
	if len(b) > maxQuestion || json.Unmarshal(b, &q) != nil || q.Window < 0 || q.Window >= len(windows) ||
		q.By != sketch.Checks && q.By != sketch.Denied || q.Rows < 1 || q.Rows > maxRows || len(q.Only) > maxRows {
		return question{}, errMalformed
	}
	return q, nil
}

// A policyID is zero in the rows of an attribute.
type policyID struct{ domain, name string }

// A row is one key or value at one member.
type row struct {
	policyID
	hash    uint64
	seen    sketch.Counts
	slack   uint64 // of the count that was asked for
	shadow  bool
	text    []byte
	members int // in a sum: how many have sent it
}

// An answer is what one member has. A key without a row had there at most the floor of its policy, or rest.
type answer struct {
	share
	rows     []row
	floors   map[policyID]uint64
	rest     uint64
	distinct sketch.Distinct
	partial  bool // there were more values than rows
}

func (a *answer) encode() []byte {
	b := varint.Append(nil, a.checks, a.looked, a.weight, a.rest, varint.Bit(a.partial))
	b = varint.AppendText(b, string(a.distinct))
	b = varint.Append(b, uint64(len(a.floors)))
	for id, floor := range a.floors {
		b = varint.AppendText(b, id.domain, id.name)
		b = varint.Append(b, floor)
	}
	b = varint.Append(b, uint64(len(a.rows)))
	for _, r := range a.rows {
		b = varint.AppendText(b, r.domain, r.name, string(r.text))
		b = varint.Append(b, r.hash, r.seen[sketch.Checks], r.seen[sketch.Denied], r.slack, varint.Bit(r.shadow))
	}
	return b
}

// decodeAnswer reads an answer to q, which then points into b.
func (q *question) decodeAnswer(b []byte) (*answer, error) {
	r := reader{varint.Reader{Rest: b}}
	a := &answer{share: share{r.count(), r.count(), r.count()}, rest: r.count(), partial: r.UpTo(1) == 1}
	a.distinct, a.floors = r.Text(sketch.MaxRegisters), map[policyID]uint64{}
	for range r.UpTo(maxFloors) {
		id := r.policy()
		a.floors[id] = r.count()
	}
	a.rows = make([]row, r.UpTo(uint64(q.Rows)))
	for i := range a.rows {
		a.rows[i] = row{
			policyID: r.policy(), text: r.Text(1 << 16), hash: r.Number(),
			seen: sketch.Counts{r.count(), r.count()}, slack: r.count(), shadow: r.UpTo(1) == 1,
		}
		if !q.validText(a.rows[i].text) {
			r.Fail()
		}
	}
	if r.Bad || r.More() || a.looked > a.checks || !a.distinct.Valid() {
		return nil, errMalformed
	}
	return a, nil
}

func (q *question) validText(text []byte) bool {
	if q.Attribute != "" {
		return len(text) <= label.MaxValue && utf8.Valid(text)
	}
	for name, value := range label.Set(text).All() {
		if !utf8.Valid(name) || !utf8.Valid(value) {
			return false
		}
	}
	return true
}

type reader struct{ varint.Reader }

func (r *reader) count() uint64 { return r.UpTo(maxCount) }

func (r *reader) policy() policyID {
	domain, name := r.Text(bounds.MaxName), r.Text(maxPolicyName)
	if !utf8.Valid(domain) || !utf8.Valid(name) {
		r.Fail()
	}
	return policyID{string(domain), string(name)}
}
