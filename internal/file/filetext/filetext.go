// Package filetext reads text as editors, shells and exports save it: its encoding, times and units.
//
// Every node reads the documents in the log through [Time] and [Units], so a further spelling there
// needs a new peer protocol. All functions are pure and safe for concurrent use.
package filetext

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Mark is the byte order mark in UTF-8.
const Mark = "\ufeff"

// Decode returns a text as UTF-8 without byte order marks. It converts UTF-16 that begins with a
// mark. Files that were joined have marks at the beginning of later lines too. If all lines end in
// a carriage return alone, it is replaced by a line feed.
func Decode(text []byte) []byte {
	text, _, _ = transform.Bytes(unicode.BOMOverride(transform.Nop), text) // invalid input is replaced, so there is no error
	if bytes.IndexByte(text, '\n') < 0 && bytes.IndexByte(text, '\r') >= 0 {
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	if later := []byte("\n" + Mark); bytes.Contains(text, later) {
		return bytes.ReplaceAll(text, later, []byte("\n"))
	}
	return text
}

// zones are the spellings of a time's zone.
var zones = [...]string{"Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " UTC", " -0700 UTC"}

// Time reads a time of RFC 3339, also with a blank for the T, in lower case, and with its zone as
// databases write it. A time without a zone is an error, since it names no moment.
func Time(s string) (time.Time, error) {
	text := strings.ToUpper(strings.TrimSpace(s))
	if date := len(time.DateOnly); len(text) > date && text[date] == ' ' {
		text = text[:date] + "T" + text[date+1:]
	}
	for _, zone := range zones {
		if t, err := time.Parse("2006-01-02T15:04:05"+zone, text); err == nil {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf("%.64q is not a time: write date, time and zone, as 2027-01-31T00:00:00Z", s)
}

// DateOrTime reads what [Time] reads, or a date, which stands for its first moment in UTC. It is the reader for the end of
// a span in all commands, routes and pages. Stored text has the result.
func DateOrTime(s string) (time.Time, error) {
	if date, err := time.Parse(time.DateOnly, strings.TrimSpace(s)); err == nil {
		return date, nil
	}
	return Time(s)
}

// Units returns a rate or a duration with its units in lower case. If M is the only unit, the text stays
// as it is: to many it means months.
func Units(s string) string {
	if strings.TrimLeft(s, "0123456789_./") == "M" {
		return s
	}
	return ShortUnits(strings.ToLower(s))
}

// ShortUnits replaces the units sec, min and hr in a duration or rate by s, m and h.
func ShortUnits(s string) string {
	const longest = 64 // bytes; no duration or rate has more
	if len(s) > longest {
		return s
	}
	for end := len(s); end > 0; {
		start := len(strings.TrimRight(s[:end], "abcdefghijklmnopqrstuvwxyz"))
		if unit := s[start:end]; unit == "sec" || unit == "min" || unit == "hr" {
			s = s[:start+1] + s[end:]
		}
		end = start - 1
	}
	return s
}
