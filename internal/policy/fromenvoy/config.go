package fromenvoy

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/policy/document"
)

// A descriptor is a node of a domain's tree.
type descriptor struct {
	at       document.Problem
	key      string
	value    string // "" for any; a pattern if it has a star
	limit    *limit
	shadow   bool
	shared   bool // one counter for all values of the pattern
	children []*descriptor
	lost     []label // what policies cannot say
}

// name returns the name by which the service looks a descriptor up.
func (d *descriptor) name() string {
	if d.value == "" {
		return d.key
	}
	return d.key + "_" + d.value
}

type label struct{ name, value string }

type limit struct {
	count     uint64
	period    string // "" if unlimited
	unlimited bool
	name      string
}

// A domain is the tree of one domain.
type domain struct {
	at       document.Problem
	name     string
	children []*descriptor
}

// periods are Envoy's units: windows of a grid that begins with the Unix epoch.
var periods = map[string]string{"SECOND": "1s", "MINUTE": "1m", "HOUR": "1h", "DAY": "1d", "WEEK": "7d", "MONTH": "30d", "YEAR": "365d"}

// metrics are fields that change what the service counts of itself.
var metrics = []string{"detailed_metric", "value_to_metric"}

// The fields that mean something at each level. The service allows all of them at every level.
var (
	rootFields       = []string{"domain", "descriptors"}
	descriptorFields = append([]string{"key", "value", "rate_limit", "descriptors", "shadow_mode", "quota_mode",
		"share_threshold", "metadata"}, metrics...)
	limitFields = []string{"unit", "requests_per_unit", "unlimited", "name", "replaces"}
	allFields   = slices.Concat(rootFields, descriptorFields, limitFields)
)

// A config reads trees and collects what is wrong with them.
type config struct {
	refused document.Problems // Envoy refuses it too
	lost    document.Problems // policies cannot say it
	notes   document.Problems // nothing is lost
}

func (c *config) refuse(at document.Problem, path, format string, args ...any) {
	at.Path, at.Message = path, fmt.Sprintf(format, args...)
	c.refused = append(c.refused, at)
}

func (c *config) lose(at document.Problem, path, format string, args ...any) {
	at.Path, at.Message = path, fmt.Sprintf(format, args...)
	c.lost = append(c.lost, at)
}

func (c *config) note(at document.Problem, path, format string, args ...any) {
	at.Path, at.Message = path, fmt.Sprintf(format, args...)
	c.notes = append(c.notes, at)
}

// root reads a file.
func (c *config) root(v *value) *domain {
	if !c.want(v, "", mapping) {
		return nil
	}
	c.known(v, "", rootFields)
	d := &domain{at: v.at, name: c.text(v, "", "domain")}
	if d.name == "" {
		c.refuse(v.at, "domain", "empty: a configuration is of one domain")
	}
	d.children = c.descriptors(v.field("descriptors"), "descriptors")
	return d
}

func (c *config) want(v *value, path string, k kind) bool {
	if v.kind != k {
		c.refuse(v.at, path, "is %s, want %s", kindNames[v.kind], kindNames[k])
	}
	return v.kind == k
}

// known refuses fields that the service does not know, and notes those that it ignores at this level.
func (c *config) known(v *value, path string, names []string) {
	for _, f := range v.fields {
		switch at := join(path, f.name); {
		case slices.Contains(names, f.name):
		case slices.Contains(allFields, f.name):
			c.note(f.at, at, "means nothing here, and the service ignores it: left out")
			if f.name != "metadata" {
				c.ignored(f.value, at)
			}
		default:
			c.refuse(f.at, at, "unknown key")
		}
	}
}

// ignored refuses what the service refuses even in a field that it ignores.
func (c *config) ignored(v *value, path string) {
	c.noFloat(v, path)
	c.known(v, path, nil)
	for i, item := range v.list {
		if at := fmt.Sprintf("%s[%d]", path, i); c.want(item, at, mapping) {
			c.known(item, at, nil)
		}
	}
}

// number is what YAML 1.1 reads as a decimal number.
var number = regexp.MustCompile(`^([-+]?(\.\d+|\d+(\.\d*)?)([eE][-+]?\d+)?|[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN))$`)

// integer returns the whole number that a scalar is.
func integer(v *value) (int64, bool) {
	n, err := strconv.ParseInt(strings.ReplaceAll(v.text, "_", ""), 0, 64)
	return n, err == nil && v.plain
}

// noFloat refuses a number that is not a whole one of 64 bits.
func (c *config) noFloat(v *value, path string) {
	digits := strings.ReplaceAll(v.text, "_", "")
	if _, whole := integer(v); v.plain && !whole && !strings.HasPrefix(v.text, "_") && number.MatchString(digits) {
		c.refuse(v.at, path, "the service refuses the number %s: quote it", v.text)
	}
}

// text returns a field that is a text, "" if it is absent.
func (c *config) text(v *value, path, name string) string {
	f := v.field(name)
	if f == nil || f.kind == null || !c.want(f, join(path, name), scalar) {
		return ""
	}
	c.noFloat(f, join(path, name))
	return f.text
}

func join(path, name string) string { return strings.TrimPrefix(path+"."+name, ".") }

func (c *config) descriptors(v *value, path string) []*descriptor {
	if v == nil || v.kind == null || !c.want(v, path, sequence) {
		return nil
	}
	var all []*descriptor
	seen := map[string]bool{}
	for i, item := range v.list {
		at := fmt.Sprintf("%s[%d]", path, i)
		if !c.want(item, at, mapping) {
			continue
		}
		d := c.descriptor(item, at)
		if d.key == "" {
			c.refuse(item.at, at+".key", "empty")
			continue
		}
		name := d.name()
		if seen[name] {
			c.refuse(item.at, at, "%q is there already: a key and value may appear only once in a list", name)
			continue
		}
		seen[name] = true
		if strings.Contains(d.key, "*") {
			c.lose(item.at, at+".key", "a star in a key is a pattern of keys, which policies cannot match: left out")
			continue
		}
		all = append(all, d)
	}
	return all
}

func (c *config) descriptor(v *value, path string) *descriptor {
	c.known(v, path, descriptorFields)
	d := &descriptor{at: v.at, key: c.text(v, path, "key"), value: c.text(v, path, "value")}
	d.shadow, d.shared = c.truth(v, path, "shadow_mode"), c.truth(v, path, "share_threshold")
	if d.shared && !strings.Contains(d.name(), "*") {
		c.refuse(v.field("share_threshold").at, path+".share_threshold",
			`needs a star in the value: write value: "*", or remove it`)
	}
	if c.truth(v, path, "quota_mode") {
		c.lose(v.field("quota_mode").at, path+".quota_mode", "needs all descriptors of a call: kept as a label, the limit denies")
		d.lost = append(d.lost, label{"envoy.quota_mode", "true"})
	}
	if f := v.field("metadata"); f != nil && f.kind != null && c.want(f, path+".metadata", mapping) {
		c.lose(f.at, path+".metadata", "weir sends no dynamic metadata to Envoy: left out")
	}
	for _, name := range metrics {
		if c.truth(v, path, name) {
			c.note(v.field(name).at, join(path, name), "changes the service's metrics only: left out")
		}
	}
	if f := v.field("rate_limit"); f != nil && f.kind != null && c.want(f, path+".rate_limit", mapping) {
		d.limit = c.limit(d, f, path+".rate_limit")
	}
	d.children = c.descriptors(v.field("descriptors"), path+".descriptors")
	return d
}

func (c *config) truth(v *value, path, name string) bool {
	f := v.field(name)
	if f == nil || f.kind == null {
		return false
	}
	yes := slices.Contains(strings.Fields("true True TRUE yes Yes YES on On ON y Y"), f.text)
	no := slices.Contains(strings.Fields("false False FALSE no No NO off Off OFF n N"), f.text)
	if f.plain && (yes || no) {
		return yes
	}
	c.refuse(f.at, join(path, name), "%q is neither true nor false: write one of these, without quotes", f.text)
	return false
}

func (c *config) limit(d *descriptor, v *value, path string) *limit {
	c.known(v, path, limitFields)
	l := &limit{unlimited: c.truth(v, path, "unlimited"), name: c.text(v, path, "name")}
	unit := v.field("unit")
	l.period = periods[strings.ToUpper(c.text(v, path, "unit"))]
	switch {
	case l.unlimited && l.period != "":
		c.refuse(unit.at, path+".unit", "an unlimited limit has no unit")
	case !l.unlimited && l.period == "":
		at, text := v.at, ""
		if unit != nil {
			at, text = unit.at, unit.text
		}
		c.refuse(at, path+".unit", "invalid unit %q", text)
	}
	if f := v.field("requests_per_unit"); f != nil && f.kind != null {
		n, ok := integer(f)
		if !ok || n < 0 || n > math.MaxUint32 {
			c.refuse(f.at, path+".requests_per_unit", "%q is not in 0 to 4294967295: write a whole number without quotes", f.text)
		}
		l.count = uint64(n)
	}
	if f := v.field("replaces"); f != nil && f.kind != null && c.want(f, path+".replaces", sequence) && len(f.list) > 0 {
		var names []string
		for _, one := range f.list {
			c.known(one, path+".replaces", []string{"name"})
			name := one.field("name")
			switch {
			case name == nil || name.text == "":
				c.refuse(one.at, path+".replaces", "an entry without a name")
			case name.text == l.name:
				c.refuse(one.at, path+".replaces", "a limit cannot replace itself")
			default:
				names = append(names, name.text)
			}
		}
		if len(names) == 0 {
			return l
		}
		c.lose(f.at, path+".replaces", "needs all descriptors of a call: kept as a label, both limits apply")
		d.lost = append(d.lost, label{"envoy.replaces", strings.Join(names, ",")})
	}
	return l
}
