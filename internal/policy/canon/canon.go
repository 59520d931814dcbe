// Package canon brings the values of key attributes to one spelling, so that what means the
// same shares a bucket: "Ann" and "ann ", the addresses of one network, the paths of one
// endpoint.
//
// A [Canon] is a list of steps, applied in order. It is immutable and safe for concurrent
// use, and does not allocate once its buffers are warm. The package does no I/O, reads no
// clock and starts no goroutine.
package canon

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/weir-io/weir/internal/policy/pattern"
)

// Steps as documents write them. Those of networks have a length behind a slash.
const (
	trim     = "trim"
	lower    = "lower"
	nfc      = "nfc"
	nfkc     = "nfkc"
	ipv4     = "ipv4"
	ipv6     = "ipv6"
	template = "template"
)

// Words are the usual steps that a document may write, for messages. Releases have published this value, so it stays.
const Words = "trim, lower, nfc, ipv4/N, ipv6/N, template"

const allWords = Words + ", " + nfkc

// A Canon is what is done to one attribute's value. The zero Canon leaves it as it is.
type Canon struct{ steps []step }

// A step is one change of a value.
type step struct {
	what      string
	bits      int        // of a network
	templates *Templates // of step template
	implied   bool       // no document has written it
}

// Parse reads the steps of an attribute. Networks are for attributes that have addresses
// only, and the step template needs the document's templates for the attribute, nil if it
// has none.
func Parse(words []string, address bool, templates *Templates) (Canon, error) {
	var c Canon
	for _, w := range words {
		s, err := parseStep(w, address)
		if err != nil {
			return Canon{}, err
		}
		if slices.ContainsFunc(c.steps, func(o step) bool { return o.what == s.what }) {
			return Canon{}, fmt.Errorf("%s is there already: keep one", s.what)
		}
		if s.what == template {
			if templates == nil {
				return Canon{}, fmt.Errorf("the document has no templates for this attribute: write them under templates, as {path: [\"/v1/orders/{id}\"]}")
			}
			s.templates = templates
		}
		c.steps = append(c.steps, s)
	}
	return c, nil
}

func parseStep(word string, address bool) (step, error) {
	what, length, sized := strings.Cut(word, "/")
	switch {
	case !sized && (what == trim || what == lower || what == nfc || what == nfkc || what == template):
		if address {
			return step{}, fmt.Errorf("%s is for strings: an address is already normalised; take ipv4/N or ipv6/N", what)
		}
		return step{what: what}, nil
	case what != ipv4 && what != ipv6:
		return step{}, fmt.Errorf("%.32q is not a normalisation step: take one of %s", word, allWords)
	case !address:
		return step{}, fmt.Errorf("%s is for client_ip alone, which requests from Envoy have beside remote_address", what)
	}
	most := 32
	if what == ipv6 {
		most = 128
	}
	n, err := strconv.Atoi(length)
	if err != nil || n < 1 || n > most || strconv.Itoa(n) != length {
		return step{}, fmt.Errorf("%.32q has no length: write %s/N with N from 1 to %d", word, what, most)
	}
	return step{what: what, bits: n}, nil
}

// None reports whether values are left as they are.
func (c *Canon) None() bool { return len(c.steps) == 0 }

// Templates returns the templates that stand for values, nil if none do.
func (c *Canon) Templates() *Templates {
	for i := range c.steps {
		if c.steps[i].templates != nil {
			return c.steps[i].templates
		}
	}
	return nil
}

// MayVanish reports whether a value can become empty, and so count as absent: one of white
// space alone, or one that no template fits.
func (c *Canon) MayVanish() bool {
	return slices.ContainsFunc(c.steps, func(s step) bool { return s.what == trim || s.what == template })
}

// usualNetwork is the length of the IPv6 network that one subscriber gets.
const usualNetwork = 64

var (
	globalUnicast = netip.MustParsePrefix("2000::/3")
	teredo        = netip.MustParsePrefix("2001::/32")
)

// ofSubscriber reports whether the network of an IPv6 address is likely that of one caller. Private networks, NAT64 and
// Teredo put many callers into one, and so does weir with values that are no addresses.
func ofSubscriber(addr netip.Addr) bool {
	return globalUnicast.Contains(addr) && !teredo.Contains(addr)
}

// ImplyNetwork adds the step ipv6/64 to those of an address, unless they have one for IPv6.
func (c *Canon) ImplyNetwork() {
	if !slices.ContainsFunc(c.steps, func(s step) bool { return s.what == ipv6 }) {
		c.steps = append(slices.Clip(c.steps), step{what: ipv6, bits: usualNetwork, implied: true})
	}
}

// Written is String without an implied step.
func (c *Canon) Written() string {
	if last := len(c.steps) - 1; last >= 0 && c.steps[last].implied {
		return text(c.steps[:last])
	}
	return text(c.steps)
}

// String returns the steps as documents write them, "" for none.
func (c *Canon) String() string { return text(c.steps) }

func text(steps []step) string {
	words := make([]string, len(steps))
	for i, s := range steps {
		words[i] = s.what
		if s.bits > 0 {
			words[i] += "/" + strconv.Itoa(s.bits)
		}
	}
	return strings.Join(words, ", ")
}

// A Buffer is the memory that Apply needs. The zero Buffer is ready.
type Buffer struct{ b []byte }

// Apply returns the spelling of a value: a part of it, a template's text, or bytes that are
// valid until the next call with the same buffer. ip is the value's address, if it was asked
// for before. An empty result means that the value counts as absent.
func (c *Canon) Apply(value string, ip *pattern.Address, buf *Buffer) []byte {
	buf.b = append(buf.b[:0], value...)
	for i := range c.steps {
		buf.b = c.steps[i].apply(buf.b, value, ip)
	}
	return buf.b
}

// apply changes b in place, or returns more memory.
func (s *step) apply(b []byte, value string, ip *pattern.Address) []byte {
	switch s.what {
	case trim:
		return trimmed(b)
	case lower:
		return lowered(b)
	case nfc:
		return normalised(b, norm.NFC)
	case nfkc:
		return normalised(b, norm.NFKC)
	case template:
		return append(b[:0], s.templates.Find(b)...)
	}
	if s.what == ipv6 && !strings.Contains(value, ":") { // this saves parsing an IPv4 address
		return b
	}
	addr, ok := ip.Of(value)
	if !ok || addr.Is4() != (s.what == ipv4) || (s.implied && !ofSubscriber(addr)) {
		return b
	}
	return network(b[:0], addr, s.bits)
}

// normalised returns a text in a normal form of Unicode. It allocates only if the text changes.
func normalised(b []byte, form norm.Form) []byte {
	if form.IsNormal(b) {
		return b
	}
	return form.Append(nil, b...)
}

// network appends the network of an address, as 192.0.2.0/24.
func network(b []byte, ip netip.Addr, bits int) []byte {
	if bits == ip.BitLen() {
		return ip.AppendTo(b)
	}
	p, err := ip.Prefix(bits)
	if err != nil {
		return b
	}
	return p.AppendTo(b)
}

// trimmed drops white space around a text, keeping its memory.
func trimmed(b []byte) []byte {
	from, to := 0, len(b)
	for from < to {
		r, n := utf8.DecodeRune(b[from:to])
		if !unicode.IsSpace(r) {
			break
		}
		from += n
	}
	for from < to {
		r, n := utf8.DecodeLastRune(b[from:to])
		if !unicode.IsSpace(r) {
			break
		}
		to -= n
	}
	return b[:copy(b, b[from:to])]
}

// lowered turns letters to lower case. Those of ASCII are changed in place.
func lowered(b []byte) []byte {
	for i, c := range b {
		if c >= utf8.RuneSelf {
			return loweredRunes(b, i)
		}
		if c >= 'A' && c <= 'Z' {
			b[i] = c + ('a' - 'A')
		}
	}
	return b
}

// loweredRunes turns letters to lower case from the i-th byte on. Bytes that are not UTF-8
// stay as they are. A few letters have a longer lower case: then the text moves to memory of
// its own.
func loweredRunes(b []byte, i int) []byte {
	to, moved := b[:i], false
	for i < len(b) {
		r, n := utf8.DecodeRune(b[i:])
		if r == utf8.RuneError && n == 1 {
			to = append(to, b[i])
			i++
			continue
		}
		r = unicode.ToLower(r)
		if !moved && len(to)+utf8.RuneLen(r) > i+n {
			to, moved = append(make([]byte, 0, 2*len(b)), to...), true
		}
		to = utf8.AppendRune(to, r)
		i += n
	}
	return to
}
