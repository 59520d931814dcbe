package gossip

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"

	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
)

func fixed(keys ...keyring.Key) func() []keyring.Key {
	if len(keys) == 0 {
		return nil
	}
	return func() []keyring.Key { return keys }
}

type logText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logText) has(words string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), words)
}

func startKeyed(t *testing.T, id string, keys []keyring.Key, join ...string) (*testGossip, *logText) {
	t.Helper()
	cfg, said := gossipOf(t, id, 1, join...), &logText{}
	cfg.Keys, cfg.Logger = fixed(keys...), slog.New(slog.NewTextHandler(said, nil))
	return startGossip(t, cfg), said
}

func TestAllKeysDecrypt(t *testing.T) { bubble.Run(t, testAllKeysDecrypt) }

func testAllKeysDecrypt(t *testing.T) {
	one, two := keyring.New(), keyring.New()
	a, _ := startKeyed(t, "a", []keyring.Key{one, two})
	b, _ := startKeyed(t, "b", []keyring.Key{two, one}, a.Addr())
	a.sees(t, "a#1 b#1")
	b.sees(t, "a#1 b#1")
}

// memberlist's own encryption is the second implementation of the format, for streams and datagrams.
func TestMemberlistReadsWhatIsSealed(t *testing.T) {
	t.Parallel()
	key := keyring.New()
	a, _ := startKeyed(t, "a", []keyring.Key{key})
	c := memberlist.DefaultLocalConfig()
	c.Name, c.BindAddr, c.BindPort, c.SecretKey, c.EnableCompression, c.LogOutput = "other", "127.0.0.1", 0, key[:], false, io.Discard
	other, err := memberlist.Create(c)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = other.Shutdown() }()
	await(t, "a join", func() bool {
		_, err := other.Join([]string{a.Addr()})
		return err == nil && other.NumMembers() == 2
	})
	await(t, "an answer to a ping", func() bool {
		_, err := other.Ping(a.name, a.net.datagrams.LocalAddr())
		return err == nil
	})
}

func TestBothSidesSayThatKeysDiffer(t *testing.T) {
	one, two := []keyring.Key{keyring.New()}, []keyring.Key{keyring.New()}
	for name, c := range map[string]struct {
		seed, joiner         []keyring.Key
		seedSays, joinerSays string
	}{
		"another key":        {one, two, otherKey, otherKey},
		"joiner without one": {one, nil, onlyHere, onlyThere},
		"seed without one":   {nil, one, onlyThere, onlyHere},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			a, aSaid := startKeyed(t, "a", c.seed)
			b, bSaid := startKeyed(t, "b", c.joiner, a.Addr())
			await(t, "both to log it", func() bool { return aSaid.has(c.seedSays) && bSaid.has(c.joinerSays) })
			if a.OtherKeys() != nil || !errtest.Contains(b.OtherKeys(), "--gossip-keys") {
				t.Errorf("OtherKeys = %v at the seed and %v at the joiner, want an error at the joiner only", a.OtherKeys(), b.OtherKeys())
			}
			if len(a.Alive()) != 1 || len(b.Alive()) != 1 {
				t.Errorf("a sees %v and b sees %v, want each alone", a.Alive(), b.Alive())
			}
		})
	}
}

func keyedNetwork(t *testing.T, keys []keyring.Key) *network {
	t.Helper()
	n, err := openNetwork(t.Context(), "127.0.0.1:0", "", fixed(keys...), testLog(t, "a"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Shutdown() })
	return n
}

func TestOnlySealedPlainDatagramsPass(t *testing.T) {
	keys := []keyring.Key{keyring.New()}
	n := keyedNetwork(t, keys)
	c := dial(t, "udp", n)
	good, bad := []byte{pingMessage, 1}, []byte{pingMessage, 2}
	changed := func(at int) []byte {
		b := seal(keys, nil, bad)
		b[at] ^= 1
		return b
	}
	for name, dropped := range map[string][]byte{
		"not encrypted":     bad,
		"another key":       seal([]keyring.Key{keyring.New()}, nil, bad),
		"another version":   changed(0),
		"a changed bit":     changed(14),
		"cut short":         seal(keys, nil, bad)[:5],
		"compressed inside": seal(keys, nil, []byte{compressedMessage, 1}),
		"nothing inside":    seal(keys, nil, nil),
	} {
		for _, b := range [][]byte{dropped, seal(keys, nil, good)} {
			if _, err := c.Write(b); err != nil {
				t.Fatal(err)
			}
		}
		if got := <-n.packets; !bytes.Equal(got.Buf, good) {
			t.Fatalf("%s: %v was passed on", name, got.Buf)
		}
	}
}

func TestSealedStreamsAreBounded(t *testing.T) { bubble.Run(t, testSealedStreamsAreBounded) }

func testSealedStreamsAreBounded(t *testing.T) {
	keys := []keyring.Key{keyring.New()}
	n := keyedNetwork(t, keys)
	list := bytes.NewBuffer([]byte{pushPullMessage})
	if err := codec.NewEncoder(list, &codec.MsgpackHandle{}).Encode(struct{ Nodes int }{maxNodes + 1}); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		sent []byte
		want error
	}{
		"a length of 16 MiB":    {[]byte{sealedMessage, 1, 0, 0, 0}, errTooLarge},
		"too many nodes inside": {sealStream(keys, list.Bytes()), errTooLarge},
		"a label":               {[]byte{labelMessage}, errTooLarge},
		"nothing inside":        {sealStream(keys, nil), io.EOF},
	} {
		near, far := net.Pipe()
		s, err := n.track(near, false)
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			_, _ = far.Write(c.sent)
			_ = far.Close()
		}()
		if read, err := s.Read(make([]byte, 1)); read != 0 || !errors.Is(err, c.want) {
			t.Errorf("%s: read %d bytes, %v; want none, %v", name, read, err, c.want)
		}
	}
}
