package cli

// This file keeps a sidecar out of service until it has the rules by which it limits while no node responds.

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/cli/statedir"
)

// Times of a sidecar that waits for its rules.
const (
	rulesRetry    = 200 * time.Millisecond
	rulesLogEvery = time.Minute
)

// rulesPath returns the file of the sidecar's rules, or "" for none. The default belongs to its working directory and addresses.
func (c *proxyCmd) rulesPath() string {
	if c.RulesFile != nil {
		return *c.RulesFile
	}
	root, isSet := os.LookupEnv("WEIR_DATA_DIR")
	if roots, err := statedir.Roots(); !isSet && err == nil { // it fails if the user has no home
		root = roots[0]
	}
	if root == "" || (statedir.Service{Addr: c.Listen}).IsTemporary() {
		return ""
	}
	dir, _ := os.Getwd() // without one, the addresses still tell services apart
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", append([]string{dir, c.Listen, c.Upstream}, c.Addr...)))
	return filepath.Join(root, "rules", fmt.Sprintf("%s-%x.json", url.QueryEscape(c.Domain), sum[:6]))
}

// waitsForRules reports whether the proxy would pass requests unlimited against its user's will, if it started without a node.
func (c *proxyCmd) waitsForRules() bool {
	return c.Node.Policies == "" && c.NoAnswer == "local" && !c.DryRun
}

// awaitRules returns once the client has rules from a node, or from its file while no node responds. It fails if ctx ends, or if
// the flags cannot work.
func (c *proxyCmd) awaitRules(ctx context.Context, weir *client.Client, s *proxyStatus, log *slog.Logger) error {
	for logged := (time.Time{}); ; {
		err := s.reach.probe(ctx) // unlike the call for rules, it needs the role limiter
		if err == nil {
			call, cancel := context.WithTimeout(ctx, max(c.Timeout, reachEvery))
			err = nodes.Explained(weir.LoadRules(call, c.Domain))
			cancel()
		}
		switch {
		case err == nil, status.Code(err) == codes.Unimplemented: // a node of v0.11.0 describes policies in its verdicts
			return nil
		case nodes.Refused(err):
			return &console.Exit{Code: exitBadSettings, Err: err}
		case weir.HasRules(c.Domain):
			log.Warn("no node responds: the proxy limits by its saved rules", "file", c.rulesPath(), "error", err, condition.Event)
			return nil
		case time.Since(logged) >= rulesLogEvery:
			logged = time.Now()
			log.Warn("the proxy serves nothing until a node gives it the rules of its domain: "+
				"start a node, or give --rules-file or --no-answer", "error", err, condition.Every(rulesLogEvery))
		}
		s.starting.Store(new(fmt.Errorf("the proxy has no rules yet, because no node responds: %w", err)))
		if err := await.Sleep(ctx, rulesRetry); err != nil {
			return err
		}
	}
}
