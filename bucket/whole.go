package bucket

import (
	"encoding/binary"

	"github.com/weir-io/weir/bucket/limit"
)

// wholeSection is the size in bytes beyond which Export begins another section.
const wholeSection = 60 << 10

// Export returns every bucket of a partition that is not neutral, as sections that [Store.Import] reads.
// It needs no capture. The partition is locked while its buckets are copied, so the result is its state at one
// moment.
func (s *Store) Export(now int64, partition int) (sections [][]byte) {
	p := &s.partitions[partition]
	x := exporter{rules: map[*Rule]uint64{}}
	p.mu.Lock()
	at := p.time(limit.Clamp(now))
	x.entries = make([]entry, 0, p.live)
	for i := range p.slots {
		if p.slots[i].rule == 0 {
			continue
		}
		var e entry
		if x.cells = p.copyOut(&e, &p.slots[i], at, x.cells); e.rule != nil {
			x.entries = append(x.entries, e)
		}
	}
	p.mu.Unlock()
	for next := 0; next < len(x.entries); {
		clear(x.rules)
		x.rule = nil
		b := binary.LittleEndian.AppendUint64([]byte{0, 0, 0, 0, sectionFormat}, uint64(at))
		for ; next < len(x.entries) && len(b) < wholeSection; next++ {
			b = x.append(b, &x.entries[next], at)
		}
		binary.LittleEndian.PutUint32(b, uint32(len(b)-4))
		sections = append(sections, b)
	}
	return sections
}
