package cli

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/cli/settings"
)

type healthcheckCmd struct {
	HTTPAddr  string        `name:"http-addr" env:"WEIR_HTTP_ADDR" default:"127.0.0.1:7072" placeholder:"HOST:PORT" help:"HTTP address of the node (default ${default}, ${env})."`
	Timeout   time.Duration `default:"2s" placeholder:"TIME" help:"How long to wait for the response (default ${default})."`
	Container bool          `env:"WEIR_CONTAINER" help:"Ask the command that runs in this container, unless --http-addr is on the command line. The image sets the variable (${env})."`

	nodes.Security `group:"TLS and key"`

	PublicCert string `env:"WEIR_PUBLIC_CERT" placeholder:"FILE" help:"Certificate that the node shows to clients, if it has such a setting (${env})."`
}

// Help is shown by --help.
func (healthcheckCmd) Help() string {
	return `Exits 0 when the node is ready: it has applied the policies and a partition table that lists it as a member. Exits 1 and says what is missing when the node is not ready or does not respond. It is meant for containers that contain only this binary.

In the image, it asks the command that the container runs. A proxy is ready once it serves, also while its nodes are down.

It needs no key and sends none. Given the settings of a node that uses TLS, it accepts that node's own certificate regardless of the host names in it.

Example:

  weir healthcheck --http-addr 127.0.0.1:7072`
}

// Run asks /readyz.
func (c *healthcheckCmd) Run(ctx context.Context, s *console.Streams, parsed *kong.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	var ready bool
	var detail string
	var err error
	subject, asksOwn := "this container", c.Container && !settings.IsOnCommandLine(parsed, "http-addr")
	if asksOwn {
		ready, detail, err = askReady(ctx, healthSocket(), nil)
	}
	if !asksOwn || err != nil { // the container may run only this command
		ready, detail, err = c.askNode(ctx)
		subject = c.HTTPAddr
	}
	if err != nil {
		return err
	}
	if s.JSON {
		if err := s.PrintJSON(map[string]any{"ready": ready, "detail": detail}); err != nil {
			return err
		}
	} else if ready {
		s.Printf("ready\n")
		if detail != "ready" {
			s.Warn("%s (weir doctor says what to do)", strings.ReplaceAll(detail, "\n", "; "))
		}
	}
	if !ready {
		if s.JSON {
			return &console.Exit{Code: console.ExitError}
		}
		return fmt.Errorf("%s is not ready: %s", subject, detail)
	}
	return nil
}

// askNode asks the node at --http-addr.
func (c *healthcheckCmd) askNode(ctx context.Context) (ready bool, detail string, err error) {
	c.HTTPAddr = nodes.Reachable(c.HTTPAddr, nodes.HTTPPort)
	config, err := c.OwnNodeTLS(c.HTTPAddr, c.PublicCert)
	if err != nil {
		return false, "", err
	}
	ready, detail, err = askReady(ctx, c.HTTPAddr, config)
	if err == nil {
		return ready, detail, nil
	}
	if explained := nodes.ExplainTLS(err, c.HTTPAddr); explained != nil {
		return false, "", explained
	}
	if strings.Contains(err.Error(), "malformed HTTP") {
		err = errors.New("what listens there does not speak HTTP")
	}
	return false, "", fmt.Errorf("no response from %s: %w: is a node running there? give its HTTP address with --http-addr", c.HTTPAddr, err)
}

// askReady uses a connection of its own. A gRPC server speaks first, and http.Transport has no usable error for that.
func askReady(ctx context.Context, at string, config *tls.Config) (ready bool, detail string, err error) {
	network, addr, host := "tcp", at, at
	if path, ok := listen.Socket(at); ok {
		network, addr, host = "unix", path, "localhost"
	}
	conn, err := netstack.Dial(ctx, network, addr)
	if err != nil {
		return false, "", err
	}
	if config != nil {
		conn = tls.Client(conn, config)
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	if _, err := fmt.Fprintf(conn, "GET /readyz HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n", host); err != nil {
		return false, "", err
	}
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, 64<<10)), nil)
	if err != nil {
		return false, "", err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 4<<10))
	if err != nil {
		return false, "", err
	}
	if resp.StatusCode == http.StatusBadRequest && strings.Contains(string(body), nodes.SpeaksTLS) {
		return false, "", errors.New(nodes.SpeaksTLS)
	}
	return resp.StatusCode == http.StatusOK, strings.TrimSpace(string(body)), nil
}
