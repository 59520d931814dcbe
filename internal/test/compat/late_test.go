//go:build slow

package compat

import (
	"fmt"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/test/process"
)

// lateScene has the data directory n1 of a node that has played beforeLateReports, and has then stopped in order.
var lateScene = scene{name: "late"}

var beforeLateReports = []step{
	clients("set api partner --access allow"),
	reportLate("worker", 100, "job-1", "2030-12-15 11:59"),
	at("2030-12-17 12:00"),
	clients("set api partner --access none"),
	at("2030-12-18 12:00"),
}

// lateReports gets these amounts only from a node that has read the past exemption and the idempotency key.
var lateReports = []step{
	at("2030-12-20 12:00"),
	reportLate("worker", 100, "job-1", "2030-12-15 11:59"),
	left("worker", "chat", 4900),
	reportLate("partner", 700, "while-exempt", "2030-12-16 12:00"),
	reportLate("partner", 30, "afterwards", "2030-12-18 12:00"),
	left("partner", "chat", 4970),
	billedOverHTTP("current", "partner 2030-12-01..2030-12-31 30, worker 2030-12-01..2030-12-31 100"),
}

// reportLate reports credits that a client has spent at an earlier time.
func reportLate(client string, credits int, key, spentAt string) step {
	return step{name: "the late report " + key, want: "allowed: true", do: func(s *seller) string {
		report := buying(client, "chat", credits)
		s.awaitExact(report)
		report.IdempotencyKey, report.Age = key, s.now.Sub(storyTime(s.t, spentAt)).Seconds()
		return fmt.Sprint("allowed: ", s.check(report).GetAllowed())
	}}
}

// recordLateReports stores a node of a release that has a past exemption, and an idempotency key that is three days old.
// The release then plays lateReports itself, which shows that those amounts are its own.
func recordLateReports(t *testing.T, r release) {
	program := r.clockedNode(t)
	s := newSeller(t, r, program)
	s.play(beforeLateReports)
	process.Stop(syscall.SIGTERM, s.server)
	rec := recorder{s.server, recording{Time: s.now}}
	rec.pack(filepath.Dir(s.Dir), r.testdata(lateScene.name+".tar.gz"))
	lateScene.resume(t, r, r, program).play(lateReports)
}

func TestLateReportsKeepTheirAmounts(t *testing.T) {
	t.Parallel()
	program := thisTree.clockedNode(t)
	forReleases(t, "late", func(t *testing.T, r release) { lateScene.resume(t, r, thisTree, program).play(lateReports) })
}
