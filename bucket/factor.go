package bucket

import (
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

// A Factor scales a limit, in thousandths.
type Factor = limit.Factor

// Unscaled is the factor that changes nothing, and MaxFactor the largest.
const (
	Unscaled  = limit.Unscaled
	MaxFactor = limit.MaxFactor
)

// SetFactors replaces the factors by which the store scales rules that have a Signal. A signal
// without a factor is Unscaled. The caller must not change the map afterwards.
//
// No bucket is visited: each meets the new factor with its next charge. Windows, logs and
// permits then keep what was used. A token or leaky bucket stays as full as it was, so a
// factor that goes down and up again gives no tokens away.
func (s *Store) SetFactors(factors map[Signal]Factor) { s.factors.Store(&factors) }

// adapted returns the rule to decide by in place of r.
func (s *Store) adapted(r *Rule) *Rule {
	if r.Signal == 0 {
		return r
	}
	return s.adapt(r)
}

func (s *Store) adapt(r *Rule) *Rule {
	if factors := s.factors.Load(); factors != nil {
		return rules.Scaled(r, (*factors)[r.Signal])
	}
	return r
}
