package storage

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/weir-io/weir/cluster/control"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/internal/subsystem"
)

// unsentEvery is how often the node looks whether it has hits that their owners lack.
const unsentEvery = 100 * time.Millisecond

// An unsentFile keeps the hits that the node has admitted without their owners, so that its next process delivers them.
// They are written only at an orderly stop. Before that the file says that there are such hits, so that after a crash the
// ledger says that it lacks them.
//
// The file is empty if there are none. Otherwise it has the time of the first in 8 bytes, a byte that is 1 if it lacks
// some, and then the hits.
type unsentFile struct {
	file   *statefile.File
	copies control.Copies
	// metered reports whether a policy is metered.
	metered func() bool

	mu sync.Mutex // guards the rest, and orders the writes
	// inherited are the hits that were read at the start. They stay in the file until they are delivered.
	inherited []byte
	// written is the time in the file, or 0 if that is empty.
	written int64
	closed  bool
}

const unsentHead = 8 + 1

// load hands the file's content to the control plane, which has not started.
func (u *unsentFile) load() {
	u.file.Load(func(content []byte) error {
		if len(content) < unsentHead {
			return nil
		}
		u.written, u.inherited = int64(binary.BigEndian.Uint64(content)), content[unsentHead:]
		return u.copies.Inherit(u.inherited, u.written, content[unsentHead-1] != 0)
	})
}

// run keeps the file's warning up to date until ctx ends.
func (u *unsentFile) run(ctx context.Context) {
	warned := false
	subsystem.Every(ctx, unsentEvery, func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		switch since, left := u.copies.Unsent(); {
		case u.closed:
		case left && !warned && u.metered():
			warned = u.write(since, true, u.inherited)
		case !left && u.written != 0:
			u.inherited, warned = nil, false
			u.write(0, false, nil)
		}
	})
}

// write reports whether the content is on disk. mu is held.
func (u *unsentFile) write(since int64, lacking bool, hits []byte) bool {
	var content []byte
	if since != 0 {
		content = append(binary.BigEndian.AppendUint64(nil, uint64(since)), 0)
		if lacking {
			content[unsentHead-1] = 1
		}
	}
	saved := u.file.Save(append(content, hits...))
	if saved {
		u.written = since
	}
	return saved
}

// finish saves the hits that are left once the cluster has stopped. ctx has ended if the node is killed.
func (u *unsentFile) finish(ctx context.Context) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.closed = true
	if errors.Is(ctx.Err(), context.Canceled) {
		return nil
	}
	since, _ := u.copies.Unsent()
	hits, err := u.copies.Bequeath()
	if err != nil {
		return fmt.Errorf("save the hits that no owner has counted: %w", err)
	}
	if hits == nil && u.written == 0 {
		return nil
	}
	if hits == nil {
		since = 0
	}
	if saved := u.write(since, false, hits); !saved {
		return errors.New("the hits that no owner has counted are not saved: the log says why")
	}
	return nil
}
