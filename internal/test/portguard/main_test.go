package main

import (
	"errors"
	"io"
	"net"
	"testing"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

func TestRun(t *testing.T) {
	connect := func(t *testing.T) error {
		conn, err := netstack.Dial(t.Context(), "tcp", "127.0.0.1:2")
		if err != nil {
			return err
		}
		return conn.Close()
	}
	send := func(*testing.T) error {
		conn, err := netstack.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		_, err = conn.WriteTo([]byte("ping"), &net.UDPAddr{IP: net.IP{127, 0, 0, 1}, Port: 1})
		return errors.Join(err, conn.Close())
	}
	for _, tt := range []struct {
		name    string
		program func(*testing.T) error
		want    error
	}{
		{"no contact", func(*testing.T) error { return nil }, nil},
		{"the program fails", func(*testing.T) error { return io.EOF }, io.EOF},
		{"a connection", connect, errContacted},
		{"a datagram", send, errContacted},
	} {
		bubble.Subtest(t, tt.name, func(t *testing.T) {
			if err := run([]string{":1", ":2"}, func() error { return tt.program(t) }); !errors.Is(err, tt.want) {
				t.Errorf("run = %v, want %v", err, tt.want)
			}
		})
	}
}
