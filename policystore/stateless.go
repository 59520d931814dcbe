package policystore

// checkStateless refuses the changes that a stateless cluster would lose with consequences beyond its counts. The compiler
// refuses the documents that need disks.
func (s *Store) checkStateless(c *Change) Result {
	switch {
	case s.cfg.Stateless && c.Principals != nil:
		return s.applied.Load().Refuse(ErrInvalid, "a stateless cluster cannot keep principals or API keys, since it forgets "+
			"them when it starts over: authenticate callers with --oidc-issuer, or run nodes with --data-dir")
	case s.cfg.Stateless && c.Regions != nil:
		return s.applied.Load().Refuse(ErrInvalid, "a stateless cluster cannot keep regions, since it forgets them when it "+
			"starts over: run nodes with --data-dir")
	}
	return Result{}
}
