package document

import (
	"fmt"
	"strconv"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// MaxCost is the most that one request may cost a limit by its cost field.
const MaxCost = 1_000_000_000

// A Cost says what a request costs a limit. The zero Cost is the request's hits.
type Cost struct {
	Fixed     bool     // always Hits
	Hits      int64    // of a fixed cost
	Attribute string   // the value of this attribute, if the request has it; with Weights, the name of the unit
	Weights   *Weights // the sum of several attributes; nil = none
	Required  bool     // a request without one of the attributes is an error
	Optional  bool     // a request without any of them costs its hits, even if the limit is metered
}

// normalised returns the cost without what only says whether a metered request may lack it. Its String is then the same
// as in release v0.10.0, where weights always named required.
func (c Cost) normalised() Cost {
	c.Optional = c.Weights != nil && !c.Required
	return c
}

// String returns a cost as documents write it; empty for the request's hits.
func (c Cost) String() string {
	required := ""
	if c.Required || c.Optional {
		required = fmt.Sprintf(", required: %t", c.Required)
	}
	switch {
	case c.Fixed:
		return strconv.FormatInt(c.Hits, 10)
	case c.Weights != nil:
		return fmt.Sprintf("{weights: %s, unit: %s%s}", c.Weights, c.Attribute, required)
	case c.Attribute != "":
		return "{attribute: " + c.Attribute + required + "}"
	}
	return ""
}

// cost reads what a request costs.
func (r *reader) cost(f *strictyaml.Field) Cost {
	if f == nil || strictyaml.Blank(f.Value) {
		return Cost{}
	}
	if s := f.Value; s.Is(strictyaml.String) {
		if s.Text != "hits" {
			r.Report(s, f.Path, "unknown cost %s: write a whole number, {attribute: NAME}, or hits", strictyaml.Clip(s.Text))
		}
		return Cost{}
	}
	if !f.Value.Is(strictyaml.Mapping) {
		return Cost{Fixed: true, Hits: r.Integer(f, 0, MaxCost, 1)}
	}
	fields := r.Known(f.Value, f.Path, "want an attribute", []string{"attribute", "weights", "unit", "required"}, nil)
	required := r.boolean(fields["required"])
	optional := !required && fields["required"] != nil && !strictyaml.Blank(fields["required"].Value)
	if fields["weights"] != nil || fields["unit"] != nil {
		if fields["weights"] == nil || fields["unit"] == nil || fields["attribute"] != nil {
			r.Report(f.Key, f.Path, "weights and unit go together, and replace attribute: write {weights: {input: 2.5, output: 10}, unit: microusd}")
			return Cost{}
		}
		return Cost{Attribute: r.NameOf(fields["unit"], ""), Weights: r.weights(fields["weights"]), Required: required, Optional: optional}
	}
	if fields["attribute"] == nil {
		r.Report(f.Value, f.Path+".attribute", "missing: name the attribute whose value is the cost")
		return Cost{}
	}
	name := r.NameOf(fields["attribute"], "")
	if reserved.OfAgent(name) { // a cost is always the request's own value
		return Cost{Attribute: name, Required: required, Optional: optional}
	}
	if reserved.Name(name) {
		r.Report(fields["attribute"].Value, fields["attribute"].Path, "a request cannot send %s: take an attribute that says what it costs", strictyaml.Clip(name))
	}
	r.adviseName(fields["attribute"].Value, fields["attribute"].Path, name)
	return Cost{Attribute: name, Required: required, Optional: optional}
}

// block reads how long a refusal refuses the key.
func (r *reader) block(f *strictyaml.Field) time.Duration {
	before := len(r.Problems)
	d := r.duration(f, 0)
	if f != nil && !strictyaml.Blank(f.Value) && (d < bucket.MinPeriod || d > bucket.MaxPeriod) && len(r.Problems) == before {
		r.Report(f.Value, f.Path, "%v is not in 1ms to 366d", d)
	}
	return d
}

// anchorFields are the fields of an anchor by the unit that it is for.
var anchorFields = [...]string{bucket.Day: "hour", bucket.Week: "weekday", bucket.Month: "day", bucket.Year: ""}

// weekdays are the days of a week by their distance from its first.
var weekdays = []string{"mon", "tue", "wed", "thu", "fri", "sat", "sun"}

// firstHitWord is the anchor of a window that begins with a key's first hit.
const firstHitWord = "first_hit"

// firstHit reads an anchor that is a word, and reports whether it is one.
func (r *reader) firstHit(n *bucket.Limit, anchor, zone *strictyaml.Field) bool {
	if anchor == nil {
		return false
	}
	if !anchor.Value.Is(strictyaml.String) || strictyaml.Blank(anchor.Value) {
		return false
	}
	r.word(anchor, []string{firstHitWord}, 0)
	n.FirstHit = true
	if _, zoned := r.TextOf(zone); zoned {
		r.Report(zone.Value, zone.Path, "a window that begins with the first hit follows no calendar: remove the zone")
	}
	return true
}

// anchor reads when a calendar window begins.
func (r *reader) anchor(n *bucket.Limit, f *strictyaml.Field) {
	if f == nil || strictyaml.Blank(f.Value) {
		return
	}
	if anchorFields[n.Calendar] == "" {
		r.Report(f.Key, f.Path, "only a day, a week and a month of the calendar have an anchor: "+
			"write the rate as 100/month, write anchor: first_hit, or remove it")
		return
	}
	want := anchorFields[n.Calendar]
	fields := r.Known(f.Value, f.Path, fmt.Sprintf("want when the %s begins", n.Calendar), []string{"hour", "weekday", "day"}, nil)
	for name, a := range fields {
		if name != want {
			r.Report(a.Key, a.Path, "a %s begins at its %s: write {%s: …}", n.Calendar, want, want)
		}
	}
	a := fields[want]
	switch {
	case a == nil && len(fields) == 0:
		r.Report(f.Value, f.Path, "empty: write {%s: …}, or remove it", want)
	case a == nil || strictyaml.Blank(a.Value):
	case n.Calendar == bucket.Month:
		n.Anchor = int32(r.Integer(a, 1, 31, 1) - 1)
	case n.Calendar == bucket.Week:
		n.Anchor = int32(r.word(a, weekdays, 0))
	default:
		if s, ok := r.TextOf(a); ok {
			at, err := time.Parse("15:04", s)
			if err != nil {
				r.Report(a.Value, a.Path, "%s is not a time of day: write it as \"03:00\"", strictyaml.Clip(s))
				return
			}
			n.Anchor = int32(at.Hour()*60 + at.Minute())
		}
	}
}

// anchorText returns an anchor as documents write it, or none.
func anchorText(n *bucket.Limit) string {
	switch {
	case n.FirstHit:
		return firstHitWord
	case n.Anchor == 0:
		return none
	case n.Calendar == bucket.Month:
		return fmt.Sprintf("{day: %d}", n.Anchor+1)
	case n.Calendar == bucket.Week:
		return fmt.Sprintf("{weekday: %s}", weekdays[n.Anchor])
	default:
		return fmt.Sprintf("{hour: \"%02d:%02d\"}", n.Anchor/60, n.Anchor%60)
	}
}
