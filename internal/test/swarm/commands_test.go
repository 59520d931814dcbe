//go:build slow

package cli_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/cli"
	"github.com/weir-io/weir/internal/test/poll"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// command runs a command in this process, because no other process reaches the network in memory. The error has its output.
func command(t *testing.T, args ...string) (stdout, stderr string, _ error) {
	var out, diagnostics strings.Builder
	code := cli.Run(t.Context(), args, strings.NewReader(""), &out, &diagnostics)
	if code != 0 {
		return "", "", fmt.Errorf("weir %s: exit code %d: %s%s", strings.Join(args, " "), code, &diagnostics, &out)
	}
	return out.String(), diagnostics.String(), nil
}

// weir is command with all output in one string.
func weir(t *testing.T, args ...string) (string, error) {
	stdout, stderr, err := command(t, args...)
	return stderr + stdout, err
}

// run runs a command against a member, again if it fails: there may be no leader for a moment.
func (s *swarm) run(args ...string) string { return s.runAt(s.anyNode(), args...) }

func (s *swarm) runAt(place int, args ...string) (out string) {
	s.t.Helper()
	poll.Eventually(s.t, "a command to succeed", func() (err error) {
		out, err = weir(s.t, append(args, "--addr", s.configs[place].GRPCAddr)...)
		return err
	})
	return out
}

// offline runs a command that asks no node.
func (s *swarm) offline(args ...string) {
	s.t.Helper()
	_, err := weir(s.t, args...)
	must(s.t, err)
}

// metric returns the value of a node's series.
func (s *swarm) metric(place int, series string) float64 {
	s.t.Helper()
	r, err := http.Get("http://" + s.nodes[place].Addresses().HTTP + "/metrics")
	must(s.t, err)
	defer func() { _ = r.Body.Close() }()
	page, err := io.ReadAll(r.Body)
	must(s.t, err)
	_, rest, _ := strings.Cut(string(page), "\n"+series+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(text, 64)
	if err != nil {
		s.t.Fatalf("%s has no %s", s.configs[place].NodeID, series)
	}
	return value
}

// eventually is [poll.Eventually] for a check that takes much processor time. It calls the check once a second.
func (s *swarm) eventually(what string, check func() error) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), poll.Patience)
	defer cancel()
	must(s.t, await.Every(ctx, time.Second, what, check))
}
