package login

import (
	"crypto/rand"
	"crypto/x509"
	"math/big"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/security/auth"
)

// A handClock stands still until a test moves it.
type handClock struct{ nanos atomic.Int64 }

var epoch = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

func (c *handClock) Now() int64           { return epoch.UnixNano() + c.nanos.Load() }
func (c *handClock) pass(d time.Duration) { c.nanos.Add(int64(d)) }

// withWeb returns a table with the principal web, and its key.
func withWeb(t testing.TB) (*auth.Table, string) {
	t.Helper()
	text, key, err := auth.NewKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &auth.Change{Action: auth.CreateKey, Name: "web", Roles: auth.Limiter, Scope: auth.Scope{"shop"}, KeyID: key.ID, KeyHash: key.Hash}
	table, err := (&auth.Table{}).Apply(c, epoch.UnixNano())
	if err != nil {
		t.Fatal(err)
	}
	return table, text
}

func certificate(kind, name string, serial int64) *x509.Certificate {
	return &x509.Certificate{
		URIs: []*url.URL{{Scheme: "weir", Host: kind, Path: "/" + name}}, SerialNumber: big.NewInt(serial), NotAfter: epoch.Add(time.Hour),
	}
}

// outcome returns a caller's name and credential, or the reason of the refusal.
func outcome(c auth.Caller, bad *auth.Failure) string {
	if bad != nil {
		return string(bad.Reason)
	}
	return c.Name + " " + c.Credential
}

func TestKeysAndCertificates(t *testing.T) {
	table, key := withWeb(t)
	_, stranger := withWeb(t)
	known, now := true, &handClock{}
	a := New(Config{Principals: func() (*auth.Table, bool) { return table, known }, Clock: now})
	web := certificate("client", "web", 0xab)
	for _, tt := range []struct {
		name        string
		shows       auth.Credentials
		want, early string // early: while the node has no state
	}{
		{"nothing", auth.Credentials{}, "missing", "missing"},
		{"a key", auth.Credentials{Bearer: key, Throttled: true}, "web key:" + key[5:17], "unavailable"},
		{"a cut key", auth.Credentials{Bearer: key[:66]}, "malformed", "malformed"},
		{"a token", auth.Credentials{Bearer: "a.b.c"}, "malformed", "malformed"},
		{"a certificate", auth.Credentials{Certificate: web}, "web certificate:ab", "unavailable"},
		{"another one", auth.Credentials{Certificate: certificate("client", "web", 1)}, "web certificate:1", "unavailable"},
		{"a certificate and a bad key", auth.Credentials{Bearer: stranger, Certificate: web}, "unknown", "unavailable"},
		{"no principal's certificate", auth.Credentials{Certificate: certificate("client", "ann", 2)}, "unknown", "unavailable"},
		{"a node's certificate", auth.Credentials{Certificate: certificate("node", "web", 3)}, "missing", "missing"},
	} {
		for _, known = range []bool{false, true} {
			want := map[bool]string{true: tt.want, false: tt.early}[known]
			if got := outcome(a.Authenticate(t.Context(), tt.shows)); got != want {
				t.Errorf("%s, principals known %v: %s, want %s", tt.name, known, got, want)
			}
		}
	}
	ctx := t.Context()
	for _, shows := range []auth.Credentials{{Bearer: key}, {Certificate: web}} {
		if n := testing.AllocsPerRun(100, func() { _, _ = a.Authenticate(ctx, shows) }); n != 0 {
			t.Errorf("%v allocations with certificate %v, want 0", n, shows.Certificate != nil)
		}
	}
	now.pass(time.Hour + time.Second)
	if got := outcome(a.Authenticate(ctx, auth.Credentials{Certificate: web})); got != "expired" {
		t.Errorf("a certificate that expired on its connection: %s, want expired", got)
	}
}

func BenchmarkAuthenticate(b *testing.B) {
	table, key := withWeb(b)
	a := New(Config{Principals: func() (*auth.Table, bool) { return table, true }, Clock: clock.NewSystem()})
	web := certificate("client", "web", 1)
	web.NotAfter, web.Signature = time.Now().Add(time.Hour), make([]byte, 72)
	for name, shows := range map[string]auth.Credentials{"key": {Bearer: key}, "certificate": {Certificate: web}} {
		b.Run(name, func(b *testing.B) {
			ctx := b.Context()
			for b.Loop() {
				if _, bad := a.Authenticate(ctx, shows); bad != nil {
					b.Fatal(bad)
				}
			}
		})
	}
}
