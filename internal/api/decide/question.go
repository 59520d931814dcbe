package decide

import (
	"fmt"
	"hash/maphash"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/auth"
)

// A question is what the query says: it comes from the configuration of the proxy. It is immutable.
type question struct {
	query string
	// named is the domain in the query, which may be empty if the caller has only one.
	named string

	domain  string
	hits    int64
	free    bool // hits is given, and is 0
	deny    int  // status of a denial; 0 = not given
	legacy  bool
	sources []httpsource.Source
	// idField is the field that has the proxy's id of the request, or "".
	idField string
	// readsToken is set if a source is a claim, or if requiresToken is set.
	readsToken, requiresToken bool
}

const parameters = "domain, hits, deny, legacy, token, header.NAME, bearer.NAME, basic.NAME, jwt.NAME and attr.NAME"

// questions keeps recent questions by the hashes of their queries, since a proxy repeats a few.
type questions [64]atomic.Pointer[question]

var seed = maphash.MakeSeed()

// parse is like the function of that name.
func (recent *questions) parse(query string, caller *auth.Caller) (*question, *limiter.Error) {
	slot := &recent[maphash.String(seed, query)%uint64(len(recent))]
	if q := slot.Load(); q != nil && q.query == query {
		domain, refused := limiter.Confine(caller, q.named)
		if refused != nil {
			return nil, refused
		}
		if domain == q.domain {
			return q, nil
		}
	}
	q, err := parse(query, caller)
	slot.Store(q)
	return q, err
}

// parse reads the query of a caller.
func parse(query string, caller *auth.Caller) (*question, *limiter.Error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return nil, bad("query", "%v: percent-encode everything but letters and digits", err)
	}
	domain, refused := limiter.Confine(caller, values.Get("domain"))
	if refused != nil {
		return nil, refused
	}
	q := &question{query: query, named: values.Get("domain"), domain: domain}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value := values[name][0]
		if len(values[name]) > 1 {
			return nil, bad(name, "it is there %d times: give it once", len(values[name]))
		}
		switch kind, attribute, named := strings.Cut(name, "."); {
		case name == "domain":
		case name == "hits":
			hits, err := strconv.ParseUint(value, 10, 32)
			if err != nil {
				return nil, bad(name, "%.32q is not a whole number from 0 to 4294967295", value)
			}
			q.hits, q.free = int64(hits), hits == 0
		case name == "deny":
			if q.deny, err = strconv.Atoi(value); err != nil || q.deny < 400 || q.deny > 599 {
				return nil, bad(name, "%.32q is not an error status: give one from 400 to 599", value)
			}
		case name == "legacy" && value == "1":
			q.legacy = true
		case name == "legacy":
			return nil, bad(name, "%.32q is not 1: give legacy=1, or leave it out", value)
		case name == checkIDParameter && value != "":
			q.idField = http.CanonicalHeaderKey(value)
		case named && kind == "header" && value != "":
			source, err := httpsource.ParseHeader(attribute, value)
			if err != nil {
				return nil, bad(name, "%v", err)
			}
			q.sources = append(q.sources, source)
		case named && kind == "basic":
			q.sources = append(q.sources, httpsource.BasicIn(attribute, value))
		case named && kind == "bearer":
			for field := range strings.SplitSeq(value, ",") {
				q.sources = append(q.sources, httpsource.Source{Name: attribute, Header: http.CanonicalHeaderKey(field), Bearer: true})
			}
		case named && kind == "attr" && value != "":
			q.sources = append(q.sources, httpsource.Source{Name: attribute, Value: value})
		case named && kind == "jwt" && value != "":
			q.sources, q.readsToken = append(q.sources, httpsource.Source{Name: attribute, Claim: value}), true
		case name == "token" && value == "required":
			q.readsToken, q.requiresToken = true, true
		case name == "token":
			return nil, bad(name, "its only value is required: give token=required, or leave it out")
		case named && (kind == "header" || kind == "attr" || kind == "jwt"):
			return nil, bad(name, "it is empty: give a value, or leave it out")
		default:
			return nil, bad("query", "there is no parameter %.64q: the parameters are %s", name, parameters)
		}
	}
	if q.domain == "" {
		return nil, bad("domain", "it is missing: name the domain of a policy document, as %s?domain=site", Path)
	}
	if !bounds.IsName(q.domain) {
		return nil, bad("domain", "%.80q is not a name: use %s", q.domain, bounds.NameRule)
	}
	if at, err := httpsource.Check(q.sources); err != nil {
		return nil, bad(parameterOf(q.sources[at]), "%v", err)
	}
	return q, nil
}

// parameterOf returns the name of the parameter that gives a source.
func parameterOf(s httpsource.Source) string {
	switch {
	case s.Bearer:
		return "bearer." + s.Name
	case s.Basic:
		return "basic." + s.Name
	case s.Header != "":
		return "header." + s.Name
	case s.InToken():
		return "jwt." + s.Name
	}
	return "attr." + s.Name
}

func bad(field, format string, args ...any) *limiter.Error {
	return &limiter.Error{Code: limiter.InvalidArgument, Field: field, Message: fmt.Sprintf(format, args...)}
}
