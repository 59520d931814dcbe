package cli

import (
	"cmp"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/proxy"
)

// unknownSources are words that stand for a part of a request. As a constant, such a value would put all clients into
// one bucket.
var unknownSources = strings.Fields("arg args body claim cookies field hdr head headers param parameter " +
	"params path qs query_param querystring segment uri url")

// proxyAttributes reads the values of --attribute.
func proxyAttributes(args []string, log *slog.Logger) ([]proxy.Attribute, error) {
	var all []proxy.Attribute
	for _, arg := range args {
		name, value, _ := strings.Cut(arg, "=")
		source, rest, hasSource := strings.Cut(value, ":")
		source = strings.ToLower(strings.TrimSpace(source))
		a := proxy.Attribute{Name: name}
		switch {
		case !hasSource && source != "bearer":
			a.Value = value
			if looksLikeField(value) {
				return nil, console.Usage("--attribute: %q is the same constant for all requests, but looks like the name of a header: "+
					"write %s=header:FIELD, or %[2]s=value:%s for a constant", arg, name, value)
			}
		case source == "header":
			s, err := httpsource.ParseHeader(name, rest)
			if err != nil {
				return nil, console.Usage("--attribute: %q: %v", arg, err)
			}
			a = proxy.Attribute(s)
		case source == "basic":
			a = proxy.Attribute(httpsource.BasicIn(name, rest))
		case source == "bearer" && hasSource:
			a.Header, a.Bearer = http.CanonicalHeaderKey(cmp.Or(strings.TrimSpace(rest), "Authorization")), true
		case source == "query":
			a.Query = strings.TrimSpace(rest)
		case source == "cookie":
			a.Cookie = strings.TrimSpace(rest)
		case source == "jwt":
			a.Claim = strings.TrimSpace(rest)
		case source == "form":
			a.Form = strings.TrimSpace(rest)
		case source == "json":
			a.JSON = strings.TrimSpace(rest)
		case source == "value":
			a.Value = rest
		case slices.Contains(unknownSources, source):
			return nil, console.Usage("--attribute: %q has the unknown source %s: use header:, bearer:, basic:, query:, cookie:, "+
				"jwt:, form: or json:, or write %s=value:%s for a constant", arg, source, name, value)
		default:
			a.Value = value
			log.Warn("an attribute is the same constant for all requests; if that is meant, put value: before it",
				"attribute", name, "value", value)
		}
		if !bounds.IsName(name) || a == (proxy.Attribute{Name: name}) {
			return nil, console.Usage("--attribute: %q is not NAME=VALUE: write plan=gold, or api_key=header:X-Api-Key", arg)
		}
		all = append(all, a)
	}
	return all, nil
}

// onlyFromBody returns the names of the attributes whose sources are all in the body.
func onlyFromBody(all []proxy.Attribute) (names []string) {
	for _, a := range all {
		if !slices.ContainsFunc(all, func(b proxy.Attribute) bool { return b.Name == a.Name && b.Form == "" && b.JSON == "" }) {
			names = append(names, a.Name)
		}
	}
	return names
}
