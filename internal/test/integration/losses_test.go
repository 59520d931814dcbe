package integration

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const meteredClients = `domain: shop
policies:
  - {name: quota, key: [client], meter: true, limits: [{name: budget, algorithm: fixed_window, rate: 10000/month}]}
`

// startMetered starts nodes with meteredClients, at noon of 10 March 2027.
func startMetered(t *testing.T, nodes int, change func(*node.Config)) *seller {
	s := &seller{policySite: policySite{T: t}}
	s.skipTo("2027-03-10")
	s.cluster = nodetest.Start(t, nodes, func(c *node.Config) { c.Clock = s }, change)
	s.cluster.Apply(s.cluster.Nodes[0], meteredClients)
	return s
}

// useAll takes some hits for each of many clients, whose ids have a prefix.
func (s *seller) useAll(prefix string, clients int, hits uint32) {
	allowedOf(s.T, s.cluster.Nodes[0].Limiter, clients, func(i int) *weirv1.CheckRequest {
		in := apitest.Request("shop", "client", fmt.Sprint(prefix, i))
		in.Hits = hits
		return in
	})
}

func (s *seller) ledgerRows(period, by string) (rows []*weirv1.LedgerRow, _ error) {
	in := &weirv1.GetLedgerRequest{Domain: "shop", Period: period, By: by}
	for more := true; more; more = in.GetCursor() != "" {
		page, err := weirv1.NewWatchClient(s.cluster.Nodes[0].Conn).GetLedger(s.Context(), in)
		if err != nil {
			return nil, err
		}
		rows, in.Cursor = append(rows, page.GetRows()...), page.GetNextCursor()
	}
	return rows, nil
}

func safeMarkerOf(n *nodetest.Node) string { return filepath.Join(n.Config.DataDir, "state", "safe") }

// A node's machine crashes and is back two days later. Its loss ends at the crash, and the doctor names it until it is accepted.
func TestALossEndsAtTheCrash(t *testing.T) { bubble.Run(t, testALossEndsAtTheCrash) }

func testALossEndsAtTheCrash(t *testing.T) {
	s := startMetered(t, 3, func(*node.Config) {})
	first, killed := s.cluster.Nodes[0], s.cluster.Nodes[2]
	s.useAll("c", 30, 1)
	used := time.Now()
	// A replica reports a loss only if it has heard that the owner keeps a ledger.
	poll.Eventually(t, "the replicas", poll.True(func() bool {
		since := time.Since(used).Seconds()
		lag := gauge(t, killed.Config.Registry, "weir_replica_lag_seconds")
		return lag >= 0 && lag < since
	}))
	poll.Eventually(t, "the file of unsent hits", func() error {
		_, err := os.Stat(filepath.Join(killed.Config.DataDir, "state", "unsent"))
		return err
	})
	killed.Kill()
	crashed := time.Unix(0, s.Now()).UTC()
	if err := os.WriteFile(safeMarkerOf(killed), []byte("an earlier boot\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	watch := weirv1.NewWatchClient(first.Conn)
	doctorNames := func(want bool) {
		t.Helper()
		poll.Eventually(t, fmt.Sprint("the doctor to name a loss: ", want), poll.True(func() bool {
			found, err := weirv1.NewDoctorClient(first.Conn).Diagnose(t.Context(), &weirv1.DiagnoseRequest{})
			return err == nil && strings.Contains(found.String(), "WeirLedgerMarked") == want
		}))
	}
	doctorNames(true)
	poll.Eventually(t, "the acceptance", func() error {
		_, err := watch.AcceptLosses(t.Context(), &weirv1.AcceptLossesRequest{})
		return err
	})
	doctorNames(false)
	poll.Eventually(t, "a row of each client", poll.True(func() bool { // the crash may have taken the first hits
		s.useAll("c", 30, 1)
		rows, _ := s.ledgerRows("all", "day")
		return len(rows) == 30
	}))

	s.skipTo("2027-03-12")
	s.cluster.Restart(killed)
	poll.Eventually(t, "the marks", func() error {
		s.useAll("c", 30, 1)
		rows, err := s.ledgerRows("all", "day")
		if len(rows) != 60 {
			return fmt.Errorf("got %d rows, want 60: %w", len(rows), err)
		}
		for _, row := range rows {
			atTheCrash := slices.ContainsFunc(row.GetLosses(), func(l *weirv1.Loss) bool {
				return l.GetCause() == "crash" && l.GetFrom() < crashed.Format(time.RFC3339) && l.GetTo() < crashed.Add(10*time.Second).Format(time.RFC3339)
			})
			want := row.GetPeriod() == "2027-03-10"
			if atTheCrash != want || slices.Contains(row.GetMarks(), "lost") != want {
				return fmt.Errorf("got %v, want a loss at %v only on its day", row, crashed)
			}
		}
		return nil
	})
	listed, err := watch.ListLosses(t.Context(), &weirv1.ListLossesRequest{})
	if !slices.ContainsFunc(listed.GetLosses(), func(l *weirv1.Loss) bool { return l.GetCause() == "crash" && !l.GetAccepted() }) {
		t.Errorf("got %v, %v; want a crash that the earlier acceptance does not cover", listed, err)
	}
}

func TestACrashOfASafeNodeMarksOnlyItsOwnRows(t *testing.T) {
	bubble.Run(t, testACrashOfASafeNodeMarksOnlyItsOwnRows)
}

func testACrashOfASafeNodeMarksOnlyItsOwnRows(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has a boot id")
	}
	s := startMetered(t, 3, func(*node.Config) {})
	killed := s.cluster.Nodes[2]
	s.useAll("c", 90, 1)
	poll.Eventually(t, "the marker", poll.True(func() bool {
		bootID, _ := os.ReadFile(safeMarkerOf(killed))
		return len(bootID) > 0
	}))
	killed.Kill()
	s.cluster.Restart(killed)
	poll.Eventually(t, "the marks", func() error {
		rows, err := s.ledgerRows("all", "day")
		marked := 0
		for _, row := range rows {
			if slices.Contains(row.GetMarks(), "pending") {
				return fmt.Errorf("got %v, want a row that is not pending", row)
			}
			if slices.Contains(row.GetMarks(), "lost") {
				marked++
			}
		}
		if len(rows) != 90 || marked == 0 || marked > 55 {
			return errors.Join(err, fmt.Errorf("%d of %d rows are marked, want about 30 of 90", marked, len(rows)))
		}
		return nil
	})
}

// The local copies of an orderly stop say that they lack nothing, and must not pass for those of the next processes.
func TestACrashOfAllNodesIsMarkedBeforeTheirFirstCopies(t *testing.T) {
	bubble.Run(t, testACrashOfAllNodesIsMarkedBeforeTheirFirstCopies)
}

func testACrashOfAllNodesIsMarkedBeforeTheirFirstCopies(t *testing.T) {
	s := startMetered(t, 2, func(c *node.Config) { c.SnapshotInterval = time.Minute })
	startAll := func() {
		for _, n := range slices.Clone(s.cluster.Nodes) {
			s.cluster.StartAgain(n)
		}
		s.cluster.Nodes = s.cluster.Running()
		s.cluster.WaitReady()
	}
	s.useAll("c", 30, 1)
	var stopping sync.WaitGroup
	for _, n := range s.cluster.Nodes {
		stopping.Go(func() { s.cluster.Leave(n) })
	}
	stopping.Wait()
	startAll()
	time.Sleep(6 * time.Second) // in which a marker must not appear
	s.useAll("c", 30, 1)
	for _, n := range s.cluster.Nodes {
		s.cluster.Kill(n)
	}
	startAll()
	poll.Eventually(t, "the marks", func() error {
		rows, err := s.ledgerRows("all", "day")
		wrong := slices.IndexFunc(rows, func(r *weirv1.LedgerRow) bool { return r.GetUsed() != 2 && r.GetMark() != "lost" })
		if len(rows) != 30 || wrong >= 0 {
			return errors.Join(err, fmt.Errorf("of %d rows, number %d lacks hits and is not marked lost", len(rows), wrong))
		}
		return nil
	})
}

// Customers find no memory on one day, and have rows from the next day on. Their totals over both days are marked.
func TestATotalIsMarkedForADayWithoutMemory(t *testing.T) {
	bubble.Run(t, testATotalIsMarkedForADayWithoutMemory)
}

func testATotalIsMarkedForADayWithoutMemory(t *testing.T) {
	s := startMetered(t, 1, func(c *node.Config) { c.BucketMemory = 4 << 20 })
	s.useAll("known-", 40, 900)
	for batch := range 20 {
		s.useAll(fmt.Sprint("invented-", batch, "-"), 1000, 1)
	}
	s.useAll("new-", 40, 900)
	purge := &weirv1.PurgeLedgerRequest{Domain: "shop", UsedAtMost: new(int64(1))}
	if _, err := weirv1.NewWatchClient(s.cluster.Nodes[0].Conn).PurgeLedger(t.Context(), purge); err != nil {
		t.Fatal(err)
	}
	s.skipTo("2027-04-01") // the buckets of the invented keys expire
	poll.Eventually(t, "free memory", poll.True(func() bool {
		return allowedOf(t, s.cluster.Nodes[0].Limiter, 500, func(i int) *weirv1.CheckRequest {
			return apitest.Request("shop", "client", fmt.Sprint("probe-", i))
		}) == 500
	}))
	s.useAll("known-", 40, 100)
	s.useAll("new-", 40, 100)
	rows, err := s.ledgerRows("2027-03-10..2027-04-01", "total")
	if err != nil {
		t.Fatal(err)
	}
	short := 0
	for _, row := range rows {
		marked := len(row.GetLosses()) > 0 && row.GetLosses()[0].GetCause() == "memory" && row.GetMark() == "lost"
		switch kind, _, _ := strings.Cut(row.GetClientId(), "-"); {
		case kind == "known" && (row.GetUsed() != 1000 || row.GetMark() != ""):
			t.Errorf("a key that had rows before has %v, want 1000 without a mark", row)
		case kind == "new" && row.GetUsed() != 1000 && !marked:
			t.Errorf("got %v, want 1000 or a loss for lack of memory", row)
		case kind == "new" && row.GetUsed() != 1000:
			short++
		}
	}
	if short == 0 {
		t.Error("no total lacks hits, so memory was not full")
	}
}

func TestTheDayOfARenameKeepsItsNameAfterTheNextOne(t *testing.T) {
	bubble.Run(t, testTheDayOfARenameKeepsItsNameAfterTheNextOne)
}

func testTheDayOfARenameKeepsItsNameAfterTheNextOne(t *testing.T) {
	s := startMetered(t, 1, func(*node.Config) {})
	var want []string
	for day, name := range []string{"a", "b", "c", "d", "e", "f"} {
		s.skipTo(fmt.Sprint("2027-03-", 10+day))
		s.useAll("c", 1, 1)
		s.cluster.Apply(s.cluster.Nodes[0], strings.Replace(meteredClients, "name: quota", "id: quota, name: "+name, 1))
		s.useAll("c", 1, 1)
		want = append(want, name)
	}
	rows, err := s.ledgerRows("all", "day")
	var got []string
	for _, row := range rows {
		got = append(got, row.GetPolicy())
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the days have the policies %q, %v; want %q", got, err, want)
	}
}

func TestAMeterWithoutADataDirectoryGetsAWarning(t *testing.T) {
	bubble.Run(t, testAMeterWithoutADataDirectoryGetsAWarning)
}

func testAMeterWithoutADataDirectoryGetsAWarning(t *testing.T) {
	c := nodetest.Start(t, 1, func(c *node.Config) { c.DataDir = "" })
	for text, want := range map[string]bool{meteredClients: true, strings.Replace(meteredClients, "meter: true, ", "", 1): false} {
		in := &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: text}}, DryRun: true}
		out, err := weirv1.NewAdminClient(c.Nodes[0].Conn).ApplyPolicies(t.Context(), in)
		if got := strings.Contains(strings.Join(out.GetWarnings(), " "), "--data-dir"); err != nil || got != want {
			t.Errorf("%s: got %v, %v; want a warning: %t", text, out.GetWarnings(), err, want)
		}
	}
}
