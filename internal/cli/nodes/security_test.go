package nodes

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/poll"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestKeysAsPeopleSaveThem(t *testing.T) {
	t.Setenv("WEIR_KEY", "of-the-environment")
	path := filepath.Join(t.TempDir(), "key")
	for text, wantErr := range map[string]string{
		"secret":           "",
		"secret\n":         "",
		"\ufeffsecret\r\n": "",
		"\xff\xfes\x00e\x00c\x00r\x00e\x00t\x00\r\x00\n\x00":    "", // as PowerShell redirects
		"{\r\n  \"id\": \"x\",\r\n  \"key\": \"secret\"\r\n}\n": "",
		"\n":                                  "is empty",
		`{"id":"secret"}`:                     `JSON with a "key"`,
		`{"key":secret}`:                      `JSON with a "key"`,
		"secret\nsecret\n":                    "more than a key",
		"-----BEGIN PRIVATE KEY-----\nsecret": "--tls-key",
		strings.Repeat("secret", maxKey):      "at most",
	} {
		write(t, path, text)
		key, err := (&Security{KeyFile: path}).readKey()
		if wantErr == "" && (key != "secret" || err != nil) ||
			wantErr != "" && (err == nil || !strings.Contains(err.Error(), wantErr) || strings.Contains(err.Error(), "secret")) {
			t.Errorf("%.40q: key %.40q, error %v, want error %q", text, key, err, wantErr)
		}
	}
	if key, err := new(Security).readKey(); key != "of-the-environment" || err != nil {
		t.Errorf("without a file: %q, %v", key, err)
	}
	pasted := "weir_abcdefghijkl_" + strings.Repeat("s", 49)
	if err := (&Security{KeyFile: pasted}).Load(); err == nil || strings.Contains(err.Error(), "sss") {
		t.Errorf("a key in place of a file: %v, want an error without it", err)
	}
}

func TestKeyNeedsTLSBeyondLoopback(t *testing.T) {
	t.Setenv("WEIR_KEY", "secret")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	named := strings.Replace(l.Addr().String(), "127.0.0.1", "localhost.", 1) // not known to be loopback; no call is made
	for _, tt := range []struct {
		s    Security
		addr string
		want error
	}{
		{Security{}, l.Addr().String(), nil},
		{Security{}, named, ErrPlaintextKey},
		{Security{PlaintextKey: true}, named, nil},
		{Security{TLS: true}, named, nil},
	} {
		c, err := tt.s.Client([]string{tt.addr})
		conn, bare := tt.s.Dial(tt.addr)
		if !errors.Is(err, tt.want) || !errors.Is(bare, tt.want) {
			t.Fatalf("%+v at %s: %v and %v, want %v", tt.s, tt.addr, err, bare, tt.want)
		}
		if tt.want == nil {
			_, _ = c.Close(), conn.Close()
		}
	}
}

func TestABadFileKeepsTheLastGoodKey(t *testing.T) {
	s := &Security{KeyFile: filepath.Join(t.TempDir(), "key")}
	var told error
	key := rereading("first", s.readKey, func(err error) { told = err })
	write(t, s.KeyFile, "")
	poll.Eventually(t, "a report of the empty file", func() error {
		if got := key(); got != "first" {
			t.Fatalf("key %q, want first", got)
		}
		if told == nil {
			return errors.New("none")
		}
		return nil
	})
	write(t, s.KeyFile, "second\n")
	poll.Eventually(t, "the second key", func() error {
		if got := key(); got != "second" {
			return errors.New(got)
		}
		return nil
	})
}
