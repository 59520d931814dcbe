package client_test

import (
	"context"
	"errors"
	"net"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestNameThatDoesNotResolveLeavesTheOthers(t *testing.T) {
	bubble.Run(t, testNameThatDoesNotResolveLeavesTheOthers)
}

func testNameThatDoesNotResolveLeavesTheOthers(t *testing.T) {
	s := startServer(t, allow)
	_, port, _ := net.SplitHostPort(s.addr)
	lookUp := func(ctx context.Context, host string) ([]string, error) {
		switch host {
		case "live":
			return []string{"127.0.0.1"}, nil
		case "silent":
			<-ctx.Done()
		}
		return nil, errors.New("no such host")
	}
	for _, addrs := range [][]string{
		{s.addr, "dns:///gone:1"},
		{"dns:///gone:1", "dns:///live:" + port},
		{"dns:///silent:1", s.addr},
		{"dns:///silent:1", "dns:///live:" + port},
	} {
		c, err := client.New(addrs, client.WithLookUp(lookUp))
		if err != nil {
			t.Fatal(err)
		}
		eventually(t, "a check is answered with "+addrs[0]+" and "+addrs[1], func() bool {
			ok, err := c.Allow(t.Context(), "d")
			return ok && err == nil
		})
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestProbeEndsWhenItsAddressLeavesTheName(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		host, port, _ := net.SplitHostPort(silentAddr(t))
		var current atomic.Value
		current.Store([]string{host})
		lookUp := func(context.Context, string) ([]string, error) { return current.Load().([]string), nil }
		c, err := client.New([]string{"dns:///nodes:" + port, startServer(t, allow).addr}, client.WithLookUp(lookUp))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		probing := func() bool {
			var stacks strings.Builder
			_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1)
			return strings.Contains(stacks.String(), "(*node).pass")
		}
		eventually(t, "the silent address is probed", func() bool {
			_, _ = c.Allow(t.Context(), "d")
			return probing()
		})
		current.Store([]string{"127.0.0.2"})
		time.Sleep(2 * time.Minute)
		if probing() {
			t.Error("the address is still probed two minutes after it has left the name")
		}
	})
}
