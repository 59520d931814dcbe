package client

import (
	"net/http"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// FromCookie extracts an attribute from a cookie. Of several with that name it takes the one that
// [http.Request.Cookie] gives the handler. If that finds no value, it takes the first of any bytes, since other
// servers accept those. Long values and those that are not UTF-8 count by their hash. Nodes show only a hash
// of any value.
func FromCookie(attribute, name string) Extractor {
	secret := secretNames(attribute, true)
	return func(r *http.Request) []Attribute {
		var value string
		if cookie, err := r.Cookie(name); err == nil && cookie.Value != "" {
			value = cookie.Value
		} else if value = rawCookie(r, name); value == "" {
			return nil
		}
		return append(appendEnds([]Attribute{{attribute, httpattr.Value(value)}}, attribute, value), secret...)
	}
}

// rawCookie returns the first value of a cookie that is not empty, without blanks and quotes around it.
func rawCookie(r *http.Request, name string) string {
	for _, field := range r.Header["Cookie"] {
		for pair := range strings.SplitSeq(field, ";") {
			key, value, _ := strings.Cut(pair, "=")
			if value = strings.Trim(value, " \t"); len(value) > 1 && value[0] == '"' && value[len(value)-1] == '"' {
				value = value[1 : len(value)-1]
			}
			if value != "" && strings.Trim(key, " \t") == name {
				return value
			}
		}
	}
	return ""
}
