package document

import (
	"regexp"
	"strings"
	"time"
	// Zones are part of what a document means, so every node must know the same ones: a
	// node without zone files, as in an image from scratch, uses these.
	_ "time/tzdata"

	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// zones finds time zones by name for one document, each once.
type zones map[string]*time.Location

// find returns a zone. It reads the machine's zone files, or the embedded ones where the
// machine has none: data that never changes while a process runs, so parsing stays a
// function of the text.
func (z zones) find(name string) (*time.Location, bool) {
	if loc, ok := z[name]; ok {
		return loc, loc != nil
	}
	loc, err := time.LoadLocation(name)
	if err != nil || name == "Local" { // "Local" differs from node to node
		loc = nil
	}
	z[name] = loc
	return loc, loc != nil
}

var initial = regexp.MustCompile(`(^|[/_-])[a-z]`)

// spelled returns the name of a zone in the letter case that it has. Zones cannot be listed, so it tries
// capital initials (America/New_York) and capitals (UTC). It returns name if neither is a zone.
func (z zones) spelled(name string) string {
	for _, s := range []string{name, initial.ReplaceAllStringFunc(strings.ToLower(name), strings.ToUpper), strings.ToUpper(name)} {
		if _, ok := z.find(s); ok {
			return s
		}
	}
	return name
}

// zone reads a time zone; UTC if the field is absent.
func (r *reader) zone(f *strictyaml.Field) *time.Location {
	if f != nil {
		r.respell(f.Value, f.Path, r.zones.spelled)
	}
	name, ok := r.TextOf(f)
	if !ok {
		return time.UTC
	}
	loc, ok := r.zones.find(name)
	if !ok {
		r.Report(f.Value, f.Path, "unknown time zone %s: write an IANA name, as Europe/Berlin", strictyaml.Clip(name))
		return time.UTC
	}
	return loc
}
