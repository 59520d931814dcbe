package cli

import (
	"github.com/weir-io/weir/internal/cli/settings"
	"github.com/weir-io/weir/node"
)

// watchSettings say what a node notes of its checks, and whom it tells.
type watchSettings struct {
	Watch           bool          `group:"watching" env:"WEIR_WATCH" default:"true" help:"Record usage and violations; =false turns that off (${env})."`
	WatchRate       int           `group:"watching" env:"WEIR_WATCH_RATE" default:"50000" placeholder:"N" help:"Checks recorded per second; above this rate they are sampled (default ${default}, ${env})."`
	WatchMemory     settings.Size `group:"watching" env:"WEIR_WATCH_MEMORY" default:"64MiB" placeholder:"SIZE" help:"Memory limit for usage and violations (default ${default}, ${env})."`
	WatchAttributes []string      `group:"watching" env:"WEIR_WATCH_ATTRIBUTES" placeholder:"NAME" help:"Attributes that usage is counted by; default: client_ip, user, client, path, method, user_agent, geo.country, geo.asn (${env})."`
	WatchSecrets    []string      `group:"watching" env:"WEIR_WATCH_SECRETS" placeholder:"NAME" help:"Attributes that are shown as a hash, in addition to api_key, token, session, password, authorization, cookie, secret (${env})."`
	KeyNames        bool          `group:"watching" env:"WEIR_KEY_NAMES" default:"true" help:"Keep the text of keys and attributes; =false keeps only hashes (${env})."`

	DecisionLog        string  `group:"logs" env:"WEIR_DECISION_LOG" placeholder:"FILE" help:"Where denials are written as JSON lines; - for standard output; default: nowhere (${env})."`
	DecisionLogAllowed float64 `group:"logs" env:"WEIR_DECISION_LOG_ALLOWED" placeholder:"SHARE" help:"Share of allowed checks that are written too, 0 to 1; default: 0 (${env})."`

	HTTPHosts []string `group:"watching" name:"http-hosts" env:"WEIR_HTTP_HOSTS" placeholder:"NAME" help:"Host names besides localhost under which a loopback listener serves the dashboard and usage (${env})."`

	Prices []string `group:"watching" env:"WEIR_PRICES" placeholder:"NAME=PRICE" help:"Price of one core and of one GiB for an hour, such as cpu_hour=0.04,gib_hour=0.005 (${env})."`
	Notify string   `group:"watching" env:"WEIR_NOTIFY" placeholder:"FILE" help:"Receivers of alerts: webhooks, Slack, PagerDuty, Alertmanager (${env})."`
	Feeds  string   `group:"checks" env:"WEIR_FEEDS" placeholder:"FILE" help:"File of feeds, which keep address lists up to date from a file or a URL (${env})."`

	OTLPEndpoint string  `group:"logs" name:"otlp-endpoint" env:"WEIR_OTLP_ENDPOINT" placeholder:"ADDR" help:"OpenTelemetry collector that spans go to, such as HOST:4317 or a URL; default: no tracing (${env})."`
	TraceShare   float64 `group:"logs" env:"WEIR_TRACE_SHARE" placeholder:"SHARE" help:"Share of calls without a trace context that begin a trace, 0 to 1; default: 0 (${env})."`
	DebugAddr    string  `group:"logs" env:"WEIR_DEBUG_ADDR" placeholder:"ADDR" help:"Where pprof is served, such as 127.0.0.1:6060; default: nowhere (${env})."`
}

// fillWatch copies the settings into those of a node.
func (s *watchSettings) fillWatch(cfg *node.Config) {
	cfg.Watch, cfg.WatchRate, cfg.WatchMemory = s.Watch, s.WatchRate, int64(s.WatchMemory)
	cfg.WatchAttributes, cfg.WatchSecrets, cfg.KeyNames = s.WatchAttributes, s.WatchSecrets, s.KeyNames
	cfg.DecisionLog, cfg.DecisionLogAllowed = s.DecisionLog, s.DecisionLogAllowed
	cfg.HTTPHosts, cfg.Prices, cfg.Notify, cfg.Feeds = s.HTTPHosts, s.Prices, s.Notify, s.Feeds
	cfg.OTLPEndpoint, cfg.TraceShare, cfg.DebugAddr = s.OTLPEndpoint, s.TraceShare, s.DebugAddr
}
