package localcopy

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/ring"
)

const (
	now       = int64(1e18)
	partition = 7
	quota     = 1_000_000
)

var rule = &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: quota, Period: time.Hour}, Version: 1}

// take charges a key, and returns how much it has used.
func take(s *bucket.Store, key uint64, hits int64) int64 {
	h := (key + 1) * 0x9e3779b97f4a7c15
	var status [1]bucket.Status
	s.Take(now, []bucket.Charge{{Hash: bucket.Hash{Hi: h, Lo: h*bucket.Partitions + partition}, Rule: rule, Hits: hits}}, status[:])
	return quota - status[0].Remaining
}

// A node holds one partition, and keeps what it has loaded as spares.
type node struct {
	*Writer
	store  *bucket.Store
	since  ring.Epoch // 0 = it holds nothing
	spares []recovery.Copy
	log    bytes.Buffer
}

func (n *node) Spares() []recovery.Copy       { return n.spares }
func (n *node) Loaded(copies []recovery.Copy) { n.spares = copies }

func (n *node) Held(p int) (recovery.Stamp, bool) {
	return recovery.Stamp{Partition: p, Since: n.since, Header: n.store.Header(now, p)}, p == partition && n.since != 0
}

func newNode(path, cluster string, since ring.Epoch) *node {
	n := &node{store: bucket.NewStore(bucket.Config{Memory: 1 << 30}), since: since}
	n.Writer = New(Config{
		Path: path, Cluster: func() string { return cluster }, Buckets: n.store, Node: n, Now: func() int64 { return now },
		MaxBytes: 1 << 30, Interval: time.Hour, Logger: slog.New(slog.NewTextHandler(&n.log, nil)),
	})
	return n
}

// loaded returns what key 0 has used in each copy of a file, and the log of reading it.
func loaded(t *testing.T, path string) (used []int64, log string) {
	t.Helper()
	n := newNode(path, "c1", 0)
	n.load()
	for _, c := range n.spares {
		n.store.Clear(partition)
		n.store.SetState(partition, bucket.Shadow)
		if err := n.store.Import(partition, c.Buckets); err != nil {
			t.Fatal(err)
		}
		n.store.SetState(partition, bucket.Serving)
		used = append(used, take(n.store, 0, 0))
	}
	return used, n.log.String()
}

func wantLoaded(t *testing.T, path string, want ...int64) {
	t.Helper()
	if got, log := loaded(t, path); !slices.Equal(got, want) || log != "" {
		t.Errorf("the file's copies have %v used, want %v; log: %s", got, want, log)
	}
}

func newPath(t *testing.T) string { return filepath.Join(t.TempDir(), "counts") }

func TestOnlyAnOrderlyStopCompletesTheCopy(t *testing.T) {
	synctest.Test(t, testOnlyAnOrderlyStopCompletesTheCopy)
}

func testOnlyAnOrderlyStopCompletesTheCopy(t *testing.T) {
	for killed, want := range map[bool][]int64{false: {3}, true: nil} {
		path := newPath(t)
		n := newNode(path, "c1", 1)
		n.Start()
		take(n.store, 0, 3)
		ctx, cancel := context.WithCancel(t.Context())
		if killed {
			cancel()
		}
		if err := n.Close(ctx); err != nil {
			t.Error(err)
		}
		cancel()
		wantLoaded(t, path, want...)
	}
}

func TestIdleNodeWritesNothing(t *testing.T) {
	n := newNode(newPath(t), "c1", 1)
	take(n.store, 0, 1)
	n.round(false)
	size := n.out.size
	if n.round(false); n.out.size != size {
		t.Errorf("the file grew from %d to %d bytes without a change", size, n.out.size)
	}
}

func TestFileIsReplacedOnceItHasDoubled(t *testing.T) {
	synctest.Test(t, testFileIsReplacedOnceItHasDoubled)
}

func testFileIsReplacedOnceItHasDoubled(t *testing.T) {
	const keys, rounds = 20_000, 12
	path := newPath(t)
	n := newNode(path, "c1", 1)
	for range rounds {
		for k := range uint64(keys) {
			take(n.store, k, 1)
		}
		if n.round(false); n.out.size > 3*n.out.wholeSize+slackBytes {
			t.Fatalf("the file has %d bytes for a copy of %d", n.out.size, n.out.wholeSize)
		}
	}
	wantLoaded(t, path, rounds)
	if files, _ := os.ReadDir(filepath.Dir(path)); len(files) != 1 {
		t.Errorf("the directory has %v, want one file", files)
	}
}

// A process that dies before the counts of the last one are back loses neither.
func TestCopiesThatWaitForTheirOwnerAreKept(t *testing.T) {
	synctest.Test(t, testCopiesThatWaitForTheirOwnerAreKept)
}

func testCopiesThatWaitForTheirOwnerAreKept(t *testing.T) {
	path := newPath(t)
	first := newNode(path, "c1", 1)
	take(first.store, 0, 100)
	first.round(true)

	second := newNode(path, "c1", 0)
	second.load()
	second.round(false)
	wantLoaded(t, path, 100)
	second.since = 2
	take(second.store, 0, 5)
	second.round(false)
	take(second.store, 0, 1)
	second.round(false)
	wantLoaded(t, path, 6, 100)

	second.spares = nil
	second.round(false)
	second.out.obsolete = second.out.obsolete.Add(-2 * keepObsolete)
	second.round(false)
	wantLoaded(t, path, 6)
}

func TestEmptiedPartitionIsWrittenAnew(t *testing.T) {
	synctest.Test(t, testEmptiedPartitionIsWrittenAnew)
}

func testEmptiedPartitionIsWrittenAnew(t *testing.T) {
	path := newPath(t)
	n := newNode(path, "c1", 1)
	take(n.store, 0, 100)
	n.round(false)
	n.store.Clear(partition)
	take(n.store, 1, 1)
	n.round(false)
	wantLoaded(t, path, 100, 0)
}

// Whichever byte is missing or changed, what is read was true at some time. Only a change is warned of.
func TestDamageLeavesAnOlderCopy(t *testing.T) { synctest.Test(t, testDamageLeavesAnOlderCopy) }

func testDamageLeavesAnOlderCopy(t *testing.T) {
	path := newPath(t)
	n := newNode(path, "c1", 1)
	var ends []int
	for range 3 {
		take(n.store, 0, 1)
		n.round(false)
		ends = append(ends, int(n.out.size))
	}
	intact, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for i := range intact {
		var want []int64
		if rounds, _ := slices.BinarySearch(ends, i+1); rounds > 0 {
			want = []int64{int64(rounds)}
		}
		changed := slices.Clone(intact)
		changed[i] ^= 0x40
		for _, content := range [][]byte{intact[:i], changed} {
			if err := os.WriteFile(path, content, 0o600); err != nil {
				t.Fatal(err)
			}
			warned := len(content) == len(intact) || i < len(firstLine(format.Counts, "c1"))
			if got, log := loaded(t, path); !slices.Equal(got, want) || strings.Contains(log, "WARN") != warned {
				t.Fatalf("byte %d of %d: %v used, want %v; log: %s", i, len(content), got, want, log)
			}
		}
	}
}

func TestFileOfAnotherClusterIsNotRead(t *testing.T) {
	synctest.Test(t, testFileOfAnotherClusterIsNotRead)
}

func testFileOfAnotherClusterIsNotRead(t *testing.T) {
	path := newPath(t)
	newNode(path, "c2", 1).round(true)
	if got, log := loaded(t, path); got != nil || !strings.Contains(log, "another cluster") {
		t.Errorf("%v used; log: %s", got, log)
	}
}

func TestFileOfANewerReleaseIsLeftAlone(t *testing.T) {
	synctest.Test(t, testFileOfANewerReleaseIsLeftAlone)
}

func testFileOfANewerReleaseIsLeftAlone(t *testing.T) {
	const content = "weir counts 99 c1\nrecords"
	path := newPath(t)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	n := newNode(path, "c1", 1)
	n.Start()
	if err := n.Close(t.Context()); err != nil {
		t.Error(err)
	}
	if got, _ := os.ReadFile(path); string(got) != content || !strings.Contains(n.log.String(), "format 99") {
		t.Errorf("the file has %q; log: %s", got, &n.log)
	}
}

func TestWritingGoesOnAfterAFailure(t *testing.T) {
	synctest.Test(t, testWritingGoesOnAfterAFailure)
}

func testWritingGoesOnAfterAFailure(t *testing.T) {
	path := filepath.Join(t.TempDir(), "missing", "counts")
	n := newNode(path, "c1", 1)
	take(n.store, 0, 1)
	if n.round(false); !strings.Contains(n.log.String(), "is not written") || n.store.Captures(partition, bucket.LocalCopy) {
		t.Errorf("the store keeps changes for a copy that is not written, or nothing is logged: %s", &n.log)
	}
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	n.round(false)
	wantLoaded(t, path, 1)
}

func TestCopiesThatLackCountsAreOutdated(t *testing.T) {
	synctest.Test(t, testCopiesThatLackCountsAreOutdated)
}

func testCopiesThatLackCountsAreOutdated(t *testing.T) {
	for name, spoil := range map[string]func(*node){
		"handed on": func(n *node) { n.since = 0; n.round(true) },
		"damaged":   func(n *node) { _, _ = n.out.file.Write(make([]byte, headBytes)) },
	} {
		path := newPath(t)
		n := newNode(path, "c1", 1)
		n.round(false)
		spoil(n)
		next := newNode(path, "c1", 0)
		if next.load(); len(next.spares) != 1 || !next.spares[0].Outdated {
			t.Errorf("%s: %+v, want one outdated copy", name, next.spares)
		}
	}
}

func TestFullDiskKeepsTheLastCopy(t *testing.T) {
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip("this system has no device that is always full")
	}
	synctest.Test(t, func(t *testing.T) {
		path := newPath(t)
		first := newNode(path, "c1", 1)
		take(first.store, 0, 100)
		first.round(true)
		if err := os.Symlink("/dev/full", path+unfinished); err != nil {
			t.Fatal(err)
		}
		n := newNode(path, "c1", 2)
		n.Start()
		if err := n.Close(t.Context()); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("Close = %v, want an error for the full disk", err)
		}
		wantLoaded(t, path, 100)
	})
}
