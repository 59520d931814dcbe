package storage

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/billing/losscause"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/node/internal/subsystem"
	"github.com/weir-io/weir/node/internal/subsystem/member"
	"github.com/weir-io/weir/ring"
)

const (
	// unsentEvery is how often the node looks whether its file of unsent hits is up to date.
	unsentEvery = 100 * time.Millisecond
	// unsentBeat is how often the file records that no hits are unsent.
	unsentBeat = int64(time.Minute)
	// heartbeatEvery is how often a node with a metered policy records that it runs.
	heartbeatEvery = int64(2 * time.Second)
)

// An unsentFile keeps the hits that the node has admitted without their owners, so that its next process delivers them.
// They are written only at an orderly stop. A node may admit such hits at any moment, and no check waits for the disk.
// So while a policy is metered, the file says that it lacks some. After a crash the ledger says so too, unless a [safeMarker]
// rules that out. It also does after the recovery of a quorum, which has left other members behind with their hits.
//
// The file is empty, or has a head and then the hits. A second file has a heartbeat, which bounds the time of a crash.
type unsentFile struct {
	file, heartbeatFile *statefile.File

	member *member.Member
	clock  clock.Clock
	// noHits is set if the node keeps no counts on its disk. The file then says that it lacks those that are left.
	noHits bool

	mu sync.Mutex // guards the rest, and orders the writes
	// inherited are the hits that were read at the start. They stay in the file until they are delivered.
	inherited []byte
	// written is the head of the file, and is zero if that is empty.
	written   unsentHead
	heartbeat heartbeat
	closed    bool
}

// A heartbeat is the last sign of life of a process.
type heartbeat struct {
	// At is when it was written. The owners had all hits of this node until Delivered, which is 0 if that is not known.
	At, Delivered int64
	// Cluster is the hash of the cluster's name.
	Cluster uint64
}

// An unsentHead begins the file.
type unsentHead struct {
	// Since is a time until which the owners have got the hits of all members.
	Since int64
	// Cluster is the hash of the cluster's name, which a recovery changes. It is 0 if the file may lack metered hits.
	Cluster uint64
}

func (u *unsentFile) cluster() uint64 { return xxh3.HashString(u.member.Store.ClusterName()) }

func (u *unsentFile) metered() bool { return u.member.Store.Policies().Metered() }

// safe reports whether the owners have all metered hits of this node, and whether replicas follow all its partitions.
func (u *unsentFile) safe() bool {
	since, _ := u.member.Cluster.Copies().Unsent()
	if since != 0 || !u.metered() || !u.member.Cluster.InSync() {
		return false
	}
	table := u.member.Cluster.Table()
	self := table.Find(u.member.Self.ID)
	for p := range table.Rows {
		row := &table.Rows[p]
		if int(row.Owner) != self {
			continue
		}
		if row.State != ring.Steady || row.Replica == ring.None || u.member.Buckets.State(p) != bucket.Serving {
			return false
		}
	}
	return self >= 0
}

// load hands the file's content to the control plane, which has not started. wasSafe says whether the last process was
// safe at its end.
func (u *unsentFile) load(wasSafe bool) {
	u.file.Load(func(content []byte) error {
		size, empty := binary.Decode(content, binary.BigEndian, &u.written)
		if empty != nil {
			return nil //nolint:nilerr // the file has a checksum, so only an empty one is too short
		}
		u.member.HeardAllAt(u.written.Since)
		lacking := u.written.Cluster != u.cluster()
		u.inherited = content[size:]
		if len(u.inherited) == 0 && !lacking {
			return nil
		}
		copies := u.member.Cluster.Copies()
		err := copies.Inherit(u.inherited, u.written.Since, false)
		if !lacking {
			return err
		}
		if loss, lost := u.lossOfLastProcess(wasSafe); lost {
			copies.InheritLoss(loss)
		}
		return err
	})
	u.update()
}

// lossOfLastProcess returns the time of which the file lacks hits, and false if there is none.
func (u *unsentFile) lossOfLastProcess(wasSafe bool) (loss bucket.Loss, lost bool) {
	var last heartbeat
	u.heartbeatFile.Load(func(content []byte) error {
		_, err := binary.Decode(content, binary.BigEndian, &last)
		return err
	})
	current := last.At+2*heartbeatEvery >= u.written.Since // release v0.5.0 may have run since, which writes none
	switch {
	case u.written.Cluster != 0, current && last.Cluster != u.cluster():
		return bucket.Loss{From: u.written.Since, To: u.clock.Now(), Cause: losscause.Recovery}, true
	case !current:
		return bucket.Loss{From: u.written.Since, To: u.clock.Now(), Cause: losscause.Crash}, true
	}
	u.heartbeat.Delivered = last.Delivered // in case this process crashes before it has told the owners
	return bucket.Loss{From: max(u.written.Since, last.Delivered), To: last.At + heartbeatEvery, Cause: losscause.Crash}, !wasSafe
}

// beat records that the process runs now. mu is held.
func (u *unsentFile) beat(now int64) {
	u.heartbeat.At, u.heartbeat.Cluster = now, u.cluster()
	content, _ := binary.Append(nil, binary.BigEndian, u.heartbeat) // its size is fixed
	u.heartbeatFile.Save(content)
}

// run keeps the file up to date until ctx ends.
func (u *unsentFile) run(ctx context.Context) { subsystem.Every(ctx, unsentEvery, u.update) }

// update writes the file of a node that runs, if that has changed.
func (u *unsentFile) update() {
	u.mu.Lock()
	defer u.mu.Unlock()
	_, left := u.member.Cluster.Copies().Unsent()
	head, now, calm := u.written, u.clock.Now(), !left && u.member.HearsAll()
	delivered := !left && len(u.inherited) > 0
	if delivered {
		u.inherited = nil
	}
	switch metered := u.metered(); {
	case metered && (head.Since == 0 || calm && now-head.Since > unsentBeat):
		head = unsentHead{Since: now}
	case metered:
		head.Cluster = 0
	case calm:
		head = unsentHead{}
	}
	if !left {
		u.heartbeat.Delivered = now
	}
	due := now-u.heartbeat.At >= heartbeatEvery || now < u.heartbeat.At
	if head.Since != 0 && due && !u.closed {
		u.beat(now)
	}
	if (head != u.written || delivered) && !u.closed {
		u.write(head, u.inherited)
	}
}

// write reports whether the content is on disk. mu is held.
func (u *unsentFile) write(head unsentHead, hits []byte) bool {
	var content []byte
	if head.Since != 0 {
		content, _ = binary.Append(nil, binary.BigEndian, head) // its size is fixed
	}
	saved := u.file.Save(append(content, hits...))
	if saved {
		u.written = head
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
	if u.written.Since != 0 {
		u.beat(u.clock.Now()) // the hits may not be saved
	}
	copies := u.member.Cluster.Copies()
	since, _ := copies.Unsent()
	hits, err := copies.Bequeath()
	if err != nil {
		return fmt.Errorf("save the hits that no owner has counted: %w", err)
	}
	if hits == nil && u.written.Since == 0 || hits != nil && u.noHits {
		return nil
	}
	if saved := u.write(unsentHead{cmp.Or(u.written.Since, since), u.cluster()}, hits); !saved {
		return errors.New("the hits that no owner has counted are not saved: the log says why")
	}
	return nil
}
