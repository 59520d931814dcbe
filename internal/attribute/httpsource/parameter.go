package httpsource

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/weir-io/weir/internal/attribute/urlpath"
)

func (s Source) isParameter() bool {
	return s.Query != "" || s.Cookie != "" || s.InToken() || s.InBody()
}
func (s Source) isConstant() bool { return s.Header == "" && !s.isParameter() }

// place names the part of a request that has the value.
func (s Source) place() string {
	switch {
	case s.Query != "":
		return "parameter " + s.Query
	case s.Cookie != "":
		return "cookie " + s.Cookie
	case s.Claim != "":
		return "claim " + s.Claim
	case s.Form != "":
		return "form field " + s.Form
	case s.JSON != "":
		return "JSON member " + s.JSON
	}
	return "field " + s.Header
}

func (s Source) checkParameter() error {
	given := slices.DeleteFunc([]string{s.Header, s.Value, s.Query, s.Cookie, s.Claim, s.Form, s.JSON},
		func(text string) bool { return text == "" })
	switch {
	case len(given) > 1:
		return errors.New("give only one of header, query, cookie, claim, form, JSON and value")
	case slices.Contains(usual, s.Name) && s.InToken():
		return fmt.Errorf("every request has a %s of its own: give the attribute another name", s.Name)
	case slices.Contains(usual, s.Name):
		return fmt.Errorf("any client can write the %s: give the attribute another name", s.place())
	case strings.ContainsAny(s.Query, "?&=;#%"), s.Cookie != "" && !httpguts.ValidHeaderFieldName(s.Cookie):
		return fmt.Errorf("no request can have the %.80s: give its name alone, without escapes", s.place())
	}
	return s.checkParsed()
}

// values returns the values that a request has for s. ok is false if servers disagree on them.
func (s Source) values(r *http.Request, parsed Parsed, sources []Source, spare []string) (values []string, ok bool) {
	switch {
	case s.InToken() || s.InBody():
		return parsed.values(s, spare), true
	case s.Query != "":
		return s.queryValues(r.URL.RawQuery, sources)
	case s.Cookie != "":
		return s.cookieValues(r.Header.Values("Cookie"), sources), true
	}
	return valuesOf(r, s.Header), true
}

// queryValues returns the decoded values of a parameter. [url.ParseQuery] would drop a pair with a semicolon or a bad
// escape, which the service may accept.
func (s Source) queryValues(query string, sources []Source) (values []string, ok bool) {
	for pair := range strings.SplitSeq(query, "&") {
		for part := range strings.SplitSeq(pair, ";") {
			key, text, _ := strings.Cut(part, "=")
			key, _ = urlpath.Unescape(strings.ReplaceAll(key, "+", " "))
			if !s.matchesKey(key, sources) {
				continue
			}
			value, err := url.QueryUnescape(text)
			if err != nil || part != pair || strings.Contains(text, "#") {
				return nil, false
			}
			values = append(values, value)
		}
	}
	return slices.Compact(values), true
}

// cookieValues returns the values of a cookie without quotes and escapes, as most servers read them.
// [http.Request.Cookies] would drop values with unusual bytes.
func (s Source) cookieValues(fields []string, sources []Source) (values []string) {
	for _, field := range fields {
		for pair := range strings.SplitSeq(field, ";") {
			key, value, _ := strings.Cut(pair, "=")
			if !s.matchesKey(strings.TrimFunc(key, isPadding), sources) {
				continue
			}
			value = strings.Trim(value, " \t\"")
			if decoded, err := url.PathUnescape(value); err == nil {
				value = decoded
			}
			values = append(values, value)
		}
	}
	return slices.Compact(values)
}
