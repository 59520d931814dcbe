package proxy_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestTokenHeader(t *testing.T) {
	secret, file := []byte(strings.Repeat("s", 32)), filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, secret, 0o600); err != nil {
		t.Fatal(err)
	}
	sign := func(user string) string {
		encode, mac := base64.RawURLEncoding.EncodeToString, hmac.New(sha256.New, secret)
		claims := fmt.Appendf(nil, `{"sub":%q,"exp":%d}`, user, time.Now().Add(time.Hour).Unix())
		text := encode([]byte(`{"alg":"HS256"}`)) + "." + encode(claims)
		mac.Write([]byte(text))
		return text + "." + encode(mac.Sum(nil))
	}
	bubble.Run(t, func(t *testing.T) {
		service := func(w http.ResponseWriter, r *http.Request) { w.Header()["Sent"] = r.Header["Authorization"] }
		s := start(t, 1, service, func(cfg *proxy.Config) {
			cfg.JWT.SecretFile, cfg.RequireToken, cfg.TokenHeader = file, []string{"/**"}, "x-api-key"
		})
		ann, bob := sign("ann"), sign("bob")
		for name, row := range map[string]struct {
			header http.Header
			want   int
		}{
			"only Authorization": {http.Header{"Authorization": {"Bearer " + ann}}, 200},
			"only the header":    {http.Header{"X-Api-Key": {ann}}, 200},
			"one token in both":  {http.Header{"Authorization": {"Bearer " + bob}, "X-Api-Key": {bob}}, 200},
			"an empty header":    {http.Header{"Authorization": {"Bearer " + ann}, "X-Api-Key": {""}}, 200},
			"two tokens":         {http.Header{"Authorization": {"Bearer " + ann}, "X-Api-Key": {bob}}, 400},
			"an invented token":  {http.Header{"X-Api-Key": {"sk-ann"}}, 401},
			"another header":     {http.Header{"Api-Key": {ann}}, 401},
		} {
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
			r.Header = row.header.Clone()
			s.proxy.ServeHTTP(w, r)
			if w.Code != row.want || (w.Code == http.StatusOK && w.Header().Get("Sent") != row.header.Get("Authorization")) {
				t.Errorf("%s: got %d and %v, want %d and an unchanged request", name, w.Code, w.Header(), row.want)
			}
		}
	})
}
