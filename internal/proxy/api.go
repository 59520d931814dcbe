package proxy

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/proxy/modelapi"
)

// The values of Config.API.
const (
	apiLLM  = "llm"
	apiMCP  = "mcp"
	apiGRPC = "grpc"
)

// keyFields give the key for models and MCP, unless Config.Attributes has a source for it.
var keyFields = []string{"Authorization", "X-Api-Key", "Api-Key"}

// An apiRequest is what the proxy has read of a request for a model or an MCP server.
type apiRequest struct {
	// isMetered is set if the usage in the response is billed.
	isMetered bool
	// route is 0 unless the request's tokens can be estimated.
	route     modelapi.Route
	call      modelapi.Call
	isMessage bool
	message   modelapi.Message
}

// readsAPI reports whether Config.API takes attributes from bodies.
func (p *Proxy) readsAPI() bool { return p.cfg.API == apiLLM || p.cfg.API == apiMCP }

// addAPISources checks Config.API against the other attributes, and adds the sources of the key.
func (p *Proxy) addAPISources() error {
	if !p.readsAPI() && p.cfg.API != apiGRPC && p.cfg.API != "" {
		return fmt.Errorf("%.40q is not an API: give llm, mcp or grpc", p.cfg.API)
	}
	hasKey := slices.ContainsFunc(p.proxied, func(s httpsource.Source) bool { return s.Name == modelapi.KeyAttribute })
	if p.readsAPI() && !hasKey {
		for _, field := range keyFields {
			p.proxied = append(p.proxied, httpsource.Source{Name: modelapi.KeyAttribute, Header: field, Bearer: true})
		}
	}
	all := slices.Clone(p.proxied)
	for _, a := range new(apiRequest).attributes(p.cfg.API) {
		if field, ok := p.cfg.CostFields[a.Key]; ok {
			return fmt.Errorf("it gives the attribute %s: do not take that from the field %s too", a.Key, field)
		}
		all = append(all, httpsource.Source{Name: a.Key})
	}
	_, err := httpsource.Check(all)
	return err
}

// classify returns the apiRequest of a request whose body is not read yet.
func (p *Proxy) classify(r *http.Request) (a apiRequest) {
	if !p.readsAPI() || !strings.EqualFold(r.Method, http.MethodPost) {
		return a
	}
	for _, path := range appendRoutedPaths(nil, r) {
		if p.cfg.API == apiLLM && a.route == 0 {
			a.route = modelapi.RouteOf(path)
			a.isMetered = a.isMetered || !modelapi.RepeatsUsage(path) || a.route != 0
		}
	}
	a.isMessage = p.cfg.API == apiMCP
	return a
}

func (a *apiRequest) needsBody() bool { return a.route != 0 || a.isMessage }

var (
	utf8Charset = regexp.MustCompile(`charset="?utf-?8\b`)
	// oauthForm matches the start of a form, which no server can read as JSON.
	oauthForm = regexp.MustCompile(`^[a-z_]+=`)
)

// read reads the body of a request, and returns the one to send. It accepts any media type, as model servers do.
func (a *apiRequest) read(header http.Header, body []byte) ([]byte, *httpsource.BodyError) {
	kind := strings.ToLower(strings.Join(header["Content-Type"], ","))
	if httpsource.IsEncoded(header) || strings.Contains(utf8Charset.ReplaceAllString(kind, ""), "charset") {
		const detail = "the body must be JSON, in UTF-8 and without Content-Encoding"
		return nil, &httpsource.BodyError{Status: http.StatusUnsupportedMediaType, Detail: detail}
	}
	var err error
	switch {
	case !a.isMessage:
		a.call, body, err = modelapi.ReadCall(a.route, body)
	case len(body) <= smallBody && oauthForm.Match(body) && !httpsource.HasField(string(body), "method"):
		a.isMessage = false // an MCP server may issue its own tokens
	default:
		a.message, err = modelapi.ReadMessage(body)
	}
	if err != nil {
		return nil, &httpsource.BodyError{Status: http.StatusBadRequest, Detail: err.Error()}
	}
	return body, nil
}

// attributes returns all attributes that an API gives. Those that the request lacks are empty.
func (a *apiRequest) attributes(api string) []modelapi.Attribute {
	switch api {
	case apiLLM:
		return a.call.Attributes()
	case apiMCP:
		return a.message.Attributes()
	}
	return nil
}

// refuseMessage puts a refusal into JSON-RPC. Some clients end their session at any status of an error, so
// Config.ToolErrors sends 200. A 401 stays, because it starts OAuth.
func (p *Proxy) refuseMessage(m modelapi.Message, a ownAnswer) ownAnswer {
	switch {
	case !p.cfg.ToolErrors || !m.HasID() || m.Method == "" || a.status == http.StatusUnauthorized:
		return ownAnswer{a.status, m.Refusal(a.status, a.reason())}
	case m.Tool == "":
		return ownAnswer{http.StatusOK, m.Refusal(a.status, a.reason())}
	}
	return ownAnswer{http.StatusOK, m.ToolError(a.reason())}
}

// isGRPC reports whether a request is a call that the proxy refuses as gRPC does.
func (p *Proxy) isGRPC(r *http.Request) bool { return p.servesGRPC() && hasGRPCType(r) }

func hasGRPCType(r *http.Request) bool {
	return strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
}

func (p *Proxy) servesGRPC() bool { return p.cfg.API == apiGRPC || p.cfg.Upstream.Scheme == "h2c" }
