package policy

import (
	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
	"maps"
)

// Domains returns how many domains have a document. "*" counts as one.
func (s *Snapshot) Domains() int {
	if s.global != nil {
		return len(s.domains) + 1
	}
	return len(s.domains)
}

// DomainByID returns the name of the domain with a document whose rules have an id as their Domain.
func (s *Snapshot) DomainByID(id uint64) (name string, ok bool) {
	if s.global != nil && bucket.DomainID(s.global.name) == id {
		return s.global.name, true
	}
	for name := range s.domains {
		if bucket.DomainID(name) == id {
			return name, true
		}
	}
	return "", false
}

// DomainsByID returns the names of all domains with a document, by the id that their rules have.
func (s *Snapshot) DomainsByID() map[uint64]string {
	names := make(map[uint64]string, len(s.domains)+1)
	for name := range s.domains {
		names[bucket.DomainID(name)] = name
	}
	if s.global != nil {
		names[bucket.DomainID(s.global.name)] = s.global.name
	}
	return names
}

// Detect returns a domain's changes of the rules of attack detection: those of "*", and over them its own.
func (s *Snapshot) Detect(domain string) map[string]float64 {
	changes := map[string]float64{}
	for _, d := range [...]*domainPolicies{s.global, s.domains[domain]} {
		if d != nil {
			maps.Copy(changes, d.doc.Detect)
		}
	}
	return changes
}

// Respond returns how attacks on a domain are answered: as its document says, else as that of "*" says,
// else by a proposal. During a rollout, the current document counts.
func (s *Snapshot) Respond(domain string) document.Respond {
	for _, d := range [...]*domainPolicies{s.domains[domain], s.global} {
		if d != nil && d.doc.Respond != 0 {
			return d.doc.Respond
		}
	}
	return document.RespondPropose
}
