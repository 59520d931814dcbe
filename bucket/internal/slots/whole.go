package slots

import (
	"encoding/binary"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

// wholeSection is the size in bytes beyond which Export begins another section.
const wholeSection = 60 << 10

// Export returns every bucket that is not neutral, as sections. It takes the table's lock, and now is the caller's time.
func (t *Table) Export(now int64) (sections [][]byte) {
	x := Exporter{rules: map[*rules.Rule]uint64{}}
	t.Lock()
	at := t.Time(limit.Clamp(now))
	x.entries = make([]Entry, 0, t.live)
	for i := range t.slots {
		if t.slots[i].rule == 0 {
			continue
		}
		var e Entry
		if x.cells = t.CopyOut(&e, &t.slots[i], at, x.cells); e.Rule != nil {
			x.entries = append(x.entries, e)
		}
	}
	t.Unlock()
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
