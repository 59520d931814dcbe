package listedit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

var errJSON = errors.New("the JSON is cut off, invalid or not in a known format: " +
	"give that of AWS, Azure, Google, Fastly, GitHub or Spamhaus, or an array of addresses")

// A jsonList reads the JSON of publishers. It decodes one entry at a time, so a bound on entries bounds the memory.
type jsonList struct {
	add      func(string) error
	selected []selected // empty = everything
	github   bool       // the source is GitHub's, where each service is a field

	// Spamhaus has one record a line, and a last line with their number.
	records, announced int
	endMissing         bool
}

// A selected is a name that was selected, and what the source uses it for.
type selected struct {
	name            string
	service, region bool
}

func readJSON(text []byte, selection string, add func(string) error) error {
	if selection == "" {
		return (&jsonList{add: add}).read(text)
	}
	var names []selected
	for name := range strings.SplitSeq(selection, ",") {
		names = append(names, selected{name: strings.TrimSpace(name)})
	}
	// The first pass learns which names are services and which are regions.
	if err := (&jsonList{add: func(string) error { return nil }, selected: names}).read(text); err != nil {
		return err
	}
	empty := true
	err := (&jsonList{selected: names, add: func(value string) error {
		empty = false
		return add(value)
	}}).read(text)
	if err == nil && empty {
		return errors.New("none of the selected services is in a selected region: select other regions, or none")
	}
	return err
}

func (l *jsonList) read(text []byte) error {
	l.github = bytes.Contains(text, []byte(`"verifiable_password_authentication"`))
	d := decoderOf(text)
	for {
		rest := bytes.TrimLeft(text[d.InputOffset():], " \t\r\n")
		var err error
		switch {
		case len(rest) == 0:
			return l.complete()
		case rest[0] == '[':
			err = l.readArray(d)
		default:
			err = within(d, '{', func() error { return l.readField(d) })
		}
		if err != nil {
			return &LineError{1 + bytes.Count(text[:d.InputOffset()], []byte("\n")), err}
		}
	}
}

func decoderOf(text []byte) *json.Decoder { return json.NewDecoder(bytes.NewReader(text)) }

// complete returns an error if the source lacks something that it announces, or that was selected.
func (l *jsonList) complete() error {
	missing := slices.IndexFunc(l.selected, func(s selected) bool { return !s.service && !s.region })
	switch {
	case l.endMissing:
		return fmt.Errorf("%w: the last line of a Spamhaus list, which counts its records, is missing", ErrCutOff)
	case l.records > 0 && l.records < l.announced:
		return fmt.Errorf("%w: it announces %d records and has %d", ErrCutOff, l.announced, l.records)
	case missing >= 0:
		return fmt.Errorf("the source has no service or region %.64q: select a name that it has", l.selected[missing].name)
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

// readField reads one field of an outermost object.
func (l *jsonList) readField(d *json.Decoder) error {
	token, err := d.Token()
	if err != nil {
		return errJSON
	}
	name, _ := token.(string)
	switch name {
	case "prefixes", "ipv6_prefixes": // AWS and Google
		return within(d, '[', func() error { return l.readPrefix(d) })
	case "values": // Azure
		return within(d, '[', func() error { return l.readServiceTag(d) })
	case "addresses", "ipv6_addresses": // Fastly
		return l.readArray(d, name)
	case "cidr": // Spamhaus
		l.records++
		return l.readValue(d)
	}
	var value json.RawMessage
	if d.Decode(&value) != nil {
		return errJSON
	}
	var count int
	switch {
	case name == "sblid":
		l.endMissing = true
	case name == "records" && json.Unmarshal(value, &count) == nil:
		l.announced, l.endMissing = l.announced+count, false
	case l.github && hasAddress(value):
		return l.readArray(decoderOf(value), name)
	}
	return nil
}

// hasAddress reports whether a value is an array with an address in it. GitHub also has arrays of keys.
func hasAddress(value []byte) (found bool) {
	probe := jsonList{add: func(value string) error {
		found = found || IsAddress(value)
		return nil
	}}
	_ = probe.readArray(decoderOf(value)) // anything else has no address
	return found
}

// take adds a value, unless services are selected and its own is not among them, or likewise for regions.
// The first tag is its service, and the others name its region.
func (l *jsonList) take(value string, tags ...string) error {
	var services, regions, inService, inRegion bool
	for i := range l.selected {
		s := &l.selected[i]
		switch at := slices.IndexFunc(tags, func(tag string) bool { return tag != "" && strings.EqualFold(tag, s.name) }); {
		case at == 0:
			s.service, inService = true, true
		case at > 0:
			s.region, inRegion = true, true
		}
		services, regions = services || s.service, regions || s.region
	}
	if services && !inService || regions && !inRegion {
		return nil
	}
	return l.add(value)
}

func (l *jsonList) readValue(d *json.Decoder, tags ...string) error {
	var value string
	if d.Decode(&value) != nil {
		return errJSON
	}
	return l.take(value, tags...)
}

func (l *jsonList) readArray(d *json.Decoder, tags ...string) error {
	return within(d, '[', func() error { return l.readValue(d, tags...) })
}

func (l *jsonList) readPrefix(d *json.Decoder) error {
	var p struct {
		IPv4Prefix, IPv6Prefix string
		Service, Region, Scope string

		AWS4 string `json:"ip_prefix"`
		AWS6 string `json:"ipv6_prefix"`
	}
	if d.Decode(&p) != nil {
		return errJSON
	}
	values := slices.DeleteFunc([]string{p.IPv4Prefix, p.IPv6Prefix, p.AWS4, p.AWS6}, func(v string) bool { return v == "" })
	if len(values) == 0 {
		return errors.New("a prefix has neither ipv4Prefix, ipv6Prefix, ip_prefix nor ipv6_prefix")
	}
	for _, value := range values {
		if err := l.take(value, p.Service, p.Region, p.Scope); err != nil {
			return err
		}
	}
	return nil
}

func (l *jsonList) readServiceTag(d *json.Decoder) error {
	var tag struct {
		Name       string
		Properties struct {
			Region          string
			AddressPrefixes json.RawMessage
		}
	}
	if d.Decode(&tag) != nil {
		return errJSON
	}
	return l.readArray(decoderOf(tag.Properties.AddressPrefixes), tag.Name, tag.Properties.Region)
}
