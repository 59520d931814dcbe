package listedit

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"regexp"
	"strings"

	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// ErrCutOff is returned for a source whose end is missing.
var ErrCutOff = errors.New("the source is cut off or damaged")

// A LineError is an error in one line of a source.
type LineError struct {
	Line int // from 1
	Err  error
}

func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }
func (e *LineError) Unwrap() error { return e.Err }

// IsGzip reports whether a source is compressed.
func IsGzip(source []byte) bool { return bytes.HasPrefix(source, []byte("\x1f\x8b")) }

// Text returns a source as UTF-8, and decompresses it if needed. It may have most bytes, before and afterwards.
func Text(source []byte, most int) ([]byte, error) {
	if IsGzip(source) && len(source) <= most {
		r, err := gzip.NewReader(bytes.NewReader(source))
		if err == nil {
			source, err = io.ReadAll(io.LimitReader(r, int64(most)+1))
		}
		if err != nil {
			return nil, ErrCutOff
		}
	}
	if len(source) > most {
		return nil, fmt.Errorf("the source has more than %d MiB", most>>20)
	}
	return filetext.Decode(source), nil
}

// ReadLines calls add with the value of each line that has one.
func ReadLines(text []byte, add func(line int, value string) error) error {
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if value := ValueOf(string(bytes.TrimSpace(line))); value != "" {
			if err := add(number, value); err != nil {
				return &LineError{number, err}
			}
		}
	}
	return nil
}

// jsonStart matches the start of an object or array, but not an IPv6 address in brackets.
var jsonStart = regexp.MustCompile(`^\s*(\{|\[\s*["{\]])`)

// IsJSON reports whether a text begins like JSON.
func IsJSON(text []byte) bool { return jsonStart.Match(text) }

// ReadAddresses calls add with each value of a published list, whose format it detects. add validates the value.
// selection is empty, or names the services or regions to read, with commas between them. Apart from those of add,
// errors do not quote the text.
func ReadAddresses(text []byte, selection string, add func(string) error) error {
	switch {
	case bytes.HasPrefix(bytes.TrimSpace(text), []byte("<")):
		return errors.New("the source is a web page: give the address of the list itself")
	case IsJSON(text):
		return readJSON(text, selection, func(value string) error { return expand(value, add) })
	case selection != "":
		return errors.New("the source is not JSON, so it has no services or regions to select")
	}
	return ReadLines(text, func(_ int, value string) error { return expand(value, add) })
}

var (
	dashRange = regexp.MustCompile(`^([[:xdigit:].:]+)\s*[-–]\s*([[:xdigit:].:]+)$`)
	// dshieldRow has the first address, the last address and the prefix length of a network, and further columns.
	dshieldRow = regexp.MustCompile(`^((?:\d+\.){3}\d+)[ \t,;]+((?:\d+\.){3}\d+)[ \t,;]+(\d+)(?:[ \t,;][^\r]*)?$`)
	torExit    = regexp.MustCompile(`^ExitAddress (\S+) [\d: -]{19}$`)
	// noAddress matches DShield's column names and the other lines of Tor's exit-addresses.
	noAddress = regexp.MustCompile(`^(Start\s+End\s+Net|ExitNode |Published \d|LastStatus \d)[^\r]*$`)
)

// expand calls add with the networks of a range or a row. Any other value is passed on unchanged.
func expand(value string, add func(string) error) error {
	if !strings.ContainsAny(value, " \t,;-–") {
		return add(value)
	}
	if noAddress.MatchString(value) {
		return nil
	}
	if m := torExit.FindStringSubmatch(value); m != nil {
		return add(m[1])
	}
	if m := dshieldRow.FindStringSubmatch(value); m != nil {
		n, err := netip.ParsePrefix(m[1] + "/" + m[3])
		if err != nil || lastOf(n).String() != m[2] {
			return errors.New("the columns are not the first address, last address and prefix length of one network")
		}
		return add(n.String())
	}
	if m := dashRange.FindStringSubmatch(value); m != nil {
		return addRange(m[1], m[2], add)
	}
	return add(value)
}

// addRange calls add with the fewest networks that cover exactly a range.
func addRange(from, to string, add func(string) error) error {
	first, ok := pattern.ParseAddr(from)
	last, _ := pattern.ParseAddr(to)
	if !ok || first.BitLen() != last.BitLen() || last.Less(first) {
		return errors.New("a range has two whole addresses, the lower one first, like 192.0.2.10-192.0.2.20")
	}
	for first.IsValid() && !last.Less(first) {
		n := netip.PrefixFrom(first, 0)
		for n.Masked() != n || n.Contains(last) && lastOf(n) != last {
			n = netip.PrefixFrom(first, n.Bits()+1)
		}
		value := n.String()
		if n.IsSingleIP() {
			value = first.String()
		}
		if err := add(value); err != nil {
			return err
		}
		first = lastOf(n).Next()
	}
	return nil
}

// lastOf returns the highest address of a network.
func lastOf(n netip.Prefix) netip.Addr {
	b := n.Addr().AsSlice()
	for i := n.Bits() / 8; i < len(b); i++ {
		b[i] |= 0xff >> max(n.Bits()-8*i, 0)
	}
	last, _ := netip.AddrFromSlice(b)
	return last
}
