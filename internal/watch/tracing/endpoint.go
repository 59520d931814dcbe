package tracing

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"golang.org/x/net/http/httpguts"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/base/netstack/grpcdial"
)

// The protocols, as OTEL_EXPORTER_OTLP_PROTOCOL spells them.
const (
	overGRPC = "grpc"
	overHTTP = "http/protobuf"
)

const tracesPath = "/v1/traces"

// An Endpoint says where spans go, and how.
type Endpoint struct {
	URL      string // with scheme and port
	Protocol string
}

// ParseEndpoint reads HOST, HOST:PORT or a URL. Port 4318 or a path means OTLP over HTTP, and all else gRPC, unless
// OTEL_EXPORTER_OTLP_PROTOCOL says which. Errors do not quote the text, which may hold a password.
func ParseEndpoint(text string) (Endpoint, error) {
	u, err := parseURL(text)
	if err != nil {
		return Endpoint{}, err
	}
	u.Path = strings.TrimRight(u.Path, "/")
	protocol := cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"), os.Getenv("OTEL_EXPORTER_OTLP_PROTOCOL"))
	if protocol == "" && (u.Port() == "4318" || u.Path != "") {
		protocol = overHTTP
	}
	switch protocol = cmp.Or(protocol, overGRPC); {
	case protocol == overHTTP:
		u.Path = strings.TrimSuffix(u.Path, tracesPath) + tracesPath
	case protocol != overGRPC:
		return Endpoint{}, fmt.Errorf("OTEL_EXPORTER_OTLP_PROTOCOL is %.32q: give grpc or http/protobuf", protocol)
	case u.Path != "":
		return Endpoint{}, errors.New("OTEL_EXPORTER_OTLP_PROTOCOL is grpc, which takes no path: leave one of them out")
	}
	return Endpoint{URL: u.String(), Protocol: protocol}, checkHeaders()
}

// parseURL returns the address of a collector with its scheme and port filled in.
func parseURL(text string) (*url.URL, error) {
	const forms = "give HOST:4317, http://HOST:4318 or https://HOST"
	bare := !strings.Contains(text, "://")
	if bare {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Hostname() == "":
		return nil, errors.New("is not the address of a collector: " + forms)
	case u.Scheme != "http" && u.Scheme != "https":
		return nil, fmt.Errorf("the scheme %.16q is not known: %s", u.Scheme, forms)
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return nil, errors.New("takes no user, password or query: give credentials in OTEL_EXPORTER_OTLP_HEADERS")
	}
	port := u.Port()
	switch {
	case bare && port == "443":
		u.Scheme = "https"
	case bare:
		port = cmp.Or(port, "4317")
	case u.Scheme == "https":
		port = cmp.Or(port, "443")
	default:
		port = cmp.Or(port, "80")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return nil, fmt.Errorf("the port %.16s is not 1 to 65535: %s", port, forms)
	}
	u.Host = net.JoinHostPort(u.Hostname(), port)
	return u, nil
}

// checkHeaders reports a header that the SDK cannot read. The SDK would leave it out, and print it with its secret.
func checkHeaders() error {
	for _, variable := range []string{"OTEL_EXPORTER_OTLP_HEADERS", "OTEL_EXPORTER_OTLP_TRACES_HEADERS"} {
		list := strings.TrimSpace(os.Getenv(variable))
		if list == "" {
			continue
		}
		for i, header := range strings.Split(list, ",") {
			name, value, paired := strings.Cut(header, "=")
			if _, err := url.PathUnescape(value); err != nil || !paired || !httpguts.ValidHeaderFieldName(strings.TrimSpace(name)) {
				return fmt.Errorf("header %d of %s is not NAME=VALUE: write a comma in a value as %%2C, and %% as %%25", i+1, variable)
			}
		}
	}
	return nil
}

// client returns the SDK's client of the collector, which reads headers and certificates from the environment.
func (e Endpoint) client() otlptrace.Client {
	if e.Protocol == overHTTP {
		options := []otlptracehttp.Option{otlptracehttp.WithEndpointURL(e.URL), otlptracehttp.WithRetry(otlptracehttp.RetryConfig{
			Enabled: true, InitialInterval: retryPause, MaxInterval: retryPause, MaxElapsedTime: retryTime,
		})}
		if netstack.Replaced() { // the SDK applies no settings from the environment to a given client
			transport := &http.Transport{DialContext: netstack.Dialer(), DisableKeepAlives: true}
			options = append(options, otlptracehttp.WithHTTPClient(&http.Client{Transport: transport}))
		}
		return otlptracehttp.NewClient(options...)
	}
	options := []otlptracegrpc.Option{otlptracegrpc.WithEndpointURL(e.URL), otlptracegrpc.WithRetry(otlptracegrpc.RetryConfig{
		Enabled: true, InitialInterval: retryPause, MaxInterval: retryPause, MaxElapsedTime: retryTime,
	})}
	if netstack.Replaced() { // any dial option removes the SDK's user agent
		options = append(options, otlptracegrpc.WithDialOption(grpcdial.Option()))
	}
	return otlptracegrpc.NewClient(options...)
}
