package client_test

import (
	"context"
	"errors"
	"net"
	"testing"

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
