package policy

import "math"

// endingRecords are [Records] that can tell when they change by themselves. Both methods return nanoseconds since the
// Unix epoch, and a time that is not after now if nothing ends.
type endingRecords interface {
	// ClientEnd returns when the tier of a client's record, or the record itself, ends next.
	ClientEnd(domain, id string, now int64) int64
	// EntryEnd returns when the entry ends that decides whether a value is in a list.
	EntryEnd(domain, list, value string, now int64) int64
}

// ChooseUntil is [Snapshot.Choose], and returns the next [Facts.Date] at which something ends that the choice has read of
// clients' records and lists. It returns math.MaxInt64 if nothing does.
func (s *Snapshot) ChooseUntil(f Facts, domain string, attributes []Attribute, c *Choice) int64 {
	sc := &c.scratch
	records, _ := f.Records.(endingRecords)
	sc.outlook = outlook{records: records, next: math.MaxInt64}
	s.Choose(f, domain, attributes, c)
	next := sc.outlook.next
	sc.outlook = outlook{}
	return next
}

// noteEnd takes in an end, unless it has passed.
func (sc *choiceScratch) noteEnd(end int64) {
	if end > sc.facts.Date() {
		sc.outlook.next = min(sc.outlook.next, end)
	}
}

// noteEntryEnd takes in the end of a value's entry in a list.
func (sc *choiceScratch) noteEntryEnd(list, value string) {
	sc.noteEnd(sc.outlook.records.EntryEnd(sc.domain, list, value, sc.facts.Date()))
}

// noteClientEnds takes in all that ends of the client that was looked up by an id.
func (sc *choiceScratch) noteClientEnds(id string) {
	sc.noteEnd(sc.outlook.records.ClientEnd(sc.domain, id, sc.facts.Date()))
	sc.noteEnd(sc.client.until)
	if own := sc.client.own; own != nil {
		for i := range own.changes {
			sc.noteEnd(own.changes[i].until)
		}
	}
}
