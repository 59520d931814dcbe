// Package envoyattr says what attributes a descriptor of Envoy's rate limit service has.
//
// Envoy's names and values are any bytes, those of weir are not. Names and values that weir
// would not accept are rewritten, never refused: an error would let the request pass. Code that
// writes policies for Envoy's descriptors uses this package for their names too.
//
// All functions are pure.
package envoyattr

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/base/bounds"
)

// Descriptor is the attribute that holds the names of a descriptor's other attributes in their
// order, joined by "/": it tells descriptors apart that begin alike.
const Descriptor = "descriptor"

// MaxEntries is how many entries of a descriptor become attributes: one attribute is Descriptor.
const MaxEntries = bounds.MaxAttributes - 1

// An Entry is a name with its value.
type Entry struct{ Key, Value string }

// hashed is how many characters a name keeps that is too long: its SHA-256 follows.
const hashed = 31

// Name returns a domain or an entry's key as a name of weir: ":" and two hex digits stand for
// each byte that names do not have, as in eg:2fhttp for eg/http. Of a name that has more than 64
// characters then, the first 31 remain, followed by ":" and 32 hex digits of its SHA-256. An
// empty key is ":".
func Name(key string) string {
	if bounds.IsName(key) {
		return key
	}
	if key == "" {
		return ":"
	}
	var b strings.Builder
	for i := range len(key) {
		if c := key[i]; bounds.NameByte(c) {
			b.WriteByte(c)
		} else {
			b.WriteString(":" + hex.EncodeToString([]byte{c}))
		}
	}
	name := b.String()
	if len(name) > bounds.MaxName {
		sum := sha256.Sum256([]byte(name))
		name = name[:hashed] + ":" + hex.EncodeToString(sum[:16])
	}
	return name
}

// Value returns the value of an entry as that of the attribute name. An empty one is the
// character U+0000; one that is too long or not UTF-8 is "sha256:" and 64 hex digits. For
// client_ip, which must be an address, other values are addresses of 100::/64, which no client
// has.
func Value(name, value string) string {
	if name == "client_ip" {
		if _, err := netip.ParseAddr(value); err == nil {
			address, _, _ := strings.Cut(value, "%") // a zone is any bytes, and no part of a key
			return address
		}
		if addr, ok := httpattr.ParseAddr(value); ok { // with a port
			return addr.String()
		}
		sum := sha256.Sum256([]byte(value))
		addr := [16]byte{0: 1}
		copy(addr[8:], sum[:8])
		return netip.AddrFrom16(addr).String()
	}
	return httpattr.Value(value)
}

// Append appends the attributes of a descriptor to dst: one for each of its first MaxEntries entries,
// the n-th of a name as name.n, and Descriptor, for which an entry of that key makes room by being
// descriptor.2. These follow if the request has room for them and no entry has their name:
//
//   - entry.NAME for an entry whose name policies take for something that weir derives: domain,
//     client.tier and the like
//   - client_ip for a remote_address that is an address
//   - path for :path, decoded and without its query
func Append(dst, entries []Entry) []Entry {
	first := len(dst)
	for _, e := range entries[:min(len(entries), MaxEntries)] {
		name := Name(e.Key)
		for n := 2; name == Descriptor || taken(dst[first:], name); n++ {
			name = Name(Name(e.Key) + "." + strconv.Itoa(n))
		}
		dst = append(dst, Entry{name, Value(name, e.Value)})
	}
	own := dst[first:]
	dst = append(dst, Entry{Descriptor, joined(own, entries[len(own):])})
	add := func(name, value string) {
		if value != "" && len(dst)-first < bounds.MaxAttributes && !taken(dst[first:], name) {
			dst = append(dst, Entry{name, value})
		}
	}
	for _, e := range own { // before the others, so that their room depends on no value
		if reserved.Name(e.Key) {
			add(alias(e.Key), e.Value)
		}
	}
	for i, e := range own {
		switch e.Key {
		case "remote_address":
			if _, ok := httpattr.ParseAddr(e.Value); ok {
				add(httpattr.NameClientIP, Value(httpattr.NameClientIP, e.Value))
			}
		case ":path":
			path, _ := httpattr.Path(entries[i].Value)
			add(httpattr.NamePath, path)
		}
	}
	return dst
}

// WithEnds adds [httpattr.Ends] to the attributes that [Append] made of entries, for each value that counts
// by its hash and as far as there is room.
func WithEnds(dst, entries []Entry) []Entry {
	own := dst[:min(len(entries), MaxEntries)]
	add := func(name, value string) {
		if len(dst) < bounds.MaxAttributes && !taken(dst, name) {
			dst = append(dst, Entry{name, value})
		}
	}
	addEnds := func(attribute, text string) {
		if name, value, ok := httpattr.Ends(attribute, text); ok {
			add(name, value)
		}
	}
	for i, e := range own {
		text := entries[i].Value
		switch {
		case e.Value == text: // it is no hash
		case reserved.Name(e.Key):
			addEnds(alias(e.Key), text)
		case e.Key != httpattr.NameClientIP:
			addEnds(e.Key, text)
		}
		if e.Key == ":path" && !taken(own, httpattr.NamePath) {
			for name, value := range (httpattr.Request{Target: text}).Ends() {
				add(name, value)
			}
		}
	}
	return dst
}

// joined returns the value of Descriptor for the entries that are attributes, and the rest.
func joined(own, rest []Entry) string {
	if len(own) == 1 {
		return own[0].Key
	}
	var names strings.Builder
	for i, e := range own {
		if i > 0 {
			names.WriteByte('/')
		}
		names.WriteString(e.Key)
	}
	for _, e := range rest {
		names.WriteString("/" + Name(e.Key))
	}
	return Value(Descriptor, names.String())
}

func alias(name string) string { return Name("entry." + name) }

// Names returns the attribute by which a policy finds the value of each key of a descriptor, "" if
// there is none, and the value of Descriptor.
func Names(keys []string) (names []string, descriptor string) {
	entries := make([]Entry, len(keys))
	for i, key := range keys {
		entries[i].Key = key
	}
	all, n := Append(nil, entries), min(len(keys), MaxEntries)
	names = make([]string, len(keys))
	for i, e := range all[:n] {
		switch {
		case !reserved.Name(e.Key):
			names[i] = e.Key
		case taken(all[n:], alias(e.Key)):
			names[i] = alias(e.Key)
		}
	}
	return names, all[n].Value
}

func taken(entries []Entry, name string) bool {
	return slices.ContainsFunc(entries, func(e Entry) bool { return e.Key == name })
}

// Key returns what tells a descriptor apart from every other, in 32 bytes: the hash of its
// entries, each with its length.
func Key(entries []Entry) string {
	var b []byte
	for _, e := range entries {
		for _, s := range [...]string{e.Key, e.Value} {
			b = append(binary.AppendUvarint(b, uint64(len(s))), s...)
		}
	}
	sum := sha256.Sum256(b)
	return string(sum[:])
}
