package printable

import "strings"

// URL returns an address without the parts that may hold a credential: its user, its password, its query and its fragment.
// The address need not be valid.
func URL(address string) string {
	scheme, rest, hasScheme := strings.Cut(address, "://")
	if !hasScheme || strings.ContainsAny(scheme, ":@?#") {
		scheme, rest = "", address
	} else {
		scheme += "://"
	}
	at, query := strings.LastIndexByte(rest, '@'), strings.IndexAny(rest, "?#")
	if query >= 0 && query < at { // either the password has a ? or the query has an @
		return scheme + "…"
	}
	if query >= 0 {
		rest = rest[:query+1] + "…"
	}
	if at >= 0 {
		rest = "…" + rest[at:]
	}
	return scheme + rest
}
