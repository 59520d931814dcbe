// Package patch changes single fields of a client's record. It is pure.
package patch

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/strictjson"
	"github.com/weir-io/weir/internal/policy/records"
)

// A Patch changes some fields of a client's record, as a JSON merge patch (RFC 7386) does: objects are merged, null
// removes a field, and any other value replaces it.
type Patch map[string]any

// clientFields are the names of a record's fields in JSON.
var clientFields = func() (names []string) {
	for field := range reflect.TypeFor[records.Client]().Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" {
			names = append(names, name)
		}
	}
	return names
}()

// takesObject reports whether the value of a record's field is an object in JSON.
func takesObject(name string) bool {
	for field := range reflect.TypeFor[records.Client]().Fields() {
		if tag, _, _ := strings.Cut(field.Tag.Get("json"), ","); tag == name {
			kind := field.Type.Kind()
			return kind == reflect.Map || (kind == reflect.Struct && field.Type != reflect.TypeFor[time.Time]())
		}
	}
	return false
}

// EndOfPeriod is the tier_until that [Patch.Apply] gives a record for the word period. The caller replaces it.
var EndOfPeriod = time.Date(2261, 1, 1, 0, 0, 0, 0, time.UTC)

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
		_, isObject := p[name].(map[string]any)
		if isObject && !takesObject(name) { // an empty one would vanish in the merge, unchecked
			return nil, of, fmt.Errorf("%s is not an object: give it a value, or null to remove it", name)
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

// Value returns the value that the patch has at a path, or nil.
func (p Patch) Value(path ...string) (value any) {
	value = map[string]any(p)
	for _, name := range path {
		object, _ := value.(map[string]any)
		value = object[name]
	}
	return value
}

func (p Patch) hasWord(field, word string) bool {
	text, _ := p[field].(string)
	return strings.EqualFold(text, word)
}

// EndsWithPeriod reports whether the patch lets the tier end with the client's period.
func (p Patch) EndsWithPeriod() bool { return p.hasWord("tier_until", "period") }

// StartsNow reports whether the start in the patch is the word now.
func (p Patch) StartsNow() bool { return p.hasWord("start", "now") }

// OnlyGrants reports whether the patch changes grants and nothing else.
func (p Patch) OnlyGrants() bool {
	return p.Has("grants") && len(p) == len([]string{"domain", "id", "grants"})
}

// WasImported ends the error for a record that was removed or has expired, if it has the mark of an import. The command
// that imports reads it there.
const WasImported = "; its earlier use was imported"

// OnlyImported reports whether the patch changes the mark of an import and nothing else.
func (p Patch) OnlyImported() bool {
	return p.Has("imported") && len(p) == len([]string{"domain", "id", "imported"})
}

// RepeatsStart reports whether the patch is a sign-up that a record, which may be nil, knows already, or one that a later
// sign-up has overtaken. A copy of a whole record is neither.
func (p Patch) RepeatsStart(was *records.Client) bool {
	text, _ := p["start"].(string)
	start, err := filetext.DateOrTime(text)
	return err == nil && was != nil && was.Start != nil && !start.After(*was.Start) && !p.Has("version")
}

// subscriptionFields are the fields that later events of a subscription change.
var subscriptionFields = []string{"start", "month", "tier", "tier_until", "next_tier", "next_access", "access", "access_until", "expires"}

// WithoutSubscription returns the patch without the fields that later events of a subscription change.
func (p Patch) WithoutSubscription() Patch {
	rest := maps.Clone(p)
	for _, name := range subscriptionFields {
		delete(rest, name)
	}
	return rest
}

// Ignored returns the fields that a patch with a known start would change in a record if it had no start.
func (p Patch) Ignored(was *records.Client, now time.Time) (names []string) {
	kept, asked := p.WithoutSubscription(), maps.Clone(p)
	maps.DeleteFunc(asked, func(name string, _ any) bool { return kept.Has(name) || name == "start" })
	if was.Expired(now.UnixNano()) {
		return slices.Sorted(maps.Keys(asked))
	}
	wanted, err := asked.Apply(was, now)
	if err != nil {
		return slices.Sorted(maps.Keys(asked))
	}
	if asked.EndsWithPeriod() && was.TierUntil != nil {
		wanted.TierUntil = was.TierUntil
	}
	before, _ := fieldsOf(Encode(was)) // Encode wrote both
	after, _ := fieldsOf(Encode(wanted))
	for _, name := range subscriptionFields {
		if !reflect.DeepEqual(before[name], after[name]) {
			names = append(names, name)
		}
	}
	return names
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

// Apply returns a record with the fields of the patch. was is nil for a new client. A new access or tier has no end unless
// the patch gives one. An end without a tier is that of the tier in force, and keeps its successor unless it names one.
// A client that an earlier end has blocked stays blocked, so a cancellation that is repeated late changes nothing.
func (p Patch) Apply(was *records.Client, now time.Time) (*records.Client, error) {
	var base records.Client
	if was != nil {
		base = *was
		base.Overrides = was.OverridesAt(now)
	}
	p = maps.Clone(p)
	p.restore(&base)
	if p.EndsWithPeriod() {
		p["tier_until"] = EndOfPeriod
	}
	if p.StartsNow() {
		p["start"] = now.Truncate(time.Millisecond)
	}
	if p.Has("access") {
		base.AccessUntil = nil
	}
	switch ended := base.TierUntil != nil && !base.TierUntil.After(now); {
	case ended && !p.Has("tier") && p["tier_until"] != nil && base.NextAccess == "":
		base.Tier, base.TierUntil, base.NextTier = base.NextTier, nil, ""
	case ended && !p.Has("tier") && p["tier_until"] != nil:
		maps.DeleteFunc(p, func(name string, _ any) bool { return name == "tier_until" || strings.HasPrefix(name, "next_") })
	case ended && !p.Has("tier") && p.Has("access"):
		base.NextAccess = ""
	case !p.Has("tier") && p["tier_until"] != nil && !p.Has("next_tier") && !p.Has("next_access"): // the end only moves
	case p.Has("tier") || p.Has("tier_until"):
		base.TierUntil, base.NextTier, base.NextAccess = nil, "", ""
	}
	fields, err := fieldsOf(Encode(&base))
	if err != nil {
		return nil, err
	}
	c, _, err := records.NormalClient(Encode(merged(fields, p)))
	return c, err
}

// Previous is the word with which access lifts a block, and tier_until undoes a cancellation. Both restore what the record
// had before, and change nothing if they are repeated.
const Previous = "previous"

// RestoresAccess reports whether the access in the patch is the word [Previous].
func (p Patch) RestoresAccess() bool { return p.hasWord("access", Previous) }

// restore carries out the word [Previous] in a patch, and in the record that it is about to change.
func (p Patch) restore(c *records.Client) {
	before := c.Previous()
	if p.hasWord("tier_until", Previous) {
		delete(p, "tier_until")
		if p["tier"] == c.Tier { // it would remove the end that is restored
			delete(p, "tier")
		}
		if end := before.End; end != nil {
			c.TierUntil, c.NextTier, c.NextAccess = nil, end.NextTier, end.NextAccess
			if !end.Until.IsZero() {
				c.TierUntil = &end.Until
			}
		}
	}
	if !p.RestoresAccess() {
		return
	}
	exempt, until := c.Access == "allow", c.AccessUntil
	if c.Access == "block" {
		exempt, until = before.Exempt, before.ExemptUntil
	}
	p["access"] = nil
	if exempt {
		p["access"] = "allow"
	}
	if exempt && until != nil && !p.Has("access_until") {
		p["access_until"] = *until
	}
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
