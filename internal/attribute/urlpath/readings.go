package urlpath

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/base/bounds"
)

// RawAttribute is the attribute that carries a path as its client wrote it. A check has it only if routers read that path
// in several ways. The node then counts the check under each of the [Readings].
const RawAttribute = "weir.raw_path"

// KeptSlash stands for an escaped slash in a reading that keeps it within its segment. It is a character for private use.
const KeptSlash = "\ue000"

// The causes for which a path with several readings is refused.
const (
	NoRoom    Cause = "routers read the path in several ways, and it is too long to be checked under each"
	OtherBill Cause = "the path begins with //, so it could be billed in two ways: remove one slash"
)

// Raw returns [RawText] for the path of a request target, or "" if that path has only one reading. The cause is [NoRoom]
// if the path cannot be the value of an attribute, and has more readings than those of an escaped slash.
func Raw(target string) (text string, cause Cause) {
	if !hasReadings(target) {
		return "", ""
	}
	path := asWritten(target)
	if !isValue(path) && RefusalWithoutReadings(target) != "" {
		return "", NoRoom
	}
	return RawText(path), ""
}

// RawText returns the text of [RawAttribute] for a path as it was written. The caller shortens that text as it shortens
// the attribute path, and adds its ends.
//
// A path that can be the value of an attribute stays as it is. A hash would hide the escapes of any other path from the
// node. So the text is then the reading that keeps each escaped slash within its segment, with only "%" escaped. The
// attribute path has the other reading.
func RawText(path string) string {
	if isValue(path) {
		return path
	}
	reading, _ := Unescape(keepSlashes.Replace(path))
	return strings.ReplaceAll(MergeSlashes(reading), "%", "%25")
}

func isValue(path string) bool { return len(path) <= bounds.MaxValue && utf8.ValidString(path) }

// ReadingsOf returns the [Readings] of a request target of any length, or nil if its path has only one.
func ReadingsOf(target string) []string {
	if !hasReadings(target) {
		return nil
	}
	return Readings(asWritten(target))
}

func hasReadings(target string) bool {
	if !strings.Contains(target, "%") && !strings.Contains(target, "//") && !strings.Contains(target, "\n") {
		return false
	}
	return HasEscapedSlash(asWritten(target)) || RefusalWithoutReadings(target) != ""
}

var keepSlashes = strings.NewReplacer("%2F", KeptSlash, "%2f", KeptSlash)

// Readings returns the different paths by which routers may serve a raw path. They are decoded, and have no doubled
// slashes. The first is the usual reading. The others combine these choices, so there are at most 16:
//
//   - "%2F" is a character within its segment.
//   - "%5C" is a slash.
//   - A final "%0a" is dropped.
//   - The first segment after "//" is a host.
func Readings(raw string) []string {
	all := withAlternatives([]string{raw}, withoutHost)
	all = withAlternatives(all, func(path string) string { return strings.TrimSuffix(decoded(path, "%0a"), "\n") })
	all = withAlternatives(all, func(path string) string { return strings.ReplaceAll(decoded(path, "%5c"), `\`, "/") })
	all = withAlternatives(all, keepSlashes.Replace)
	readings := all[:0]
	for _, path := range all {
		path, _ = Unescape(path)
		path = MergeSlashes(path)
		if !slices.Contains(readings, path) {
			readings = append(readings, path)
		}
	}
	return readings
}

// withAlternatives returns the paths, each followed by what change makes of it if that differs.
func withAlternatives(paths []string, change func(string) string) (all []string) {
	for _, path := range paths {
		all = append(all, path)
		if other := change(path); other != path {
			all = append(all, other)
		}
	}
	return all
}

// decoded returns a path in which only one escape is decoded. The escape is given in lower case.
func decoded(path, escape string) string {
	character, _ := Unescape(escape)
	return strings.ReplaceAll(strings.ReplaceAll(path, escape, character), strings.ToUpper(escape), character)
}

// withoutHost returns "/a" for "//x/a", and "/" for "//x". It does not change a path that begins with one slash.
func withoutHost(path string) string {
	if !strings.HasPrefix(path, "//") {
		return path
	}
	_, rest, _ := strings.Cut(strings.TrimLeft(path, "/"), "/")
	return "/" + rest
}

// MergeSlashes returns a path with one slash for each run of slashes.
func MergeSlashes(path string) string {
	for strings.Contains(path, "//") {
		path = strings.ReplaceAll(path, "//", "/")
	}
	return path
}

// WithSlashes returns a reading with a slash for each [KeptSlash].
func WithSlashes(reading string) string {
	if !strings.Contains(reading, KeptSlash) {
		return reading
	}
	return MergeSlashes(strings.ReplaceAll(reading, KeptSlash, "/"))
}
