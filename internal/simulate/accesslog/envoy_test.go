package accesslog_test

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/simulate/accesslog"
)

func TestEnvoyLines(t *testing.T) {
	const (
		begin = `[2027-02-01T08:00:00.250Z] "GET /a HTTP/2" `
		end   = ` "curl/8" "id" "shop.test" "10.1.1.1:80"`
		envoy = begin + `200 - 0 9 2 - "198.51.100.1, 203.0.113.7"` + end
	)
	for _, line := range []string{
		envoy,
		"\ufeff# saved\r\n" + envoy + "\r\n",
		"2027-02-01T08:00:01Z stdout F " + envoy,
		`{"log":` + strconv.Quote(envoy+"\n") + `,"stream":"stdout","time":"2027-02-01T08:00:01Z"}`,
		begin + `200 UF,URX via_upstream - "a reason" 0 9 2 1 "-"` + end + ` out|80||a - 10.1.1.2:80 203.0.113.7:4000 - r`,
		begin + `200 - "-" "-" 0 9 2 1 "203.0.113.7"` + end + ` out|80||a - 10.1.1.2:80 10.1.1.3:4000 - r`,
		`{"start_time":"2027-02-01 08:00:00.250Z","method":"GET","path":"/a","authority":"shop.test",` +
			`"response_code":200,"user_agent":"curl/8","downstream_remote_address":"203.0.113.7:4000"}`,
	} {
		r := accesslog.NewReader(strings.NewReader(line), accesslog.Format{})
		rec, err := r.Next()
		got := rec.Time.Format("05.000")
		for name, value := range rec.Attributes() {
			got += " " + name + "=" + value
		}
		const want = "00.250 client_ip=203.0.113.7 method=GET path=/a host=shop.test status=200 user_agent=curl/8"
		if err != nil || got != want || len(r.Problems()) > 0 {
			t.Errorf("%s:\ngot  %s, %v, %v\nwant %s", line, got, err, r.Problems(), want)
		}
	}
}

// longLines is a source of records of one second that share one long line.
type longLines struct {
	text        string
	read, lines int
}

func (l *longLines) Next() (accesslog.Record, error) {
	if l.read == l.lines {
		return accesslog.Record{}, io.EOF
	}
	l.read++
	return accesslog.Record{Time: time.Unix(1e9, 0), Seconds: true, Text: l.text}, nil
}

func TestWindowIsBoundedInBytes(t *testing.T) {
	const size, most = 64_000, 1600 // so many lines fill the window
	for name, wrap := range map[string]func(accesslog.Source) accesslog.Source{
		"merger":   func(s accesslog.Source) accesslog.Source { return accesslog.NewMerger(accesslog.Window, s) },
		"spreader": func(s accesslog.Source) accesslog.Source { return accesslog.NewSpreader(s) },
	} {
		for _, lines := range []int{most + 10, 50 * most} {
			log := &longLines{text: fmt.Sprintf("%*s", size, ""), lines: lines}
			src := wrap(log)
			for given := range lines {
				if _, err := src.Next(); err != nil || log.read-given > most+2 {
					t.Fatalf("%s of %d lines: holds %d, %v, want at most %d", name, lines, log.read-given, err, most+2)
				}
			}
		}
	}
}
