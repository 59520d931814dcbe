package records

// ClientEnd returns when the tier of a client's record, or the record itself, ends next after now. Times are in
// nanoseconds since the Unix epoch, and 0 is never.
func (t *Table) ClientEnd(domain, id string, now int64) int64 {
	c := t.GetClient(domain, id)
	if c == nil {
		return 0
	}
	if c.get().tierEnds > now && !c.Expired(c.get().tierEnds) {
		return c.get().tierEnds
	}
	return c.get().expires
}

// EntryEnd returns when the entry ends that decides at now whether a value is in a list, or 0 for never.
func (t *Table) EntryEnd(domain, list, value string, now int64) int64 {
	s := t.seen(domain, list)
	if s == nil {
		return 0
	}
	if e := s.find(value, now); e != nil {
		return e.until
	}
	return 0
}
