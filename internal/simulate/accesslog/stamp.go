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

// layouts are the times of logs, the usual one first. All may have a fraction of a
// second; without a zone they are of UTC.
var layouts = [...]string{
	"02/Jan/2006:15:04:05 -0700", "02/Jan/2006:15:04:05", time.RFC3339, "2006-01-02T15:04:05-0700", "2006-01-02T15:04:05",
	"2006-01-02 15:04:05 -0700", "2006-01-02 15:04:05-07:00", "2006-01-02 15:04:05", "02/Jan/2006:15:04:05 -07:00",
}

// parseTime reads a time and reports whether it has whole seconds only.
func parseTime(s string) (t time.Time, seconds bool, err error) {
	for _, layout := range layouts {
		if t, err := time.ParseInLocation(layout, s, time.UTC); err == nil {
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
