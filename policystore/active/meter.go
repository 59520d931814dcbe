package active

import (
	"fmt"
	"slices"

	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
)

// changedUnits warns of the metered limits of a document whose unit is another one than in the documents before.
func changedUnits(before []*document.Document, doc *document.Document) (warnings []string) {
	at, found := slices.BinarySearchFunc(before, doc.Domain, byDomain)
	if !found {
		return nil
	}
	units := map[[2]string]string{}
	for _, p := range before[at].Policies {
		for _, l := range p.Limits {
			units[[2]string{p.ID, l.Name}] = l.Cost.Attribute
		}
	}
	for _, p := range doc.Policies {
		for _, l := range p.Limits {
			if was, there := units[[2]string{p.ID, l.Name}]; there && was != l.Cost.Attribute && p.Meter != nil {
				warnings = append(warnings, fmt.Sprintf("limit %s/%s/%s changes its unit: the ledger keeps the units apart, but "+
					"what keys have used still counts against the limit; rename the limit to begin at 0", doc.Domain, p.Name, l.Name))
			}
		}
	}
	return warnings
}

// unmetered warns if a document is metered although records let requests pass that no policy sees.
func unmetered(known *records.Table, doc *document.Document) []string {
	if !slices.ContainsFunc(doc.Policies, func(p document.Policy) bool { return p.Meter != nil }) {
		return nil
	}
	warning := func(what string) []string {
		return []string{fmt.Sprintf("%s has access allow, so the ledger of domain %s lacks its requests: "+
			"to bill them, raise its limits instead", what, doc.Domain)}
	}
	looked := 0
	for c := range known.Clients(doc.Domain) {
		if c.Access == "allow" {
			return warning("a client")
		}
		if looked++; looked == maxOrphans {
			break
		}
	}
	for _, domain := range []string{doc.Domain, document.Global} {
		for l := range known.Lists(domain) {
			if l.Action == "allow" {
				return warning("a list")
			}
		}
	}
	return nil
}
