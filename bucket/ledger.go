package bucket

import (
	"encoding/binary"
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// A Meter says what the ledger keeps of a limit. The ledger books the charges that have a [Charge.Day].
type Meter struct {
	// Days and Months are how many past periods are kept, at least.
	Days, Months uint16
	// Notices are the shares of a fixed window, in percent, at which a [Notice] is due. 0 is none.
	Notices [4]uint8
}

// The most periods that a Meter keeps.
const (
	MaxMeterDays   = 400
	MaxMeterMonths = 120
)

// MaxDay bounds [Charge.Day]. It is in the year 2200.
const MaxDay = 84_000

const (
	secondsPerDay = 24 * 60 * 60
	dayLength     = int64(secondsPerDay * time.Second)
)

// DayOf returns the number of a time's date in its zone: the days since 1970-01-01.
func DayOf(t time.Time) int32 {
	_, offset := t.Zone()
	return int32(min(max((t.Unix()+int64(offset))/secondsPerDay, 1), MaxDay))
}

// MonthOf returns the number of a day's month: the months since January 1970.
func MonthOf(day int32) int32 {
	year, month, _ := time.Unix(int64(day)*secondsPerDay, 0).UTC().Date()
	return int32(12*(year-1970) + int(month) - 1)
}

// expiry returns when the record that has a day or a month may be freed. One more day allows for any zone.
func (m Meter) expiry(kind recordKind, period int32) int64 {
	next := int(period/perRecord+1) * perRecord
	if kind < usedRecord+monthly {
		return int64(next+int(m.Days)+1) * dayLength
	}
	return time.Date(1970, time.Month(1+next+int(m.Months)), 2, 0, 0, 0, 0, time.UTC).UnixNano()
}

// named is the bit in the generation of a daily counter which says that its bucket's name was written since it began.
const named = 1

// bookTaken books a charge whose hits were taken, reported or returned. now is the partition's time.
func (p *partition) bookTaken(status *Status, now int64, c *Charge) {
	switch {
	case c.Day == 0:
	case status.Degraded == Memory: // records would take the room that is left for known keys
		p.books.dropped = true
	case c.Intent == Return:
		p.book(now, c, usedRecord, -min(c.Hits, p.refundable(c)))
	default:
		status.Unnamed = p.book(now, c, usedRecord, c.Hits)
		p.notice(status, now, c)
	}
}

// bookDenied books a charge that its limit has refused.
func (p *partition) bookDenied(status *Status, now int64, c *Charge) {
	if c.Day != 0 && status.Degraded == 0 {
		status.Unnamed = p.book(now, c, deniedRecord, 1)
		p.notice(status, now, c)
	}
}

// refundable returns what the bucket of c has used in the month of c.
func (p *partition) refundable(c *Charge) int64 {
	month := MonthOf(c.Day)
	i := p.find(recordID{c.Bucket(), usedRecord + monthly, uint64(month / perRecord)}.hash())
	if i < 0 {
		return 0
	}
	return max(counted(*numbersOf(&p.slots[i].state)[month%perRecord]), 0)
}

// book adds n to a counter of the day and the month of c, and reports whether the bucket's name is wanted.
func (p *partition) book(now int64, c *Charge, kind recordKind, n int64) (unnamed bool) {
	if n == 0 {
		return false
	}
	if p.books.tenure == 0 {
		p.renewTenure(now)
	}
	p.bookPeriod(now, c, kind+monthly, MonthOf(c.Day), n)
	s := p.bookPeriod(now, c, kind, c.Day, n)
	return s != nil && s.gen&named == 0
}

func (p *partition) bookPeriod(now int64, c *Charge, kind recordKind, period int32, n int64) *slot {
	id := recordID{c.Bucket(), kind, uint64(period / perRecord)}
	i := p.find(id.hash())
	if i < 0 {
		if i = p.record(id, c.Rule.Domain, now, c.Rule.Meter.expiry(kind, period)); i < 0 {
			return nil
		}
	}
	s := &p.slots[i]
	count(numbersOf(&s.state)[period%perRecord], n)
	s.last = max(s.last, now)
	p.changed(i)
	return s
}

// touchLedger is touch for the counters of a charge.
func (p *partition) touchLedger(c *Charge) {
	p.touch(recordID{c.Bucket(), usedRecord, uint64(c.Day / perRecord)}.hash())
	p.touch(recordID{c.Bucket(), usedRecord + monthly, uint64(MonthOf(c.Day) / perRecord)}.hash())
}

// A name is spread over records. It begins with its length in two bytes.
const (
	numberBytes = recordBits / 8
	recordBytes = perRecord * numberBytes
	nameRecords = 32
	// MaxName is the most bytes of an [Extra.Name].
	MaxName = nameRecords*recordBytes - 2
)

// name writes the name that a charge carries, and keeps it for as long as the counters of its day.
func (p *partition) name(now int64, c *Charge) {
	m := c.Rule.Meter
	until := max(m.expiry(usedRecord, c.Day), m.expiry(usedRecord+monthly, MonthOf(c.Day+perRecord)))
	if !p.writeName(c.Bucket(), c.Extra.Name, c.Rule.Domain, now, until) {
		return
	}
	for _, kind := range [...]recordKind{usedRecord, deniedRecord} {
		if i := p.find(recordID{c.Bucket(), kind, uint64(c.Day / perRecord)}.hash()); i >= 0 {
			p.slots[i].gen |= named
			p.changed(i)
		}
	}
}

// writeName replaces the name of a bucket, erases the rest of a longer one, and reports whether memory has room.
func (p *partition) writeName(of Hash, name string, domain uint64, now, until int64) bool {
	var text [nameRecords*recordBytes + 1]byte
	size := copy(text[2:2+MaxName], name)
	binary.LittleEndian.PutUint16(text[:], uint16(size))
	for part := range nameRecords {
		id := recordID{of, nameRecord, uint64(part)}
		if part*recordBytes >= 2+size && p.find(id.hash()) < 0 {
			break
		}
		i := p.record(id, domain, now, until)
		if i < 0 {
			return false
		}
		var numbers limit.State
		for j, n := range numbersOf(&numbers) {
			*n = int64(binary.LittleEndian.Uint64(text[part*recordBytes+j*numberBytes:]) & (1<<recordBits - 1))
		}
		p.slots[i].until = max(p.slots[i].until, until)
		p.rewrite(i, now, numbers)
	}
	return true
}

// nameOf returns the name of a bucket, or "" if a part of it is missing.
func (p *partition) nameOf(of Hash) string {
	var text [nameRecords*recordBytes + 1]byte
	for part := range nameRecords {
		i := p.find(recordID{of, nameRecord, uint64(part)}.hash())
		if i < 0 {
			break
		}
		for j, n := range numbersOf(&p.slots[i].state) {
			binary.LittleEndian.PutUint64(text[part*recordBytes+j*numberBytes:], uint64(*n))
		}
		if end := 2 + int(binary.LittleEndian.Uint16(text[:])); end <= (part+1)*recordBytes {
			return string(text[2:end])
		}
	}
	return ""
}
