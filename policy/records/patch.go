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

	"github.com/weir-io/weir/internal/base/terms"
)

// A Patch changes some fields of a client's record, as a JSON merge patch (RFC 7386) does: objects are merged, null
// removes a field, and any other value replaces it.
type Patch map[string]any

var clientFields = strings.Fields("domain id tier labels limits overrides month grants access access_until expires note moves version updated")

// ParsePatch reads a patch, which has the fields domain and id too.
func ParsePatch(text []byte) (p Patch, of Position, err error) {
	var fields map[string]json.RawMessage
	if err := decodeWritten(text, &fields); err != nil {
		return nil, of, err
	}
	if p, err = fieldsOf(text); err != nil {
		return nil, of, err
	}
	for name := range p {
		if !slices.Contains(clientFields, name) {
			return nil, of, fmt.Errorf("%.64q is not a field of a record: take one of %s", name, strings.Join(clientFields, ", "))
		}
	}
	of.Domain, _ = p["domain"].(string)
	of.Name, _ = p["id"].(string)
	if of.Domain == "" || of.Name == "" {
		return nil, of, errors.New("name the client by the fields domain and id")
	}
	return p, of, nil
}

// Has reports whether the patch names a field of the record.
func (p Patch) Has(field string) bool {
	_, has := p[field]
	return has
}

// fieldsOf reads a JSON object, and keeps its numbers as they are written.
func fieldsOf(text []byte) (fields map[string]any, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	err = d.Decode(&fields)
	return fields, err
}

// Apply returns a record with the fields of the patch. was is nil for a new client. A new access has no end unless the
// patch gives one.
func (p Patch) Apply(was *Client, now time.Time) (*Client, error) {
	var base Client
	if was != nil {
		base = *was
		base.Overrides = was.OverridesAt(now)
	}
	if p.Has("access") {
		base.AccessUntil = nil
	}
	text, err := encode(&base)
	if err != nil {
		return nil, err
	}
	fields, err := fieldsOf(text)
	if err != nil {
		return nil, err
	}
	if text, err = encode(merged(fields, p)); err != nil {
		return nil, err
	}
	c, _, err := NormalClient(text)
	if err == nil && c.Grants == nil {
		c.Grants = map[string]terms.Grant{} // it has none, rather than those that it had
	}
	return c, err
}

// merged returns fields with a patch applied. Objects that become empty are removed.
func merged(fields, patch map[string]any) map[string]any {
	all := maps.Collect(maps.All(fields))
	for name, value := range patch {
		if inner, isObject := value.(map[string]any); isObject {
			before, _ := all[name].(map[string]any)
			value = nil
			if after := merged(before, inner); len(after) > 0 {
				value = after
			}
		}
		all[name] = value
		if value == nil {
			delete(all, name)
		}
	}
	return all
}
