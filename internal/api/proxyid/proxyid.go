// Package proxyid turns the id that a proxy gives a request into the id of a check. It is pure.
package proxyid

import "github.com/zeebo/xxh3"

// Parse returns the check id for 32 hexadecimal digits, alone or written as a UUID. All nodes must get the same
// result, in every release.
//
// It returns 0, which means no id, for any other string. Such a string may be a placeholder that the proxy has not
// expanded, and with one id for all requests, only the first would count.
func Parse(id string) uint64 {
	digits := 0
	for _, c := range []byte(id) {
		switch {
		case '0' <= c && c <= '9', 'a' <= c && c <= 'f', 'A' <= c && c <= 'F':
			digits++
		case c != '-':
			return 0
		}
	}
	if digits != 32 {
		return 0
	}
	return xxh3.HashString(id)
}
