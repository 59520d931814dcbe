// Package listedit reads files of values and published lists of addresses, and makes the changes that write them
// into a list.
//
// The command line and feeds share it. All functions are pure and safe for concurrent use.
package listedit

import (
	"net/netip"
	"regexp"
	"strings"

	"github.com/weir-io/weir/internal/policy/pattern"
)

var (
	// comment begins a line or follows a blank, since values such as user agents have # and ; in them.
	comment = regexp.MustCompile(`(^|\s)[#;].*`)
	// behindAddress is a comment, or the number by which some published lists rank an address.
	behindAddress = regexp.MustCompile(`^(\s+\d+)?\s*([#;].*)?$`)
)

// ValueOf returns a line without its comment, and without the rank of an address.
func ValueOf(line string) string {
	if strings.Contains(line, "\r") { // a comment must not hide further lines
		return line
	}
	if end := strings.IndexAny(line, " \t#;"); end > 0 && IsAddress(line[:end]) && behindAddress.MatchString(line[end:]) {
		if line[end] == ';' && dshieldRow.MatchString(line) { // the semicolon separates columns
			return line
		}
		return line[:end]
	}
	return strings.TrimSpace(comment.ReplaceAllString(line, ""))
}

// IsAddress reports whether a value is an address or a network.
func IsAddress(value string) bool {
	_, ok := NetworkOf(value)
	return ok
}

// NetworkOf returns the addresses that a value stands for, if it is an address or a network.
func NetworkOf(value string) (netip.Prefix, bool) {
	if ip, ok := pattern.ParseAddr(value); ok {
		return netip.PrefixFrom(ip, ip.BitLen()), true
	}
	network, err := netip.ParsePrefix(value)
	return network.Masked(), err == nil
}
