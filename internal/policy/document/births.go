package document

import (
	"encoding/binary"

	"github.com/weir-io/weir/bucket"
)

// Births reads LimitBirths: when the counts of each limit began, by policy and place, in nanoseconds since
// the Unix epoch. It is 0 if that is not known, as for documents that release 6bfe06e stored.
func (d *Document) Births() [][]int64 {
	all, _ := d.readBirths(d.LimitBirths)
	return all
}

// readBirths returns the times of a LimitBirths, and the names of buckets that follow them.
func (d *Document) readBirths(b []byte) (all [][]int64, names []byte) {
	all = make([][]int64, len(d.Policies))
	last, ok := int64(0), true
	for i := range all {
		all[i] = make([]int64, len(d.Policies[i].Limits))
		for j := range all[i] {
			later, used := binary.Varint(b)
			last, b, ok = last+later, b[max(used, 0):], ok && used > 0
			all[i][j] = last
		}
	}
	if ok && (len(b) == 0 || b[0] == '{') {
		return all, b
	}
	for i := range all {
		clear(all[i])
	}
	return all, nil
}

// NextBirths returns the LimitBirths of a document that takes the place of old at now; old may be nil.
// The counts of a limit begin when it is new, or when its numbers change and carry is Afresh. The names that
// [Document.KeepBuckets] has given follow the times.
func NextBirths(old, new *Document, carry bucket.Carry, now int64) (b []byte) {
	before := limitsOf(old)
	var births [][]int64
	if old != nil {
		births = old.Births()
	}
	last := int64(0) // each time is written as its difference to the one before, which is mostly 0
	for i := range new.Policies {
		for _, l := range new.Policies[i].Limits {
			born := now
			was, there := before.find(&new.Policies[i], &l)
			// Permits are held by clients and balances are paid for, so no change resets them.
			kept := l.Numbers.Algorithm == bucket.Concurrency || (there && was.numbers.IsBalance() && l.Numbers.IsBalance())
			if there && (carry != bucket.Afresh || was.same || kept) {
				born = births[was.policy][was.limit]
			}
			b, last = binary.AppendVarint(b, born-last), born
		}
	}
	return new.appendBucketNames(b)
}
