package integration

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const globalShop = `domain: shop
policies:
  - name: everywhere
    global: true
    key: [user]
    limits: [{name: window, algorithm: fixed_window, rate: 100/year}, {name: bucket, algorithm: token_bucket, rate: 100/300d}]
  - {name: here, key: [team], limits: [{algorithm: token_bucket, rate: 100/300d}]}
`

// http returns the answer of the region's first node to a POST, or to a GET if the body is empty.
func (r *testRegion) http(t *testing.T, path, body string) string {
	t.Helper()
	url, ask := "http://"+r.Running()[0].Addresses().HTTP+path, http.Get
	if body != "" {
		ask = func(url string) (*http.Response, error) {
			return http.Post(url, "application/json", strings.NewReader(body))
		}
	}
	answer, err := ask(url)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v", path, text, err)
	}
	return string(text)
}

// shows waits until an answer has a text.
func (r *testRegion) shows(t *testing.T, path, body, text string) {
	t.Helper()
	nodetest.Eventually(t, r.name+" to show "+text, func() error {
		if got := r.http(t, path, body); !strings.Contains(got, text) {
			return fmt.Errorf("got %.2000s", got)
		}
		return nil
	})
}

// leaves waits until both global limits of some users have so many hits left, in verdicts that are not degraded.
func (r *testRegion) leaves(t *testing.T, want uint64, users ...string) {
	t.Helper()
	for _, user := range users {
		nodetest.Eventually(t, fmt.Sprint(r.name, " to leave ", user, " ", want), func() error {
			peek := apitest.Request("shop", "user", user)
			peek.Peek = true
			got, err := r.Running()[0].Limiter.Check(t.Context(), peek)
			if err == nil && (got.GetDegraded() || got.GetRemaining() != want || got.GetOthers()[0].GetRemaining() != want) {
				err = fmt.Errorf("got %v", got)
			}
			return err
		})
	}
}

func TestRegionsCountTogether(t *testing.T) { bubble.Run(t, testRegionsCountTogether) }

func testRegionsCountTogether(t *testing.T) {
	const ann = `{"domain":"shop","attributes":{"user":"a"}`
	eu, us, users := startRegion(t, "eu", 1), startRegion(t, "us", 2), strings.Split("abcdefghijkl", "")
	spend := func(r *testRegion) {
		for _, user := range users {
			r.http(t, "/v1/check", `{"domain":"shop","hits":10,"attributes":{"user":"`+user+`"}}`)
		}
	}
	eu.Apply(eu.Nodes[0], globalShop)
	spend(eu)
	eu.http(t, "/v1/check", `{"domain":"shop","hits":10,"attributes":{"team":"a"}}`)
	joinRegions(t, eu, us)
	eu.shows(t, "/v1/regions", "", `"differing_domains":["shop"]`)
	us.Apply(us.Nodes[0], globalShop)
	eu.shows(t, "/metrics", "", `weir_region_differing_domains{peer_region="us"} 0`)
	us.leaves(t, 90, users...)
	us.shows(t, "/v1/check", `{"domain":"shop","peek":true,"attributes":{"team":"a"}}`, `"remaining":100`)
	spend(us)
	eu.leaves(t, 80, users...)

	_, token, _ := strings.Cut(us.http(t, "/v1/check", ann+`,"hits":30,"reserve":true}`), `"reservation":"`)
	token, _, _ = strings.Cut(token, `"`)
	eu.leaves(t, 50, "a")
	us.http(t, "/v1/settle", `{"reservation":"`+token+`","hits":5}`)
	eu.leaves(t, 75, "a")

	reset := &weirv1.ResetRequest{Domain: "shop", Attributes: apitest.Request("shop", "user", "a").GetAttributes()}
	if got, err := eu.Nodes[0].Limiter.Reset(t.Context(), reset); err != nil || len(got.GetUnreachedRegions()) > 0 {
		t.Fatalf("reset: %v, %v", got, err)
	}
	eu.leaves(t, 100, "a")
	us.leaves(t, 100, "a")

	eu.Leave(eu.Nodes[0])
	us.shows(t, "/v1/check", ann+`,"peek":true}`, `"degraded_reason":"region"`)
	us.shows(t, "/v1/keys/reset", ann+"}", `"unreached_regions":["eu"]`)
	if got, err := us.Nodes[0].Limiter.Reset(t.Context(), reset); !slices.Equal(got.GetUnreachedRegions(), []string{"eu"}) {
		t.Errorf("reset without eu: %v, %v", got, err)
	}
	spend(us)
	eu.Restart(eu.Nodes[0])
	eu.leaves(t, 70, users[1:]...)
	us.leaves(t, 70, users[1:]...)

	joinRegions(t, eu, startRegion(t, "ap", 1))
	us.shows(t, "/v1/regions", "", `"unjoined_regions":["ap"]`)
	if _, err := us.peering().RemoveRegion(t.Context(), &weirv1.RemoveRegionRequest{Name: "eu"}); err != nil {
		t.Fatal(err)
	}
	eu.shows(t, "/metrics", "", `weir_region_in_sync{peer_region="us"} 0`)
	us.shows(t, "/v1/check", `{"domain":"shop","peek":true,"attributes":{"user":"b"}}`, `"remaining":80`)
}
