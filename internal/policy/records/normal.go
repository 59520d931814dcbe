package records

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/strictjson"
)

// MaxEntries is the most entries that a list has.
const MaxEntries = maxEntries

// NormalClient reads a client's record as people write it: words in any case, and times with a blank.
// It returns the record, and a text of it that [ParseClient] reads in every release.
func NormalClient(text []byte) (*Client, []byte, error) {
	if c, err := ParseClient(text); err == nil && !lowerUnits(c) {
		return c, text, nil
	}
	var in struct {
		Client
		AccessUntil *string `json:"access_until"`
		TierUntil   *string `json:"tier_until"`
		Start       *string `json:"start"`
		Imported    *string `json:"imported"`
		Expires     *string `json:"expires"`
		Updated     *string `json:"updated"` // the log sets it anew

		Grants map[string]writtenGrant `json:"grants"`
	}
	err := decodeWritten(text, &in)
	if err != nil {
		return nil, nil, err
	}
	c := &in.Client
	c.Access, c.NextAccess = strings.ToLower(c.Access), strings.ToLower(c.NextAccess)
	lowerUnits(c)
	if c.AccessUntil, err = moment("access_until", in.AccessUntil); err != nil {
		return nil, nil, err
	}
	if c.TierUntil, err = moment("tier_until", in.TierUntil); err != nil {
		return nil, nil, err
	}
	if c.Start, err = moment("start", in.Start); err != nil {
		return nil, nil, err
	}
	if c.Imported, err = moment("imported", in.Imported); err != nil {
		return nil, nil, err
	}
	if c.Expires, err = moment("expires", in.Expires); err != nil {
		return nil, nil, err
	}
	if _, err = moment("updated", in.Updated); err != nil {
		return nil, nil, err
	}
	if c.Grants, err = readGrants(in.Grants); err != nil {
		return nil, nil, err
	}
	endsToTimes(c)
	if err := c.check(); err != nil {
		return nil, nil, err
	}
	text, err = encode(c)
	return c, text, err
}

// A writtenGrant is a grant whose end is not read yet.
type writtenGrant struct {
	terms.Grant
	Until *string `json:"until"`
}

func readGrants(written map[string]writtenGrant) (map[string]terms.Grant, error) {
	if written == nil {
		return nil, nil
	}
	grants := map[string]terms.Grant{}
	for id, g := range written {
		until, err := moment(fmt.Sprintf("grants.%.64s.until", id), g.Until)
		if err != nil {
			return nil, err
		}
		if until != nil {
			g.Grant.Until = *until
		}
		grants[id] = g.Grant
	}
	return grants, nil
}

// endsToTimes gives a time to each override that ends on a date. It leaves an invalid end to the record's check.
func endsToTimes(c *Client) {
	for _, limits := range c.Overrides {
		for _, fields := range limits {
			if until, err := filetext.DateOrTime(fields["until"]); err == nil {
				fields["until"] = until.Format(time.RFC3339Nano)
			}
		}
	}
}

// lowerUnits brings the units of a client's limits to lower case, and reports whether one was not.
func lowerUnits(c *Client) (changed bool) {
	for _, limits := range slices.AppendSeq(slices.Collect(maps.Values(c.Limits)), maps.Values(c.Overrides)) {
		for _, fields := range limits {
			for name, text := range fields {
				if name != "until" {
					fields[name] = filetext.Units(text)
				}
				changed = changed || fields[name] != text
			}
		}
	}
	return changed
}

// NormalList is [NormalClient] for a list. Of a value that is repeated it keeps the entry that ends last.
func NormalList(text []byte) (*List, []byte, error) {
	var in struct {
		List
		Entries []writtenEntry `json:"entries"`
		Updated *string        `json:"updated"` // the log sets it anew
	}
	if err := decodeWritten(text, &in); err != nil {
		return nil, nil, err
	}
	if _, err := moment("updated", in.Updated); err != nil {
		return nil, nil, err
	}
	l := &in.List
	l.Action = strings.ToLower(l.Action)
	if err := l.check(); err != nil { // it has no entries yet
		return nil, nil, err
	}
	if strings.HasPrefix(l.Attribute, reserved.RoutePrefix) {
		return nil, nil, fmt.Errorf("attribute: %s is a segment of a route, which only a policy's key can name: "+
			"write the values into the routes of a policy", l.Attribute)
	}
	places := map[string]int{}
	for i := range in.Entries {
		e, err := in.Entries[i].entry()
		if err == nil {
			err = e.check(l.Attribute)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("entries[%d].%w", i, err)
		}
		switch at, repeated := places[e.Value]; {
		case !repeated && len(l.Entries) == maxEntries:
			return nil, nil, fmt.Errorf("entries: there are %d: a list has at most %d", len(in.Entries), maxEntries)
		case !repeated:
			places[e.Value], l.Entries = len(l.Entries), append(l.Entries, e)
		case l.Entries[at].Except != e.Except:
			return nil, nil, fmt.Errorf("entries[%d].value: %.64q is an entry and an exception: keep one", i, e.Value)
		case l.Entries[at].Until != nil && (e.Until == nil || e.Until.After(*l.Entries[at].Until)):
			l.Entries[at] = e
		}
	}
	text, err := encode(l)
	return l, text, err
}

// NormalEntry returns the text of an entry as [ParseEntry] reads it in every release.
func NormalEntry(text []byte) ([]byte, error) {
	var in writtenEntry
	if err := decodeWritten(text, &in); err != nil {
		return nil, err
	}
	e, err := in.entry()
	if err != nil {
		return nil, err
	}
	return encode(e)
}

// NormalValue returns the one spelling that a value has in a list of an attribute.
func NormalValue(attribute, value string) (string, error) {
	e := Entry{Value: value}
	err := e.check(attribute)
	return e.Value, err
}

// decodeWritten reads a record as it arrives. encoding/json would replace bytes that are not UTF-8.
func decodeWritten(text []byte, to any) error {
	if !utf8.Valid(text) {
		return errors.New("the record is not UTF-8: save it as UTF-8")
	}
	return strictjson.Decode(text, to)
}

// A writtenEntry is an Entry whose time is not read yet.
type writtenEntry struct {
	Value  string  `json:"value"`
	Except bool    `json:"except"`
	Until  *string `json:"until"`
	Note   string  `json:"note"`
}

func (w *writtenEntry) entry() (Entry, error) {
	until, err := moment("until", w.Until)
	return Entry{Value: w.Value, Except: w.Except, Until: until, Note: w.Note}, err
}

// moment reads the time of a field, nil for none.
func moment(field string, text *string) (*time.Time, error) {
	if text == nil {
		return nil, nil
	}
	t, err := filetext.DateOrTime(*text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w, or leave the field out", field, err)
	}
	return &t, nil
}

// encode returns a record as JSON. Escapes for HTML would make it up to six times as long as it arrived.
func encode(record any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(record)
	return bytes.TrimSpace(b.Bytes()), err
}
