package incidents

import (
	"context"
	"encoding/binary"
	"errors"
	"iter"
	"strconv"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/tap"
)

// A record is one check: its time (8 bytes), weight (4), hash of the query (4), status (2) and flags (1), and then
// its texts, each after its length in one byte: domain, client_ip, user, user_agent, method and path.
const (
	recordHead  = 19
	recordTexts = 6
	maxRecord   = recordHead + recordTexts + bounds.MaxName + (recordTexts-1)*label.MaxValue
)

// The flags. The two lowest bits are a place in userAttributes. Nodes of v0.3.0 never set flagNoLimit, so the checks
// that they allow count as within a limit.
const flagDenied, flagImpostor, flagNoLimit = 4, 8, 16

var (
	userAttributes = [4]string(append(detect.UserAttributes[:], ""))
	wire           = binary.LittleEndian
	errSample      = errors.New("the sample is cut off")
)

func appendRecord(b []byte, c *tap.Check, at, weight int64) []byte {
	var flags byte
	for flags < 2 && c.Raw(userAttributes[flags]) == "" {
		flags++
	}
	user := userAttributes[flags]
	if !c.Verdict.Allowed && c.Verdict.Reason != limiter.Unavailable {
		flags |= flagDenied
	}
	if c.Verdict.Reason == limiter.NoPolicy {
		flags |= flagNoLimit
	}
	if c.Impostor() {
		flags |= flagImpostor
	}
	var query uint32 // FNV-1a from zero, so that no query is 0
	for _, char := range c.Value("query") {
		query = (query ^ uint32(char)) * 16777619
	}
	b = wire.AppendUint32(wire.AppendUint64(b, uint64(at)), uint32(min(weight, 1<<30)))
	b = append(wire.AppendUint16(wire.AppendUint32(b, query), status(c.Raw("status"))), flags)
	b = append(append(b, byte(len(c.Request.Domain))), c.Request.Domain...)
	for _, name := range [...]string{detect.ClientIP, user, detect.UserAgent, "method", detect.Path} {
		text := c.Value(name)
		b = append(append(b, byte(len(text))), text...)
	}
	return b
}

// status returns the number of three digits, 0 for any other text.
func status(text string) (n uint16) {
	for i := range len(text) {
		if len(text) != 3 || text[i]-'0' > 9 {
			return 0
		}
		n = 10*n + uint16(text[i]-'0')
	}
	return n
}

type record struct {
	all   []byte
	texts [recordTexts][]byte
}

// records returns the records of b, up to the first one that is cut off.
func records(b []byte) iter.Seq[*record] {
	return func(yield func(*record) bool) {
		for r := new(record); ; b = b[len(r.all):] {
			end := recordHead
			for i := range r.texts {
				if end >= len(b) || end+int(b[end]) >= len(b) {
					return
				}
				r.texts[i] = b[end+1 : end+1+int(b[end])]
				end += 1 + len(r.texts[i])
			}
			if r.all = b[:end]; !yield(r) {
				return
			}
		}
	}
}

func (r *record) domain() string { return string(r.texts[0]) }

func (r *record) event() detect.Event {
	flags := r.all[recordHead-1]
	e := detect.Event{
		At: int64(wire.Uint64(r.all)), Weight: int(wire.Uint32(r.all[8:])), Query: wire.Uint32(r.all[12:]),
		Status: int(wire.Uint16(r.all[16:])), Denied: flags&flagDenied != 0, Impostor: flags&flagImpostor != 0,
		WithinLimit: flags&(flagDenied|flagNoLimit) == 0,
		User:        string(r.texts[2]), Agent: string(r.texts[3]), Method: string(r.texts[4]), Path: string(r.texts[5]),
	}
	if e.User != "" {
		e.UserAttribute = userAttributes[flags&3]
	}
	e.Addr, _ = httpattr.ParseAddr(string(r.texts[1]))
	return e
}

// has reports whether the check has a subject's label.
func (r *record) has(s detect.Subject) bool {
	for i, name := range [...]string{detect.ClientIP, userAttributes[r.all[recordHead-1]&3], detect.UserAgent, "method", detect.Path} {
		if name == s.Attribute && string(r.texts[i+1]) == s.Value {
			return true
		}
	}
	return false
}

// answerSample hands the sample over, after this node's time.
func (t *Tracker) answerSample(_ context.Context, question []byte) ([]byte, error) {
	members, err := strconv.Atoi(string(question))
	if err != nil {
		return nil, err
	}
	if t.blind() {
		return nil, errNoNames
	}
	s := t.sampler
	if domain := s.left.Swap(nil); domain != nil {
		t.warnOfDomain(*domain)
	}
	s.share.Store(int64(1000 * fullMembers / max(members, fullMembers)))
	s.asking.Lock()
	defer s.asking.Unlock()
	return s.takeLocked(wire.AppendUint64(nil, uint64(t.cfg.Clock.Now()))), nil
}

func validSample(b []byte) ([]byte, error) {
	if len(b) < 8 {
		return nil, errSample
	}
	return b, nil
}
