package control

import (
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/ring"
)

// Copies is what a process knows of copies of partitions, for the writer of its local copy.
type Copies struct{ plane *Plane }

// Copies returns the plane's copies of partitions.
func (p *Plane) Copies() Copies { return Copies{p} }

// Await says that the data directory may have copies, which [Copies.Loaded] will bring.
func (c Copies) Await() {
	c.plane.mu.Lock()
	defer c.plane.mu.Unlock()
	c.plane.recall.Await()
}

// Loaded takes the copies of the data directory, to hand them to the partitions' owners.
func (c Copies) Loaded(copies []recovery.Copy) {
	c.plane.mu.Lock()
	defer c.plane.mu.Unlock()
	c.plane.recall.Loaded(c.plane.Now(), copies)
}

// Busy reports whether counts are about to come back, to this node or to one that it reaches.
func (c Copies) Busy() bool {
	c.plane.mu.Lock()
	defer c.plane.mu.Unlock()
	return c.plane.recall.Busy(c.plane.Now())
}

// Configure sets the options of the node when it starts.
func (c Copies) Configure(o recovery.Options) {
	c.plane.mu.Lock()
	defer c.plane.mu.Unlock()
	c.plane.recall.Configure(o)
}

// SetReplaced names the nodes that may have left the table, and may still return with copies.
func (c Copies) SetReplaced(ids []string) {
	c.plane.mu.Lock()
	defer c.plane.mu.Unlock()
	c.plane.recall.SetReplaced(ids)
}

// Awaited returns the ids of the absent nodes whose copies are waited for while [Copies.Busy] is true.
func (c Copies) Awaited() []string {
	c.plane.mu.Lock()
	defer c.plane.mu.Unlock()
	return c.plane.recall.Awaited()
}

// NeedsSnapshot reports whether the snapshot of a partition is still to be read or merged.
func (c Copies) NeedsSnapshot(partition int) bool {
	c.plane.mu.Lock()
	defer c.plane.mu.Unlock()
	return c.plane.recall.NeedsSnapshot(partition)
}

// Snapshot takes the snapshot's copy of a partition that this process owns since an epoch, or nil if there is none.
func (c Copies) Snapshot(partition int, since ring.Epoch, stored *recovery.Copy) {
	c.plane.mu.Lock()
	defer c.plane.mu.Unlock()
	c.plane.recall.Snapshot(c.plane.Now(), partition, since, stored)
}

// Spares returns the copies that wait for their owners.
func (c Copies) Spares() []recovery.Copy {
	c.plane.mu.Lock()
	defer c.plane.mu.Unlock()
	return c.plane.recall.Spares()
}

// Held returns the stamp that a copy of a partition would have now. ok is false unless the store has all of it.
func (c Copies) Held(partition int) (s recovery.Stamp, ok bool) {
	p := c.plane
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.Now()
	h, ok := p.core.Rows().Held(now, partition)
	return recovery.Stamp{Partition: partition, Since: h.Since, AsOf: h.AsOf, Header: p.cfg.Store.Header(now.Now, partition)}, ok
}

// mergeCopies runs the jobs of package recovery until the plane closes. They run outside mu, so that pings and
// renewals of leases do not wait for them.
func (p *Plane) mergeCopies() {
	for p.ctx.Err() == nil {
		p.mu.Lock()
		job := p.recall.NextJob()
		p.mu.Unlock()
		if job == nil {
			select {
			case <-p.jobs:
			case <-p.ctx.Done():
			}
			continue
		}
		job.Run(p.cfg.Clock.Now())
		p.mu.Lock()
		p.recall.Finish(job)
		p.mu.Unlock()
	}
}

// logRecalledLocked tells operators of the counts that have come back and of those that have not, once no
// more are expected. mu is held.
func (p *Plane) logRecalledLocked() {
	was, is := p.recalled, p.recall.Stats()
	if is == was && p.unlogged == 0 || p.recall.Busy(p.Now()) {
		return
	}
	if cold := min(p.unlogged, p.cfg.Store.Cold(p.cfg.Clock.Now())); cold > 0 {
		p.log.Warn("partitions start cold: no node in reach has their counts, so cold_start applies until a copy comes back", "partitions", cold,
			condition.While(p.hasCold), condition.Alert("Cold"))
	}
	p.recalled, p.unlogged = is, 0
	if is.Restored > was.Restored {
		p.log.Info("cold partitions have taken copies of their counts", "copies", is.Restored-was.Restored, "buckets", is.Buckets-was.Buckets)
	}
	if is.Future > was.Future {
		p.log.Warn("copies of counts are not used while their time lies in the future: check the clock of this machine", "partitions", is.Future-was.Future,
			condition.While(p.hasCold), condition.Alert("Cold"))
	}
	if is.Refused > was.Refused {
		p.log.Warn("copies of cold partitions are refused: they are damaged, or bucket_memory has no room for them", "copies", is.Refused-was.Refused,
			condition.While(p.hasCold), condition.Alert("Cold"))
	}
}

func (p *Plane) hasCold() bool { return p.cfg.Store.Cold(p.cfg.Clock.Now()) > 0 }
