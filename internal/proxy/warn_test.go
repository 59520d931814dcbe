package proxy_test

import (
	"bytes"
	"log/slog"
	"net/url"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestUntrustedProxyIsLoggedOnce(t *testing.T) { bubble.Run(t, testUntrustedProxyIsLoggedOnce) }

func testUntrustedProxyIsLoggedOnce(t *testing.T) {
	for want, trusted := range []httpattr.Proxies{httpattr.Loopback, httpattr.Private} {
		var log bytes.Buffer
		s := start(t, 1, echoTarget, func(cfg *proxy.Config) {
			cfg.Proxies, cfg.Logger = trusted, slog.New(slog.NewTextHandler(&log, nil))
		})
		for range 3 {
			s.get(t, "/", "X-Forwarded-For", "192.0.2.1")
		}
		if err := s.stop(); err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(log.String(), "not a trusted proxy"); got != want {
			t.Errorf("trusted %v: %d lines, want %d: %s", trusted, got, want, &log)
		}
	}
}

func TestMissingClientFieldIsLoggedOnce(t *testing.T) {
	bubble.Run(t, testMissingClientFieldIsLoggedOnce)
}

func testMissingClientFieldIsLoggedOnce(t *testing.T) {
	var log bytes.Buffer
	s := start(t, 1, echoTarget, func(cfg *proxy.Config) {
		cfg.Proxies, cfg.Logger = httpattr.Loopback, slog.New(slog.NewTextHandler(&log, nil))
		cfg.Attributes = []proxy.Attribute{{Name: "client_ip", Header: "CF-Connecting-IP"}}
	})
	s.get(t, "/", "X-Forwarded-For", "192.0.2.1")
	s.get(t, "/", "CF-Connecting-IP", "unknown")
	if err := s.stop(); err != nil {
		t.Fatal(err)
	}
	if got := strings.Count(log.String(), "names no client"); got != 1 {
		t.Errorf("%d lines, want 1: %s", got, &log)
	}
}

func TestBodiesWithoutTheFieldAreLogged(t *testing.T) {
	bubble.Run(t, testBodiesWithoutTheFieldAreLogged)
}

func testBodiesWithoutTheFieldAreLogged(t *testing.T) {
	var log bytes.Buffer
	s := start(t, 1, echoTarget, func(cfg *proxy.Config) {
		cfg.Logger, cfg.ReadBody = slog.New(slog.NewTextHandler(&log, nil)), []string{"POST /login", "POST /reset"}
		cfg.Attributes = []proxy.Attribute{{Name: "account", Form: "account"}}
	})
	for i := range 10 {
		_ = must(s.client.PostForm("http://"+s.addr+"/login", url.Values{"username": {"ann"}})).Body.Close()
		_ = must(s.client.PostForm("http://"+s.addr+"/reset", url.Values{[]string{"account", "other"}[i%2]: {"ann"}})).Body.Close()
	}
	if err := s.stop(); err != nil {
		t.Fatal(err)
	}
	if strings.Count(log.String(), "give no attribute") != 1 || !strings.Contains(log.String(), `route="POST /login"`) {
		t.Errorf("want one warning, for POST /login: %s", &log)
	}
}

func TestAFormAndJSONAreNoRivalSources(t *testing.T) {
	bubble.Run(t, testAFormAndJSONAreNoRivalSources)
}

func testAFormAndJSONAreNoRivalSources(t *testing.T) {
	for second, warns := range map[proxy.Attribute]bool{{Name: "account", JSON: "/user"}: false, {Name: "account", Form: "email"}: true} {
		var log bytes.Buffer
		s := start(t, 1, echoTarget, func(cfg *proxy.Config) {
			cfg.Logger, cfg.ReadBody = slog.New(slog.NewTextHandler(&log, nil)), []string{"POST /login"}
			cfg.Attributes = []proxy.Attribute{{Name: "account", Form: "user"}, second}
		})
		if err := s.stop(); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(log.String(), "several sources") != warns {
			t.Errorf("with %+v, want a warning: %v; the log has %s", second, warns, &log)
		}
	}
}
