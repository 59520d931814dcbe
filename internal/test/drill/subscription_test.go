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

// The commands of docs/plans.md run as they stand there, and print the lines that follow them, but for the dates.
func TestSubscription(t *testing.T) {
	needBinary(t)
	page, err := os.ReadFile("../../../docs/plans.md")
	must(t, err)
	dir, clock := t.TempDir(), new(skippingClock)
	log, err := os.Create(filepath.Join(dir, "log"))
	must(t, err)
	n := nodetest.Start(t, 1, func(c *weirnode.Config) { c.Clock, c.Logger = clock, slog.New(slog.NewTextHandler(log, nil)) }).Nodes[0]
	must(t, os.Symlink(*binary, filepath.Join(dir, "weir")))
	undated := strings.NewReplacer("T22:", "T23:").Replace // in summer
	years := regexp.MustCompile(`\d{4}-\d\d-`)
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
				today := time.Now().Add(2*time.Hour).UTC().AddDate(0, 0, -16)
				clock.ahead.Store(int64(time.Until(time.Date(today.Year(), today.Month()+1, 18, 12, 0, 0, 0, time.UTC))))
			}
			script := exec.CommandContext(t.Context(), "sh", "-ec", text)
			script.Dir, script.Env = dir, append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "WEIR_ADDR="+n.Addresses().GRPC)
			out, err := script.CombinedOutput()
			t.Logf("%s%s", text, out)
			must(t, err)
			printed = undated(years.ReplaceAllString(string(out), ""))
		case "text":
			for line := range strings.Lines(years.ReplaceAllString(text, "")) {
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
