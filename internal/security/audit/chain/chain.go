// Package chain writes and reads the lines of the audit log. A line is a JSON object that ends in
// `"prev":"HEX","hash":"HEX"}`: hash is the SHA-256 of the line's bytes before `,"hash"`, and prev is the hash of
// the line before it.
//
// Nodes of different releases must compute the same bytes, so [Record.Line] never changes. The package is pure.
package chain

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Bounds, in bytes.
const (
	MaxField = 4096      // of a text in a record; a longer one is cut
	MaxLine  = 256 << 10 // of a line, even if all its texts are escaped
)

// Origin is the prev of the first line of a chain.
const Origin = "0000000000000000000000000000000000000000000000000000000000000000"

// Start is how every line begins.
const Start = `{"index":`

// A Record is one change.
type Record struct {
	Index      uint64    `json:"index"` // of its entry in raft's log
	Time       time.Time `json:"time"`
	Actor      string    `json:"actor"`
	Credential string    `json:"credential"`
	Address    string    `json:"address"`
	Action     string    `json:"action"`
	Object     string    `json:"object"`
	Before     string    `json:"before"`
	After      string    `json:"after"`
	Reason     string    `json:"reason"`
	Outcome    string    `json:"outcome"`
}

// A Line is a record at its place in a chain.
type Line struct {
	Index      uint64
	Time       int64 // nanoseconds since the Unix epoch
	Prev, Hash string
	Text       string // without the line break
}

// A Head is the end of a chain.
type Head struct {
	Index   uint64 // of the newest record
	Hash    string // of its line
	Records uint64 // since the chain began
}

// Line returns the record as the line that follows the one whose hash is prev.
func (r *Record) Line(prev string) Line {
	b := strconv.AppendUint([]byte(Start), r.Index, 10)
	for _, f := range [...][2]string{
		{"time", r.Time.UTC().Format("2006-01-02T15:04:05.000000000Z")}, {"actor", r.Actor}, {"credential", r.Credential},
		{"address", r.Address}, {"action", r.Action}, {"object", r.Object}, {"before", r.Before}, {"after", r.After},
		{"reason", r.Reason}, {"outcome", r.Outcome}, {"prev", prev},
	} {
		b = appendText(append(b, `,"`+f[0]+`":`...), Cut(f[1], MaxField))
	}
	hash := hashOf(b)
	return Line{Index: r.Index, Time: r.Time.UnixNano(), Prev: prev, Hash: hash, Text: string(b) + ending(hash)}
}

func hashOf(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

func ending(hash string) string { return `,"hash":"` + hash + `"}` }

// Cut returns s as valid UTF-8 of at most so many bytes. A text that was cut ends in "...".
func Cut(s string, most int) string {
	if s = strings.ToValidUTF8(s, "?"); len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most-len("...")], "") + "..."
}

// appendText appends a JSON string. It escapes control characters and those that break or reorder a line, by a
// list of its own: the tables of Unicode and the rules of encoding/json change with the version of Go.
func appendText(b []byte, s string) []byte {
	b = append(b, '"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			b = append(b, '\\', byte(r))
		case r < 0x20, 0x7f <= r && r <= 0x9f, 0x2028 <= r && r <= 0x202e, 0x2066 <= r && r <= 0x2069:
			b = fmt.Appendf(b, `\u%04x`, r)
		default:
			b = append(b, string(r)...)
		}
	}
	return append(b, '"')
}

// The errors of Parse.
var (
	ErrNoRecord = errors.New("it is not a whole record")
	ErrChanged  = errors.New("its hash is not that of its bytes: the line was changed")
)

// Parse reads a line without its line break, and checks its hash.
func Parse(text string) (Line, Record, error) {
	var r struct {
		Record
		Prev string `json:"prev"`
	}
	end := len(text) - len(ending(Origin))
	if end < 0 || len(text) > MaxLine || !strings.HasPrefix(text[end:], `,"hash":"`) {
		return Line{}, Record{}, ErrNoRecord
	}
	hash := hashOf([]byte(text[:end]))
	if text[end:] != ending(hash) {
		return Line{}, Record{}, ErrChanged
	}
	if json.Unmarshal([]byte(text), &r) != nil || len(r.Prev) != len(Origin) {
		return Line{}, Record{}, ErrNoRecord
	}
	return Line{Index: r.Index, Time: r.Time.UnixNano(), Prev: r.Prev, Hash: hash, Text: text}, r.Record, nil
}
