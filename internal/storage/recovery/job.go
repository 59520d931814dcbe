package recovery

import (
	"errors"
	"math"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
)

// A Job merges one copy into the store. That takes milliseconds for each partition of a large cluster, so it can run
// beside the machine. The jobs of one machine run one at a time.
type Job struct {
	store   Store
	scratch *scratch
	copy    Copy
	base    *Copy
	asOf    int64 // of the copy that the counts rest on afterwards
	accept  bool  // the copy settles the partition's present loss

	buckets int
	err     error
}

// A scratch is the stores that a job reads its copies into.
type scratch struct{ copy, base *bucket.Store }

// DeferJobs makes the caller responsible for running jobs: it gets them from [Machine.NextJob], and returns each to
// [Machine.Finish]. Otherwise the machine runs them within its steps.
func (m *Machine) DeferJobs() { m.deferred = true }

// NextJob returns a job that has not been finished, or nil if there is none.
func (m *Machine) NextJob() *Job {
	for _, r := range m.rows {
		if r.job != nil {
			return r.job
		}
	}
	return nil
}

// merge makes the job for the copy that a row has fetched.
func (m *Machine) merge(now event.Time, r *row, accept bool) {
	if m.scratch == nil {
		unbounded := bucket.Config{Memory: math.MaxInt64 / 2}
		m.scratch = &scratch{bucket.NewStore(unbounded), bucket.NewStore(unbounded)}
	}
	c := r.chosen
	j := &Job{store: m.store, scratch: m.scratch, copy: c.Copy, base: r.base, asOf: max(c.AsOf, r.baseAsOf, 1), accept: accept}
	if r.base == nil && r.restsOn(c) {
		j.base = &j.copy
	} else if r.base != nil && c.Since > r.base.Since {
		j.asOf = max(c.AsOf, 1)
	}
	r.job, r.mergedAt = j, now.Mono
	if !m.deferred {
		j.Run(now.Now)
		m.Finish(j)
	}
}

// Run merges the copy at a decision time. It does not touch the machine.
func (j *Job) Run(now int64) {
	p := j.copy.Partition
	defer j.scratch.copy.Clear(p)
	defer j.scratch.base.Clear(p)
	merge := bucket.Merge{From: j.scratch.copy}
	if !j.accept {
		merge.Provisional = j.asOf
	}
	j.err = load(merge.From, &j.copy)
	if j.err == nil && j.base != nil {
		merge.Base = j.scratch.base
		j.err = load(merge.Base, j.base)
	}
	if j.err == nil {
		j.buckets, j.err = j.store.Merge(now, p, merge)
	}
}

// load makes a copy the partition of a store.
func load(into *bucket.Store, c *Copy) error {
	into.SetState(c.Partition, bucket.Shadow)
	into.SetHeader(c.Partition, c.Header)
	if err := into.Import(c.Partition, c.Buckets); err != nil {
		return errors.Join(bucket.ErrMalformed, err)
	}
	return nil
}

// Finish takes the outcome of a job that has run.
func (m *Machine) Finish(j *Job) {
	i, found := find(m.rows, j.copy.Partition)
	if !found || m.rows[i].job != j {
		return
	}
	r := m.rows[i]
	c := r.chosen
	r.job = nil
	switch {
	case errors.Is(j.err, bucket.ErrMalformed):
		m.stats.Refused++
		r.spent, r.chosen = append(r.spent, c.Stamp), nil
		r.hasSnapshot = r.hasSnapshot && c != r.snapshot
		return
	case errors.Is(j.err, bucket.ErrNoRoom):
		m.stats.Refused++
		r.noRoom = true
		if c == r.snapshot {
			m.Keep(c.Copy) // for the next attempt, or the next owner
		}
	case j.err != nil:
		return // the row is stopped for a hand-over, and keeps the copy for later
	case c != r.merged:
		m.stats.Restored++
		m.stats.Buckets += uint64(j.buckets)
		r.merged = c
	}
	r.chosen, r.baseAsOf = nil, j.asOf
	if c.AsOf == j.asOf {
		r.base = &c.Copy
	}
	if j.err == nil && j.accept && cold(c.Header) { // the row now waits for the counts that the copy waited for
		r.release()
		r.baseAsOf, r.lostHere, r.hasSnapshot = c.Header.Gap, false, false
	}
}
