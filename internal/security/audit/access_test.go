package audit

import (
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/weir-io/weir/internal/security/auth"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

var quiet = slog.New(slog.DiscardHandler)

// A setClock stands still until it is set.
type setClock struct{ atomic.Int64 }

func (c *setClock) Now() int64 { return c.Load() }

func TestAFloodOfFailedLoginsIsCountedAndLeavesRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testAFloodOfFailedLoginsIsCountedAndLeavesRoom)
}

func testAFloodOfFailedLoginsIsCountedAndLeavesRoom(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.jsonl")
	l := NewAccessLog(path, &setClock{}, quiet)
	for range 5000 {
		l.Record(auth.Event{Outcome: "unauthenticated", Action: strings.Repeat("\n", 1<<10)})
	}
	l.Record(auth.Event{Actor: "ann", Outcome: "denied"})
	l.Close()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	written, dropped := map[string]int{}, 0
	for raw := range strings.Lines(string(text)) {
		var line accessLine
		if err := json.Unmarshal([]byte(raw), &line); err != nil || len(line.Action) > accessField+len("…") {
			t.Fatalf("line %.80q: %v, with an action of %d bytes", raw, err, len(line.Action))
		}
		if dropped += line.Dropped; line.Dropped == 0 {
			written[line.Outcome]++
		}
	}
	if written["unauthenticated"] != accessRate || written["denied"] != 1 || dropped != 5000-accessRate {
		t.Errorf("written %v and dropped %d, want %d failed logins, 1 denial and the rest counted", written, dropped, accessRate)
	}
	(*AccessLog)(nil).Record(auth.Event{})
}

func TestTheAccessLogKeepsABoundedNumberOfFiles(t *testing.T) {
	t.Parallel()
	l := &AccessLog{path: filepath.Join(t.TempDir(), "access.jsonl"), maxBytes: 200}
	for range 20 {
		if err := l.write([]accessLine{{Actor: "ann"}}); err != nil {
			t.Fatal(err)
		}
	}
	if files, _ := filepath.Glob(l.path + "*"); len(files) != accessRotated+1 {
		t.Errorf("files = %v, want %d", files, accessRotated+1)
	}
}
