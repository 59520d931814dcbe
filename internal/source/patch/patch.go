// Package patch changes single fields of a client's record. It is pure.
package patch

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

	"github.com/weir-io/weir/internal/file/strictjson"
	"github.com/weir-io/weir/policy/records"
)

// A Patch changes some fields of a client's record, as a JSON merge patch (RFC 7386) does: objects are merged, null
// removes a field, and any other value replaces it.
type Patch map[string]any

var clientFields = strings.Fields("domain id tier labels limits overrides month grants access access_until expires note moves version updated")

// Parse reads a patch, which has the fields domain and id too.
func Parse(text []byte) (p Patch, of records.Position, err error) {
	if !utf8.Valid(text) { // encoding/json would replace such bytes
		return nil, of, errors.New("the fields are not UTF-8")
	}
	var fields map[string]json.RawMessage
	if err := strictjson.Decode(text, &fields); err != nil {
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

// Encode returns a valid record, or fields that were read from JSON, without escapes for HTML.
func Encode(record any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(record) // only a time could fail, and those were checked
	return bytes.TrimSpace(b.Bytes())
}

// Apply returns a record with the fields of the patch. was is nil for a new client. A new access has no end unless the
// patch gives one.
func (p Patch) Apply(was *records.Client, now time.Time) (*records.Client, error) {
	var base records.Client
	if was != nil {
		base = *was
		base.Overrides = was.OverridesAt(now)
	}
	if p.Has("access") {
		base.AccessUntil = nil
	}
	fields, err := fieldsOf(Encode(&base))
	if err != nil {
		return nil, err
	}
	c, _, err := records.NormalClient(Encode(merged(fields, p)))
	return c, err
}

// merged returns fields with a patch applied. Objects that become empty are removed, unless they replace another value.
func merged(fields, patch map[string]any) map[string]any {
	all := maps.Collect(maps.All(fields))
	for name, value := range patch {
		if inner, isObject := value.(map[string]any); isObject {
			before, wasObject := all[name].(map[string]any)
			value = nil
			if after := merged(before, inner); len(after) > 0 || !wasObject && all[name] != nil {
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
