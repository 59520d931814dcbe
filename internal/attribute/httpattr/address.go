package httpattr

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/urlpath"
)

// Proxies are the networks whose X-Forwarded-For is believed. The zero value trusts
// no proxy.
type Proxies []netip.Prefix

// Networks that [Proxies] know by a word.
var (
	Loopback = Proxies{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}
	Private  = Proxies{
		netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("172.16.0.0/12"), netip.MustParsePrefix("192.168.0.0/16"),
		netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("169.254.0.0/16"),
		netip.MustParsePrefix("fc00::/7"), netip.MustParsePrefix("fe80::/10"),
	}
)

// UnmarshalText reads a list with commas of networks, addresses and the words loopback
// and private, as "loopback, 203.0.113.0/24". An empty text trusts no proxy.
func (p *Proxies) UnmarshalText(text []byte) error {
	var all Proxies
	for item := range strings.SplitSeq(string(text), ",") {
		switch item = strings.TrimSpace(item); lower(item) {
		case "":
			continue
		case "loopback":
			all = append(all, Loopback...)
			continue
		case "private":
			all = append(all, Private...)
			continue
		}
		network, err := netip.ParsePrefix(item)
		if err != nil {
			addr, err := netip.ParseAddr(item)
			if err != nil {
				return fmt.Errorf("%.64q is not a network: give networks as 10.0.0.0/8, addresses, or the words loopback and private", item)
			}
			network = netip.PrefixFrom(addr.Unmap().WithZone(""), addr.Unmap().BitLen())
		}
		if network.Addr().Is4In6() && network.Bits() >= 96 {
			network = netip.PrefixFrom(network.Addr().Unmap(), network.Bits()-96)
		}
		all = append(all, network.Masked())
	}
	*p = all
	return nil
}

// MarshalText writes p as a list that UnmarshalText reads.
func (p Proxies) MarshalText() ([]byte, error) {
	items := make([]string, len(p))
	for i, network := range p {
		items[i] = network.String()
	}
	return []byte(strings.Join(items, ",")), nil
}

// Contains reports whether an address belongs to one of the networks.
func (p Proxies) Contains(addr netip.Addr) bool {
	for _, network := range p {
		if network.Contains(addr) {
			return true
		}
	}
	return false
}

// ParseAddr reads an address as HTTP fields and logs have it: with or without a port,
// an IPv6 one with or without brackets. IPv4-mapped addresses become IPv4, and zones are
// dropped.
func ParseAddr(s string) (addr netip.Addr, ok bool) {
	if len(s) < 2 || len(s) > 128 { // most texts are turned away before an error is made
		return netip.Addr{}, false
	}
	host, port := s, ""
	if s[0] == '[' {
		end := strings.IndexByte(s, ']')
		if end < 0 {
			return netip.Addr{}, false
		}
		host, port = s[1:end], s[end+1:]
		if port != "" && port[0] != ':' {
			return netip.Addr{}, false
		}
	} else if i := strings.IndexByte(s, ':'); i >= 0 && strings.IndexByte(s[i+1:], ':') < 0 {
		host, port = s[:i], s[i:] // one colon: IPv4 and a port
	}
	if strings.ContainsFunc(port, notOfPort) || host == "" || (urlpath.HexDigit(host[0]) < 0 && host[0] != ':') {
		return netip.Addr{}, false
	}
	addr, err := netip.ParseAddr(host)
	if err != nil {
		return netip.Addr{}, false
	}
	return addr.WithZone("").Unmap(), true
}

func notOfPort(r rune) bool { return (r < '0' || r > '9') && r != ':' }

// Peer returns the address of a connection's other end from http.Request.RemoteAddr. An
// end without an address is a process of this machine, as on a unix socket: 127.0.0.1.
func Peer(remoteAddr string) netip.Addr {
	if addr, ok := ParseAddr(remoteAddr); ok {
		return addr
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1})
}

// Client returns the address that a request came from. peer sent it, with these fields
// X-Forwarded-For. If peer is trusted, the last address of the fields is the one that it
// saw, and so on from right to left. The first address that is not trusted is the
// client: the client wrote everything to the left of it. An entry that is not an address ends the
// walk too, and the proxy that handed it on counts as the client.
func Client(peer netip.Addr, forwardedFor []string, trusted Proxies) netip.Addr {
	client := peer
	for _, field := range slices.Backward(forwardedFor) {
		for list, more := field, true; more; {
			if !trusted.Contains(client) {
				return client
			}
			item := list
			if comma := strings.LastIndexByte(list, ','); comma >= 0 {
				list, item = list[:comma], list[comma+1:]
			} else {
				more = false
			}
			item = strings.Trim(item, " \t")
			if item == "" {
				continue
			}
			addr, ok := ParseAddr(item)
			if !ok {
				return client
			}
			client = addr
		}
	}
	return client
}

// ClientIn is [Client] for the values of any header field: one that has an address, as X-Real-IP,
// a list of them, or the field Forwarded of RFC 7239.
func ClientIn(peer netip.Addr, field string, values []string, trusted Proxies) netip.Addr {
	if strings.EqualFold(field, "Forwarded") {
		values = forwardedHops(values)
	}
	return Client(peer, values, trusted)
}

// NamesClient reports whether the values of a field end with an address. If they do not, [ClientIn] takes
// the proxy that sent them for the client.
func NamesClient(field string, values []string) bool {
	if strings.EqualFold(field, "Forwarded") {
		values = forwardedHops(values)
	}
	list := strings.TrimRight(strings.Join(values, ","), ", \t")
	_, ok := ParseAddr(strings.Trim(list[strings.LastIndexByte(list, ',')+1:], " \t"))
	return ok
}

// forwardedHops returns the parameter "for" of each element of the field Forwarded. Quotes do not
// hide commas here: a quote that a client leaves open must not swallow what a proxy appends.
func forwardedHops(values []string) (hops []string) {
	for element := range strings.SplitSeq(strings.Join(values, ","), ",") {
		hop := "unknown"
		for pair := range strings.SplitSeq(element, ";") {
			if name, value, _ := strings.Cut(strings.TrimSpace(pair), "="); strings.EqualFold(name, "for") {
				hop = cmp.Or(strings.Trim(value, `"`), hop)
				break
			}
		}
		hops = append(hops, hop)
	}
	return hops
}
