package violations

import (
	"errors"
	"time"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/varint"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch/label"
)

// The questions that members put to each other. Another encoding needs other names.
const (
	topicNewest  = "violations.newest"
	topicParts   = "violations.parts"
	topicChanges = "violations.changes"
)

// Bounds of questions and answers.
const (
	maxText     = 16 << 10 // bytes of a part's text
	maxParts    = 1 << 14  // of an answer
	maxIdents   = 4096     // of a question for parts
	maxQuestion = 1 << 20  // bytes
	fullAnswer  = 1 << 20  // bytes from which an answer leaves the rest for the next question
)

var errUnreadable = errors.New("violations: a member's message is cut off, too large or invalid")

// An answer is what a member says to any of the questions.
type answer struct {
	now   int64  // by the member's clock
	more  bool   // it has left parts out
	next  cursor // of a question for changes
	parts []part // their texts point into the message
}

func (id ident) append(b []byte) []byte {
	return varint.Append(b, id.hash.Hi, id.hash.Lo, varint.Bit(id.shadow))
}

// append encodes a part with a text, which is its own or nil.
func (p *part) append(b []byte, t text) []byte {
	b = varint.Append(p.ident.append(b), uint64(p.since), uint64(p.last), p.denied, p.hits, p.limit,
		uint64(p.retryAfter), p.version, uint64(p.reason), uint64(len(p.limitName)))
	return append(varint.Append(append(b, p.limitName...), uint64(len(t))), t...)
}

// encode returns the answer with parts that are encoded already.
func (a *answer) encode(parts []byte) []byte {
	return append(varint.Append(nil, uint64(a.now), varint.Bit(a.more), a.next.Process, a.next.From, a.next.Began, a.next.Shard), parts...)
}

// A decoder reads a message. After a fault it returns zeros.
type decoder struct{ varint.Reader }

func (d *decoder) ident() (id ident) {
	id.hash.Hi, id.hash.Lo, id.shadow = d.Number(), d.Number(), d.Number() != 0
	return id
}

func (d *decoder) part() part {
	p := part{ident: d.ident()}
	p.since, p.last, p.denied, p.hits, p.limit = int64(d.Number()), int64(d.Number()), d.Number(), d.Number(), d.Number()
	p.retryAfter, p.version, p.reason = time.Duration(d.Number()), d.Number(), limiter.Reason(d.Number())
	p.limitName, p.text = string(d.Text(bounds.MaxName)), d.Text(maxText)
	domain, policy, key, attributes := p.text.split()
	denial := p.reason == limiter.Limited || p.reason == limiter.Blocked || p.reason == limiter.Unavailable
	if !denial || p.since < 0 || p.last < p.since || p.denied == 0 ||
		!utf8.ValidString(p.limitName) || !utf8.Valid(domain) || !utf8.Valid(policy) || !valid(key) || !valid(attributes) {
		d.Fail()
	}
	return p
}

func valid(s label.Set) bool {
	for name, value := range s.All() {
		if !utf8.Valid(name) || !utf8.Valid(value) {
			return false
		}
	}
	return true
}

func decodeAnswer(b []byte) (*answer, error) {
	d := decoder{varint.Reader{Rest: b}}
	a := &answer{now: int64(d.Number()), more: d.Number() != 0, next: cursor{d.Number(), d.Number(), d.Number(), d.Number()}}
	for d.More() {
		if len(a.parts) == maxParts {
			return nil, errUnreadable
		}
		a.parts = append(a.parts, d.part())
	}
	if d.Bad {
		return nil, errUnreadable
	}
	return a, nil
}
