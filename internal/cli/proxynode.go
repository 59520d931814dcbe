package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/alecthomas/kong"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/base/inprocess"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/settings"
	"github.com/weir-io/weir/internal/cli/statedir"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/files"
	"github.com/weir-io/weir/internal/policy/statelessdoc"
	"github.com/weir-io/weir/internal/proxy/modelapi"
	"github.com/weir-io/weir/internal/source/follow"
	"github.com/weir-io/weir/node"
)

// proxyNode has the flags with which a proxy runs its own node. They do not read the environment, which may be meant for
// another node on the machine. Only [gossipKeysText] is read, if the node has peers and no file of keys, and WEIR_DATA_DIR, in
// which a single proxy has a folder of its own.
type proxyNode struct {
	Policies   string   `placeholder:"PATH" help:"File or folder of policies. The proxy then runs its own node, and follows the files. The node's other settings come from --config."`
	Join       []string `placeholder:"HOST:PORT" help:"With --policies, gossip addresses of the proxies that share their limits with this one, as for weir serve."`
	GossipKeys string   `placeholder:"FILE" help:"With --join, the file of keys that all those proxies have. WEIR_GOSSIP_KEYS_TEXT gives the keys without a file."`
	DataDir    string   `placeholder:"DIR" help:"With --policies, the directory that keeps counts, blocks and usage across restarts; --data-dir= keeps them in memory. Default without --join: a folder in WEIR_DATA_DIR, else in the user's state directory."`

	// needsDisk says why a stateless node would refuse the policies, or is nil.
	needsDisk error
	// hasDomain is set if the files have a document for the proxy's domain, and not only one for all domains.
	hasDomain bool
	// hasOtherDomains is set if the files have documents for several domains.
	hasOtherDomains bool
	// defaultDir is nil if the user has named a data directory.
	defaultDir *defaultDir
}

// flagsForOtherNodes have no meaning for a proxy's own node.
var flagsForOtherNodes = []string{"addr", "ask-owner", "tls", "tls-ca", "tls-cert", "tls-key", "tls-server-name", "key-file"}

// checkOwnNode refuses the flags that contradict --policies or need it, and fills in the defaults that depend on it.
func (c *proxyCmd) checkOwnNode(parsed *kong.Context) (err error) {
	if c.Node.Policies == "" {
		switch {
		case settings.IsOnCommandLine(parsed, "policies"):
			return console.Usage("--policies: it is empty: give a file or folder of policies")
		case len(c.Node.Join) > 0 || c.Node.GossipKeys != "":
			return console.Usage("--join and --gossip-keys are for the proxy's own node: add --policies, or use --addr")
		case settings.IsOnCommandLine(parsed, "data-dir"):
			return console.Usage("--data-dir is for the proxy's own node: add --policies, or give it to weir serve")
		case c.Domain == "":
			return console.Usage("missing flags: --domain=NAME\nsee weir proxy --help")
		}
		return nil
	}
	for _, flag := range flagsForOtherNodes {
		if settings.IsOnCommandLine(parsed, flag) {
			return console.Usage("--%s: with --policies, the proxy uses its own node and no other: remove one of the two flags", flag)
		}
	}
	if c.Restart.ReusePort {
		return console.Usage("--reuse-port: two proxies cannot share the ports and counts of the node that --policies runs: " +
			"run weir serve and use --addr, or give each proxy its own address and --join")
	}
	c.Domain, err = c.Node.chooseDomain(c.Domain)
	return err
}

// chooseDomain returns the given domain, or else the only one of the files. It refuses a domain that would have no policies.
func (n *proxyNode) chooseDomain(given string) (string, error) {
	path := n.Policies
	docs, err := readDocuments(path)
	if err != nil {
		return "", console.Usage("--policies: %w", err)
	}
	domains := ownDomains(docs)
	isOnlyGlobal := len(domains) == 0 && len(docs) > 0
	n.hasDomain, n.hasOtherDomains, n.needsDisk = len(domains) > 0, len(domains) > 1, statelessdoc.Check(docs...)
	switch {
	case given == "" && len(domains) == 1:
		return domains[0], nil
	case given != "" && (isOnlyGlobal || slices.Contains(domains, given)):
		return given, nil
	case len(docs) == 0:
		return "", console.Usage("--policies: %s has no policy document, so the proxy would limit nothing", path)
	case isOnlyGlobal:
		return "", console.Usage("--domain: it is missing, and %s has only policies for all domains: give a name", path)
	}
	return "", console.Usage("--domain: give one of the domains of %s: %s", path, strings.Join(domains, ", "))
}

// readDocuments returns the documents of a file or folder of policies.
func readDocuments(path string) ([]*document.Document, error) {
	texts, err := files.ReadReporting([]string{path}, nil, func(string) {})
	if err != nil {
		return nil, err
	}
	return document.LoadChange(texts)
}

// ownDomains returns the domains of documents, without "*".
func ownDomains(docs []*document.Document) (domains []string) {
	for _, doc := range docs {
		if doc.Domain != document.Global {
			domains = append(domains, doc.Domain)
		}
	}
	return domains
}

// nodeConfig returns the settings of the proxy's own node, as weir serve would read them without an environment.
func (c *proxyCmd) nodeConfig(parsed *kong.Context, file *settings.File, log *slog.Logger) (cfg node.Config, err error) {
	args := []string{"serve", "--policies=" + c.Node.Policies, "--policies-follow"}
	if len(c.Node.Join) > 0 {
		args = append(args, "--join="+strings.Join(c.Node.Join, ","))
	}
	if c.Node.GossipKeys != "" {
		args = append(args, "--gossip-keys="+c.Node.GossipKeys)
	}
	if settings.IsOnCommandLine(parsed, "data-dir") {
		args = append(args, "--data-dir="+c.Node.DataDir)
	}
	if settings.IsOnCommandLine(parsed, "timeout") {
		args = append(args, "--check-timeout="+c.Timeout.String())
	}
	if settings.IsOnCommandLine(parsed, "config") {
		args = append(args, "--config="+string(parsed.Model.Target.Addr().Interface().(*cli).Config))
	}
	var own cli
	parser, err := newParser(context.Background(), &own, &console.Streams{}, file, &environment{}, withoutOtherCommands(args))
	if err == nil {
		err = settings.IgnoreEnvironment(parser)
	}
	if err != nil {
		return cfg, fmt.Errorf("settings of the node: %w", err)
	}
	given, err := parser.Parse(args)
	if err != nil {
		return cfg, console.Usage("%w", err)
	}
	serve := &own.Serve
	hasDefaultDir := !settings.IsGiven(given, "data-dir")
	if hasDefaultDir {
		if serve.DataDir, err = c.defaultDataDir(serve, given, log); err != nil {
			return cfg, err
		}
	}
	serve.Stateless = serve.Stateless || serve.DataDir == ""
	serve.applyStatelessDefaults(given)
	hasPeers := serve.hasPeers(given)
	cfg = serve.config()
	if (cfg.Stateless || hasDefaultDir) && !hasPeers {
		cfg.PeerAddr, cfg.GossipAddr = netstack.Unbound, netstack.Unbound
	}
	if hasPeers && cfg.GossipKeys == "" {
		cfg.GossipKeysText = os.Getenv(gossipKeysText)
	}
	cfg.Logger, cfg.Version, cfg.InProcess = log, version(), &inprocess.Options{Link: new(inprocess.Link)}
	cfg.InProcess.Attributes, cfg.InProcess.Notes = c.attributeNames(), c.notes.all
	cfg.InProcess.BodyAttributes, cfg.InProcess.BodyRoutes = c.bodyAttributes, c.ReadBody
	cfg.InProcess.NoAddress = c.noAddress
	if !hasPeers && !c.Node.hasOtherDomains { // peers need equal settings, and other domains may have ordinary ids under those names
		cfg.WatchSecrets = c.withCredentials(cfg.WatchSecrets)
	}
	c.notes.warnOfSettings(log, parsed, given)
	if c.Node.hasDomain {
		cfg.InProcess.Domain = c.Domain
	}
	if !settings.IsGiven(given, "log-level") || !slices.Contains([]string{"debug", "info"}, serve.LogLevel) {
		cfg.Logger = inprocess.Warnings(log)
	}
	hasKeys := cfg.GossipKeys != "" || cfg.GossipKeysText != ""
	if len(cfg.Join) > 0 && cfg.Stateless && !hasKeys && !cfg.Insecure && !settings.IsGiven(given, "peer-addr") {
		return cfg, console.Usage("--join needs --gossip-keys: give all proxies the same file, which weir cert key makes, "+
			"or its text in %s", gossipKeysText)
	}
	if err := errors.Join(serve.validateListeners(), cfg.Validate()); err != nil {
		return cfg, console.Usage("%w\n%s", err, inConfigFile)
	}
	sent := follow.Proxy{
		Domain: cfg.InProcess.Domain, Attributes: cfg.InProcess.Attributes, BodyAttributes: c.bodyAttributes, BodyRoutes: c.ReadBody,
		NoAddress: c.noAddress, HasGeo: len(cfg.GeoDB) > 0,
	}
	if err := sent.Validate(c.Node.Policies); err != nil {
		return cfg, console.Usage("--policies: %w", err)
	}
	return cfg, nil
}

// defaultDataDir returns the data directory of a proxy that was given none, or "" if its node is to be stateless.
func (c *proxyCmd) defaultDataDir(serve *serveCmd, given *kong.Context, log *slog.Logger) (string, error) {
	root, isSet := os.LookupEnv("WEIR_DATA_DIR")
	if isSet && root == "" {
		return "", nil
	}
	service := statedir.Service{Command: "proxy", Addr: c.Listen, Policies: c.Node.Policies, Upstream: c.Upstream, Domains: []string{c.Domain}}
	c.Node.defaultDir = &defaultDir{service, root}
	folder, err := c.Node.defaultDir.choose(serve.isSingle(given), log)
	if folder != "" {
		err = refusedOnlyWithDisk(serve.config(), folder)
	}
	switch {
	case err == nil:
		return folder, nil
	case c.Node.needsDisk != nil:
		return "", console.Usage("%w, and the policies need one: give --data-dir a folder that this process may write\n%w", err, c.Node.needsDisk)
	}
	c.notes.warn(log, "the proxy keeps its counts and blocks only in memory, so a restart forgets them: "+dataDirAdvice, "err", err.Error())
	return "", nil
}

// refusedOnlyWithDisk returns an error if settings suit only a stateless node, which needs fewer certificates.
func refusedOnlyWithDisk(cfg node.Config, folder string) error {
	withDisk, stateless := cfg, cfg
	withDisk.DataDir, stateless.Stateless = folder, true
	if err := withDisk.Validate(); err != nil && stateless.Validate() == nil {
		return fmt.Errorf("a node with a data directory refuses the settings of --config: %w", err)
	}
	return nil
}

// attributeNames returns all attributes that the proxy's checks can have.
func (c *proxyCmd) attributeNames() []string {
	names := []string{httpattr.NameClientIP, httpattr.NameMethod, httpattr.NamePath, httpattr.NameHost}
	ofAPI := map[string][]modelapi.Attribute{"llm": new(modelapi.Call).Attributes(), "mcp": new(modelapi.Message).Attributes()}
	if ofBody, ok := ofAPI[c.Service.API]; ok {
		names = append(names, modelapi.KeyAttribute)
		for _, a := range ofBody {
			names = append(names, a.Key)
		}
	}
	for _, arg := range c.Attribute {
		if name, _, _ := strings.Cut(arg, "="); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// withCredentials returns the words of watch_secrets, and the attributes that the proxy takes from credentials. Checks name
// those too, but records and lists are written before any check.
func (c *proxyCmd) withCredentials(words []string) []string {
	attributes, _ := proxyAttributes(c.Attribute, slog.New(slog.DiscardHandler)) // they were checked before
	for _, a := range attributes {
		if word := credential.Whole + a.Name; httpsource.Source(a).NeedsNaming() && !slices.Contains(words, word) {
			words = append(words, word)
		}
	}
	return words
}

// inConfigFile follows an error that names a flag of weir serve.
const inConfigFile = "the proxy's node takes the settings of weir serve from the file of --config. A second proxy on a host needs its own " +
	"grpc_addr and http_addr, such as 127.0.0.1:7170 and 127.0.0.1:7172, and with data_dir or --join also peer_addr and gossip_addr"

// An ownNode is the node in a proxy's process.
type ownNode struct {
	*node.Node
	link      *inprocess.Link
	hasJoined atomic.Bool
}

// startNode starts the proxy's own node, and waits until that is ready, has failed, or ctx has ended. It waits for a
// stateless node only for [inprocess.JoinTimeout].
func (c *proxyCmd) startNode(ctx context.Context, parsed *kong.Context, file *settings.File, manual manualFiles,
	log *slog.Logger, metrics *prometheus.Registry,
) (*ownNode, error) {
	cfg, err := c.nodeConfig(parsed, file, log)
	if err != nil {
		return nil, err
	}
	cfg.Manual = manual.FS
	logDataDir(&cfg, log)
	if cfg.MetricsOpen { // --status-listen asks for no key, and may be reachable from further away than the node
		cfg.Registry = metrics
	}
	n, err := node.Start(ctx, cfg)
	if err != nil {
		if strings.Contains(err.Error(), "-addr: ") {
			err = fmt.Errorf("%w\n%s", err, inConfigFile)
		}
		return nil, err
	}
	c.Node.defaultDir.claim(cfg.DataDir, log)
	own, joining := &ownNode{Node: n, link: cfg.InProcess.Link}, ctx
	if cfg.Stateless {
		var cancel context.CancelFunc
		joining, cancel = context.WithTimeout(ctx, inprocess.JoinTimeout)
		defer cancel()
	}
	if awaitReady(joining, n, cfg.Stateless, log) {
		own.hasJoined.Store(true)
		log.Info("the proxy's node is ready", "node", n.ID(), "grpc", n.Addresses().GRPC, "dashboard", n.Dashboard())
	} else if ctx.Err() == nil && n.Err() == nil {
		inprocess.WarnNotJoined(log, n.Ready())
	}
	return own, nil
}

// joined returns nil if the node has ever been seen ready, and otherwise what is missing.
func (n *ownNode) joined() error {
	if n.hasJoined.Load() {
		return nil
	}
	err := n.Ready()
	if err == nil {
		n.hasJoined.Store(true)
	}
	return err
}

// untilFailure returns a context that also ends if the node cannot go on. The caller must call stop.
func (n *ownNode) untilFailure(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer cancel()
		select {
		case <-ctx.Done():
		case <-n.Done():
		}
	}()
	return ctx, func() {
		cancel()
		<-ended
	}
}
