package attacklog

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/simulate/accesslog"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

var small = Options{Rate: 0.5, Length: 3 * time.Hour}

func TestGenerateHasEverything(t *testing.T) {
	for seed := range uint64(3) {
		log := Generate(seed, small)
		lines := checkAttacks(t, log)
		for _, label := range append(LookAlikes(), Ordinary) {
			if lines[label] == 0 {
				t.Errorf("%s has no line of %s", log.Name, label)
			}
		}
	}
}

func TestGenerateFollowsTheSeed(t *testing.T) {
	log := Generate(1, small)
	if again := Generate(1, small); !slices.Equal(log.Lines, again.Lines) || !slices.Equal(log.Attacks, again.Attacks) {
		t.Error("the same seed made two different logs")
	}
	if slices.Equal(log.Lines, Generate(2, small).Lines) {
		t.Error("two seeds made the same log")
	}
	calm := small
	calm.Calm = true
	if !slices.Equal(Generate(1, calm).Lines, slices.DeleteFunc(log.Lines, isAttack)) {
		t.Error("the calm log is not the log without its attacks")
	}
}

func TestTextIsReadBack(t *testing.T) {
	log := Generate(1, small)
	var text bytes.Buffer
	if err := log.WriteText(&text); err != nil {
		t.Fatal(err)
	}
	records, err := accesslog.All(accesslog.NewReader(&text, accesslog.Format{}))
	if err != nil || len(records) != len(log.Lines) {
		t.Fatalf("read %d records, %v; want %d", len(records), err, len(log.Lines))
	}
	for i, want := range log.Lines {
		got := lineOf(&records[i])
		if got.Label = want.Label; got != want {
			t.Fatalf("line %d = %+v, want %+v", i+1, got, want)
		}
	}
}

func TestLayKeepsTheLog(t *testing.T) {
	var lines []Line
	for h := range int64(20) {
		c := Client{Agent: "curl/7.0"}
		lines = append(lines, Line{At: 1e9 - h*3600, Client: c, Request: get("/" + strconv.FormatInt(h, 10)), Label: Ordinary})
	}
	log := Lay(1, lines)
	checkAttacks(t, log)
	slices.Reverse(lines)
	if got := slices.DeleteFunc(log.Lines, isAttack); !slices.Equal(got, lines) {
		t.Errorf("without the attacks the log is %v, want %v", got, lines)
	}
}

// checkAttacks checks that a log is in order and has every kind of attack. It returns the lines of each label.
func checkAttacks(t *testing.T, log *Log) map[Label]int {
	t.Helper()
	if !slices.IsSortedFunc(log.Lines, func(a, b Line) int { return cmp.Compare(a.At, b.At) }) {
		t.Errorf("%s is not in the order of time", log.Name)
	}
	lines := map[Label]int{}
	for i := range log.Lines {
		lines[log.Lines[i].Label]++
	}
	for _, a := range log.Attacks {
		if lines[a.Label] != a.Lines || a.Lines < 50 {
			t.Errorf("%s has %d lines of %s, want as many, and at least 50", log.Name, lines[a.Label], a)
		}
	}
	for _, kind := range detect.Kinds() {
		if !slices.ContainsFunc(log.Attacks, func(a Attack) bool { return a.Kind == kind }) {
			t.Errorf("%s has no %s", log.Name, kind)
		}
	}
	return lines
}

func isAttack(l Line) bool { return strings.HasPrefix(string(l.Label), "attack") }

func lineOf(r *accesslog.Record) Line {
	path, query, _ := strings.Cut(r.Request.Target, "?")
	status, _ := strconv.Atoi(r.Status) // 0 if the line has none
	return Line{
		At:      r.Time.Unix(),
		Client:  Client{Addr: r.Request.Client, User: strings.TrimPrefix(strings.Fields(r.Text)[2], "-"), Agent: r.UserAgent},
		Request: Request{Method: r.Request.Method, Path: path, Query: query, Referer: r.Referer, Status: status},
		Label:   Ordinary,
	}
}
