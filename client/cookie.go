package client

import (
	"net/http"
	"slices"
	"strings"

	"github.com/weir-io/weir/httpattr"
)

// alsoPrefix begins the name of an attribute that holds a further value of the attribute named behind it.
const alsoPrefix = "weir.also:"

// maxReadings bounds the checks of one request.
const maxReadings = 4

// FromCookie extracts an attribute from a cookie: its value without blanks and quotes around it, whatever
// its bytes are. Long values and those that are not UTF-8 count by their hash, and an empty one is left out.
//
// Browsers send a name twice if it is set for two paths or domains, and servers disagree on which value
// counts. [Middleware] therefore checks the request once for each different value, and serves it if all
// checks allow it. It answers 400 if that takes more than four checks.
func FromCookie(attribute, name string) Extractor {
	return func(r *http.Request) []Attribute {
		values := cookieValues(r, name)
		if len(values) == 0 {
			return nil
		}
		all := appendEnds([]Attribute{{attribute, httpattr.Value(values[0])}}, attribute, values[0])
		for _, value := range values[1:] {
			all = append(all, Attribute{alsoPrefix + attribute, value})
		}
		return all
	}
}

// cookieValues returns the different values of a cookie, up to the first one too many. Request.Cookie
// drops values that other servers accept, and all cookies if there are very many.
func cookieValues(r *http.Request, name string) (values []string) {
	for _, field := range r.Header["Cookie"] {
		for pair := range strings.SplitSeq(field, ";") {
			key, value, _ := strings.Cut(pair, "=")
			if strings.Trim(key, " \t") != name {
				continue
			}
			if value = strings.Trim(value, " \t"); len(value) > 1 && value[0] == '"' && value[len(value)-1] == '"' {
				value = value[1 : len(value)-1]
			}
			if value != "" && len(values) <= maxReadings && !slices.Contains(values, value) {
				values = append(values, value)
			}
		}
	}
	return values
}

// readings appends the ways in which a handler may read a request: one for each choice among the values of
// its repeated cookies. If there are too many, it returns the name of an attribute instead.
func readings(all []Request, r Request) (_ []Request, tooMany string) {
	isAlso := func(a Attribute) bool { return strings.HasPrefix(a.Key, alsoPrefix) }
	given := r.Attributes
	if !slices.ContainsFunc(given, isAlso) {
		return append(all, r), ""
	}
	r.Attributes = slices.DeleteFunc(slices.Clone(given), isAlso)
	all = append(all, r)
	for _, also := range given {
		name, ok := strings.CutPrefix(also.Key, alsoPrefix)
		if !ok {
			continue
		}
		first := slices.IndexFunc(r.Attributes, func(a Attribute) bool { return a.Key == name && a.Value != "" })
		for _, other := range all { // those so far
			if first < 0 || !slices.Contains(other.Attributes, r.Attributes[first]) {
				continue
			}
			if len(all) == maxReadings {
				return nil, name
			}
			other.Attributes = slices.DeleteFunc(slices.Clone(other.Attributes), func(a Attribute) bool {
				return httpattr.IsEndsOf(a.Key, name)
			})
			other.Attributes[slices.Index(other.Attributes, r.Attributes[first])].Value = also.Value
			all = append(all, other)
		}
	}
	return all, ""
}
