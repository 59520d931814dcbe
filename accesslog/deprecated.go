package accesslog

import (
	"errors"
	"strings"
	"time"
)

// Names of release 0215ba2.

// MaxLine is the longest line in bytes; longer ones count as malformed.
//
// Deprecated: A [Reader] names the bound in the [Problem] of a longer line.
const MaxLine = maxLine

// Parse reads one line of the common or the combined format, without its line end. The client is the
// address that connected to the server. A field that cannot be read is an error. Fields after the request
// may be absent; the size and what follows the user agent are ignored.
//
// Deprecated: Use a [Reader], which knows more formats and keeps the rest of such a line.
func Parse(line string) (Record, error) {
	r, f := Record{Text: strings.ToValidUTF8(line, "\uFFFD")}, Format{Client: ClientPeer}
	err := f.parseCommon(&r, r.Text)
	if err == nil && r.Flaw != "" && !strings.HasPrefix(r.Flaw, "forwarded addresses:") {
		err = errors.New(r.Flaw)
	}
	return r, err
}

// Combined returns r as a line of the combined format, without line end. The request has its path
// alone, without host and query. Ident, user and size are blank. An address has its one spelling, and
// bytes beyond ASCII are escaped.
//
// Deprecated: Use [Record.Text], the line that r was read from.
func (r *Record) Combined() string {
	plain := *r
	plain.Request.Target = writtenPath(r.Request.Target)
	line := plain.combinedLine()
	if name, _, ok := strings.Cut(r.Text, " "); ok && !r.Request.Client.IsValid() && !strings.ContainsAny(name, `{["`) {
		return orDash(name) + line[len("-"):] // the log has names in place of addresses
	}
	return line
}

// writtenPath returns the path of a request target, neither decoded nor cleaned.
func writtenPath(target string) string {
	if i := strings.IndexAny(target, "?#"); i >= 0 {
		target = target[:i]
	}
	if strings.HasPrefix(target, "/") || target == "*" {
		return target
	}
	_, rest, absolute := strings.Cut(target, "://")
	if !absolute {
		return ""
	}
	_, path, _ := strings.Cut(rest, "/")
	return "/" + path
}

// Lines returns how many lines were read so far, of any kind.
//
// Deprecated: Use [Record.Line] and [Problem.Line].
func (r *Reader) Lines() int { return r.line }

// An Orderer gives the records of a source in the order of their timestamps; those with the same one
// keep theirs. A record that stands too far from its place comes out of order.
//
// Deprecated: Use [Merger], which leaves such a record out.
type Orderer struct {
	src    *orderer
	newest time.Time
	late   int
}

// NewOrderer returns an Orderer that brings records into order that stand at most window lines from
// their place; [Window] is the usual one.
//
// Deprecated: Use [NewMerger].
func NewOrderer(src Source, window int) *Orderer { return &Orderer{src: newOrderer(src, window)} }

// Next returns the next record, or what the source ended with when all records before were given.
func (o *Orderer) Next() (Record, error) {
	rec, err := o.src.Next()
	switch {
	case err != nil:
	case rec.Time.Before(o.newest):
		o.late++
	default:
		o.newest = rec.Time
	}
	return rec, err
}

// Late returns how many records came out of order.
func (o *Orderer) Late() int { return o.late }
