package decide

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/weir-io/weir/limiter"
	"github.com/weir-io/weir/policy"
)

// A question is what the query says: it comes from the configuration of the proxy.
type question struct {
	domain     string
	hits       int64
	deny       int // status of a denial; 0 = not given
	legacy     bool
	fields     []field
	attributes []policy.Attribute
}

// A field of the client's request is the value of an attribute.
type field struct{ attribute, header string }

const parameters = "domain, hits, deny, legacy, header.NAME and attr.NAME"

// parse reads a query.
func parse(query string) (*question, *limiter.Error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return nil, bad("query", "%v: percent-encode everything but letters and digits", err)
	}
	q := &question{}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value := values[name][0]
		if len(values[name]) > 1 {
			return nil, bad(name, "it is there %d times: give it once", len(values[name]))
		}
		switch kind, attribute, named := strings.Cut(name, "."); {
		case name == "domain":
			q.domain = value
		case name == "hits":
			hits, err := strconv.ParseUint(value, 10, 32)
			if err != nil {
				return nil, bad(name, "%.32q is not a whole number from 0 to 4294967295", value)
			}
			q.hits = int64(hits)
		case name == "deny":
			if q.deny, err = strconv.Atoi(value); err != nil || q.deny < 400 || q.deny > 599 {
				return nil, bad(name, "%.32q is not an error status: give one from 400 to 599", value)
			}
		case name == "legacy" && value == "1":
			q.legacy = true
		case name == "legacy":
			return nil, bad(name, "%.32q is not 1: give legacy=1, or leave it out", value)
		case named && kind == "header" && value != "":
			q.fields = append(q.fields, field{attribute, http.CanonicalHeaderKey(value)})
		case named && kind == "attr" && value != "":
			q.attributes = append(q.attributes, policy.Attribute{Key: attribute, Value: value})
		case named && (kind == "header" || kind == "attr"):
			return nil, bad(name, "it is empty: give a value, or leave it out")
		default:
			return nil, bad("query", "there is no parameter %.64q: the parameters are %s", name, parameters)
		}
	}
	if q.domain == "" {
		return nil, bad("domain", "it is missing: name the domain of a policy document, as %s?domain=site", Path)
	}
	return q, nil
}

func bad(field, format string, args ...any) *limiter.Error {
	return &limiter.Error{Code: limiter.InvalidArgument, Field: field, Message: fmt.Sprintf(format, args...)}
}
