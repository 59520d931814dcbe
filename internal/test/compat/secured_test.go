//go:build slow

package compat

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A caller has what a client needs to reach a cluster. The zero caller uses neither TLS nor a key.
type caller struct {
	ca  string // is the file of the authority that tls trusts
	tls *tls.Config
	key string
}

func (c *caller) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	if c.key == "" {
		return nil, nil
	}
	return map[string]string{"authorization": "Bearer " + c.key}, nil
}

func (*caller) RequireTransportSecurity() bool { return false }

func (c *caller) dial(t *testing.T, addr string) *grpc.ClientConn {
	transport := insecure.NewCredentials()
	if c.tls != nil {
		transport = credentials.NewTLS(c.tls)
	}
	conn, err := grpc.NewClient("passthrough:///"+addr, grpc.WithNoProxy(),
		grpc.WithTransportCredentials(transport), grpc.WithPerRPCCredentials(c))
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// command runs a command of weir against the node at addr.
func (c *caller) command(t *testing.T, binary, addr string, args ...string) error {
	_, err := c.output(t, binary, addr, args...)
	return err
}

// output is command for one whose standard output is needed.
func (c *caller) output(t *testing.T, binary, addr string, args ...string) (string, error) {
	cmd := exec.CommandContext(t.Context(), binary, slices.Concat(args, []string{"--addr", addr})...)
	cmd.Env = append(os.Environ(), "WEIR_TLS_CA="+c.ca, "WEIR_KEY="+c.key)
	return process.Output(cmd)
}

// secure turns on TLS, gossip keys, auth and a data key, with files that a binary makes. Only the data key is put
// into dir, since the certificates would expire in a recording.
func secure(t *testing.T, binary, dir string, nodes []*server) {
	certs := volume.InMemory(t)
	file := func(name string) string { return filepath.Join(certs, name) }
	run(t, "", binary, "cert", "ca", "--dir", certs)
	run(t, "", binary, "cert", "key", filepath.Join(dir, dataKeyFile))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(contents(t, certs)["ca.crt"])
	*nodes[0].caller = caller{ca: file("ca.crt"), tls: &tls.Config{RootCAs: roots}}
	for _, p := range nodes {
		p.web.TLSClientConfig = p.caller.tls.Clone()
		run(t, "", binary, "cert", "node", "--dir", certs, "--node-id", p.ID, "--host", "localhost")
		must(t, os.WriteFile(file(p.ID+".gossip"), contents(t, certs)["gossip.keys"], 0o600))
		p.Args = slices.Concat(p.Args, dataKeyFlag(dir), []string{
			"--tls-ca", file("ca.crt"), "--tls-cert", file(p.ID + ".crt"), "--tls-key", file(p.ID + ".key"),
			"--gossip-keys", file(p.ID + ".gossip"), "--auth", "on",
		})
	}
}

// dataKeyFlag returns the flag for the data key in dir, if there is one.
func dataKeyFlag(dir string) []string {
	if path := filepath.Join(dir, dataKeyFile); exists(path) {
		return []string{"--data-key", path}
	}
	return nil
}

// apiKeys are keys that a cluster has issued. Limiter may only ask checks in domain shop.
type apiKeys struct{ Admin, Limiter, Revoked string }

// bootstrap makes the first admin, whose key all further calls to the cluster carry.
func (p *server) bootstrap() {
	poll.Eventually(p.t, "the first admin", func() error {
		made, err := weirv1.NewAuthClient(p.conn).Bootstrap(p.t.Context(), &weirv1.BootstrapRequest{Name: "admin"})
		p.caller.key = made.GetKey()
		return err
	})
}

// issueKeys makes a principal with a revoked key and a valid one.
func (p *server) issueKeys(name string) apiKeys {
	auth, ctx := weirv1.NewAuthClient(p.conn), p.t.Context()
	revoked, err := auth.CreateKey(ctx, &weirv1.CreateKeyRequest{
		Name: name, Roles: []string{"limiter"}, Domains: []string{"shop"}, ExpiresIn: durationpb.New(24 * time.Hour),
	})
	must(p.t, err)
	valid, err := auth.RotateKey(ctx, &weirv1.RotateKeyRequest{Name: name, Overlap: durationpb.New(time.Hour)})
	must(p.t, err)
	_, err = auth.RevokeKey(ctx, &weirv1.RevokeKeyRequest{Id: revoked.GetId(), ChangeReason: "it has leaked"})
	must(p.t, err)
	return apiKeys{Admin: p.caller.key, Limiter: valid.GetKey(), Revoked: revoked.GetKey()}
}

// awaitAt waits until the node at addr gives each key its rights, and no more.
func (k apiKeys) awaitAt(t *testing.T, c caller, addr string) {
	limiter := weirv1.NewLimiterClient(c.dial(t, addr))
	for _, tt := range []struct {
		name, key, domain string
		want              codes.Code
	}{
		{"the admin's key", k.Admin, "search", codes.OK},
		{"the limiter's key", k.Limiter, "shop", codes.OK},
		{"the limiter's key", k.Limiter, "search", codes.PermissionDenied},
		{"the revoked key", k.Revoked, "shop", codes.Unauthenticated},
		{"no key", "", "shop", codes.Unauthenticated},
	} {
		c.key = tt.key
		poll.Eventually(t, fmt.Sprintf("%v for %s in domain %s", tt.want, tt.name, tt.domain), func() error {
			_, err := limiter.Check(t.Context(), &weirv1.CheckRequest{Domain: tt.domain, Peek: true})
			if status.Code(err) != tt.want {
				return errors.Join(fmt.Errorf("got %v", status.Code(err)), err)
			}
			return nil
		})
	}
}

// auditLog returns the audit files of a data directory, the oldest first, and their text.
func auditLog(t *testing.T, dir string) (files []string, text []byte) {
	files, err := filepath.Glob(filepath.Join(dir, "audit*.jsonl"))
	must(t, err)
	for _, file := range files {
		part, err := os.ReadFile(file)
		must(t, err)
		text = append(text, part...)
	}
	return files, text
}

// awaitAuditChain waits until the audit files of a node continue an earlier text, and a binary finds them to be one
// chain that ends at the cluster's head.
func (c *caller) awaitAuditChain(t *testing.T, binary, addr, dir string, earlier []byte) {
	if len(earlier) == 0 {
		t.Fatal("the release wrote no audit log")
	}
	poll.Eventually(t, "the audit chain of "+filepath.Base(dir), func() error {
		files, text := auditLog(t, dir)
		if added, ok := bytes.CutPrefix(text, earlier); !ok || len(added) == 0 {
			return fmt.Errorf("its %d bytes do not continue the earlier %d", len(text), len(earlier))
		}
		return c.command(t, binary, addr, append([]string{"audit", "verify"}, files...)...)
	})
}
