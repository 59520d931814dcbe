package embedded

import (
	"cmp"
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/weir-io/weir"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/inprocess"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/membership/advertise"
	"github.com/weir-io/weir/node"
)

const (
	// minSecretBytes is the length of the shortest secret.
	minSecretBytes = 16
	// secretLabel separates the gossip key from other uses of the secret. All releases must derive the same key.
	secretLabel = "weir embedded gossip key v1"

	// The default bounds on memory, in bytes. They suit a service with 256 MiB.
	bucketMemory  = 32 << 20
	requestMemory = 64 << 20
	watchMemory   = 8 << 20
)

// Config has the settings of an embedded node. With the zero value, the node is alone and serves only limits in code.
type Config struct {
	// Policies is the text of the policy documents, separated by lines of ---. Of the copies that have a domain, most decide
	// its document, so a new release of the service brings its own.
	Policies string
	// PoliciesPath is a file or folder of policy documents, in place of Policies. The node follows its changes.
	PoliciesPath string

	// Join lists where the other copies are: host:port of their gossip addresses, srv:NAME or file:PATH. A name stands for
	// all its addresses, and is looked up repeatedly. It should list copies that are not ready too.
	Join []string
	// Secret is shared by all copies, and is needed with Join. It must have at least 16 bytes, and should be random. It
	// secures all traffic between the copies, and whoever has it controls the cluster. Each service and environment needs its own.
	Secret string
	// GossipAddr and PeerAddr are where the other copies connect, as host:port. The defaults are the ports 7946 and 7071 of
	// the machine's private address. Without Join, neither is bound.
	GossipAddr, PeerAddr string
	// JoinTimeout is how long Start waits for the node to be ready. After that, this copy enforces the policies by itself until
	// it has joined. Too low, and a new copy admits callers whose limit is used up elsewhere. The default is 30 s, unless
	// Start's context has a deadline: Start then waits until that deadline, and fails.
	JoinTimeout time.Duration

	// HTTPAddr serves the dashboard, the metrics and the HTTP API. GRPCAddr serves other clients and weir's commands, such
	// as weir doctor. Both are off by default. Use loopback addresses, such as 127.0.0.1:7072 and 127.0.0.1:7070.
	HTTPAddr, GRPCAddr string

	// Logger gets all of the node's log. By default, warnings and errors go to [slog.Default].
	Logger *slog.Logger
	// Configure, unless it is nil, may change any other setting of the node, such as its Registry or BucketMemory. By
	// default, buckets take up to 32 MiB, which holds about 250,000 keys, or fewer of a sliding_log.
	Configure func(*node.Config)
}

// nodeConfig returns the settings of the node.
func (c *Config) nodeConfig(ctx context.Context) (cfg node.Config, err error) {
	if err := c.validate(); err != nil {
		return cfg, err
	}
	cfg = node.Default()
	cfg.Stateless, cfg.Policies, cfg.Join = true, c.PoliciesPath, c.Join
	cfg.HTTPAddr, cfg.GRPCAddr, cfg.GossipAddr, cfg.PeerAddr = c.HTTPAddr, c.GRPCAddr, netstack.Unbound, netstack.Unbound
	cfg.BucketMemory, cfg.RequestMemory, cfg.WatchMemory = bucketMemory, requestMemory, watchMemory
	cfg.Manual = weir.Manual
	cfg.Logger = cmp.Or(c.Logger, inprocess.Warnings(slog.Default()))
	cfg.InProcess = &inprocess.Options{Link: &inprocess.Link{OnlyFallback: true}, Policies: c.Policies}
	if c.Secret != "" {
		key, err := hkdf.Key(sha256.New, []byte(c.Secret), nil, secretLabel, len(cfg.InProcess.GossipKey))
		if err != nil {
			return cfg, fmt.Errorf("derive a key from Config.Secret: %w", err)
		}
		cfg.InProcess.GossipKey = (*[32]byte)(key)
	}
	if len(c.Join) > 0 {
		if err := c.setAddresses(ctx, &cfg); err != nil {
			return cfg, err
		}
	}
	if c.Configure != nil {
		c.Configure(&cfg)
	}
	return cfg, nil
}

func (c *Config) validate() error {
	switch {
	case c.JoinTimeout < 0:
		return fmt.Errorf("the Config.JoinTimeout is %v: give a positive duration, or 0 for the default", c.JoinTimeout)
	case c.Policies != "" && c.PoliciesPath != "":
		return errors.New("both Config.Policies and Config.PoliciesPath are set: give one of them")
	case (len(c.Join) > 0 || c.Secret != "") && len(c.Secret) < minSecretBytes:
		return fmt.Errorf("the Config.Secret has %d bytes: give all instances the same secret of at least %d bytes, "+
			"such as the output of openssl rand -base64 32", len(c.Secret), minSecretBytes)
	case len(c.Join) == 0 && (c.GossipAddr != "" || c.PeerAddr != ""):
		return errors.New("a node without Config.Join has no peers, and would count alone: " +
			"give Config.Join, which may name the node itself, or remove Config.GossipAddr and Config.PeerAddr")
	}
	return nil
}

// setAddresses sets the addresses for the other copies. If only one is given, the other has the same host.
func (c *Config) setAddresses(ctx context.Context, cfg *node.Config) error {
	given := cmp.Or(c.GossipAddr, c.PeerAddr)
	host, _, _ := net.SplitHostPort(given) // the node reports a malformed address
	if given == "" {
		choice, err := advertise.Choose(ctx, advertise.Node{Seeds: c.Join})
		if err != nil {
			return settingError{fmt.Errorf("%w: give Config.GossipAddr with the address that other copies dial", err)}
		}
		host = choice.Addr.String()
		if choice.Guessed || choice.Indirect {
			cfg.InProcess.GuessedHost = choice.Addr
		}
		if choice.Guessed {
			cfg.Logger.Warn("guessed the address for the other copies until Config.Join resolves; set Config.GossipAddr to use another",
				"host", host, condition.Event)
		}
	}
	cfg.GossipAddr = cmp.Or(c.GossipAddr, net.JoinHostPort(host, "7946"))
	cfg.PeerAddr = cmp.Or(c.PeerAddr, net.JoinHostPort(host, "7071"))
	return nil
}

// fieldNames replaces the flags that a node names in its errors.
var fieldNames = strings.NewReplacer(
	"--policies", "Config.PoliciesPath", "--join", "Config.Join", "--gossip-addr", "Config.GossipAddr",
	"--peer-addr", "Config.PeerAddr", "--http-addr", "Config.HTTPAddr", "--grpc-addr", "Config.GRPCAddr",
)

// A settingError is an error of the node that names the fields of Config in place of the flags of weir serve.
type settingError struct{ error }

func (e settingError) Error() string { return fieldNames.Replace(e.error.Error()) }

func (e settingError) Unwrap() error { return e.error }
