package certs

// Look reads the store's files once, as Follow does four times a second.
func (s *Store) Look() { s.look() }
