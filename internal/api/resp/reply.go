package resp

import (
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/api/httpverdict"
	"github.com/weir-io/weir/internal/limiter"
)

// refusedWithoutLimit is the reply to a request that is refused before any limit is asked.
const refusedWithoutLimit = "*5\r\n:1\r\n:-1\r\n:-1\r\n:-1\r\n:0\r\n"

// appendVerdict appends the five numbers of redis-cell: 1 if the request is refused, else 0; the
// limit; what remains; seconds until the request would fit, -1 if it was admitted or never fits;
// seconds until the limit is whole again. Without a limit they are 0, -1, -1, -1 and 0.
func appendVerdict(b []byte, v *limiter.Verdict) []byte {
	if v.Err != nil && v.Err.BadCost { // refused: callers commonly let a request pass on an error
		return append(b, refusedWithoutLimit...)
	}
	if v.Err != nil {
		return appendError(b, v.Err.Error())
	}
	refused := int64(1)
	if v.Allowed {
		refused = 0
	}
	numbers := [...]int64{refused, -1, -1, -1, 0}
	if v.Deciding >= 0 {
		l := &v.Limits[v.Deciding]
		numbers[1], numbers[2], numbers[4] = l.Status.Limit, l.Remaining, httpverdict.Seconds(l.Reset)
		if !v.Allowed && l.RetryAfter >= 0 {
			numbers[3] = httpverdict.Seconds(l.RetryAfter)
		}
	}
	if v.BlockedFor > 0 {
		numbers[3] = httpverdict.Seconds(v.BlockedFor)
	}
	b = append(b, "*5\r\n"...)
	for _, n := range numbers {
		b = append(strconv.AppendInt(append(b, ':'), n, 10), "\r\n"...)
	}
	return b
}

var oneLine = strings.NewReplacer("\r", " ", "\n", " ")

// appendError appends an error, which is one line.
func appendError(b []byte, message string) []byte {
	return append(append(append(b, "-ERR "...), oneLine.Replace(message)...), "\r\n"...)
}

func appendBulk(b []byte, s string) []byte {
	b = append(strconv.AppendInt(append(b, '$'), int64(len(s)), 10), "\r\n"...)
	return append(append(b, s...), "\r\n"...)
}
