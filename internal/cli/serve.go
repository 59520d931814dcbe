package cli

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/alecthomas/kong"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/api/envoy"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/gcpace"
	"github.com/weir-io/weir/internal/cli/cgroup"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/serverlog"
	"github.com/weir-io/weir/internal/cli/settings"
	"github.com/weir-io/weir/internal/cli/statedir"
	"github.com/weir-io/weir/internal/cli/systemd"
	"github.com/weir-io/weir/internal/file/jsonlog"
	"github.com/weir-io/weir/internal/source/follow"
	"github.com/weir-io/weir/node"
)

// sample seeds a node that was told nothing.
//
//go:embed sample.yaml
var sample string

const (
	// stopTime is how long a node may take to stop.
	stopTime = 29 * time.Second
	// notReadyPause lies between two log lines that say what a node waits for.
	notReadyPause = 5 * time.Second
	// usualStatelessStart is the time in which stateless nodes look for a cluster and found one. It needs no warning.
	usualStatelessStart = 10 * time.Second

	// imageDataDir and imageGRPCAddr are the values of WEIR_DATA_DIR and WEIR_GRPC_ADDR in the image.
	imageDataDir, imageGRPCAddr = "/data", ":7070"
	// allPeerAddr and allGossipAddr are the default addresses of a stateless node that has seeds.
	allPeerAddr, allGossipAddr = ":7071", ":7946"
)

// settingGroups are the headings of `weir serve --help`. They appear in the order of their first settings.
var settingGroups = kong.Groups{
	"basics":     "Basic settings:",
	"cluster":    "Running several nodes as a cluster:",
	"checks":     "Client addresses and request options:",
	"resources":  "Memory limits and timeouts:",
	"logs":       "Logs, tracing and profiling:",
	"encryption": "TLS and encryption:",
	"auth":       "Authentication:",
	"watching":   "Usage statistics, dashboard and alerts:",
	"snapshots":  "Snapshots and saved counts:",
	"protocols":  "Redis clients and Envoy:",
}

type serveCmd struct {
	Policies       string `group:"basics" env:"WEIR_POLICIES" placeholder:"PATH" help:"File or folder of policies that a new cluster starts with; a single node also applies their edits when it starts (${env})."`
	PoliciesFollow bool   `group:"basics" env:"WEIR_POLICIES_FOLLOW" help:"Keep the domains of --policies equal to those files, and refuse manual changes to them (${env})."`
	DataDir        string `group:"basics" env:"WEIR_DATA_DIR" placeholder:"DIR" help:"Directory that keeps policies, counts and the node's identity across restarts; --data-dir= keeps them in memory. Default: a folder in the user's state directory for a single node, else none (${env})."`
	Stateless      bool   `group:"basics" env:"WEIR_STATELESS" help:"Run without a disk or an operator: follow --policies, and found a new cluster if this one loses its quorum. With --join, peers and gossip bind all addresses by default (${env})."`
	Check          bool   `group:"basics" help:"Only test the settings and the files that they name, and exit. A running node is not disturbed."`
	CheckValues    bool   `group:"basics" help:"Only test the values of the settings, and the policies, and exit. No other file need exist."`
	GRPCAddr       string `group:"basics" name:"grpc-addr" env:"WEIR_GRPC_ADDR" default:"127.0.0.1:7070" placeholder:"HOST:PORT" help:"Address for gRPC clients and weir's commands (default ${default}, ${env})."`
	HTTPAddr       string `group:"basics" name:"http-addr" env:"WEIR_HTTP_ADDR" default:"127.0.0.1:7072" placeholder:"HOST:PORT" help:"Address for the HTTP API, the dashboard, metrics and health checks (default ${default}, ${env})."`

	NodeID          string   `group:"cluster" name:"node-id" env:"WEIR_NODE_ID" placeholder:"NAME" help:"Permanent name of the node; default: the one in the data directory, else the host name, which gets a random end with --stateless (${env})."`
	Join            []string `group:"cluster" env:"WEIR_JOIN" placeholder:"HOST:PORT" help:"Gossip addresses of any members: HOST:PORT is every address of the name, srv:NAME those of its SRV records, file:PATH those in a file; all are looked up repeatedly (${env})."`
	BootstrapExpect int      `group:"cluster" env:"WEIR_BOOTSTRAP_EXPECT" default:"0" placeholder:"N" help:"How many fresh nodes must see each other before they start a cluster; with 0, a node starts its own cluster unless it has --join (${env})."`
	PeerAddr        string   `group:"cluster" env:"WEIR_PEER_ADDR" default:"127.0.0.1:7071" placeholder:"HOST:PORT" help:"Address that other nodes connect to (default ${default}, ${env})."`
	GossipAddr      string   `group:"cluster" env:"WEIR_GOSSIP_ADDR" default:"127.0.0.1:7946" placeholder:"HOST:PORT" help:"Address for gossip, by which nodes find each other; TCP and UDP (default ${default}, ${env})."`
	RegionAddr      string   `group:"cluster" env:"WEIR_REGION_ADDR" placeholder:"HOST:PORT" help:"Address that other regions connect to, such as :7073; default: none (${env})."`
	Advertise       string   `group:"cluster" env:"WEIR_ADVERTISE" placeholder:"HOST" help:"Host at which other nodes reach this one; default: the bound address, else the one with the route to --join, else the first private one (${env})."`
	Zone            string   `group:"cluster" env:"WEIR_ZONE" placeholder:"NAME" help:"Failure zone of the node; replicas are placed in another zone if there is one (${env})."`
	Voters          int      `group:"cluster" env:"WEIR_VOTERS" default:"3" placeholder:"N" help:"How many nodes vote in leader elections: 1, 3 or 5 (default ${default}, ${env})."`
	ExpectedMembers string   `group:"cluster" env:"WEIR_EXPECTED_MEMBERS" placeholder:"FILE" help:"File of node ids; a member that is down and not in it is removed at once (${env})."`

	TrustedProxies httpattr.Proxies `group:"checks" env:"WEIR_TRUSTED_PROXIES" default:"loopback" placeholder:"CIDR,…" help:"Proxies that are trusted to name the client in X-Forwarded-For (default ${default}, ${env})."`
	GeoDB          []string         `group:"checks" name:"geo-db" env:"WEIR_GEO_DB" placeholder:"FILE" help:"Databases (.mmdb) that say where clients are, for policies that name geo.country, geo.continent or geo.asn (${env})."`
	InlineLimits   bool             `group:"checks" env:"WEIR_INLINE_LIMITS" default:"true" help:"Let requests carry their own limit instead of using policies; =false refuses them (${env})."`

	BucketMemory   settings.Size `group:"resources" env:"WEIR_BUCKET_MEMORY" default:"1GiB" placeholder:"SIZE" help:"Memory limit for counts; 1GiB holds about 10 million buckets (default ${default}, ${env})."`
	RequestMemory  settings.Size `group:"resources" env:"WEIR_REQUEST_MEMORY" default:"256MiB" placeholder:"SIZE" help:"Memory limit for requests and responses in flight; beyond it batches are refused (default ${default}, ${env})."`
	CheckTimeout   time.Duration `group:"resources" env:"WEIR_CHECK_TIMEOUT" default:"500ms" placeholder:"TIME" help:"Deadline of a check whose caller set none (default ${default}, ${env})."`
	ForwardTimeout time.Duration `group:"resources" env:"WEIR_FORWARD_TIMEOUT" default:"250ms" placeholder:"TIME" help:"Longest wait for another node to respond to a check (default ${default}, ${env})."`

	LogLevel  string `group:"logs" env:"WEIR_LOG_LEVEL" default:"info" placeholder:"LEVEL" help:"debug, info, warn or error (default ${default}, ${env})."`
	LogFormat string `group:"logs" env:"WEIR_LOG_FORMAT" word:"" default:"text" placeholder:"FORMAT" help:"text or json (default ${default}, ${env})."`

	securitySettings
	watchSettings
	snapshotSettings
	frontEndSettings
}

// snapshotSettings say where and how often a node writes snapshots.
type snapshotSettings struct {
	Snapshot             string        `group:"snapshots" env:"WEIR_SNAPSHOT" placeholder:"PLACE" help:"Where copies of counts and policies are kept outside the nodes: file:DIR or redis://HOST:PORT/DB; default: nowhere (${env})."`
	SnapshotPasswordFile string        `group:"snapshots" env:"WEIR_SNAPSHOT_PASSWORD_FILE" placeholder:"FILE" help:"File with the password of that Redis server (${env})."`
	CountsWait           time.Duration `group:"snapshots" env:"WEIR_COUNTS_WAIT" default:"1m" placeholder:"TIME" help:"After all nodes were stopped, how long to stay unready while waiting for missing nodes that have counts (default ${default}, ${env})."`
	SnapshotInterval     time.Duration `group:"snapshots" env:"WEIR_SNAPSHOT_INTERVAL" default:"1s" placeholder:"TIME" help:"Interval at which changes are written to the snapshot (default ${default}, ${env})."`
	NoLocalCopy          bool          `group:"snapshots" env:"WEIR_NO_LOCAL_COPY" help:"Keep no copy of counts in the data directory (${env})."`
}

// frontEndSettings are those of the protocols of others.
type frontEndSettings struct {
	RESPAddr          string        `group:"protocols" name:"resp-addr" env:"WEIR_RESP_ADDR" placeholder:"HOST:PORT" help:"Address for Redis clients; default: none (${env})."`
	RESPDomain        string        `group:"protocols" name:"resp-domain" env:"WEIR_RESP_DOMAIN" default:"redis" placeholder:"NAME" help:"Domain that keys of CL.THROTTLE count in (default ${default}, ${env})."`
	EnvoyHeaders      envoy.Headers `group:"protocols" env:"WEIR_ENVOY_HEADERS" default:"standard" placeholder:"KIND" help:"Header fields that clients behind Envoy get: standard, legacy or none (default ${default}, ${env})."`
	EnvoyCountRefused bool          `group:"protocols" env:"WEIR_ENVOY_COUNT_REFUSED" help:"Count Envoy's descriptors that are within their limit even if another one refuses the call (${env})."`
}

// Help is shown by --help.
func (serveCmd) Help() string {
	return `Without any setting it is a cluster of one on loopback, with sample policies in domain "demo", and keeps its data in the user's state directory. The first SIGTERM or SIGINT drains the node, which takes 30 s at most; a second one ends it at once.

Examples:

  weir serve
  weir serve --check --config /etc/weir/weir.yaml
  weir serve --data-dir /var/lib/weir --policies policies/
  weir serve --data-dir /var/lib/weir --policies policies/ --policies-follow
  weir serve --stateless --join weir.internal:7946 --policies policies/ --gossip-keys gossip.keys
  weir serve --node-id a --data-dir /var/lib/weir --bootstrap-expect 3 --join a:7946,b:7946,c:7946 \
      --grpc-addr :7070 --peer-addr :7071 --http-addr :7072 --gossip-addr :7946 \
      --tls-ca ca.crt --tls-cert a.crt --tls-key a.key --gossip-keys gossip.keys

A settings file:

  node_id: a
  data_dir: /var/lib/weir
  join: [a:7946, b:7946]
  bucket_memory: 2GiB`
}

// Run runs a node until it is told to stop.
func (c *serveCmd) Run(ctx context.Context, s *console.Streams, env *environment, parsed *kong.Context, manual manualFiles) error {
	c.applyStatelessDefaults(parsed)
	cfg := c.config()
	cfg.GossipKeysText, cfg.Manual = os.Getenv(gossipKeysText), manual.FS
	stdout, stderr := s.Out, s.Err
	if systemd.IsJournal(os.Stderr) { // Run has marked all of s.Err as errors
		stderr = os.Stderr
	}
	if jsonlog.IsStandardOutput(cfg.DecisionLog) { // it holds nothing but that log
		stdout = stderr
	}
	log, err := serverlog.Open(console.Unchecked(stdout), stderr, cfg.LogLevel, cfg.LogFormat)
	if err != nil {
		return &console.Exit{Code: console.ExitUsage, Err: err}
	}
	defer closeLog(log, s)
	logger := log.Logger
	s = &console.Streams{In: s.In, Out: stdout, Err: log.Err, JSON: s.JSON}
	cfg.Logger, cfg.Version = logger, version()
	for _, v := range env.unknown {
		logger.Warn("unknown variable in the environment", "variable", v.Name, "did_you_mean", v.Meant,
			condition.UntilRestart, condition.Note)
	}
	if err := errors.Join(c.validateListeners(), cfg.Validate()); err != nil {
		return &console.Exit{Code: console.ExitUsage, Err: withImageAdvice(err, cfg)}
	}
	var dir *defaultDir
	if !settings.IsGiven(parsed, "data-dir") && !c.CheckValues {
		dir = &defaultDir{service: statedir.Service{Command: "serve", Addr: c.GRPCAddr, Policies: c.Policies}}
		if cfg.DataDir, err = c.defaultDataDir(dir, parsed, logger); err != nil {
			return err
		}
	}
	if c.Check || c.CheckValues {
		return c.checkSettings(ctx, s, cfg)
	}
	s.Out = log.Out
	logDataDir(&cfg, logger)
	cfg.Registry = prometheus.NewRegistry()
	cfg.Registry.MustRegister(log.Dropped)
	available := cgroup.MemoryLimit(os.DirFS("/"))
	if !settings.IsGiven(parsed, "bucket-memory") && !settings.IsGiven(parsed, "request-memory") {
		fitMemory(&cfg, available, logger)
	}
	limitHeap(cfg, logger)
	compareMemory(cfg, available, logger)
	signals := catchHangups()
	loaded := gcpace.Loading()
	n, err := node.Start(ctx, cfg)
	loaded()
	if err != nil {
		return failedStart(ctx, cfg, err)
	}
	dir.claim(cfg.DataDir, logger)
	stopReloading := signals.serve(logger, n.Reload)
	defer stopReloading()
	if err := n.ReportCrashes(); err != nil {
		logger.Warn("a policy version that crashes this node after its compilation will not be quarantined", "err", err,
			condition.UntilRestart)
	}
	if err := c.announce(s, n.Addresses(), n.Dashboard()); err != nil {
		return errors.Join(err, stop(n))
	}
	setHealth(ctx, func() (notReady, warning error) {
		if err := n.Ready(); err != nil {
			return err, nil
		}
		return nil, n.Warning()
	})
	var telling sync.WaitGroup
	defer telling.Wait()
	telling.Go(func() { tellSystemd(ctx, n, logger) })
	if awaitReady(ctx, n, c.Stateless, logger) {
		c.sayReady(n, s, logger)
	}
	select {
	case <-ctx.Done():
		return stop(n)
	case <-n.Done():
		return errors.Join(n.Err(), stop(n))
	}
}

// defaultDataDir returns the data directory of a node that was given none, or "".
func (c *serveCmd) defaultDataDir(dir *defaultDir, parsed *kong.Context, log *slog.Logger) (string, error) {
	if c.Policies != "" && c.isSingle(parsed) && !dir.service.IsTemporary() {
		dir.service.Domains = domainsIn(c.Policies)
	}
	folder, err := dir.choose(c.isSingle(parsed), log)
	if err != nil {
		return "", console.Usage("%w: %s", err, dataDirAdvice)
	}
	if folder != "" && c.PoliciesFollow { // a node with a data directory would start, and might have no policies
		if err := follow.CheckPolicies(c.Policies); err != nil {
			return "", console.Usage("%w", err)
		}
	}
	return folder, nil
}

// applyStatelessDefaults replaces the defaults that do not suit a stateless node.
func (c *serveCmd) applyStatelessDefaults(parsed *kong.Context) {
	if !c.Stateless {
		return
	}
	if c.DataDir == imageDataDir && os.Getenv("WEIR_DATA_DIR") == imageDataDir {
		c.DataDir = ""
	}
	if len(c.Join) > 0 && !settings.IsGiven(parsed, "peer-addr") {
		c.PeerAddr = allPeerAddr
	}
	if len(c.Join) > 0 && !settings.IsGiven(parsed, "gossip-addr") {
		c.GossipAddr = allGossipAddr
	}
}

// imageAdvice follows the error of a container that is neither secured nor has waived security.
const imageAdvice = `for a trial, turn security off, and publish the ports on loopback only:
  docker run -e WEIR_INSECURE=true -p 127.0.0.1:7070:7070 -p 127.0.0.1:7072:7072 IMAGE
for production, set up TLS and credentials: https://github.com/weir-io/weir/blob/main/docs/security.md`

// withImageAdvice adds imageAdvice to an error of the settings, if the node runs in the image and lacks only security.
func withImageAdvice(err error, cfg node.Config) error {
	inImage := os.Getenv("WEIR_DATA_DIR") == imageDataDir && os.Getenv("WEIR_GRPC_ADDR") == imageGRPCAddr
	waived := cfg
	waived.Insecure = true
	if !inImage || cfg.Validate() == nil || waived.Validate() != nil {
		return err
	}
	return fmt.Errorf("%w\n%s", err, imageAdvice)
}

// validateListeners refuses an empty address for gRPC or HTTP. Package node would turn that listener off. On a command
// line or in the environment, an empty value usually comes from a variable that was not set.
func (c *serveCmd) validateListeners() error {
	var errs []error
	for _, l := range []struct{ flag, addr string }{{"grpc-addr", c.GRPCAddr}, {"http-addr", c.HTTPAddr}} {
		if l.addr == "" {
			errs = append(errs, fmt.Errorf("--%s: it is empty: give host:port or unix:PATH, "+
				"or remove the flag, variable or setting to use the default", l.flag))
		}
	}
	return errors.Join(errs...)
}

// checkSettings is weir serve --check or --check-values, once the values are known to be valid.
func (c *serveCmd) checkSettings(ctx context.Context, s *console.Streams, cfg node.Config) error {
	var err error
	switch {
	case c.Check:
		err = node.Check(ctx, cfg)
	case cfg.Stateless && cfg.Policies != "":
		_, err = follow.OpenStateless(cfg.Policies, nil)
	default:
		err = follow.CheckPolicies(cfg.Policies)
	}
	if err != nil {
		return &console.Exit{Code: console.ExitUsage, Err: err}
	}
	if s.JSON {
		return s.PrintJSON(map[string]bool{"valid": true})
	}
	s.Printf("the settings are valid\n")
	return nil
}

// config returns the settings as the node takes them.
func (c *serveCmd) config() node.Config {
	cfg := node.Default()
	cfg.NodeID, cfg.DataDir, cfg.Advertise, cfg.Zone = c.NodeID, c.DataDir, c.Advertise, c.Zone
	cfg.GRPCAddr, cfg.PeerAddr, cfg.HTTPAddr, cfg.GossipAddr = c.GRPCAddr, c.PeerAddr, c.HTTPAddr, c.GossipAddr
	cfg.TrustedProxies, cfg.GeoDB = c.TrustedProxies, c.GeoDB
	cfg.Join, cfg.BootstrapExpect, cfg.Voters, cfg.Policies = c.Join, c.BootstrapExpect, c.Voters, c.Policies
	cfg.BucketMemory, cfg.RequestMemory = int64(c.BucketMemory), int64(c.RequestMemory)
	cfg.CheckTimeout, cfg.ForwardTimeout = c.CheckTimeout, c.ForwardTimeout
	cfg.InlineLimits, cfg.PoliciesFollow = c.InlineLimits, c.PoliciesFollow
	cfg.RESPAddr, cfg.RESPDomain = c.RESPAddr, c.RESPDomain
	cfg.RegionAddr = c.RegionAddr
	cfg.EnvoyHeaders, cfg.EnvoyCountRefused = c.EnvoyHeaders, c.EnvoyCountRefused
	cfg.Snapshot, cfg.SnapshotPasswordFile, cfg.SnapshotInterval = c.Snapshot, c.SnapshotPasswordFile, c.SnapshotInterval
	cfg.CountsWait, cfg.ExpectedMembers = c.CountsWait, c.ExpectedMembers
	cfg.NoLocalCopy, cfg.Stateless = c.NoLocalCopy, c.Stateless
	cfg.LogLevel, cfg.LogFormat = c.LogLevel, c.LogFormat
	c.fillSecurity(&cfg)
	c.fillWatch(&cfg)
	if c.plain() {
		cfg.SeedDocument = sample
	}
	return cfg
}

// plain reports whether nothing about data, cluster or policies was set.
func (c *serveCmd) plain() bool {
	return c.DataDir == "" && len(c.Join) == 0 && c.BootstrapExpect == 0 && c.Policies == "" && !c.Stateless
}

// announce says where the node listens. Logs in JSON say it themselves, and are read together
// with standard output.
func (c *serveCmd) announce(s *console.Streams, at node.Addresses, dashboard string) error {
	if s.JSON {
		all := map[string]string{"grpc_addr": at.GRPC, "http_addr": at.HTTP, "peer_addr": at.Peer, "gossip_addr": at.Gossip}
		if at.RESP != "" {
			all["resp_addr"] = at.RESP
		}
		if at.Region != "" {
			all["region_addr"] = at.Region
		}
		if at.Debug != "" {
			all["debug_addr"] = at.Debug
		}
		if dashboard != "" {
			all["dashboard"] = dashboard
		}
		return s.PrintJSON(all)
	}
	if c.LogFormat == "json" {
		return nil
	}
	s.Printf("weir listens: gRPC %s, HTTP %s, peers %s, gossip %s\n", at.GRPC, at.HTTP, at.Peer, at.Gossip)
	if at.RESP != "" {
		s.Printf("clients of Redis: %s\n", at.RESP)
	}
	if at.Region != "" {
		s.Printf("other regions: %s\n", at.Region)
	}
	if dashboard != "" {
		s.Printf("dashboard: %s\n", dashboard)
	}
	if c.plain() {
		addr := ""
		if at.GRPC != node.Default().GRPCAddr {
			addr = " --addr " + at.GRPC
		}
		s.Printf("sample policies are in domain \"demo\"; try, in another terminal:\n\n  weir check demo user=alice path=/login%s\n\n", addr)
	}
	return nil
}

// sayReady tells whoever has started the node that it is ready.
func (c *serveCmd) sayReady(n *node.Node, s *console.Streams, log *slog.Logger) {
	if c.LogFormat == "json" {
		log.Info("ready", "dashboard", n.Dashboard())
	} else if !s.JSON {
		s.Printf("ready\n")
	}
}

// awaitReady waits until the node is ready, is told to stop or stops by itself, and says
// now and then what it is waiting for.
func awaitReady(ctx context.Context, n *node.Node, isStateless bool, log *slog.Logger) (ready bool) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	said := time.Now().Add(time.Second - notReadyPause) // a second to start is nothing to talk about
	if isStateless {
		said = time.Now().Add(usualStatelessStart - notReadyPause)
	}
	for {
		err := n.Ready()
		if err == nil {
			return true
		}
		if time.Since(said) >= notReadyPause {
			said = time.Now()
			log.Warn("not ready yet", "missing", err,
				condition.While(func() bool { return n.Ready() != nil }), condition.Alert("NotReady"))
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		case <-n.Done():
			return false
		}
	}
}

// stop drains a node and stops it.
func stop(n *node.Node) error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTime)
	defer cancel()
	if err := n.Close(ctx); err != nil {
		return fmt.Errorf("stop: %w", err)
	}
	return nil
}

// closeLog closes a log. If its reader has stalled, printing the command's error would keep the process from ending.
func closeLog(log *serverlog.Log, s *console.Streams) {
	if stalled := log.Close(); stalled {
		s.Err = io.Discard
	}
}
