package integration

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/oidctest"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestDecideByTheClaimOfAToken(t *testing.T) { bubble.Run(t, testDecideByTheClaimOfAToken) }

func testDecideByTheClaimOfAToken(t *testing.T) {
	provider, forger := oidctest.New(t), oidctest.New(t)
	provider.Start()
	c := nodetest.Start(t, 1, func(c *node.Config) { c.JWTIssuer, c.JWTAudience = provider.URL, "weir" })
	c.Apply(c.Nodes[0], "domain: site\npolicies: [{name: user, key: [user], limits: [{algorithm: sliding_log, rate: 9/1h}]}]")
	client := &http.Client{Transport: &http.Transport{DialContext: netstack.Dialer(), DisableKeepAlives: true}}
	answers := func(target, token, want string) error {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+c.Nodes[0].Addresses().HTTP+target, nil)
		r.Header.Set("Authorization", "Bearer "+token)
		resp, err := client.Do(r)
		if err != nil {
			return err
		}
		defer func() { _ = resp.Body.Close() }()
		body, err := io.ReadAll(resp.Body)
		got := fmt.Sprintf("%d [%s] [%s] %s", resp.StatusCode, resp.Header.Get("RateLimit"), resp.Header.Get("WWW-Authenticate"), body)
		if !strings.Contains(got, want) {
			return fmt.Errorf("%s: got %.300s, want %s", target, got, want)
		}
		return err
	}
	nodetest.Eventually(t, "the keys", func() error { return answers("/metrics", "", "weir_jwt_keys_stale 0") })
	const ask = "/v1/decide?domain=site&jwt.user=sub"
	forged := forger.Token(oidctest.Claims{"iss": provider.URL})
	for _, step := range [][3]string{
		{ask, provider.Token(), `200 ["user";r=8;`},
		{ask, forged, "200 [] []"},
		{ask + "&token=required", forged, `401 [] [Bearer error="invalid_token"]`},
		{ask + "&token=required&deny=429", forged, `429 [] [Bearer error="invalid_token"]`},
		{ask + "&token=required", provider.Token(oidctest.Claims{"jti": "refreshed"}), `200 ["user";r=7;`},
		{ask + "&header.user=X-User", forged, "two sources"},
		{"/metrics", "", `weir_jwt_invalid_total{reason="signature"} 3`},
	} {
		if err := answers(step[0], step[1], step[2]); err != nil {
			t.Error(err)
		}
	}
}

func TestDoctorNamesKeysOfTokensThatCannotBeRead(t *testing.T) {
	bubble.Run(t, testDoctorNamesKeysOfTokensThatCannotBeRead)
}

func testDoctorNamesKeysOfTokensThatCannotBeRead(t *testing.T) {
	provider := oidctest.New(t)
	provider.Bearer = "which the node lacks"
	provider.Start()
	c := nodetest.Start(t, 1, func(c *node.Config) { c.JWTIssuer, c.JWTAudience, c.Watch = provider.URL, "weir", true })
	doctor := weirv1.NewDoctorClient(nodetest.Dial(t, c.Nodes[0].Addresses().GRPC))
	nodetest.Eventually(t, "the diagnosis", func() error {
		found, err := doctor.Diagnose(t.Context(), &weirv1.DiagnoseRequest{})
		if got := fmt.Sprint(found.GetProblems(), err); !strings.Contains(got, "WeirTokenKeysStale") || !strings.Contains(got, "status 403") {
			return fmt.Errorf("got %s", got)
		}
		return nil
	})
}

func TestTokensOfUsersAreNoCredentials(t *testing.T) {
	bubble.Run(t, testTokensOfUsersAreNoCredentials)
}

func testTokensOfUsersAreNoCredentials(t *testing.T) {
	cfg := nodetest.Config(t, "n1")
	cfg.Auth, cfg.OIDCIssuer, cfg.OIDCAudience = "on", "https://id.example", "shop"
	cfg.JWTIssuer, cfg.JWTAudience = cfg.OIDCIssuer, cfg.OIDCAudience
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "credentials for weir too") {
		t.Errorf("one audience for both: got %v, want a refusal", err)
	}
}
