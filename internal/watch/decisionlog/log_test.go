package decisionlog_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	_ "github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/internal/watch/decisionlog"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/tap"
)

const shop = `domain: shop
policies:
  - {name: per-user, match: {path: /pay}, key: [user, api_key], limits: [{name: hourly, algorithm: fixed_window, rate: 1/h}]}
  - {name: trial, match: {path: /try}, mode: shadow, key: [user], limits: [{algorithm: fixed_window, rate: 1/h}, {algorithm: fixed_window, rate: 1/m}]}
`

// A setClock stands still until it is set.
type setClock struct{ atomic.Int64 }

func (c *setClock) Now() int64 { return c.Load() }

// A rig is a limiter with a decision log.
type rig struct {
	*decisionlog.Log
	t       *testing.T
	path    string
	clock   setClock
	metrics *prometheus.Registry
	limiter *limiter.Limiter
	batch   limiter.Batch
}

func open(t *testing.T, change func(*decisionlog.Config)) *rig {
	t.Helper()
	r := &rig{t: t, metrics: prometheus.NewRegistry()}
	r.clock.Store(1_800_000_000e9)
	cfg := decisionlog.Config{
		Path: filepath.Join(t.TempDir(), "decisions.jsonl"), Rate: 1e6, Memory: 8 << 20, NodeID: "a",
		Clock: &r.clock, Metrics: r.metrics, Logger: slog.New(slog.DiscardHandler),
	}
	change(&cfg)
	doc, err := document.Parse("shop.yaml", []byte(shop))
	must(t, err)
	policies, _, err := policy.Compile(nil, []*document.Document{doc}, 7, policy.Secret{1})
	must(t, err)
	r.Log, err = decisionlog.Open(cfg)
	must(t, err)
	t.Cleanup(r.Close)
	names := label.New(label.Config{Attributes: []string{"user", "path"}, Secrets: []string{"api_key"}})
	r.path, r.limiter = cfg.Path, limiter.New(limiter.Config{
		Policies: func() *policy.Snapshot { return policies }, Decider: chargetest.New(1 << 24), Clock: &r.clock,
		Observer: tap.New(1, names, r.Log), // the log must not go by the tap's sample
	})
	return r
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// check makes n checks in one batch.
func (r *rig) check(n int, user, path string) {
	r.batch.Reset()
	attributes := []policy.Attribute{{Key: "user", Value: user}, {Key: "path", Value: path}, {Key: "api_key", Value: "hunter2"}}
	for range n {
		r.batch.Requests = append(r.batch.Requests, limiter.Request{Domain: "shop", Attributes: attributes})
	}
	r.limiter.Check(r.t.Context(), &r.batch)
}

func (r *rig) dropped() int {
	families, err := r.metrics.Gather()
	must(r.t, err)
	return int(families[0].GetMetric()[0].GetCounter().GetValue())
}

type entry struct {
	Kind, Event, Name, Stage, Actor, Reason string
	Allowed                                 bool
	Dropped                                 int
	Key                                     map[string]string
}

func read(t *testing.T, path string) (text string, entries []entry) {
	t.Helper()
	b, _ := os.ReadFile(path) // a file that is not there yet has no lines
	for line := range strings.Lines(string(b)) {
		var e entry
		if err := json.Unmarshal([]byte(line), &e); err != nil && strings.HasSuffix(line, "\n") {
			t.Fatalf("%q: %v", line, err)
		}
		entries = append(entries, e)
	}
	return string(b), entries
}

func TestLinesOfDenialsAndShadows(t *testing.T) { synctest.Test(t, testLinesOfDenialsAndShadows) }

func testLinesOfDenialsAndShadows(t *testing.T) {
	r := open(t, func(*decisionlog.Config) {})
	r.check(2, "7", "/pay")
	r.check(2, "7", "/try")
	r.batch.Reset()
	r.batch.Requests = append(r.batch.Requests, limiter.Request{Domain: "not a name"}, limiter.Request{
		Domain: "shop", Peek: true, Attributes: []policy.Attribute{{Key: "user", Value: "7"}, {Key: "path", Value: "/try"}},
	})
	r.limiter.Check(t.Context(), &r.batch)
	r.Close()
	got, entries := read(t, r.path)
	if len(entries) == 0 {
		t.Fatal("no lines")
	}
	head := `{"time":"2027-01-15T08:00:00Z","node":"a","kind":"check","domain":"shop",`
	want := head + `"allowed":false,"mode":"enforce","reason":"limited","policy":"per-user","limit_name":"hourly",` +
		`"key":{"api_key":"` + entries[0].Key["api_key"] + `","user":"7"},"hits":1,"limit":1,"remaining":0,"retry_after":3600,` +
		`"policy_version":7,"attributes":{"user":"7","path":"/pay"}}` + "\n" +
		head + `"allowed":true,"mode":"shadow","reason":"limited","policy":"trial","limit_name":"1",` +
		`"key":{"user":"7"},"hits":1,"limit":1,"remaining":0,"retry_after":3600,` +
		`"policy_version":7,"attributes":{"user":"7","path":"/try"}}` + "\n"
	if got != want || strings.Contains(got, "hunter2") {
		t.Errorf("got\n%swant, and without the secret\n%s", got, want)
	}
	if info, err := os.Stat(r.path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file is %v, %v; want mode 0600", info, err)
	}
}

func TestKeysStayText(t *testing.T) { synctest.Test(t, testKeysStayText) }

func testKeysStayText(t *testing.T) {
	r := open(t, func(*decisionlog.Config) {})
	const user = "\"}\\\n\x1b[2J\x7f\u009b\u202e\U000e0001é😀"
	r.check(2, user, "/pay")
	r.Close()
	text, entries := read(t, r.path)
	if len(entries) != 1 || entries[0].Key["user"] != user || strings.ContainsAny(text, "\x1b\x7f\u009b\u202e\U000e0001") {
		t.Errorf("got %q, want one line with %q in escapes", text, user)
	}
}

func TestAShareOfAllowedChecks(t *testing.T) { synctest.Test(t, testAShareOfAllowedChecks) }

func testAShareOfAllowedChecks(t *testing.T) {
	r := open(t, func(c *decisionlog.Config) { c.Allowed = 0.25 })
	r.check(4000, "7", "/free")
	r.Close()
	if _, entries := read(t, r.path); len(entries) < 800 || len(entries) > 1200 || !entries[0].Allowed { // 7 standard deviations
		t.Errorf("%d lines, want about 1000 of allowed checks", len(entries))
	}
}

func TestLinesBeyondTheRateAreCounted(t *testing.T) {
	synctest.Test(t, testLinesBeyondTheRateAreCounted)
}

func testLinesBeyondTheRateAreCounted(t *testing.T) {
	r := open(t, func(c *decisionlog.Config) { c.Rate = 10 })
	r.check(101, "7", "/pay")
	r.Note(decisionlog.Event{Kind: "emergency"})
	r.clock.Add(1e9)
	r.check(5, "7", "/pay")
	r.Close()
	got := map[string]int{}
	_, entries := read(t, r.path)
	for _, e := range entries {
		got[e.Kind] += max(e.Dropped, 1)
	}
	if want := "map[check:15 dropped:90 emergency:1]"; fmt.Sprint(got) != want || r.dropped() != 90 {
		t.Errorf("got %v and a counter of %d, want %s", got, r.dropped(), want)
	}
}

func TestAMovedFileIsOpenedAgain(t *testing.T) { synctest.Test(t, testAMovedFileIsOpenedAgain) }

func testAMovedFileIsOpenedAgain(t *testing.T) {
	r := open(t, func(*decisionlog.Config) {})
	r.check(2, "before", "/pay")
	poll.Eventually(t, "the first line", func() error {
		if _, entries := read(t, r.path); len(entries) == 0 {
			return os.ErrNotExist
		}
		return os.Rename(r.path, r.path+".1")
	})
	must(t, os.WriteFile(r.path, []byte("{}\n"), 0o600))
	r.check(2, "after", "/pay")
	r.Close()
	if text, entries := read(t, r.path); len(entries) != 2 || entries[1].Key["user"] != "after" {
		t.Errorf("the new file has %q, want the later line appended", text)
	}
}

func TestAPipeThatHangsHoldsUpNothing(t *testing.T) {
	t.Parallel()
	const memory = 64 << 10
	pipe := filepath.Join(t.TempDir(), "pipe")
	must(t, syscall.Mkfifo(pipe, 0o600))
	reader, err := os.OpenFile(pipe, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	must(t, err)
	defer func() { _ = reader.Close() }()
	r := open(t, func(c *decisionlog.Config) { c.Path, c.Memory = pipe, memory })
	for range 100 {
		r.check(50, "7", "/pay")
	}
	if r.Bytes() == 0 || r.Bytes() > memory || r.dropped() == 0 {
		t.Errorf("%d bytes held and %d lines dropped, want at most %d and some", r.Bytes(), r.dropped(), memory)
	}
	r.Close()
}

func TestAFullDiskIsCounted(t *testing.T) {
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skipf("no device that is always full here: %v", err)
	}
	synctest.Test(t, func(t *testing.T) {
		r := open(t, func(c *decisionlog.Config) { c.Path = "/dev/full" })
		r.check(11, "7", "/pay")
		r.Close()
		if got := r.dropped(); got != 10 {
			t.Errorf("%d lines dropped, want 10", got)
		}
	})
}

func TestAClosedStandardOutputEndsNoProcess(t *testing.T) {
	const child = "DECISION_LOG_CHILD"
	if os.Getenv(child) != "" {
		bubble.Run(t, func(t *testing.T) { // unlike synctest.Test, it allows the use of os/signal
			r := open(t, func(c *decisionlog.Config) { c.Path = "-" })
			r.check(11, "7", "/pay")
			r.Close()
			os.Exit(r.dropped())
		})
		return
	}
	reader, writer, err := os.Pipe()
	must(t, err)
	must(t, reader.Close())
	defer func() { _ = writer.Close() }()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env, cmd.Stdout = append(os.Environ(), child+"=1", "TMPDIR="+t.TempDir()), writer
	if err := cmd.Run(); cmd.ProcessState.ExitCode() != 10 {
		t.Errorf("the process ended with %v, want the count of 10 dropped lines", err)
	}
}

func TestChecksAllocateNothing(t *testing.T) {
	if info, _ := debug.ReadBuildInfo(); slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("pools drop their items under the race detector")
	}
	for _, rate := range []int{1, 1e6} { // lines are dropped, and written
		r := open(t, func(c *decisionlog.Config) { c.Path, c.Rate = os.DevNull, rate })
		r.check(10, "é\n", "/pay")
		if n := testing.AllocsPerRun(200, func() { r.limiter.Check(t.Context(), &r.batch) }); n != 0 {
			t.Errorf("rate %d: %v allocations for 10 denials, want 0", rate, n)
		}
	}
}
