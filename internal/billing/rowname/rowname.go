// Package rowname has the form in which the ledger stores what a bucket stands for. It is pure.
//
// A name is a list of texts, each after its length in one byte. It begins with the four texts of a [Head]. Pairs of an
// attribute and its label follow. An empty text ends the pairs, and the policy's id may follow it.
package rowname

import (
	"hash/fnv"
	"math"
	"strconv"
	"strings"
	"time"
)

// A Head is what all keys of one limit share.
type Head struct {
	Policy, Limit string
	// Unit is empty for hits, and Zone is empty for UTC.
	Unit, Zone string
	// Tag, unless it is 0, tells the billing period of hits whose date does not. It is stored behind the zone.
	Tag int64
}

// tagMark precedes a tag. No zone has it in its name.
const tagMark = "@"

// HeadOf returns the head of a limit whose periods are those of a zone.
func HeadOf(policy, limit, unit string, zone *time.Location) Head {
	h := Head{Policy: policy, Limit: limit, Unit: unit}
	if zone != time.UTC {
		h.Zone = zone.String()
	}
	return h
}

// AppendText appends a text, which is cut after 255 bytes.
func AppendText(b []byte, text string) []byte {
	text = text[:min(len(text), math.MaxUint8)]
	return append(append(b, byte(len(text))), text...)
}

// CutText returns the first text of s, as valid UTF-8, and what follows it. Both are empty if there is none.
func CutText(s string) (text, rest string) {
	if s == "" || int(s[0]) >= len(s) {
		return "", ""
	}
	end := 1 + int(s[0])
	return strings.ToValidUTF8(s[1:end], "?"), s[end:]
}

// Append appends the beginning of a name.
func (h Head) Append(b []byte) []byte {
	if h.Tag != 0 {
		h.Zone += tagMark + strconv.FormatInt(h.Tag, 10)
	}
	return AppendText(AppendText(AppendText(AppendText(b, h.Policy), h.Limit), h.Unit), h.Zone)
}

// CutHead returns the head of a name, and what follows it.
func CutHead(name string) (h Head, rest string) {
	rest = name
	for _, text := range [...]*string{&h.Policy, &h.Limit, &h.Unit, &h.Zone} {
		*text, rest = CutText(rest)
	}
	if zone, tag, tagged := strings.Cut(h.Zone, tagMark); tagged {
		h.Zone = zone
		h.Tag, _ = strconv.ParseInt(tag, 10, 64) // Append wrote it
	}
	return h, rest
}

// SeriesBits is the width of a series.
const SeriesBits = 28

// Series returns a number that changes with the policy's name, the unit, the zone and the tag. It is never 0. The ledger keeps
// the figures of each series apart, so an edit of these leaves the past alone. The limit is left out: its name is a
// part of the bucket's.
func (h Head) Series() uint32 {
	h.Limit = ""
	sum := fnv.New64a()
	_, _ = sum.Write(h.Append(nil)) // a hash takes all
	return max(uint32((sum.Sum64()^sum.Sum64()>>32)%(1<<SeriesBits)), 1)
}
