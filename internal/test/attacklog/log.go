package attacklog

import (
	"bufio"
	"cmp"
	"fmt"
	"hash/crc32"
	"io"
	"net/netip"
	"strconv"
	"time"

	"github.com/weir-io/weir/internal/attack/detect"
)

// A Label says what a line belongs to: [Ordinary], a look-alike, or an attack, as "attack 3".
type Label string

// The labels of lines that belong to no attack.
const (
	Ordinary Label = "ordinary"
	Crowd    Label = "crowd"
	Batch    Label = "batch"
	Retries  Label = "retries"
	Office   Label = "office"
	Probe    Label = "probe"
	Release  Label = "release"
	Crawler  Label = "crawler"
)

// LookAlikes returns the labels of the traffic that only looks like an attack.
func LookAlikes() []Label { return []Label{Crowd, Batch, Retries, Office, Probe, Release, Crawler} }

// A Client is the sender of a request.
type Client struct {
	Addr        netip.Addr
	User, Agent string
}

// A Request is what a client asked for, and how it was answered.
type Request struct {
	Method, Path, Query, Referer string
	Status                       int
}

// A Line is one request of a log.
type Line struct {
	At int64 // seconds since the Unix epoch
	Client
	Request
	Label Label
}

// Time returns when the request came.
func (l *Line) Time() time.Time { return time.Unix(l.At, 0).UTC() }

// Event returns the request as a detector takes it.
func (l *Line) Event() detect.Event {
	return detect.Event{
		At: l.At * int64(time.Second), Addr: l.Addr, User: l.User, Agent: l.Agent,
		Method: l.Method, Path: l.Path, Query: crc32.ChecksumIEEE([]byte(l.Query)), Status: l.Status,
		Denied: l.Status == 429,
	}
}

// String returns the line in the combined format. The size of the response follows from its path and status.
func (l *Line) String() string {
	uri, size := l.Path, 300+l.Status
	if l.Query != "" {
		uri += "?" + l.Query
	}
	switch l.Status {
	case 200:
		size += int(crc32.ChecksumIEEE([]byte(l.Path)) % 60_000)
	case 204, 304:
		size = 0
	}
	return fmt.Sprintf("%s - %s [%s] %q %d %d %q %q", l.Addr, cmp.Or(l.User, "-"),
		l.Time().Format("02/Jan/2006:15:04:05 -0700"), l.Method+" "+uri+" HTTP/1.1", l.Status, size,
		cmp.Or(l.Referer, "-"), cmp.Or(l.Agent, "-"))
}

// An Attack describes the lines of one label.
type Attack struct {
	Label        Label
	Kind         detect.Kind
	Form         string
	Many         bool // it comes from many places, not from one address or network
	Since, Until time.Time
	Lines        int
	Addresses    int
	Example      string // its first line
}

// String describes the attack in one line.
func (a Attack) String() string {
	return fmt.Sprintf("%s, %s (%s): %d lines from %d addresses, %s for %s",
		a.Label, a.Kind, a.Form, a.Lines, a.Addresses, a.Since.Format(time.RFC3339), a.Until.Sub(a.Since))
}

// A Log is an access log with labels.
type Log struct {
	Name    string // for reports
	Lines   []Line // in the order of time
	Attacks []Attack
}

// WriteText writes the log in the combined format.
func (l *Log) WriteText(w io.Writer) error { return l.write(w, (*Line).String) }

// WriteLabels writes the label of each line of [Log.WriteText], one a line.
func (l *Log) WriteLabels(w io.Writer) error {
	return l.write(w, func(line *Line) string { return string(line.Label) })
}

func (l *Log) write(w io.Writer, text func(*Line) string) error {
	out := bufio.NewWriter(w)
	for i := range l.Lines {
		if _, err := out.WriteString(text(&l.Lines[i]) + "\n"); err != nil {
			return err
		}
	}
	return out.Flush()
}

func attackLabel(number int) Label { return Label("attack " + strconv.Itoa(number)) }
