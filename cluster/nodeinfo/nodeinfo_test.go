package nodeinfo

import (
	"bytes"
	"strings"
	"testing"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/ring"
)

func TestMetaRoundTrip(t *testing.T) {
	for _, want := range []Info{
		{},
		{Member: ring.Member{Zone: "a", PeerAddr: "10.0.0.1:7071", GRPCAddr: "10.0.0.1:7070", HTTPAddr: "10.0.0.1:7072"}, Durable: true, Expect: 3, Founders: 1<<64 - 1, Round: 1<<32 - 1},
		{Member: ring.Member{PeerAddr: "[fe80::1]:7071", GRPCAddr: "weir.example:7070", HTTPAddr: "[fe80::1]:7072"}, Fresh: true, ClusterID: "0123456789abcdef"},
		{Member: ring.Member{PeerAddr: "not an address", GRPCAddr: ":1", HTTPAddr: "x:"}},
		{Member: ring.Member{PeerAddr: strings.Repeat("h", 253) + ":7071", GRPCAddr: strings.Repeat("h", 253) + ":7070", HTTPAddr: strings.Repeat("h", 253) + ":7072"}},
	} {
		b, err := Encode(&want)
		if err != nil {
			t.Fatalf("%+v: %v", want, err)
		}
		for _, tail := range []string{"", "of a later version"} {
			got, err := Decode(append(bytes.Clone(b), tail...))
			if err != nil || got != want {
				t.Errorf("with tail %q: got %+v, %v, want %+v", tail, got, err, want)
			}
		}
		for cut := range b {
			if got, err := Decode(b[:cut]); !errtest.Contains(err, "malformed gossip metadata") {
				t.Errorf("cut to %d of %d bytes: %+v, or the error is wrong: %v", cut, len(b), got, err)
			}
		}
	}
}

func TestMetaTooLong(t *testing.T) {
	far := Info{Member: ring.Member{PeerAddr: strings.Repeat("a", 253) + ":1", GRPCAddr: strings.Repeat("b", 253) + ":1"}}
	if b, err := Encode(&far); !errtest.Contains(err, "and addresses") {
		t.Errorf("encoded to %d bytes, %v, want it refused as invalid", len(b), err)
	}
	if _, err := Encode(&Info{ClusterID: strings.Repeat("c", maxClusterID+1)}); !errtest.Contains(err, "a cluster id has at most") {
		t.Errorf("a cluster id that is too long was encoded, or the error is wrong: %v", err)
	}
}

func TestGossipNames(t *testing.T) {
	if p, err := ParseName(Name(event.Process{ID: "n-1.a:b", Boot: 1<<64 - 1})); p.ID != "n-1.a:b" || p.Boot != 1<<64-1 || err != nil {
		t.Errorf("got %v, %v", p, err)
	}
	for _, name := range []string{"", "#", "n1", "#7", "n1#", "n1#x", "n1#2#3", "n1#-1", strings.Repeat("n", 65) + "#1"} {
		if p, err := ParseName(name); !errtest.Contains(err, "is not id#boot", "boot: strconv") {
			t.Errorf("%q: got %v, or the error is wrong: %v", name, p, err)
		}
	}
}

func FuzzMeta(f *testing.F) {
	for _, n := range []Info{
		{},
		{Member: ring.Member{Zone: "a", PeerAddr: "10.0.0.1:7071", GRPCAddr: "b:7070", HTTPAddr: "[::1]:7072"}, Durable: true, Fresh: true, Expect: 3, ClusterID: "c", Founders: 7, Round: 2},
	} {
		b, err := Encode(&n)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Add([]byte{layout, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		n, err := Decode(b)
		if err != nil {
			return
		}
		again, err := Encode(&n)
		if err != nil {
			return // odd hosts are spelled out and may need more room than they came with
		}
		if got, err := Decode(again); err != nil || got != n {
			t.Fatalf("got %+v, %v, want %+v", got, err, n)
		}
	})
}
