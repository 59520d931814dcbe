package localcopy

import (
	"bufio"
	"os"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/recovery"
)

const (
	unfinished   = ".new" // ends the name of a file that does not have every partition yet
	bufferBytes  = 256 << 10
	sectionBytes = 60 << 10
	slackBytes   = 1 << 20     // of changes that never make a new file due
	keepObsolete = time.Minute // for how long the file keeps partitions that the node does not hold
)

// An output is the file that is being written.
type output struct {
	cfg *Config

	file      *os.File // nil before the first round and after a failure
	buffer    *bufio.Writer
	unnamed   bool      // the file is unfinished
	unsynced  bool      // records were written since the last commit
	size      int64     // in bytes, before encryption
	wholeSize int64     // when it had every partition
	obsolete  time.Time // since when it has partitions that the node does not hold; zero = it has none

	rows    [bucket.Partitions]written
	spares  map[recovery.Stamp]bool // that the file has
	buckets []byte
}

// A written is what the file has of a partition. The zero written is nothing.
type written struct {
	begun bool
	stamp recovery.Stamp // of the last record, without AsOf and Size
}

// write appends what has changed, or writes a new file if that is due. The last round of a process only appends,
// if it can.
func (o *output) write(last bool) error {
	if o.file == nil && !o.holds() {
		return nil // the file of the last process stays until this one has something to say
	}
	large := o.size > 2*o.wholeSize+slackBytes
	obsolete := !o.obsolete.IsZero() && time.Since(o.obsolete) > keepObsolete
	if o.file == nil || (!last && (large || obsolete)) {
		o.abandon()
		if err := o.begin(); err != nil {
			return err
		}
	}
	for p := range o.rows {
		if err := o.writeRow(p); err != nil {
			return err
		}
	}
	return o.writeSpares() // after the rows, so that one which the node loses meanwhile is among them
}

// writeSpares writes the spare copies that the file lacks.
func (o *output) writeSpares() error {
	had := o.spares
	o.spares = map[recovery.Stamp]bool{}
	for _, c := range o.cfg.Node.Spares() {
		stamp := c.Stamp
		stamp.Outdated = false // it stays the same copy
		o.spares[stamp] = true
		if had[stamp] {
			delete(had, stamp)
		} else if err := o.record(spare, c); err != nil {
			return err
		}
	}
	if len(had) > 0 {
		o.noteObsolete()
	}
	return nil
}

// holds reports whether the node has any partition.
func (o *output) holds() bool {
	for p := range o.rows {
		if _, ok := o.cfg.Node.Held(p); ok {
			return true
		}
	}
	return false
}

func (o *output) noteObsolete() {
	if o.obsolete.IsZero() {
		o.obsolete = time.Now()
	}
}

// begin starts a new file beside the present one.
func (o *output) begin() error {
	file, err := os.OpenFile(o.cfg.Path+unfinished, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	o.file, o.buffer, o.unnamed, o.unsynced = file, bufio.NewWriterSize(o.cfg.Keys.Writer(seal.Counts, o), bufferBytes), true, true
	n, err := o.buffer.WriteString(firstLine(format.Counts, o.cfg.Cluster()))
	o.size = int64(n)
	return err
}

// Write appends to the file, which is another one after rename.
func (o *output) Write(b []byte) (int, error) { return o.file.Write(b) }

// writeRow writes what the file lacks of a partition.
func (o *output) writeRow(p int) error {
	store, row := o.cfg.Buckets, &o.rows[p]
	stamp, held := o.cfg.Node.Held(p)
	if !held {
		if !row.begun {
			return nil
		}
		store.Capture(p, bucket.LocalCopy, false)
		*row = written{}
		o.noteObsolete()
		return o.record(dropped, recovery.Copy{Stamp: recovery.Stamp{Partition: p}})
	}
	k := changes
	if !row.begun || !store.Captures(p, bucket.LocalCopy) {
		k = whole
		store.Capture(p, bucket.LocalCopy, true)
	}
	o.buckets = o.buckets[:0]
	for more := true; more; {
		o.buckets, more = store.Changes(o.cfg.Now(), p, bucket.LocalCopy, o.buckets, sectionBytes)
	}
	if k == whole {
		_, held = o.cfg.Node.Held(p)
	}
	if !held || !store.Captures(p, bucket.LocalCopy) { // it was emptied meanwhile
		store.Capture(p, bucket.LocalCopy, false)
		return nil
	}
	c := recovery.NewCopy(stamp, o.buckets)
	next := written{begun: true, stamp: recovery.Stamp{Partition: p, Since: c.Since, Header: c.Header}}
	if k == changes && c.Size == 0 && next == *row {
		return nil
	}
	*row = next
	return o.record(k, c)
}

func (o *output) record(k kind, c recovery.Copy) error {
	n, err := writeRecord(o.buffer, k, c)
	o.size, o.unsynced = o.size+n, true
	return err
}

// commit returns once the disk has all records. A new file then takes the place of the old one.
func (o *output) commit() error {
	if !o.unsynced {
		return nil
	}
	if err := o.buffer.Flush(); err != nil {
		return err
	}
	if err := o.file.Sync(); err != nil {
		return err
	}
	if o.unsynced = false; !o.unnamed {
		return nil
	}
	return o.rename()
}

// rename puts the new file in the place of the old one. It is closed meanwhile, as Windows demands.
func (o *output) rename() (err error) {
	if err := o.file.Close(); err != nil {
		return err
	}
	if err := atomicfile.Commit(o.cfg.Path+unfinished, o.cfg.Path); err != nil {
		return err
	}
	if o.file, err = os.OpenFile(o.cfg.Path, os.O_WRONLY|os.O_APPEND, 0); err != nil {
		return err
	}
	o.unnamed, o.wholeSize = false, o.size
	return nil
}

// abandon gives the file up. The next round begins a new one.
func (o *output) abandon() {
	o.release()
	o.close()
}

// close closes the file, and removes it if it is unfinished.
func (o *output) close() {
	if o.file != nil {
		_ = o.file.Close() // what was committed is on the disk
	}
	if o.unnamed {
		_ = os.Remove(o.cfg.Path + unfinished) // else the next one replaces it
	}
	o.file, o.unnamed, o.unsynced, o.obsolete = nil, false, false, time.Time{}
	clear(o.rows[:])
	clear(o.spares)
}

// release lets the store forget what changed: it keeps expired buckets until their last change is read. Each
// partition is then written whole. Any goroutine may call release.
func (o *output) release() {
	for p := range bucket.Partitions {
		o.cfg.Buckets.Capture(p, bucket.LocalCopy, false)
	}
}
