// Package reserved says which attributes nodes derive themselves. It is pure.
package reserved

import "strings"

// The derived attributes besides domain.
const (
	Tier        = "client.tier"
	LabelPrefix = "client.label."
	Country     = "geo.country"
	Continent   = "geo.continent"
	ASN         = "geo.asn"
)

// Name reports whether nodes derive an attribute. A request's own value counts only where a node has no
// source for it, and that of domain never does.
func Name(name string) bool { return name == "domain" || OfClient(name) || OfPlace(name) }

// OfClient reports whether client records are the source of an attribute.
func OfClient(name string) bool { return name == Tier || strings.HasPrefix(name, LabelPrefix) }

// OfPlace reports whether a geo database is the source of an attribute.
func OfPlace(name string) bool { return name == Country || name == Continent || name == ASN }
