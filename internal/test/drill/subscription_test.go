//go:build slow

package drill

import (
	"bytes"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	weirnode "github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// A skippingClock is the system's, and some time more.
type skippingClock struct{ ahead atomic.Int64 }

func (c *skippingClock) Now() int64 { return time.Now().UnixNano() + c.ahead.Load() }

// The commands of docs/plans.md run as they stand there, and print the lines that follow them, with today's dates.
func TestSubscription(t *testing.T) {
	needBinary(t)
	page, err := os.ReadFile("../../../docs/plans.md")
	must(t, err)
	dir, clock := t.TempDir(), new(skippingClock)
	log, err := os.Create(filepath.Join(dir, "log"))
	must(t, err)
	n := nodetest.Start(t, 1, func(c *weirnode.Config) { c.Clock, c.Logger = clock, slog.New(slog.NewTextHandler(log, nil)) }).Nodes[0]
	must(t, os.Symlink(*binary, filepath.Join(dir, "weir")))
	berlin, err := time.LoadLocation("Europe/Berlin")
	must(t, err)
	year, month, day := time.Now().In(berlin).Date()
	// renewal returns when the month of a customer who signs up today begins, some months later.
	renewal := func(months time.Month) time.Time {
		last := time.Date(year, month+months+1, 0, 0, 0, 0, 0, berlin).Day()
		return time.Date(year, month+months, min(day, last), 0, 0, 0, 0, berlin)
	}
	today := strings.NewReplacer(
		"2027-01-16T23:00:00Z", renewal(1).UTC().Format(time.RFC3339),
		"2027-01-16T23:05:00Z", renewal(1).Add(5*time.Minute).UTC().Format(time.RFC3339),
		"2027-02-16T23:00:00Z", renewal(2).UTC().Format(time.RFC3339),
		"2026-12-17", renewal(0).Format(time.DateOnly), "2027-01-16", renewal(1).AddDate(0, 0, -1).Format(time.DateOnly))
	rowID := regexp.MustCompile(`,[0-9a-f]{24},`)
	printed, compared := "", 0
	for _, block := range regexp.MustCompile("(?s)```(\\w+)\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		switch text := block[2]; block[1] {
		case "yaml":
			must(t, os.WriteFile(filepath.Join(dir, "plans.yaml"), []byte(text), 0o600))
		case "sh":
			if strings.HasPrefix(text, "weir billing") {
				poll.Eventually(t, "the notice", poll.True(func() bool {
					logged, _ := os.ReadFile(log.Name())
					return bytes.Contains(logged, []byte("client=acme (name=Acme stripe=cus_Q1x9) has reached 80 %"))
				}))
				clock.ahead.Store(int64(time.Until(renewal(1).Add(36 * time.Hour))))
			}
			script := exec.CommandContext(t.Context(), "sh", "-ec", text)
			script.Dir, script.Env = dir, append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "WEIR_ADDR="+n.Addresses().GRPC)
			out, err := script.CombinedOutput()
			t.Logf("%s%s", text, out)
			must(t, err)
			printed = rowID.ReplaceAllString(string(out), ",ID,")
		case "text":
			for line := range strings.Lines(rowID.ReplaceAllString(today.Replace(text), ",ID,")) {
				if compared++; !strings.Contains(printed, line) {
					t.Errorf("the output lacks %q", line)
				}
			}
		}
	}
	if compared == 0 {
		t.Error("the page shows no output")
	}
}
