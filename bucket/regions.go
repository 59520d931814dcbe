package bucket

import "github.com/weir-io/weir/bucket/internal/region"

// The types of the exchange with other regions.
type (
	// A RegionID stands for another cluster, whose hits count in the buckets of global rules.
	RegionID = region.RegionID
	// A RegionState says how well the serving partitions of a store know the hits of a region.
	RegionState = region.RegionState
	// An Update carries the states of some global buckets of one partition to another region. A series of updates begins
	// with all buckets, and goes on with those that change.
	Update = region.Update
	// UpdateFlags describe an [Update].
	UpdateFlags = region.UpdateFlags
	// An UpdateWriter collects the limits that the updates of one message name. The zero UpdateWriter is ready.
	UpdateWriter = region.UpdateWriter
)

// The flags of an update.
const (
	UpdateOld  = region.UpdateOld  // some changes have waited for long
	UpdateMore = region.UpdateMore // further buckets wait
	UpdateCold = region.UpdateCold // the sender has lost buckets, so one that it does not send may have hits
)

const (
	// MaxSeries is the highest Series of an update.
	MaxSeries = region.MaxSeries
	// RegionBeat is how often a partition sends an update although nothing has changed.
	RegionBeat = region.Beat
)

// RegionOf returns the id of a region's name.
func RegionOf(name string) RegionID { return region.Of(name) }

// SetRegions names the other regions, and the global rules in force by their hashes. The store accepts states of these
// rules only. The windows and logs of a region that is no longer named are dropped. Calls must not overlap, and the
// caller must not change the arguments afterwards.
func (s *Store) SetRegions(others []RegionID, rules map[Hash]*Rule) { s.regions.Set(others, rules) }

// SendToRegion switches on or off that a partition remembers its changes for a region. When it is switched on, every
// global bucket counts as changed. It reports false if the partition does not serve.
func (s *Store) SendToRegion(now int64, partition int, to RegionID, on bool) bool {
	return s.regions.Send(now, partition, to, on)
}

// ReadUpdate fills in the flags, the time and the states of the next update of u.Partition. It reports false if changes
// are no longer remembered, as after a hand-over: the caller must then begin a new series with [Store.SendToRegion].
func (s *Store) ReadUpdate(now int64, to RegionID, w *UpdateWriter, u *Update) bool {
	return s.regions.ReadUpdate(now, to, w, u)
}

// TakeUpdates applies the updates of one message, which name its limits. It returns those that it has refused, because
// their partitions do not serve or have missed an update: their sender must begin a new series. Updates may be lost,
// repeated or overtaken, and no hit counts twice.
//
// The error wraps ErrMalformed. The updates before the malformed one have been applied.
func (s *Store) TakeUpdates(now int64, from RegionID, limits [][]byte, updates []Update) (refused []Update, err error) {
	return s.regions.TakeUpdates(now, from, limits, updates)
}

// RegionState returns how well the store knows the hits of a region at now.
func (s *Store) RegionState(now int64, of RegionID) (st RegionState) { return s.regions.State(now, of) }
