package policy

import "github.com/weir-io/weir/bucket"

// GlobalRules returns the rules of the policies that say `global: true`, by their hashes.
func (s *Snapshot) GlobalRules() map[bucket.Hash]*bucket.Rule {
	rules := map[bucket.Hash]*bucket.Rule{}
	for _, p := range s.Policies {
		for i := range p.Limits {
			if r := p.Limits[i].Rule; r.Global && rules[r.Hash] == nil {
				rules[r.Hash] = r
			}
		}
	}
	return rules
}
