package reputation

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"

	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/source/listedit"
	"github.com/weir-io/weir/policy/document"
	"github.com/weir-io/weir/policy/records"
)

// The widest networks that a source may have, in bits.
const widest4, widest6 = 8, 16

// notUnicast holds multicast and reserved addresses. Published lists have it whole, and no client is in it.
var notUnicast = netip.MustParsePrefix("224.0.0.0/3")

var errJSON = errors.New(`the JSON is cut off, or is neither lines with "cidr" nor an object with "prefixes"`)

// networks are the values of a source, as a list spells them.
type networks map[string]netip.Prefix

// parse returns the networks of a text. Its errors do not quote the text.
func parse(text []byte) (networks, error) {
	text = filetext.Decode(text)
	all := networks{}
	var err error
	switch start := bytes.TrimSpace(text); {
	case bytes.HasPrefix(start, []byte("<")):
		err = errors.New("the source is a web page: give the address of the list itself")
	case bytes.HasPrefix(start, []byte("{")):
		err = all.readJSON(text)
	default:
		err = all.readLines(text)
	}
	if err == nil && len(all) == 0 {
		err = errors.New("the source has no address")
	}
	return all, err
}

func (all networks) add(text string) error {
	if !listedit.IsAddress(text) {
		return errors.New("neither an address nor a network, like 192.0.2.7 or 192.0.2.0/24")
	}
	value, err := records.NormalValue(document.ClientIP, text)
	if err != nil {
		return errors.New("not as a list takes it: a network begins with its first address, like 192.0.2.0/24")
	}
	n, _ := listedit.NetworkOf(value)
	widest := widest6
	if n.Addr().Is4() {
		widest = widest4
	}
	if n.Bits() < widest && (n.Bits() < notUnicast.Bits() || !notUnicast.Contains(n.Addr())) {
		return fmt.Errorf("a network is wider than /%d", widest)
	}
	if all[value] = n; len(all) > records.MaxEntries {
		return fmt.Errorf("a list has at most %d entries", records.MaxEntries)
	}
	return nil
}

func (all networks) readLines(text []byte) error {
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if value := listedit.ValueOf(string(bytes.TrimSpace(line))); value != "" {
			if err := all.add(value); err != nil {
				return fmt.Errorf("line %d: %w", number, err)
			}
		}
	}
	return nil
}

// readJSON reads objects one after the other. It decodes piece by piece, so that the bound on entries bounds the memory.
func (all networks) readJSON(text []byte) error {
	d := json.NewDecoder(bytes.NewReader(text))
	for end := int64(len(bytes.TrimRight(text, " \t\r\n"))); d.InputOffset() < end; {
		if err := within(d, '{', func() error { return all.readField(d) }); err != nil {
			return fmt.Errorf("line %d: %w", 1+bytes.Count(text[:d.InputOffset()], []byte("\n")), err)
		}
	}
	return nil
}

// within reads an object or an array, and calls read for each of its members.
func within(d *json.Decoder, open json.Delim, read func() error) error {
	if token, err := d.Token(); err != nil || token != open {
		return errJSON
	}
	for d.More() {
		if err := read(); err != nil {
			return err
		}
	}
	if _, err := d.Token(); err != nil {
		return errJSON
	}
	return nil
}

func (all networks) readField(d *json.Decoder) error {
	name, err := d.Token()
	switch {
	case err != nil:
	case name == "prefixes":
		return within(d, '[', func() error { return all.readPrefix(d) })
	case name == "cidr":
		var value string
		if d.Decode(&value) == nil {
			return all.add(value)
		}
	case d.Decode(new(json.RawMessage)) == nil:
		return nil
	}
	return errJSON
}

func (all networks) readPrefix(d *json.Decoder) error {
	var p struct{ IPv4Prefix, IPv6Prefix string }
	if d.Decode(&p) != nil {
		return errJSON
	}
	if p.IPv4Prefix == "" && p.IPv6Prefix == "" {
		return errors.New("a prefix has neither ipv4Prefix nor ipv6Prefix")
	}
	for _, value := range []string{p.IPv4Prefix, p.IPv6Prefix} {
		if value == "" {
			continue
		}
		if err := all.add(value); err != nil {
			return err
		}
	}
	return nil
}
