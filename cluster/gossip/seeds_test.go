package gossip

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
)

// nameServer returns a resolver that asks a server with the records of a few names. Each query has a connection of its own.
func nameServer(t *testing.T) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			if err := errors.Join(serveQuery(server), server.Close()); err != nil {
				t.Error(err)
			}
		}()
		return client, nil
	}}
}

// serveQuery answers one query. As over TCP, two bytes with its length precede each message.
func serveQuery(conn net.Conn) error {
	query := make([]byte, 1500)
	n, err := conn.Read(query)
	if err != nil {
		return err
	}
	var m dnsmessage.Message
	if err := m.Unpack(query[2:n]); err != nil {
		return err
	}
	m.Additionals = nil
	answer(&m)
	packed, err := m.Pack()
	if err != nil {
		return err
	}
	_, err = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(packed))), packed...))
	return err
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

func TestSeeds(t *testing.T) { bubble.Run(t, testSeeds) }

func testSeeds(t *testing.T) {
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
