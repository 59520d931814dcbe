package storage

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/file/atomicfile"
)

const (
	// bootIDFile has a text that is new at each start of Linux.
	bootIDFile = "/proc/sys/kernel/random/boot_id"
	// safeLooks is how many looks in a row, unsentEvery apart, must find the node safe before the marker is set.
	safeLooks = 30
	// tenureTime is how long an owner may take to record in a partition that it writes the ledger.
	tenureTime = time.Second
	// removalWait is the longest time that a check waits for the removal of the marker.
	removalWait = 25 * time.Millisecond
)

// A safeMarker is a file that says that the node is safe. The owners have all its hits then, and its replicas and its local
// copy know that it writes its partitions. So whoever takes those over after a crash notices the loss, and the node's next
// process need not mark the rows of other owners.
//
// A check that makes the node unsafe waits for the removal of the file, but at most for removalWait. It need not wait for
// the disk, because the kernel finishes a removal even if the process is killed. A crash of the machine may undo it, so the
// file has the kernel's boot id and counts only until that changes. Other systems than Linux have no such id, and no marker.
//
// The zero safeMarker is never set. withdraw is safe for concurrent use.
type safeMarker struct {
	path   string
	bootID []byte
	// withdrawn is set by withdraw, and reset by each look.
	withdrawn atomic.Bool
	// set is nil unless the file may exist, and checks have to wait for its removal.
	set atomic.Pointer[removal]

	// stop ends the goroutine of start, and is nil before that.
	stop    context.CancelCauseFunc
	running sync.WaitGroup
}

// errKilled ends a marker whose node stops as if its process were killed.
var errKilled = errors.New("the node is killed")

// A removal connects the checks that wait with the goroutine that removes the file.
type removal struct {
	ask  context.CancelFunc
	done chan struct{}
}

// open reports whether the last process has left the marker at a path, and removes it.
func (m *safeMarker) open(path string) (wasSafe bool) {
	m.path = path
	m.bootID, _ = os.ReadFile(bootIDFile) // without it there is no marker
	left, _ := os.ReadFile(path)          // the file is usually missing
	removed := m.remove()
	return removed && len(left) > 0 && bytes.Equal(left, m.bootID)
}

func (m *safeMarker) remove() (gone bool) {
	err := os.Remove(m.path)
	return err == nil || errors.Is(err, fs.ErrNotExist)
}

// withdraw removes the marker. If the disk hangs, it returns after removalWait, and later calls return at once.
func (m *safeMarker) withdraw() {
	m.withdrawn.Store(true)
	r := m.set.Load()
	if r == nil {
		return
	}
	r.ask()
	select {
	case <-r.done:
	case <-time.After(removalWait):
	}
	m.set.CompareAndSwap(r, nil)
}

// start begins to set the marker whenever safe has been true for some time, and the local copy is of that time. copyLag
// returns the age of the copy.
func (m *safeMarker) start(safe func() bool, copyLag func() time.Duration) {
	var ctx context.Context
	ctx, m.stop = context.WithCancelCause(context.Background())
	m.running.Go(func() { m.run(ctx, safe, copyLag) })
}

// finish removes the marker once the node decides no more. If ctx is cancelled, the node is killed, and the marker stays.
func (m *safeMarker) finish(ctx context.Context) {
	if m.stop == nil {
		return
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		m.stop(errKilled)
	}
	m.stop(nil)
	m.running.Wait()
}

func (m *safeMarker) run(ctx context.Context, safe func() bool, copyLag func() time.Duration) {
	looks := 0
	for len(m.bootID) > 0 {
		if err := await.Sleep(ctx, unsentEvery); err != nil {
			return
		}
		looks++
		if withdrawn := m.withdrawn.Swap(false); withdrawn || !safe() {
			looks = 0
		}
		copied := copyLag()+tenureTime < time.Duration(looks)*unsentEvery
		if looks >= safeLooks && copied {
			m.hold(ctx)
			looks = 0
		}
	}
}

// hold sets the marker, and removes it once it is withdrawn or ctx ends. The file gets its content from another goroutine,
// so that a slow write cannot delay the removal.
func (m *safeMarker) hold(ctx context.Context) {
	file, err := os.OpenFile(m.path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return // a crash then marks all rows
	}
	held, ask := context.WithCancel(ctx)
	defer ask()
	r := &removal{ask: ask, done: make(chan struct{})}
	m.set.Store(r)
	if m.withdrawn.Load() { // since the last look
		_ = file.Close() // nothing was written
		ask()
	} else {
		var writing sync.WaitGroup
		defer writing.Wait()
		writing.Go(func() {
			_, _ = file.Write(m.bootID) // an incomplete file is no marker
			_ = file.Close()
		})
	}
	<-held.Done()
	if errors.Is(context.Cause(held), errKilled) {
		return
	}
	for gone := m.remove(); !gone && ctx.Err() == nil; gone = m.remove() {
		_ = await.Sleep(ctx, unsentEvery) // the condition looks at ctx
	}
	close(r.done)
	_ = atomicfile.SyncFolder(filepath.Dir(m.path)) // for a volume that is detached; the health check tells of a failing disk
}
