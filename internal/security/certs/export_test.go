package certs

// Look reads the store's files once, as Follow does four times a second.
func (s *Store) Look() { s.look() }

// Look reads the site's files once.
func (s *Site) Look() { s.store.look() }
