package urlpath

import (
	"errors"
	"strings"
)

// A Cause says why a request is refused. It is a sentence for the request's sender, without quotes or backslashes.
type Cause string

// Error returns the sentence.
func (c Cause) Error() string { return string(c) }

// CauseOf returns the cause that an error wraps, or that a node has sent in it. It returns "" for any other error.
func CauseOf(err error) Cause {
	if err != nil && strings.Contains(err.Error(), string(OtherBill)) {
		return OtherBill
	}
	cause, _ := errors.AsType[Cause](err)
	return cause
}

// The causes for which a target is always refused.
const (
	NotATarget       Cause = "the request target is neither a path nor a URL"
	Fragment         Cause = "the path has a #: escape it as %23"
	MalformedEscape  Cause = "the path has a malformed escape: write a percent sign as %25"
	Backslash        Cause = "the path has a backslash: escape it as %5C"
	DotSegment       Cause = "the path has a dot segment"
	SlashInParameter Cause = "the path has an escaped slash after a semicolon"
	OnlyParameters   Cause = "a segment of the path begins with a semicolon"
)

// The causes for which a target is refused unless it is counted under each of its readings.
const (
	LeadingSlashes   Cause = "the path begins with //: remove one slash"
	EscapedBackslash Cause = "the path has an escaped backslash"
	FinalLineFeed    Cause = "the path ends with a line feed"
)

// Refusal returns why a request target must be refused, or "" if it may be served.
func Refusal(target string) Cause {
	if target == "" || target == "*" {
		return ""
	}
	whole, _, _ := strings.Cut(target, "?")
	whole, _, hasFragment := strings.Cut(whole, "#") // net/http keeps it as a part of the path
	path := Of(whole)
	_, wellFormed := Unescape(path)
	switch {
	case path == "" && !isHostPort(target):
		return NotATarget
	case hasFragment:
		return Fragment
	case strings.Contains(whole, `\`): // some servers end the host at it
		return Backslash
	case !wellFormed:
		return MalformedEscape
	}
	return SegmentRefusal(path)
}

// SegmentRefusal is the part of [Refusal] that finds out whether servers disagree on which segments a path has. The path
// is not decoded yet, and may have a query. These paths are refused:
//
//   - One with a dot segment, however it is escaped and also with parameters ("/a/../b", "/a/..;x/b"). Some servers
//     resolve it, and others route by the segments before it.
//   - One with an escaped slash in a parameter ("/a;%2fb"). The slash ends the parameter only if it is decoded first.
//   - One with a segment that has only parameters, unless it is the last ("/;x/a").
//   - One with a backslash that is not escaped. JavaScript's URL parsers read it as a slash.
func SegmentRefusal(path string) Cause {
	path, _, _ = strings.Cut(path, "?")
	if strings.Contains(path, `\`) {
		return Backslash
	}
	if !strings.Contains(path, "%") && !strings.Contains(path, ";") && !strings.Contains(path, "/.") {
		return ""
	}
	for segment := range strings.SplitSeq(path, "/") {
		_, parameters, _ := strings.Cut(segment, ";")
		if HasEscapedSlash(parameters) {
			return SlashInParameter
		}
	}
	rest, _ := Unescape(path)
	rest = strings.ReplaceAll(rest, `\`, "/") // Sinatra resolves "/a/..%5cb"
	for more := true; more; {
		var segment string
		segment, rest, more = strings.Cut(rest, "/")
		name, _, hasParameters := strings.Cut(segment, ";")
		if name == "." || name == ".." {
			return DotSegment
		}
		if name == "" && hasParameters && more {
			return OnlyParameters
		}
	}
	return ""
}

// HasEscapedSlash reports whether a path that is not decoded yet has "%2F".
func HasEscapedSlash(path string) bool {
	return strings.Contains(path, "%2f") || strings.Contains(path, "%2F")
}

// RefusalWithoutReadings returns why a target must be refused if only the attribute path is counted, or "".
//
//   - JavaScript's new URL and PHP's parse_url read "//x/a" as "/a", and "//favicon.ico" as "/".
//   - Sinatra reads "/a%5Cb" as "/a/b".
//   - A route's regular expression may match before a final line feed, as in Starlette 0.25.
func RefusalWithoutReadings(target string) Cause {
	path := asWritten(target)
	switch {
	case EndsWithLineFeed(path):
		return FinalLineFeed
	case strings.HasPrefix(path, "//") && strings.Trim(path, "/") != "":
		return LeadingSlashes
	case strings.Contains(path, "%5C") || strings.Contains(path, "%5c"):
		return EscapedBackslash
	}
	return ""
}

// EndsWithLineFeed reports whether a path that is not decoded yet ends with a line feed.
func EndsWithLineFeed(path string) bool {
	return strings.HasSuffix(path, "%0a") || strings.HasSuffix(path, "%0A") || strings.HasSuffix(path, "\n")
}

// asWritten returns the path of a target without its query. It keeps the slashes of an empty host, because
// JavaScript's new URL reads "http:///x/a" like "//x/a".
func asWritten(target string) string {
	target, _, _ = strings.Cut(target, "?")
	if strings.HasPrefix(target, "/") {
		return target
	}
	_, rest, _ := strings.Cut(target, ":")
	if strings.HasPrefix(rest, "///") {
		return rest
	}
	if path := Of(target); path != "" {
		return path
	}
	return target
}

// Of returns the path of "/path", "scheme:/path" or "scheme://host/path", and "" for any other form.
func Of(target string) string {
	if strings.HasPrefix(target, "/") {
		return target
	}
	scheme, rest, _ := strings.Cut(target, ":")
	if !consistsOf(scheme, letters+digits+"+-.") || !strings.HasPrefix(rest, "/") {
		return ""
	}
	rest, hasHost := strings.CutPrefix(rest, "//")
	if !hasHost {
		return rest
	}
	if i := strings.IndexByte(rest, '/'); i >= 0 {
		return rest[i:]
	}
	return "/"
}

const (
	letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	digits  = "0123456789"
)

// isHostPort reports whether a target has the form that CONNECT takes.
func isHostPort(target string) bool {
	i := strings.LastIndexByte(target, ':')
	return i >= 0 && consistsOf(target[:i], letters+digits+"-._[:]") && consistsOf(target[i+1:], digits)
}

// consistsOf reports whether s is one or more characters of set.
func consistsOf(s, set string) bool { return s != "" && strings.Trim(s, set) == "" }
