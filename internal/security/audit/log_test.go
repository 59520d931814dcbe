package audit

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/security/audit/chain"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
)

// makeChain returns n lines with the indexes 2, 4, 6 and so on, each a step later than the one before.
func makeChain(n int, start, step time.Duration) (lines []chain.Line) {
	prev := chain.Origin
	for i := range n {
		r := chain.Record{Index: uint64(2 * (i + 1)), Time: time.Unix(0, int64(start+step*time.Duration(i))), Actor: "ann", Action: "keys.reset"}
		if i%10 == 0 {
			r.Actor = "bob"
		}
		lines = append(lines, r.Line(prev))
		prev = lines[i].Hash
	}
	return lines
}

// open opens a log and gives it lines.
func open(t *testing.T, cfg Config, lines []chain.Line) *Log {
	if cfg.Logger = quiet; cfg.Clock == nil {
		cfg.Clock = &setClock{}
	}
	l := New(cfg)
	l.Start()
	t.Cleanup(l.Close)
	l.Add(lines)
	return l
}

func tempFile(t *testing.T) string { return filepath.Join(t.TempDir(), "audit.jsonl") }

func filesOf(path string) []string {
	all, _ := filepath.Glob(filepath.Join(filepath.Dir(path), "audit*.jsonl"))
	return all
}

// awaitLines waits until the files of a log hold exactly these lines.
func awaitLines(t *testing.T, path string, want []chain.Line) {
	t.Helper()
	poll.Eventually(t, "the files to hold the lines", poll.True(func() bool {
		var got []byte
		for _, name := range filesOf(path) {
			text, _ := os.ReadFile(name)
			got = append(got, text...)
		}
		return string(got) == string(join(want))
	}))
}

func write(t *testing.T, path string, text []byte) {
	t.Helper()
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestEachLineIsWrittenOnceAfterAReplayAndATornLine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testEachLineIsWrittenOnceAfterAReplayAndATornLine)
}

func testEachLineIsWrittenOnceAfterAReplayAndATornLine(t *testing.T) {
	lines := makeChain(6, 0, time.Second)
	for _, size := range []int{0, 3, 40, len(join(lines[:3])) - 1, len(join(lines[:3])), len(join(lines[:3])) + 40} {
		path := tempFile(t)
		write(t, path, join(lines)[:size])
		open(t, Config{Path: path}, lines)
		awaitLines(t, path, lines)
	}
}

func TestFilesAreRotatedByDayAndSizeAndExpire(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testFilesAreRotatedByDayAndSizeAndExpire)
}

func testFilesAreRotatedByDayAndSizeAndExpire(t *testing.T) {
	path, lines := tempFile(t), makeChain(1000, 0, 24*time.Hour/200)
	l := open(t, Config{Path: path}, lines)
	awaitLines(t, path, lines)
	l.Close()
	names := filesOf(path)
	slices.Reverse(names)
	if v, err := Verify(names, 0, false); err != nil || v.Records != len(lines) || len(names) != 5 {
		t.Fatalf("Verify of %d files = %d records, %v; want 5 files", len(names), v.Records, err)
	}

	l = open(t, Config{Path: path}, nil)
	for q, want := range map[Query]int{{}: 1000, {After: 1301}: 350, {Actor: "bob", Since: day}: 80, {Action: "keys"}: 1000, {Action: "key"}: 0} {
		got := 0
		for q.Limit = 130; ; {
			page, err := l.List(t.Context(), q)
			if err != nil {
				t.Fatal(err)
			}
			if got, q.After = got+len(page.Lines), page.Next; page.Next == 0 {
				break
			}
		}
		if got != want {
			t.Errorf("List(%+v) gives %d records, want %d", q, got, want)
		}
	}
	l.Close()

	now := &setClock{}
	now.Store(5 * day)
	open(t, Config{Path: path, Clock: now, Retention: 3 * 24 * time.Hour}, lines)
	awaitLines(t, path, lines[400:])
	for _, names := range [][]string{filesOf(path), {path}} {
		if _, err := Verify(names, 0, false); err != nil {
			t.Errorf("Verify(%v) after files have expired: %v", names, err)
		}
	}

	small := &files{path: tempFile(t), maxBytes: 1}
	for i := range 3 {
		if _, err := small.end(); errors.Join(err, small.append(lines[i:i+1])) != nil {
			t.Fatal(err)
		}
	}
	if got := filesOf(small.path); len(got) != 3 {
		t.Errorf("files = %v, want 3 full ones", got)
	}
}

func askAt(peer *Log) func(context.Context, []byte) ([][]byte, int) {
	return func(ctx context.Context, question []byte) ([][]byte, int) {
		answer, _ := peer.Answer(ctx, question)
		return [][]byte{[]byte("nonsense\n"), answer}, 0
	}
}

func TestAGapIsFilledFromAMemberOrReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testAGapIsFilledFromAMemberOrReported)
}

func testAGapIsFilledFromAMemberOrReported(t *testing.T) {
	lines := makeChain(5000, 0, time.Second) // more than a page, and than the memory keeps
	theirs, path := tempFile(t), tempFile(t)
	write(t, theirs, join(lines))
	write(t, path, join(lines[:3]))
	open(t, Config{Path: path, Ask: askAt(open(t, Config{Path: theirs}, nil))}, lines[4990:])
	awaitLines(t, path, lines)

	path = tempFile(t)
	write(t, path, join(lines[:3]))
	open(t, Config{Path: path, Ask: askAt(open(t, Config{}, lines[5:10]))}, lines[8:10])
	awaitLines(t, path, slices.Concat(lines[:3], lines[5:10]))
	if _, err := Verify([]string{path}, 0, false); err == nil || !strings.Contains(err.Error(), "line 4: ") {
		t.Errorf("Verify = %v, want the gap at line 4", err)
	}
}

func TestTheFilesOfAnotherClusterAreMovedAway(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testTheFilesOfAnotherClusterAreMovedAway)
}

func testTheFilesOfAnotherClusterAreMovedAway(t *testing.T) {
	path, former, lines := tempFile(t), makeChain(9, 0, time.Second), makeChain(3, time.Hour, time.Second)
	write(t, path, join(former))
	open(t, Config{Path: path}, lines)
	awaitLines(t, path, lines)
	moved, _ := filepath.Glob(filepath.Join(filepath.Dir(path), "former-audit-*", "audit.jsonl"))
	if v, err := Verify(moved, 0, false); err != nil || v.Records != len(former) {
		t.Errorf("the former files %v have %d records, %v; want %d", moved, v.Records, err, len(former))
	}
}

func TestAFileThatIsNoAuditLogIsLeftAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testAFileThatIsNoAuditLogIsLeftAlone)
}

func testAFileThatIsNoAuditLogIsLeftAlone(t *testing.T) {
	path, lines := tempFile(t), makeChain(2, 0, time.Second)
	write(t, path, []byte("domain: shop"))
	l := open(t, Config{Path: path}, lines[:1])
	if text, _ := os.ReadFile(path); !errtest.Contains(l.Err(), "does not end in a record") || string(text) != "domain: shop" {
		t.Errorf("Err = %v, and the file holds %q", l.Err(), text)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	poll.Eventually(t, "the log to recover", l.Writable)
	l.Add(lines)
	awaitLines(t, path, lines)
}

func TestAFullDeviceIsSeenBeforeTheFirstRecord(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip(err)
	}
	synctest.Test(t, func(t *testing.T) {
		if err := open(t, Config{Path: "/dev/full"}, nil).Err(); !errtest.Contains(err, "no space left") {
			t.Errorf("Err = %v, want that there is no space", err)
		}
	})
}

func TestAStreamRepeatsNoLineAfterARestart(t *testing.T) {
	t.Parallel()
	path, mark, lines := tempFile(t), filepath.Join(t.TempDir(), "mark"), makeChain(4, 0, time.Second)
	write(t, path, nil)
	for _, n := range []int{2, 4} {
		s := &stream{path: path, mark: mark}
		end, err := s.end()
		if err = errors.Join(err, s.append(since(lines[:n], end.Index))); err != nil {
			t.Fatal(err)
		}
		s.close()
	}
	awaitLines(t, path, lines)
}
