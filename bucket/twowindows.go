package bucket

// SetTwoWindows says whether the store has a peer of release v0.10.0, which reads a large sliding window only as two
// windows. Each bucket changes its form at its next charge, and before it is copied to such a peer.
func (s *Store) SetTwoWindows(on bool) { s.commons.TwoWindows.Store(on) }

// TwoWindows returns what [Store.SetTwoWindows] was told last.
func (s *Store) TwoWindows() bool { return s.commons.TwoWindows.Load() }
