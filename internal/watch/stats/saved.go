package stats

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/base/varint"
)

// The file is a line with its version, a field of rows, the slots, and the CRC-32C of all that. A row is its id,
// its name, and 1 if a client chose it. A slot is its step, its index and a field of entries.
// The first line of any version begins with the same two words.
const firstLine = "weir stats %d\n"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A saved is the history at one time. It shares the bytes of the slots.
type saved struct {
	rows  []byte
	slots [len(tiers)][]slot
}

// unsavedHistory returns the history, nil if it has not changed since the last call and is not wanted again.
func (s *Series) unsavedHistory(again bool) *saved {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.settleLocked(); !s.unsaved && !again {
		return nil
	}
	s.unsaved = false
	out := &saved{}
	for _, r := range s.history.rows[firstFreeID:] {
		if r == nil {
			continue
		}
		if out.rows = append(appendName(varint.Append(out.rows, uint64(r.id)), r.name), 0); r.chosen {
			out.rows[len(out.rows)-1] = 1
		}
	}
	for t := range tiers {
		out.slots[t] = slices.Clone(s.history.slots[t])
	}
	return out
}

// write writes the file's content.
func (sv *saved) write(to io.Writer) (err error) {
	var sum uint32
	put := func(b []byte) {
		if sum = crc32.Update(sum, castagnoli, b); err == nil {
			_, err = to.Write(b)
		}
	}
	putField := func(before, b []byte) {
		put(binary.BigEndian.AppendUint32(before, uint32(len(b))))
		put(b)
	}
	putField(fmt.Appendf(nil, firstLine, format.Stats), sv.rows)
	for t, slots := range sv.slots {
		for _, s := range slots {
			putField(varint.Append(nil, uint64(tiers[t].step), uint64(s.index)), s.entries)
		}
	}
	put(binary.BigEndian.AppendUint32(nil, sum))
	return err
}

// readSaved reads the content of a file. The error is a [format.NewerError] or errDamaged.
func readSaved(b []byte) (*saved, error) {
	var version uint64
	if _, err := fmt.Sscanf(string(b[:min(len(b), 32)]), firstLine, &version); err != nil {
		return nil, errDamaged
	}
	if err := format.Check(version, format.Stats); err != nil {
		return nil, err
	}
	end := len(b) - crc32.Size
	if crc32.Checksum(b[:end], castagnoli) != binary.BigEndian.Uint32(b[end:]) {
		return nil, errDamaged
	}
	_, body, _ := bytes.Cut(b[:end], []byte("\n"))
	in := readerOf(body)
	sv := &saved{rows: in.field()}
	for in.More() {
		step, index, entries := int64(in.Number()), int64(in.Number()), in.field()
		t := slices.IndexFunc(tiers[:], func(t tier) bool { return t.step == step })
		if t < 0 || int64(len(sv.slots[t])) > 2*tiers[t].points {
			return nil, errDamaged
		}
		sv.slots[t] = append(sv.slots[t], slot{index: index, entries: entries})
	}
	return sv, in.err()
}

// restore adds a saved history to what this process has counted. Slots of the future are left out.
func (s *Series) restore(sv *saved) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.settleLocked()
	rows, err := s.restoreRows(sv.rows)
	if err != nil {
		return err
	}
	now := s.now()
	for t, slots := range sv.slots {
		for _, old := range slots {
			if old.index < 0 || old.index > now/tiers[t].step+1 {
				continue
			}
			entries, err := s.renumber(old.entries, rows, min((old.index+1)*tiers[t].step, now))
			if err != nil {
				return err
			}
			s.history.add(t, old.index, entries)
		}
	}
	return nil
}

// restoreRows returns the rows of this process by their ids in the file.
func (s *Series) restoreRows(b []byte) (map[uint32]*row, error) {
	rows, in := map[uint32]*row{}, readerOf(b)
	for in.More() {
		id, n, c := in.Number(), in.name(), ownNames
		if in.Number() == 1 {
			c = inlineNames
		}
		if in.Bad || id > firstFreeID+uint64(maxAnswerRows) {
			return nil, errDamaged
		}
		rows[uint32(id)] = s.rows.find(n, c)
	}
	s.rows.mu.Lock()
	defer s.rows.mu.Unlock()
	for _, r := range rows {
		r.used = max(r.used, 1) // so that a row without counts is swept
	}
	s.history.rows = append(s.history.rows[:0], s.rows.byID...)
	return rows, nil
}

// renumber returns the entries of a saved slot with the ids of this process, and notes when their rows were used.
func (s *Series) renumber(entries []byte, rows map[uint32]*row, end int64) (b []byte, err error) {
	s.rows.mu.Lock()
	defer s.rows.mu.Unlock()
	in := readerOf(entries)
	for id, c := range in.entries() {
		if id >= firstFreeID {
			r := rows[id]
			if r == nil {
				return nil, errDamaged
			}
			id, r.used = r.id, max(r.used, end)
		}
		b = appendEntry(b, id, c)
	}
	return b, in.err()
}
