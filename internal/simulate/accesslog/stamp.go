package accesslog

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/file/filetext"
)

// stamp finds the time of a line in brackets, and returns what stands before and after
// them. Of several it is the first before a quote: a client can write one into its user
// name, but no quote.
func (r *Record) stamp(line string) (before, after string, err error) {
	err = errors.New("time: no [ that opens it")
	found := false
	for from := 0; ; {
		open := strings.IndexByte(line[from:], '[')
		if open < 0 {
			break
		}
		open += from
		from = open + 1
		text, rest, closed := strings.Cut(line[from:], "]")
		if !closed {
			if !found {
				err = errors.New("time: no ] that closes it")
			}
			break
		}
		at, seconds, bad := parseTime(text)
		switch ends := strings.HasPrefix(rest, ` "`); {
		case bad != nil && !found:
			err = bad
		case bad == nil && (!found || ends):
			found, err = true, nil
			r.Time, r.Seconds, before, after = at, seconds, line[:open], rest
			if ends {
				return before, after, nil
			}
		}
	}
	return before, after, err
}

const months = "JanFebMarAprMayJunJulAugSepOctNovDec"

// layouts are the times of logs besides the usual one. All may have a fraction of a
// second; without a zone they are of UTC.
var layouts = [...]string{
	"02/Jan/2006:15:04:05 -0700", "02/Jan/2006:15:04:05", time.RFC3339, "2006-01-02T15:04:05-0700", "2006-01-02T15:04:05",
	"2006-01-02 15:04:05 -0700", "2006-01-02 15:04:05-07:00", "2006-01-02 15:04:05", "02/Jan/2006:15:04:05 -07:00",
}

// parseTime reads a time and reports whether it has whole seconds only.
func parseTime(s string) (t time.Time, seconds bool, err error) {
	if t, ok := usualTime(s); ok {
		return t, true, nil
	}
	for _, layout := range layouts {
		if t, err := time.Parse(layout, s); err == nil {
			return t, !strings.ContainsAny(s, ".,"), nil
		}
	}
	if t, seconds, ok := unixTime(s); ok {
		return t, seconds, nil
	}
	if t, err := filetext.Time(s); err == nil {
		return t, !strings.ContainsAny(s, ".,"), nil
	}
	return time.Time{}, false, fmt.Errorf("time: %.40q is not like 02/Jan/2006:15:04:05 -0700", s)
}

// unixTime reads the time since 1970 in seconds, with or without a fraction, or in whole
// milli-, micro- or nanoseconds.
func unixTime(s string) (t time.Time, seconds, ok bool) {
	whole, fraction, fractional := strings.Cut(s, ".")
	n, err := strconv.ParseInt(whole, 10, 64)
	if err != nil || n < 1e8 || len(fraction) > 18 || strings.Trim(fraction, "0123456789") != "" {
		return time.Time{}, false, false
	}
	if fractional {
		nanos, err := strconv.ParseFloat("0."+fraction, 64)
		if err != nil || n > 1e11 {
			return time.Time{}, false, false
		}
		return time.Unix(n, int64(math.Round(nanos*1e9))).UTC(), false, true
	}
	switch { // up to the year 5138 by its size
	case n < 1e11:
		return time.Unix(n, 0).UTC(), true, true
	case n < 1e14:
		return time.UnixMilli(n).UTC(), false, true
	case n < 1e17:
		return time.UnixMicro(n).UTC(), false, true
	}
	return time.Unix(0, n).UTC(), false, true
}

// usualTime reads "02/Jan/2006:15:04:05 -0700". It is written out since time.Parse takes
// longer than all else of a line together.
func usualTime(s string) (t time.Time, ok bool) {
	if len(s) != 26 || s[2] != '/' || s[6] != '/' || s[11] != ':' || s[14] != ':' || s[17] != ':' || s[20] != ' ' {
		return t, false
	}
	month := strings.Index(months, s[3:6])
	if month%3 != 0 || (s[21] != '+' && s[21] != '-') {
		return t, false
	}
	var n [7]int
	for i, part := range [...]string{s[0:2], s[7:11], s[12:14], s[15:17], s[18:20], s[22:24], s[24:26]} {
		for _, c := range []byte(part) {
			if c < '0' || c > '9' {
				return t, false
			}
			n[i] = n[i]*10 + int(c-'0')
		}
	}
	day, year, hour, minute, second, zone := n[0], n[1], n[2], n[3], n[4], n[5]*3600+n[6]*60
	if hour > 23 || minute > 59 || second > 60 || n[5] > 23 || n[6] > 59 {
		return t, false
	}
	if s[21] == '-' {
		zone = -zone
	}
	date := time.Date(year, time.Month(month/3+1), day, 0, 0, 0, 0, time.UTC)
	if date.Day() != day { // 31/Feb
		return t, false
	}
	t = date.Add(time.Duration(hour*3600+minute*60+second-zone) * time.Second)
	if zone != 0 {
		t = t.In(time.FixedZone("", zone))
	}
	return t, true
}
