package accesslog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/internal/test/reallog"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

const goodLine = `::1 - - [17/May/2015:10:05:03 +0000] "GET / HTTP/1.1" 200 1`

func TestReaderSkipsWhatIsMalformed(t *testing.T) {
	text := goodLine + "\r\n \t\n" + "broken\n" + strings.Repeat("x", 2*maxLine) + "\n" + goodLine + "\n" + goodLine + "\r" + goodLine + "\n" + goodLine[:40] + "\xff"
	r := NewReader(strings.NewReader(text), Format{})
	recs, err := All(r)
	if err != nil {
		t.Fatal(err)
	}
	if len(recs) != 2 || recs[0].Line != 1 || recs[1].Line != 5 {
		t.Errorf("records %+v, want those of lines 1 and 5", recs)
	}
	if r.line != 7 || r.Malformed() != 4 {
		t.Errorf("%d lines, %d malformed; want 7 and 4", r.line, r.Malformed())
	}
	var got []string
	for _, p := range r.Problems() {
		got = append(got, p.String())
	}
	want := []string{"line 3: time: no [ that opens it", "line 4: longer than 65536 bytes",
		`line 6: line ends are carriage returns alone: replace each by a line feed, as tr '\r' '\n' does`, "line 7: request: no quote that closes it: the line was cut off"}
	if !slices.Equal(got, want) {
		t.Errorf("problems %q\nwant %q", got, want)
	}
}

func TestReaderNamesJSONOfSeveralLines(t *testing.T) {
	for _, text := range []string{"[\n  {\n", `[{"time": 1, "path": "/"}]`, "{\n  \"time\": 1\n}\n"} {
		r := NewReader(strings.NewReader(text), Format{})
		if _, err := All(r); err != nil || !strings.Contains(r.Problems()[0].Reason, "one object a line") {
			t.Errorf("%q: %v, %v", text, err, r.Problems())
		}
	}
}

func TestReaderKeepsFewProblems(t *testing.T) {
	r := NewReader(strings.NewReader(strings.Repeat("broken\n", 3*MaxProblems)), Format{})
	if _, err := All(r); err != nil {
		t.Fatal(err)
	}
	if r.Malformed() != 3*MaxProblems || len(r.Problems()) != MaxProblems {
		t.Errorf("%d malformed, %d kept; want %d and %d", r.Malformed(), len(r.Problems()), 3*MaxProblems, MaxProblems)
	}
}

func TestReaderReportsWhatItsTextReports(t *testing.T) {
	cause := errors.New("cable pulled")
	r := NewReader(io.MultiReader(strings.NewReader(goodLine+"\n"), iotest.ErrReader(cause)), Format{})
	recs, err := All(r)
	if !errors.Is(err, cause) || !strings.Contains(err.Error(), "line 2") || len(recs) != 1 {
		t.Errorf("records %d, error %v; want 1 and %v at line 2", len(recs), err, cause)
	}
}

// list is records as a Source.
type list []Record

func (l *list) Next() (Record, error) {
	if len(*l) == 0 {
		return Record{}, io.EOF
	}
	first := (*l)[0]
	*l = (*l)[1:]
	return first, nil
}

func TestMergerSortsStably(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		logs := rapid.SliceOfN(rapid.SliceOf(rapid.Int64Range(0, 20_000)), 1, 4).Draw(t, "seconds of logs")
		var all []Record
		var sources []Source
		for i, seconds := range logs {
			var log list
			for j, s := range seconds {
				log = append(log, Record{Time: time.Unix(s, 0), Line: 100_000*i + j})
			}
			// Records are at most an hour older than the first of their log.
			log = slices.DeleteFunc(log, func(r Record) bool { return r.Time.Add(time.Hour).Before(log[0].Time) })
			all = append(all, log...)
			sources = append(sources, &log)
		}
		slices.SortStableFunc(all, func(a, b Record) int { return a.Time.Compare(b.Time) })
		m := NewMerger(len(all), sources...)
		got, err := All(m)
		if err != nil {
			t.Fatal(err)
		}
		if late, _ := m.Late(); !reflect.DeepEqual(got, all) || late != 0 {
			t.Fatalf("got %v, %d late\nwant %v", got, late, all)
		}
	})
}

func TestMergerIsBounded(t *testing.T) {
	for _, tt := range []struct {
		in, want []int64 // seconds
		late     int
	}{
		{[]int64{3, 4, 1, 5}, []int64{1, 3, 4, 5}, 0}, // two lines late
		{[]int64{3, 4, 5, 1}, []int64{3, 4, 5}, 1},    // three
	} {
		var recs list
		for _, s := range tt.in {
			recs = append(recs, Record{Time: time.Unix(s, 0)})
		}
		m := NewMerger(2, &recs)
		got, err := All(m)
		if err != nil {
			t.Fatal(err)
		}
		var order []int64
		for _, r := range got {
			order = append(order, r.Time.Unix())
		}
		if late, first := m.Late(); !slices.Equal(order, tt.want) || late != tt.late || late > 0 && first.Time.Unix() != 1 {
			t.Errorf("%v by a window of 2: %v, %d late, first %v; want %v, %d late", tt.in, order, late, first.Time, tt.want, tt.late)
		}
	}
}

func TestMergerReportsErrors(t *testing.T) {
	cause := errors.New("cable pulled")
	for _, text := range []string{"", goodLine + "\n"} {
		broken := NewReader(io.MultiReader(strings.NewReader(text), iotest.ErrReader(cause)), Format{})
		if _, err := All(NewMerger(10, &list{{Line: 1}}, broken)); !errors.Is(err, cause) {
			t.Errorf("after %q: error %v, want %v", text, err, cause)
		}
	}
}

func TestSpreader(t *testing.T) {
	second := func(n int64) Record { return Record{Time: time.Unix(n, 0), Seconds: true} }
	exact := Record{Time: time.Unix(2, 5e8)}
	got, err := All(NewSpreader(&list{second(1), second(1), second(1), second(1), second(2), exact, exact, second(3), second(3)}))
	if err != nil {
		t.Fatal(err)
	}
	var ms []int64
	for _, r := range got {
		ms = append(ms, r.Time.UnixMilli())
	}
	if want := []int64{1000, 1250, 1500, 1750, 2000, 2500, 2500, 3000, 3500}; !slices.Equal(ms, want) {
		t.Errorf("got %v, want %v", ms, want)
	}
}

// More records of one second than are held at a time are spread too, in order.
func TestSpreaderIsBounded(t *testing.T) {
	log := slices.Repeat(list{{Time: time.Unix(1, 0), Seconds: true}}, 2*Window+10)
	log = append(log, Record{Time: time.Unix(2, 0), Seconds: true})
	got, err := All(NewSpreader(&log))
	if err != nil || len(got) != 2*Window+11 {
		t.Fatalf("%d records, error %v", len(got), err)
	}
	if !slices.IsSortedFunc(got, func(a, b Record) int { return a.Time.Compare(b.Time) }) {
		t.Error("not in order")
	}
	if last := got[2*Window+9].Time; last.Unix() != 1 || got[2*Window+10].Time.UnixNano() != 2e9 {
		t.Errorf("the last of a second is at %v, the next at %v", last, got[2*Window+10].Time)
	}
}

func TestGeneratorIsDeterministic(t *testing.T) {
	text := func(seed uint64) string {
		var b bytes.Buffer
		if _, err := NewGenerator(2000, seed).WriteTo(&b); err != nil {
			t.Fatal(err)
		}
		return b.String()
	}
	one := text(1)
	if one != text(1) {
		t.Error("two logs of one seed differ")
	}
	if one == text(2) {
		t.Error("logs of two seeds are equal")
	}
	r := NewReader(strings.NewReader(one), Format{})
	read, err := All(r)
	if err != nil || r.Malformed() != 0 {
		t.Fatalf("read back: %v, %d malformed: %v", err, r.Malformed(), r.Problems())
	}
	made, err := All(NewGenerator(2000, 1))
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(read, made) {
		t.Error("the written and the generated records differ")
	}
}

// The busiest client of a Zipf-like distribution is far above the average, and the tail is long.
func TestGeneratorIsSkewed(t *testing.T) {
	const n = 20_000
	recs, err := All(NewGenerator(n, 7))
	if err != nil {
		t.Fatal(err)
	}
	clients := map[string]int{}
	disordered := false
	for i, r := range recs {
		clients[r.Request.Client.String()]++
		disordered = disordered || i > 0 && r.Time.Before(recs[i-1].Time)
	}
	busiest := 0
	for _, c := range clients {
		busiest = max(busiest, c)
	}
	if busiest < n/50 || len(clients) < n/40 {
		t.Errorf("%d clients, the busiest with %d of %d requests: not skewed", len(clients), busiest, n)
	}
	if !disordered {
		t.Error("all lines are in order of time, unlike those of a real server")
	}
}

func TestWriteToReportsAFullDisk(t *testing.T) {
	full := errors.New("disk full")
	if _, err := NewGenerator(10, 1).WriteTo(writerFunc(func([]byte) (int, error) { return 0, full })); !errors.Is(err, full) {
		t.Errorf("error %v, want %v", err, full)
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// The file holds 10,000 lines of a real site. The user agent of line 8899 was cut off.
func TestRealLog(t *testing.T) {
	r := NewReader(reallog.Open(t), Format{})
	m := NewMerger(Window, r)
	recs, err := All(m)
	if err != nil {
		t.Fatal(err)
	}
	if late, _ := m.Late(); len(recs) != 10_000 || r.line != 10_000 || r.Malformed() != 0 || r.Flawed() != 1 || late != 0 {
		t.Errorf("%d records of %d lines, %d malformed, %d flawed, %d late; want 10000 of 10000, 0, 1, 0", len(recs), r.line, r.Malformed(), r.Flawed(), late)
	}
	if got := fmt.Sprint(r.Problems()[0]); got != "line 8899: user agent: no quote that closes it: the line was cut off" {
		t.Errorf("problem %q", got)
	}
	if !slices.IsSortedFunc(recs, func(a, b Record) int { return a.Time.Compare(b.Time) }) {
		t.Error("not in order of time")
	}
	for _, rec := range recs {
		attrs := maps.Collect(rec.Attributes())
		for _, name := range []string{"client_ip", "method", "path", "status"} {
			if attrs[name] == "" {
				t.Fatalf("line %d has no %s: %v", rec.Line, name, attrs)
			}
		}
	}
}

func TestReaderReadsUTF16(t *testing.T) {
	text := "\xff\xfe" + strings.Join(strings.Split(goodLine+"\r\n"+goodLine, ""), "\x00") + "\x00"
	r := NewReader(strings.NewReader(text), Format{})
	if recs, err := All(r); err != nil || len(recs) != 2 || r.Malformed() != 0 {
		t.Errorf("got %d records, the problems %v and error %v; want 2 records", len(recs), r.Problems(), err)
	}
}
