//go:build slow

package attacklog

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/simulate/accesslog"
	"github.com/weir-io/weir/internal/test/reallog"
)

var (
	seeds    = flag.String("seeds", "", "run the detector on these seeds, as 1-20 or 3,7; from 2000 they are held out")
	dump     = flag.String("dump", "", "write the logs, their labels and their attacks to this folder")
	noStatus = flag.Bool("nostatus", false, "hide the status from the detector, as most live checks do")
	calm     = flag.Bool("calm", false, "leave the attacks out of the generated logs")
)

// slowest is the longest median time to detect.
var slowest = map[string]time.Duration{
	string(detect.Flood):            30 * time.Second,
	string(detect.DistributedFlood): 3 * time.Minute, // it is a remark until its clients have had time to go on
	StuffingFromOne:                 3 * time.Minute,
	StuffingFromMany:                10 * time.Minute,
	string(detect.SlowDrip):         45 * time.Minute,
}

func TestAccuracyOnGeneratedLogs(t *testing.T) {
	wantAccuracy(t, "seed-", func(seed uint64) *Log { return Generate(seed, Options{Calm: *calm}) })
}

func TestAccuracyOnAPILogs(t *testing.T) { wantAccuracy(t, "api-", GenerateAPI) }

func wantAccuracy(t *testing.T, name string, generate func(seed uint64) *Log) {
	t.Helper()
	t.Parallel()
	var r Report
	for _, seed := range chosenSeeds(t, "1-3") {
		log := generate(seed)
		write(t, log, fmt.Sprint(name, seed))
		r.Add(log.Judge(incidentsOf(log)))
	}
	t.Log("\n" + r.String())
	if r.Precision() < 0.95 || r.Recall(true) < 0.9 || r.Recall(false) < 0.9 {
		t.Error("want a precision of at least 0.95, and both recalls at least 0.9")
	}
	if got, _ := r.MedianListed(string(detect.DistributedFlood)); got > 30*time.Second {
		t.Errorf("the median time to list a distributed flood is %s, want at most 30s", got)
	}
	for group, want := range slowest {
		if got, _ := r.Median(group); got > want {
			t.Errorf("the median time to detect %s is %s, want at most %s", group, got, want)
		}
	}
}

func TestAccuracyOnRealLog(t *testing.T) {
	log := &Log{Name: "real log", Lines: inOrder(realLines(t))}
	r := log.Judge(incidentsOf(log))
	t.Log("\n" + r.String())
	if len(r.Alarms) > 2 {
		t.Errorf("%d alarms, want at most 2", len(r.Alarms))
	}
}

// The real log may raise two alarms by itself, which count as wrong in every run.
func TestAccuracyOnRealLogWithAttacks(t *testing.T) {
	var r Report
	chosen, lines := chosenSeeds(t, "1-3"), realLines(t)
	for _, seed := range chosen {
		log := Lay(seed, lines)
		write(t, log, fmt.Sprint("real-", seed))
		r.Add(log.Judge(incidentsOf(log)))
	}
	t.Log("\n" + r.String())
	recall := min(r.Recall(true), r.Recall(false))
	if most := 2*len(chosen) + len(r.Alarms)/20; recall < 0.9 || r.Wrong() > most {
		t.Errorf("recall %.3f with %d wrong alarms, want at least 0.9 with at most %d", recall, r.Wrong(), most)
	}
}

// incidentsOf runs a detector over a log until all incidents have ended, and returns the last version of each incident
// as a remark and as an alarm. So an alarm counts even if it became a remark later.
func incidentsOf(log *Log) []detect.Incident {
	d := detect.New(detect.Config{Domain: "shop"})
	latest := map[string]detect.Incident{}
	next := log.Lines[0].Time().Truncate(detect.Round).Add(detect.Round)
	stepTo := func(now time.Time) {
		for ; !next.After(now); next = next.Add(detect.Round) {
			for _, in := range d.Step(next) {
				latest[fmt.Sprint(in.ID, in.Severity == detect.Info)] = in
			}
		}
	}
	for i := range log.Lines {
		stepTo(log.Lines[i].Time())
		e := log.Lines[i].Event()
		if *noStatus {
			e.Status = 0
		}
		d.Add(&e)
	}
	stepTo(next.Add(35 * time.Minute))
	return slices.Collect(maps.Values(latest))
}

// chosenSeeds returns those of -seeds, or else the usual ones.
func chosenSeeds(t *testing.T, usual string) (chosen []uint64) {
	t.Helper()
	for part := range strings.SplitSeq(cmp.Or(*seeds, usual), ",") {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, err1 := strconv.ParseUint(from, 10, 16)
		last, err2 := strconv.ParseUint(to, 10, 16)
		if err1 != nil || err2 != nil || first > last {
			t.Fatalf("-seeds: %q is not a seed below 65536 or a range such as 1-20", part)
		}
		for seed := first; seed <= last; seed++ {
			chosen = append(chosen, seed)
		}
	}
	return chosen
}

func realLines(t *testing.T) []Line {
	t.Helper()
	records, err := accesslog.All(accesslog.NewReader(reallog.Open(t), accesslog.Format{}))
	if err != nil {
		t.Fatal(err)
	}
	lines := make([]Line, len(records))
	for i := range records {
		lines[i] = lineOf(&records[i])
	}
	return lines
}

// write writes a log to the folder of -dump.
func write(t *testing.T, log *Log, name string) {
	t.Helper()
	if *dump == "" {
		return
	}
	var text, labels, attacks bytes.Buffer
	for _, a := range log.Attacks {
		fmt.Fprintln(&attacks, a)
	}
	name = filepath.Join(*dump, name)
	err := errors.Join(log.WriteText(&text), log.WriteLabels(&labels), os.MkdirAll(*dump, 0o755),
		os.WriteFile(name+".log", text.Bytes(), 0o644),
		os.WriteFile(name+".labels", labels.Bytes(), 0o644),
		os.WriteFile(name+".attacks", attacks.Bytes(), 0o644))
	if err != nil {
		t.Fatal(err)
	}
}
