package proxy_test

import (
	"bytes"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
)

// startWithRoutes starts a proxy that requires a token on some routes, and reads small bodies on others.
func startWithRoutes(t *testing.T, requireToken, readBody []string) (status func(method, path string) int, log *bytes.Buffer) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte(strings.Repeat("s", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	log = new(bytes.Buffer)
	s := start(t, 1, echoTarget, func(cfg *proxy.Config) {
		cfg.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		cfg.JWT.SecretFile, cfg.RequireToken, cfg.ReadBody, cfg.MaxBody = file, requireToken, readBody, 1024
		cfg.Attributes = []proxy.Attribute{{Name: "account", Form: "account"}}
	})
	return func(method, path string) int {
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader(strings.Repeat("a", 2000)))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		s.proxy.ServeHTTP(w, r)
		return w.Code
	}, log
}

func TestNamedSegmentsOfRoutesMatchAnySegment(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		status, log := startWithRoutes(t,
			[]string{"/users/{id}", "DELETE /orgs/:org/repos/{repoName}/**", "/v1/keys:rotate"},
			[]string{"POST /tenants/:tenant/login", "POST /realms/{realm}/login"})
		if log.Len() > 0 {
			t.Errorf("valid routes are logged: %s", log)
		}
		for _, tt := range []struct {
			method, path string
			want         int
		}{
			{"GET", "/users/7", 401},
			{"GET", "/Users/7/", 401},
			{"GET", "/users/%7Bid%7D", 401},
			{"GET", "/users", 401}, // as with /users/*, since a final slash is ignored
			{"GET", "/users/7/avatar", 200},
			{"DELETE", "/orgs/acme/repos/web/hooks/1", 401},
			{"GET", "/orgs/acme/repos/web/hooks/1", 200},
			{"POST", "/v1/keys:rotate", 401},
			{"POST", "/v1/keys:list", 200},
			{"POST", "/tenants/acme/login", 413}, // the body is read, and is too large
			{"POST", "/realms/acme/login", 413},
			{"POST", "/realms/acme/logout", 200},
		} {
			if got := status(tt.method, tt.path); got != tt.want {
				t.Errorf("%s %s: got %d, want %d", tt.method, tt.path, got, tt.want)
			}
		}
	})
}

func TestOnlyExtensionMethodsOfRoutesAreLogged(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		status, log := startWithRoutes(t, []string{"PURGE /cache/**"}, []string{"PURGE /login"})
		if got := strings.Count(log.String(), "is not a standard method"); got != 2 {
			t.Errorf("the log has the advice %d times, want once for each setting:\n%s", got, log)
		}
		if got := status("PURGE", "/cache/a"); got != 401 {
			t.Errorf("PURGE /cache/a: got %d, want 401", got)
		}
	})
}
