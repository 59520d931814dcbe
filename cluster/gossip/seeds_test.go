package gossip

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/weir-io/weir/internal/test/errtest"
)

// nameServer serves the records of a few names on loopback and returns a resolver that asks it.
func nameServer(t *testing.T) *net.Resolver {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		buf := make([]byte, 1500)
		for {
			n, from, err := conn.ReadFrom(buf)
			if err != nil {
				if !errors.Is(err, net.ErrClosed) {
					t.Error(err)
				}
				return
			}
			var m dnsmessage.Message
			if err := m.Unpack(buf[:n]); err != nil {
				t.Error(err)
				continue
			}
			m.Additionals = nil
			answer(&m)
			packed, err := m.Pack()
			if err != nil {
				t.Error(err)
				continue
			}
			_, _ = conn.WriteTo(packed, from) // the resolver retries
		}
	}()
	t.Cleanup(func() {
		_ = conn.Close()
		<-done
	})
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "udp", conn.LocalAddr().String())
	}}
}

func answer(m *dnsmessage.Message) {
	m.Response, m.RCode = true, dnsmessage.RCodeNameError
	q := m.Questions[0]
	add := func(body dnsmessage.ResourceBody) {
		m.RCode = dnsmessage.RCodeSuccess
		m.Answers = append(m.Answers, dnsmessage.Resource{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: body})
	}
	switch name := q.Name.String(); {
	case name == "nodes.test." && q.Type == dnsmessage.TypeA:
		add(&dnsmessage.AResource{A: [4]byte{10, 0, 0, 1}})
		add(&dnsmessage.AResource{A: [4]byte{10, 0, 0, 2}})
	case name == "nodes.test.":
		m.RCode = dnsmessage.RCodeSuccess // there are no others
	case name == "_gossip._tcp.test." && q.Type == dnsmessage.TypeSRV:
		add(&dnsmessage.SRVResource{Port: 7950, Target: dnsmessage.MustNewName("nodes.test.")})
	}
}

func TestSeeds(t *testing.T) {
	g := &Gossip{cfg: Config{Resolver: nameServer(t)}, ctx: t.Context()}
	list := filepath.Join(t.TempDir(), "seeds")
	write := func(text string) {
		if err := os.WriteFile(list, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("# ours\n127.0.0.1:7946\n\nsrv:_gossip._tcp.test # and theirs\n")
	for seed, want := range map[string][]string{
		"nodes.test:7946":       {"10.0.0.1:7946", "10.0.0.2:7946"},
		"srv:_gossip._tcp.test": {"10.0.0.1:7950", "10.0.0.2:7950"},
		"file:" + list:          {"10.0.0.1:7950", "10.0.0.2:7950", "127.0.0.1:7946"},
		"[::1]:7946":            {"[::1]:7946"},
	} {
		got, err := g.lookup(seed)
		slices.Sort(got)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s is %q, %v; want %q", seed, got, err, want)
		}
	}
	write("nowhere\n127.0.0.1:7947\nfile:" + list + "\n")
	got, err := g.lookup("file:" + list)
	if !errtest.Contains(err, "seeds:1:") || !slices.Equal(got, []string{"127.0.0.1:7947"}) {
		t.Errorf("the file read again: %q, %v; want the good line, and an error for the others", got, err)
	}
	for _, seed := range []string{"unknown.test:1", "srv:unknown.test", "file:/nowhere"} {
		if got, err := g.lookup(seed); !errtest.Contains(err, "no such host", "no such file") {
			t.Errorf("%s is %q, %v, want that it is not found", seed, got, err)
		}
	}
	for _, seed := range []string{"nowhere", "srv:", "srv:a:1", "file:", "a:1:2"} {
		if err := ValidSeed(seed); !errtest.Contains(err, "is not host:port", "is not srv:NAME", "names no file") {
			t.Errorf("%q is taken for a seed, or the error is wrong: %v", seed, err)
		}
	}
}
