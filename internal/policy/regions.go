package policy

import (
	"crypto/sha256"
	"fmt"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
)

// Naming returns the default naming key of the cluster that has the secret. The secret cannot be computed from it.
func (s Secret) Naming() Secret {
	sum := sha256.Sum256(append([]byte("weir naming key"), s[:]...))
	return Secret(sum[:len(s)])
}

// hashKeys are the cluster's secret and its naming key.
type hashKeys struct{ regional, global sipKey }

// of returns the key that hashes a policy's keys.
func (k hashKeys) of(p *document.Policy) sipKey {
	if p.Global {
		return k.global
	}
	return k.regional
}

// limitHash returns the own hash of a policy's limit. That of a global limit includes its family, so that regions
// with different policies never add the state of a bucket to that of a window.
func (k hashKeys) limitHash(domain string, p *document.Policy, l *document.Limit) bucket.Hash {
	if p.Global {
		return k.global.limitHash(domain, p.ID, fmt.Sprintf("%s|%d", l.Name, l.Family())) // no name has a bar
	}
	return k.regional.limitHash(domain, p.BucketID(), l.BucketName())
}

// GlobalDigests returns [document.Document.GlobalDigest] for each domain that has global policies. The candidate of a
// rollout does not count.
func (s *Snapshot) GlobalDigests() map[string]uint64 {
	digests := map[string]uint64{}
	for _, p := range s.Policies {
		if p.Arm == Current && p.spec.Global {
			digests[p.Domain] = s.domain(p.Domain).digest
		}
	}
	return digests
}

// GlobalRules returns the rules of the policies that say `global: true`, by their hashes. It includes the candidates
// of rollouts; a limit that both arms have comes with the current numbers. Of plans that share a limit, it takes the one
// that was reset earliest, so that the reset of another drops none of its counts.
func (s *Snapshot) GlobalRules() map[bucket.Hash]*bucket.Rule {
	rules := map[bucket.Hash]*bucket.Rule{}
	for _, p := range s.Policies {
		for i := range p.Limits {
			r := p.Limits[i].Rule
			known := rules[r.Hash]
			resetEarlier := known != nil && p.Arm == Current && r.AfreshSince < known.AfreshSince
			if r.Global && (known == nil || resetEarlier) {
				rules[r.Hash] = r
			}
		}
	}
	return rules
}
