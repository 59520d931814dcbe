package httpattr

import (
	"encoding/base64"
	"regexp"
	"strings"
)

// BasicUser returns the user in a value such as "Basic YW5uOnB3", and never the password. It is "" for another scheme.
// ok is false if the value is malformed, since lenient servers would still find a user in it.
func BasicUser(value string) (user string, ok bool) {
	const scheme = "basic"
	words := strings.Fields(value)
	if len(words) == 0 || !strings.EqualFold(words[0][:min(len(words[0]), len(scheme))], scheme) {
		return "", true
	}
	if len(words) > 2 || len(words[0]) > len(scheme) { // Spring skips any character after the scheme
		return "", false
	}
	if len(words) == 1 {
		return "", true
	}
	pair, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(words[1], "="))
	if err != nil {
		return "", false
	}
	user, _, _ = strings.Cut(string(pair), ":")
	return user, true
}

// Captured returns the first group of an expression's first match in the value of a field, or "". The expression must have
// a group. ok is false if the field is Authorization, and a further match names another caller: servers take either.
func Captured(expr *regexp.Regexp, field, value string) (text string, ok bool) {
	const mostMatches = 8 // each search may read the whole value
	searches := 1
	if strings.EqualFold(field, "Authorization") {
		searches = mostMatches
	}
	matches := expr.FindAllStringSubmatch(value, searches)
	for _, match := range matches {
		if text == "" {
			text = match[1]
		} else if match[1] != "" && match[1] != text {
			return "", false
		}
	}
	return text, len(matches) < mostMatches
}
