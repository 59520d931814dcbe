package cli

import (
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestEmergency(t *testing.T) { bubble.Run(t, testEmergency) }

func testEmergency(t *testing.T) {
	n := apitest.Open(t, apitest.Shop)
	at := func(args ...string) result { return weir(t, append(args, "--addr", n.Addr)...) }
	tight := file(t, "tight.yaml", "domain: shop\npolicies: [{name: tight, key: [client], limits: [{algorithm: fixed_window, rate: 1/m}]}]\n")
	at("policy", "emergency", "start", "flood", "-f", tight, "--for", "30m").want(t, exitUsage, "--reason")
	at("policy", "emergency", "start", "flood", "-f", tight, "--for", "30m", "--reason", "logins").want(t, exitOK, "runs for 30m0s", "version 8")
	at("policy", "emergency", "bypass", "off", "shop/per-client", "--for", "8d", "--reason", "x").want(t, exitError, "7 days")
	at("policy", "emergency", "list").want(t, exitOK, "flood", "shop", "logins")
	at("policy", "emergency", "end", "flood").want(t, exitOK, "ended")
	at("policy", "emergency", "end", "flood").want(t, exitError, "no such record")
	if got := n.Do(t, "POST", "/v1/emergencies", `{"name":"off","bypass":["shop/per-client"],"for":"1h","change_reason":"x"}`); got.StatusCode != 200 {
		t.Errorf("over HTTP: %d %s", got.StatusCode, got.Text)
	}
	if got := n.Do(t, "DELETE", "/v1/emergencies/off", ""); got.StatusCode != 200 {
		t.Errorf("end over HTTP: %d %s", got.StatusCode, got.Text)
	}
}
