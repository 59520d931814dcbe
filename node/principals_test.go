package node_test

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/node"
)

func TestSettingsOfOIDC(t *testing.T) {
	for _, tt := range []struct{ issuer, audience, want string }{
		{"https://id.example.com", "weir", ""},
		{"https://id.example.com", "", "--oidc-audience"},
		{"http://id.example.com", "weir", "--oidc-issuer"},
		{"", "weir", "--oidc-issuer"},
	} {
		cfg := node.Default()
		cfg.OIDCIssuer, cfg.OIDCAudience = tt.issuer, tt.audience
		if err := cfg.Validate(); (err == nil) != (tt.want == "") || err != nil && !strings.HasPrefix(err.Error(), tt.want) {
			t.Errorf("issuer %q, audience %q: %v, want %q", tt.issuer, tt.audience, err, tt.want)
		}
	}
}
