package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/url"
	"slices"
	"time"

	"github.com/alecthomas/kong"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/base/inprocess"
	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/base/socket"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/cli/serverlog"
	"github.com/weir-io/weir/internal/cli/settings"
	"github.com/weir-io/weir/internal/proxy"
)

type proxyCmd struct {
	Listen         string           `default:"127.0.0.1:8000" placeholder:"ADDR" help:"Address to listen on for clients: HOST:PORT or unix:PATH (default ${default})."`
	Upstream       string           `required:"" placeholder:"URL" help:"URL of the service, such as http://127.0.0.1:8080; h2c:// is HTTP/2 without TLS, as for gRPC."`
	Domain         string           `placeholder:"NAME" help:"Domain of the policies. It is required, unless --policies has only one."`
	Addr           []string         `env:"WEIR_ADDR" default:"127.0.0.1:7070" placeholder:"HOST:PORT" help:"gRPC addresses of nodes; if one is unavailable, the others are used (default ${default}, ${env})."`
	AskOwner       bool             `help:"Send each check to the node that owns its key, which saves a trip between nodes. Give all nodes in --addr."`
	Timeout        time.Duration    `default:"500ms" placeholder:"TIME" help:"How long to wait for a verdict (default ${default})."`
	Attribute      []string         `sep:"none" placeholder:"NAME=VALUE" help:"An extra attribute: NAME=header:FIELD, NAME=header:FIELD:REGEXP (its first group), NAME=bearer:FIELD (a key without its scheme), NAME=basic: (the user of HTTP Basic), NAME=query:PARAMETER, NAME=cookie:COOKIE, NAME=jwt:CLAIM, NAME=form:FIELD or NAME=json:POINTER from the request, or NAME=VALUE for all requests. With client_ip=header:FIELD, trusted proxies name the client in that field. Repeatable."`
	ReadBody       []string         `sep:"none" placeholder:"ROUTE" help:"Read attributes of form: and json: from the bodies of this route, such as 'POST /login'. A whole segment {name} or :name matches any segment. Repeatable."`
	TrustedProxies httpattr.Proxies `placeholder:"CIDR,…" help:"Proxies that are trusted to name the client in X-Forwarded-For, and whose forwarding fields reach the service. Default: loopback if --listen is on loopback or a socket. Elsewhere it is required without --public-cert, unless nothing in --policies uses the address. --trusted-proxies= trusts nobody."`
	ProxyProtocol  bool             `help:"Require the PROXY protocol, version 1 or 2, from trusted proxies, and take the client's address from it, as behind a TCP load balancer."`
	DryRun         bool             `help:"Refuse nothing, except for --require-token: count as in shadow mode, and log what would be refused and why."`
	NoAnswer       string           `enum:"open,closed,local" default:"local" placeholder:"MODE" help:"While no node responds, serve requests (open), refuse them (closed), or go on limiting by the domain's rules and count them later (local) (default ${default})."`
	Async          bool             `help:"Let a request wait for a node only near its limit, and count the others afterwards. With several proxies, a client can slightly exceed its limit."`
	DenyBody       string           `placeholder:"FILE" help:"File with the body of denials; its extension, such as .html, sets the content type. Default: an RFC 9457 problem document, or a small page for a browser."`
	MaxConnections int              `default:"20000" placeholder:"N" help:"Maximum number of concurrent client connections; further ones are closed (default ${default})."`
	StatusListen   string           `placeholder:"ADDR" help:"Where to serve /metrics, /healthz and /readyz, without TLS or a key: HOST:PORT or unix:PATH; default: nowhere."`
	AccessLog      string           `placeholder:"FILE" help:"Append a line of JSON for each request to this file, or with - to standard output; default: none."`
	LogFormat      string           `word:"" default:"text" placeholder:"FORMAT" help:"text or json (default ${default})."`

	RulesFile *string `placeholder:"FILE" help:"File in which the proxy keeps the rules of its domain, so that it can start while no node responds; weir policy rules writes one too. Default: one in the state directory. --rules-file= keeps none."`

	Node proxyNode `embed:"" group:"Its own node"`

	Service proxyService `embed:"" group:"The service"`

	Restart proxyRestart `embed:"" group:"Restarts"`

	Counting proxyCounting `embed:"" group:"Counting by the response"`

	Tokens proxyTokens `embed:"" group:"Tokens of users"`

	Edge proxyEdge `embed:"" group:"At the edge"`

	nodes.Security `group:"TLS and key"`

	notes          *proxyNotes
	noAddress      string   // why the clients' addresses are not known; "" if they are
	bodyAttributes []string // the attributes that have no other source than a body
}

// Help is shown by --help.
func (proxyCmd) Help() string {
	return `Runs as a reverse proxy in front of an HTTP service, and forwards the requests that the policies allow; the service is not changed. Denied requests get 429 with Retry-After, and clients see their quota in the fields RateLimit and RateLimit-Policy.

With --policies, the proxy runs its own node, so nothing else has to run. Without that flag, it sends its checks to the nodes of --addr.

Requests have the attributes client_ip, method, path and host. Requests of leaky buckets wait for their turn. Permits of concurrency limits are released when a request ends. Streams and WebSockets are passed through.

With --public-cert and --public-key, clients connect over TLS, with HTTP/2 or HTTP/1.1. A renewed certificate is in use within a second.

The flags under "TLS and key" apply to the connections to the nodes; the key needs the role limiter. Their files are read again when they change. If nodes refuse the proxy at its start, it exits with 78. Later it logs that, and follows --no-answer.

With --no-answer local, the proxy listens only once it has the rules of its domain, from a node or from --rules-file.

SIGTERM lets requests in flight end, which takes --grace at most. SIGHUP reads --deny-body again.

Examples:

  weir proxy --policies policies/ --upstream http://127.0.0.1:8080
  weir proxy --upstream http://127.0.0.1:8080 --domain site --no-answer closed
  weir proxy --listen :80 --trusted-proxies 10.0.0.0/24 --upstream http://127.0.0.1:8080 --domain site --addr dns:///weir.internal:7070 --attribute api_key=header:X-Api-Key
  weir proxy --upstream http://127.0.0.1:8080 --domain llm --api llm
  weir proxy --listen :443 --public-cert fullchain.pem --public-key privkey.pem --upstream http://127.0.0.1:8080 --domain site`
}

// Run runs the proxy until it is told to stop.
func (c *proxyCmd) Run(ctx context.Context, s *console.Streams, parsed *kong.Context, file *settings.File, manual manualFiles) (err error) {
	if err := c.checkOwnNode(parsed); err != nil {
		return err
	}
	if err := c.chooseTrust(parsed); err != nil {
		return err
	}
	log, err := serverlog.Open(s.Out, s.Err, "info", c.LogFormat)
	if err != nil {
		return &console.Exit{Code: console.ExitUsage, Err: err}
	}
	defer closeLog(log, s)
	logger := log.Logger
	cfg, err := c.config(logger)
	if err != nil {
		return err
	}
	c.warnOfVariables(logger, parsed)
	status := newProxyStatus(c.Domain, c.NoAnswer)
	status.metrics.MustRegister(log.Dropped)
	denial := &denyPage{path: c.DenyBody}
	if c.DenyBody != "" {
		if err := denial.read(); err != nil {
			return err
		}
		cfg.Denied = denial
	}
	signals, reload := catchHangups(), denial.reload
	var own *ownNode
	if c.Node.Policies != "" {
		if own, err = c.startNode(ctx, parsed, file, manual, logger, status.metrics); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, own.Err(), stop(own.Node)) }() // last, after the requests are settled
		if ctx.Err() != nil || own.Err() != nil {
			return nil
		}
		var stopWatching func()
		ctx, stopWatching = own.untilFailure(ctx)
		defer stopWatching()
		reload, c.Addr = func() error { return errors.Join(denial.reload(), own.Reload()) }, []string{"its own"}
	}
	stopReloading := signals.serve(logger, reload)
	defer stopReloading()
	repeated := slog.New(collapse.New(logger.Handler()))
	weir, err := c.newClient(own, repeated, client.WithTimeout(c.Timeout))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, weir.Close()) }()
	if err := c.checkLists(ctx, weir.Conn()); err != nil {
		return err
	}
	cfg.Checker = weir
	if c.Async && !c.DryRun { // a dry run needs each request's own verdict for its log
		async := client.NewAsync(weir, client.AsyncOptions{OnError: func(err error) { repeated.Warn("requests were served and not counted", "error", err) }})
		defer func() { err = errors.Join(async.Close(), err) }()
		cfg.Checker = async
	}
	cfg.Checker = explaining{cfg.Checker}
	status.watch(weir.Conn())
	if own != nil {
		status.joined = own.joined
	}
	return c.serve(ctx, cfg, weir, status)
}

// failModes are the values of --no-answer.
var failModes = map[string]client.FailMode{"open": client.FailOpen, "closed": client.FailClosed, "local": client.FailLocal}

// config checks the flags, and returns the settings that they give the proxy.
func (c *proxyCmd) config(logger *slog.Logger) (cfg proxy.Config, err error) {
	c.notes = &proxyNotes{began: time.Now()}
	cfg = proxy.Config{Domain: c.Domain, Proxies: c.TrustedProxies, ProxyProtocol: c.ProxyProtocol, DryRun: c.DryRun, Logger: logger, AccessLog: c.AccessLog}
	if cfg.Upstream, err = url.Parse(c.Upstream); err != nil || cfg.Upstream.Host == "" ||
		!slices.Contains([]string{"http", "https", "h2c"}, cfg.Upstream.Scheme) {
		return cfg, console.Usage("--upstream: %q is not a URL: write one as http://127.0.0.1:8080", printable.URL(c.Upstream))
	}
	if !bounds.IsName(c.Domain) {
		return cfg, console.Usage("--domain: %q is not a name: use %s", c.Domain, bounds.NameRule)
	}
	if cfg.Attributes, err = proxyAttributes(c.Attribute, logger); err != nil {
		return cfg, err
	}
	if c.MaxConnections < 1 {
		return cfg, console.Usage("--max-connections: %d is not positive", c.MaxConnections)
	}
	if err := cmp.Or(c.Edge.check(), c.Restart.check(c.Listen, c.StatusListen)); err != nil {
		return cfg, err
	}
	if err := c.Counting.apply(&cfg, c.Async); err != nil {
		return cfg, err
	}
	if err := c.Service.apply(&cfg, c.Async); err != nil {
		return cfg, err
	}
	if err := c.checkCombinations(&cfg); err != nil {
		return cfg, err
	}
	if err := c.Tokens.apply(&cfg); err != nil {
		return cfg, err
	}
	cfg.ReadBody, c.bodyAttributes = c.ReadBody, onlyFromBody(cfg.Attributes)
	cfg.StallTimeout = c.Edge.stallTimeout()
	cfg.NoAnswer = failModes[c.NoAnswer]
	return cfg, nil
}

// newClient returns a client of the proxy's own node, or of the nodes of --addr if own is nil.
func (c *proxyCmd) newClient(own *ownNode, log *slog.Logger, options ...client.Option) (*client.Client, error) {
	if own != nil {
		return client.New([]string{inprocess.Target}, append(options, client.WithGRPC(own.link), client.WithSharedFrames())...)
	}
	secure, err := c.Options(func(err error) { log.Warn("a file cannot be used: keeping its last good content", "error", err) })
	if err != nil {
		return nil, err
	}
	if options = append(options, client.WithRulesFile(c.rulesPath())); c.AskOwner {
		options = append(options, client.WithAskOwner())
	}
	weir, err := client.New(nodes.Addresses(c.Addr), append(secure, options...)...)
	if errors.Is(err, client.ErrPlaintextKey) {
		return nil, nodes.ErrPlaintextKey
	} else if err != nil {
		return nil, console.Usage("--addr or --timeout: %v", err)
	}
	return weir, nil
}

// serve opens the access log and the listeners, and serves until ctx ends.
func (c *proxyCmd) serve(ctx context.Context, cfg proxy.Config, weir *client.Client, status *proxyStatus) error {
	if c.StatusListen != "" {
		cfg.Metrics = status.metrics
	}
	secure, stopFollowing, err := c.Edge.open(status.metrics, cfg.Logger)
	if err != nil {
		return err
	}
	defer stopFollowing()
	p, err := proxy.New(cfg)
	if _, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Errorf("--access-log: %w", err)
	} else if bad, ok := errors.AsType[*httpsource.SettingError](err); ok {
		return console.Usage("%s: %v", bad.Flags, bad.Err)
	} else if err != nil {
		return console.Usage("--attribute or --trusted-proxies: %v", err)
	}
	defer p.Close()
	c.notes.proxy.Store(p)
	status.tokenKeys, status.needsKeys = p.TokenKeys, len(cfg.RequireToken) > 0
	var details []any
	if c.Edge.PublicCert != "" {
		details = append(details, "certificate", c.Edge.PublicCert)
	}
	if c.DryRun {
		details = append(details, "dry_run", true)
	}
	setHealth(ctx, func() (notReady, warning error) { return status.notInService(), nil })
	if c.StatusListen != "" {
		l, leaveStatus, err := c.Restart.listen(c.StatusListen)
		if err != nil {
			return fmt.Errorf("--status-listen: %w", err)
		}
		stop := status.serve(ctx, l, cfg.Logger)
		defer stop()
		if leaveStatus != nil { // probes must reach the successor
			defer context.AfterFunc(ctx, leaveStatus)()
		}
		details = append(details, "status", listen.Addr(l))
	}
	if c.waitsForRules() {
		if err := c.awaitRules(ctx, weir, status, cfg.Logger); ctx.Err() != nil {
			return nil
		} else if err != nil {
			return err
		}
	}
	listener, leave, err := c.Restart.listen(c.Listen)
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	status.starting.Store(nil)
	started := []any{"listen", listen.Addr(listener), "service", printable.URL(c.Upstream), "domain", c.Domain, "nodes", c.Addr}
	cfg.Logger.Info("proxy started", append(started, details...)...)
	defer tellSystemdOfProxy(ctx, cfg.Logger)()
	limited := listen.LimitFunc(socket.Listener(listener), c.MaxConnections, status.refused.Inc)
	return p.Serve(ctx, netstack.Layered{Listener: limited, Secure: secure, Leave: leave}, c.Restart.Grace)
}

// explaining is a checker whose errors about TLS and credentials say which flag to give.
type explaining struct{ client.Checker }

// Check returns the verdict on one request.
func (e explaining) Check(ctx context.Context, r client.Request) (client.Verdict, error) {
	v, err := e.Checker.Check(ctx, r)
	if err != nil {
		if explained := nodes.Explained(err); nodes.Refused(explained) || nodes.ExplainTLS(err, "") != nil {
			err = explained
		}
	}
	return v, err
}
