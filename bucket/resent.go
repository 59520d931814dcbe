package bucket

// A sender repeats a chunk at the next owner if the former one has not acknowledged it. The former owner may have counted it
// all the same. This file keeps the merge of that owner's copy from adding the chunk a second time.

import (
	"sync"
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
)

const (
	// maxFirstChunks is how many bytes of chunks a store keeps.
	maxFirstChunks = 4 << 20
	// firstChunksTime is after how long the kept chunks are evicted if a new one needs their room.
	firstChunksTime = int64(time.Minute)
)

// firstChunks holds the first chunk that each sender has delivered to a partition after a takeover. A sender has one chunk
// under way at a time, so no later one can have reached the former owner.
type firstChunks struct {
	mu     sync.Mutex                    // guards the rest; it is taken after a partition's lock
	chunks map[int]map[string]firstChunk // by partition and sender
	// bytes is the size of the chunks, which were all added from the time since on.
	bytes int
	since int64
}

type firstChunk struct {
	*Chunk
	// shift is how far the partition's time is ahead of the sender's.
	shift int64
}

// size estimates the bytes that the chunk takes.
func (c firstChunk) size() int {
	const chunkBytes, tallyBytes, cellBytes = 512, 256, 16
	size := chunkBytes
	for _, t := range c.Tallies {
		size += tallyBytes + cellBytes*len(t.Cells)
		if t.Deferred != nil {
			size += len(t.Deferred.Name)
		}
	}
	return size
}

// add keeps a chunk if it is the first of its sender, and if there is room.
func (f *firstChunks) add(now int64, sender string, c firstChunk) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, known := f.chunks[c.Partition][sender]; known {
		return
	}
	size := c.size()
	if len(f.chunks) == 0 || (f.bytes+size > maxFirstChunks && now-f.since > firstChunksTime) {
		f.chunks, f.bytes, f.since = map[int]map[string]firstChunk{}, 0, now
	}
	if f.bytes+size > maxFirstChunks {
		return
	}
	if f.chunks[c.Partition] == nil {
		f.chunks[c.Partition] = map[string]firstChunk{}
	}
	f.chunks[c.Partition][sender] = c
	f.bytes += size
}

// remove forgets the chunks of a partition, and returns them by sender.
func (f *firstChunks) remove(partition int) map[string]firstChunk {
	f.mu.Lock()
	defer f.mu.Unlock()
	chunks := f.chunks[partition]
	delete(f.chunks, partition)
	for _, c := range chunks {
		f.bytes -= c.size()
	}
	return chunks
}

// addResentToBase adds the chunks that both the partition and the copy have counted to the base of a merge. They are then no
// part of the difference between the copy and the base.
func (s *Store) addResentToBase(now int64, partition int, m Merge) {
	base, from := &m.Base.partitions[partition], &m.From.partitions[partition]
	for sender, c := range s.firstChunks.remove(partition) {
		inBase, inCopy := record.SenderOf(&base.Table, sender), record.SenderOf(&from.Table, sender)
		if inCopy.LastChunk() < c.Number {
			s.firstChunks.add(now, sender, c) // a newer copy may have it
		}
		if inCopy.LastChunk() != c.Number || inBase.LastChunk() >= c.Number {
			continue
		}
		for _, t := range c.Tallies {
			if t.Deferred != nil && t.Deferred.Once != 0 {
				continue // either owner may have got the call by another way, so undoDuplicates handles it
			}
			at := inCopy.Time() - 1 // a merge skips the buckets that are no newer than their base
			if newer := from.version(t.Hash.Xor(t.Rule.Hash)); t.Deferred == nil && !newer.missing() {
				at = min(at, newer.Last-1) // a reset may have made the tally void there
			}
			t.Rule = m.Base.Intern(t.Rule)
			m.Base.addTally(base, at, c.shift, &t)
		}
	}
}
