package records

func (e *Edit) AddEntries(domain, list string, entries []Entry) error {
	return e.addEntries(domain, list, entries)
}

func (e *Edit) RemoveEntries(domain, list string, removed []string) int {
	return e.removeEntries(domain, list, removed)
}
