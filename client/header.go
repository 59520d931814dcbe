package client

import (
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// FromHeader extracts an attribute from a header field. A value that is too long or not UTF-8 counts by its hash. A
// repeated field yields the attribute twice, which [Middleware] and nodes refuse: a client
// could otherwise get a new key by adding a value that the handler ignores.
// If the field has the name of a credential, as Authorization and X-Api-Key do, nodes show only a hash of the value.
//
// Like a Go handler, it does not read X_Api_Key as X-Api-Key. A handler that forwards requests
// to PHP, Rack or a CGI program must remove such fields.
func FromHeader(attribute, field string) Extractor {
	return fromField(attribute, field, credential.InField(field), func(value string) (string, bool) { return value, true })
}

// FromHeaderRegexp is [FromHeader] for the first group of a regular expression. This one gives the access key of S3:
//
//	client.FromHeaderRegexp("access_key", "Authorization", regexp.MustCompile(`Credential=([^/]+)/`))
//
// Without a match, there is no attribute. A request is refused if its Authorization has matches with different values.
// FromHeaderRegexp panics if the expression has no group.
func FromHeaderRegexp(attribute, field string, expr *regexp.Regexp) Extractor {
	if expr.NumSubexp() == 0 {
		panic("weir: the regular expression " + expr.String() + " has no group: put the value in parentheses")
	}
	capture := func(value string) (string, bool) { return httpattr.Captured(expr, field, value) }
	return fromField(attribute, field, credential.InField(field), capture)
}

// FromBasicAuth extracts the user of HTTP Basic, and never the password. It does not verify them. Nodes show only a hash
// of the user, since some services put a token there. A request with malformed credentials of that scheme is refused.
func FromBasicAuth(attribute string) Extractor {
	return fromField(attribute, "Authorization", true, httpattr.BasicUser)
}

// fromField extracts what read finds in a header field. If read finds the value ambiguous, it yields the attribute twice.
func fromField(attribute, field string, isSecret bool, read func(value string) (text string, ok bool)) Extractor {
	secret := secretNames(attribute, isSecret)
	return func(r *http.Request) []Attribute {
		values := r.Header.Values(field)
		if strings.EqualFold(field, "Host") && r.Host != "" { // net/http keeps it apart
			values = []string{r.Host}
		}
		text, ok := read(strings.Join(values, ""))
		if len(values) > 1 || !ok {
			return []Attribute{{attribute, ambiguousValue}, {attribute, ambiguousValue}}
		}
		if text == "" {
			return []Attribute{{attribute, ""}}
		}
		return append(appendEnds([]Attribute{{attribute, httpattr.Value(text)}}, attribute, text), secret...)
	}
}

// ambiguousValue stands for the values of a field that servers read in different ways.
const ambiguousValue = "?"

// secretNames returns the attribute that names another one as a credential, if it is one and nodes cannot tell that.
func secretNames(attribute string, isSecret bool) []Attribute {
	if !isSecret || credential.KnownByName(attribute) {
		return nil
	}
	return []Attribute{{credential.Attribute, attribute}}
}

// joinSecrets joins the attributes in which several extractors have named their credentials, since a check has each
// attribute once. It does not change its argument.
func joinSecrets(attributes []Attribute) []Attribute {
	namesSecrets := func(a Attribute) bool { return a.Key == credential.Attribute }
	first := slices.IndexFunc(attributes, namesSecrets)
	if first < 0 || !slices.ContainsFunc(attributes[first+1:], namesSecrets) {
		return attributes
	}
	joined := slices.Clone(attributes[:first+1])
	for _, a := range attributes[first+1:] {
		if namesSecrets(a) {
			joined[first].Value += "," + a.Value
		} else {
			joined = append(joined, a)
		}
	}
	return joined
}
