package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/limiter/denial"
	"github.com/weir-io/weir/internal/membership/stateless"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/source/follow"
	"github.com/weir-io/weir/internal/watch/totals"
	"github.com/weir-io/weir/node/internal/fallback"
	"github.com/weir-io/weir/node/internal/subsystem/member"
)

const (
	// abortTime is how long the calls in flight may take when a stateless node starts over. It is a check's default deadline.
	abortTime = 500 * time.Millisecond
	// restartPause is the time between two attempts to start the next instance.
	restartPause = time.Second
	// startOverNoteTime is how long the doctor notes that a node has started over.
	startOverNoteTime = time.Hour
)

var errStartingOver = errors.New("the stateless node is starting over")

// statelessState is what a stateless node keeps when it starts over. Its fields change only between two instances.
type statelessState struct {
	// policies is nil if the node has no policy files.
	policies *follow.Stateless
	// denials is filled by the cluster of each instance, and is also read by the fallback.
	denials *denial.Table
	// fallback is nil unless the node runs inside another program.
	fallback *fallback.Limiter
	// gossipKeys are the last valid keys. If it is nil, an instance reads them from their file.
	gossipKeys []keyring.Key
	// routedHost is the address that an earlier instance has chosen without a guess, if any. Later instances guess it.
	routedHost netip.Addr
	// carryover has the state and the counts of the previous instance.
	carryover member.Carryover
	// previous says why the previous instance has ended.
	previous stateless.Restart
	// totals has the final counters of the earlier instances.
	totals totals.Totals
	// startOvers counts the earlier instances, by the reason why they ended.
	startOvers *prometheus.CounterVec
	// began is when the first instance was started.
	began time.Time
}

// openStateless reads the policies of a stateless node, and fills in its id. It returns nil for any other node.
func openStateless(cfg *Config) (kept *statelessState, err error) {
	if !cfg.Stateless {
		return nil, nil
	}
	kept = &statelessState{began: time.Now()}
	kept.startOvers = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_start_overs_total", Help: "Times that this stateless node has started over.",
	}, []string{"reason"})
	kept.startOvers.WithLabelValues(string(stateless.NoLeader))
	kept.startOvers.WithLabelValues(string(stateless.Merge))
	kept.startOvers.WithLabelValues(string(stateless.Address))
	if cfg.Policies != "" {
		if kept.policies, err = follow.OpenStateless(cfg.Policies, nil); err != nil {
			return nil, fmt.Errorf("--policies: %w", err)
		}
	}
	if own := cfg.InProcess; own != nil && own.Policies != "" {
		const name = "Config.Policies"
		if kept.policies, err = follow.OpenStateless(name, []document.Source{{Name: name, Text: []byte(own.Policies)}}); err != nil {
			return nil, err
		}
	}
	if own := cfg.InProcess; own != nil && own.GossipKey != nil && cfg.GossipKeys == "" {
		kept.gossipKeys = []keyring.Key{*own.GossipKey}
	}
	if cfg.NodeID == "" && cfg.TLSCert == "" {
		cfg.NodeID = randomID()
	}
	kept.denials = &denial.Table{KeepsAll: cfg.InProcess != nil}
	kept.fallback = openFallback(cfg, kept.policies, kept.denials)
	return kept, nil
}

// randomID returns the default id of a stateless node. It has a random end, because several nodes may have one host name.
func randomID() string {
	host, err := hostID()
	if err != nil {
		host = "node"
	}
	return fmt.Sprintf("%.57s-%s", host, strings.ToLower(rand.Text()[:6]))
}

// statelessHooks returns what the cluster needs of a stateless node, or nil for any other node.
func (n *instance) statelessHooks() *stateless.Hooks {
	if n.kept == nil {
		return nil
	}
	return &stateless.Hooks{
		Previous: n.kept.previous,
		Serves:   func() bool { return n.answers() == nil },
		StartOver: func(why stateless.Restart) {
			select {
			case n.startOver <- why:
			default: // the first reason counts
			}
		},
	}
}

// restartOnRequest replaces the current instance whenever its cluster asks for that, until ctx ends.
func (n *Node) restartOnRequest(ctx context.Context, cfg Config, kept *statelessState) {
	cfg.NodeID = n.ID()
	cfg.keepPorts(n.Addresses())
	for {
		old := n.current.Load()
		select {
		case <-ctx.Done():
			return
		case kept.previous = <-old.startOver:
		}
		n.restarting.Store(&errStartingOver)
		old.abort(abortTime)
		if keys := old.security.GossipKeys(); keys != nil {
			kept.gossipKeys = keys()
		}
		if kept.previous.Reason == stateless.Merge {
			kept.carryover.Clear()
		} else {
			kept.carryover.Fill(old.member)
		}
		old.keepChoice(&cfg)
		old.troubles.DropSince(kept.began)
		kept.startOvers.WithLabelValues(string(kept.previous.Reason)).Inc()
		logStartOver(&cfg, kept.previous)
		n.startNext(ctx, cfg, kept)
	}
}

func logStartOver(cfg *Config, why stateless.Restart) {
	var cause string
	switch why.Reason {
	case stateless.NoLeader:
		cause = "its cluster had no leader"
	case stateless.Merge:
		cause = "its cluster has met a better one at " + why.Join
	case stateless.Address:
		cause = "it had guessed its address, and another one has the route to the seeds"
	}
	at := time.Now()
	cfg.Logger.Warn("this stateless node has started over: it keeps its counts and manual changes, unless it joins a cluster that has others",
		"reason", why.Reason, "cause", cause, "old_cluster", why.Cluster,
		condition.While(func() bool { return time.Since(at) < startOverNoteTime }), condition.Note)
}

// startNext starts the next instance. It tries until that succeeds or ctx ends.
func (n *Node) startNext(ctx context.Context, cfg Config, kept *statelessState) {
	for ctx.Err() == nil {
		next, err := startInstance(ctx, cfg, kept, nil, n.fail)
		if err == nil {
			n.current.Store(next)
			n.restarting.Store(nil)
			return
		}
		if ctx.Err() == nil {
			n.restarting.Store(new(fmt.Errorf("%w, and has failed to start: %w", errStartingOver, err)))
			cfg.Logger.Error("this stateless node cannot start again, and keeps trying", "err", err, condition.Repeats)
		}
		_ = await.Sleep(ctx, restartPause) // the loop checks ctx
	}
}

// keepPorts replaces each port 0 by the port that was bound for it.
func (c *Config) keepPorts(bound Addresses) {
	for setting, addr := range map[*string]string{
		&c.GRPCAddr: bound.GRPC, &c.HTTPAddr: bound.HTTP, &c.RESPAddr: bound.RESP,
		&c.PeerAddr: bound.Peer, &c.GossipAddr: bound.Gossip, &c.DebugAddr: bound.Debug,
	} {
		_, isSocket := listen.Socket(*setting)
		host, given, errGiven := net.SplitHostPort(*setting)
		_, port, errBound := net.SplitHostPort(addr)
		if !isSocket && errGiven == nil && errBound == nil && (given == "0" || given == "") {
			*setting = net.JoinHostPort(host, port)
		}
	}
}

// validateStateless reports the settings that a stateless node cannot honour.
func (c *Config) validateStateless(bad func(flag, format string, args ...any)) {
	if !c.Stateless {
		if own := c.InProcess; own != nil && (own.Policies != "" || own.GossipKey != nil) {
			bad("stateless", "it is off, and an embedded node needs it: for a node with a disk, use package node")
		}
		return
	}
	for _, s := range []struct {
		flag  string
		given bool
		why   string
	}{
		{"data-dir", c.DataDir != "", "keeps nothing on disk"},
		{"snapshot", c.Snapshot != "", "cannot keep snapshots, since it gets a new id when it starts over"},
		{"audit-file", c.AuditFile != "", "cannot keep an audit log, since its chain ends when it starts over"},
		{"region-addr", c.RegionAddr != "", "cannot keep regions, since it forgets them when it starts over"},
		{"bootstrap-expect", c.BootstrapExpect != 0, "is founded by the nodes that see each other, however many they are"},
	} {
		if s.given {
			bad(s.flag, "a stateless cluster %s: remove this setting, or --stateless", s.why)
		}
	}
	if c.Auth == authOn && c.OIDCIssuer == "" {
		bad("auth", "a stateless cluster cannot keep principals or API keys: authenticate callers with --oidc-issuer")
	}
	if c.PublicCert != "" && c.TLSCert == "" && !c.hasGossipKeys() {
		bad("gossip-keys", "it is missing, and --public-cert needs it: give a file of weir cert key")
	}
}
