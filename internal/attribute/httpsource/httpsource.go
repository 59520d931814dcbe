// Package httpsource takes the attributes that an operator has named from an HTTP request.
//
// The proxy and /v1/decide share its rules. [Check] finds a mistake of the operator without a
// request. As in the client's middleware, a value that is too long or not UTF-8 counts by its hash,
// and [httpattr.Ends] is added for globs.
// A request is refused only if servers disagree on what it means.
//
// All functions are safe for concurrent use, do no I/O and read no clock.
package httpsource

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/base/bounds"
)

// ForwardedFor is the field that names the client, unless a Source names another.
const ForwardedFor = "X-Forwarded-For"

// A Source says where the value of an attribute comes from. One for client_ip, method, path or
// host replaces the usual value.
type Source struct {
	Name   string
	Header string // the field of the request that has the value; or
	Value  string // the value for all requests; or
	Query  string // the parameter of the query that has the value; or
	Cookie string // the cookie that has the value; or
	Claim  string // the claim of the user's token that has the value, with dots for a nested one; or
	Form   string // the field of a form in the body that has the value; or
	JSON   string // the JSON pointer to the value in the body
	// Bearer says that Header has a key, and that the value is that key without a scheme such as "Bearer".
	Bearer bool
	// Basic says that Header has the credentials of HTTP Basic, and that the value is their user.
	Basic bool
	// Pattern, unless it is nil, finds the value in Header. The value is its first group.
	Pattern *regexp.Regexp
}

// usual are the attributes that every request has.
var usual = []string{httpattr.NameClientIP, httpattr.NameMethod, httpattr.NamePath, httpattr.NameHost}

// Replaces reports whether s takes client_ip, method, path or host from a field. Only a proxy may
// write such a field.
func (s Source) Replaces() bool { return s.Header != "" && slices.Contains(usual, s.Name) }

// fixed returns the value of s as policies see it. A text that is no host or path stays as it is.
func (s Source) fixed() string {
	if s.Name == httpattr.NameHost {
		return cmp.Or(httpattr.Host(s.Value), s.Value)
	}
	if s.Name == httpattr.NamePath && strings.HasPrefix(s.Value, "/") {
		path, _ := httpattr.Path(s.Value)
		return path
	}
	return s.Value
}

// Ignored reports whether nodes ignore the attribute of s, since they always derive it themselves.
func (s Source) Ignored() bool { return s.Name == "domain" }

// ClientField returns the field in which proxies name the client.
func ClientField(sources []Source) string {
	for _, s := range sources {
		if s.Name == httpattr.NameClientIP {
			return s.Header
		}
	}
	return ForwardedFor
}

// Check returns the place of the first source that cannot work, and why. Several fields may be
// alternatives for one attribute, except for the usual four.
func Check(sources []Source) (at int, err error) {
	names := append(make([]string, 0, bounds.MaxAttributes), usual...)
	for i, s := range sources {
		if err := s.check(); err != nil {
			return i, err
		}
		if slices.ContainsFunc(sources[:i], s.conflicts) {
			return i, fmt.Errorf("attribute %s has two sources: give one", s.Name)
		}
		if !slices.Contains(names, s.Name) {
			names = append(names, s.Name)
		}
		if s.NeedsNaming() && !slices.Contains(names, credential.Attribute) {
			names = append(names, credential.Attribute)
		}
		if len(names) > bounds.MaxAttributes {
			return i, fmt.Errorf("too many attributes: name at most %d beside %s, or one fewer if some are credentials",
				bounds.MaxAttributes-len(usual), strings.Join(usual, ", "))
		}
	}
	return 0, nil
}

func (s Source) check() error {
	switch {
	case !bounds.IsName(s.Name):
		return fmt.Errorf("%.80q is not the name of an attribute: use %s", s.Name, bounds.NameRule)
	case s.Header != "" && !httpguts.ValidHeaderFieldName(s.Header):
		return fmt.Errorf("%.80q is not the name of a header field: write one as X-Api-Key", s.Header)
	case s.Bearer && (s.Header == "" || s.Replaces()):
		return errors.New("a bearer key needs a header field and an attribute of its own, such as Authorization and api_key")
	case s.selects() && (s.Header == "" || s.Replaces()):
		return errors.New("a part of a header needs a field and an attribute of its own, such as Authorization and user")
	case s.isParameter():
		return s.checkParameter()
	case s.Header == "" && s.Name == httpattr.NameClientIP:
		return errors.New("client_ip cannot be the same for all requests: name the header field that has it")
	case s.Value != "" && httpattr.Value(s.Value) != s.Value:
		return fmt.Errorf("the value is too long or not UTF-8: give at most %d bytes of UTF-8", bounds.MaxValue)
	}
	return nil
}

// conflicts reports whether two sources set one attribute and are no alternatives. A claim has none, since a
// client could name another user there.
func (s Source) conflicts(other Source) bool {
	alone := s.isConstant() || other.isConstant() || s.Replaces() || s.InToken() || other.InToken()
	isRepeated := strings.EqualFold(s.place(), other.place()) && !s.readsOtherForm(other)
	return s.Name == other.Name && (alone || isRepeated)
}

// HidesPath reports whether a host has a character that ends the host of a URL. A service that joins the host and the
// target to a URL then routes by another path.
func HidesPath(host string) bool { return strings.ContainsAny(host, `/\?#`) }

// oneHost returns the host of a list with commas; ok is false if it names different ones. No item can be
// preferred: a client can write the first into X-Forwarded-Host, and the last by a comma in its Host.
func oneHost(list string) (host string, ok bool) {
	for item := range strings.SplitSeq(list, ",") {
		item = strings.Trim(item, " \t")
		if host != "" && item != "" && httpattr.Host(item) != httpattr.Host(host) {
			return "", false
		}
		host = cmp.Or(host, item)
	}
	return host, true
}

// authorityOf returns what stands between "://" and the path of a URL, and "" for another target.
func authorityOf(target string) string {
	scheme, rest, _ := strings.Cut(target, "://")
	if strings.Contains(scheme, "/") {
		return ""
	}
	authority, _, _ := strings.Cut(rest, "/")
	return authority
}

// valuesOf returns the values of a header field, also of Host, which net/http keeps apart.
func valuesOf(r *http.Request, field string) []string {
	if strings.EqualFold(field, "Host") && r.Host != "" {
		return []string{r.Host}
	}
	return r.Header.Values(field)
}
