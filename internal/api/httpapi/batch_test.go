package httpapi_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
)

func TestBatchesOverHTTP(t *testing.T) { bubble.Run(t, testBatchesOverHTTP) }

func testBatchesOverHTTP(t *testing.T) {
	d := apitest.Open(t, `domain: costs
policies:
  - {name: tokens, key: [user], limits: [{algorithm: fixed_window, rate: 10/1h}]}
`)
	one := func(user, hits string) string {
		return `{"domain":"costs","attributes":{"user":"` + user + `"},"hits":` + hits + `}`
	}
	for _, s := range []struct{ body, want string }{
		{`{"requests":[]}`, ""},
		{`{"requests":[` + one("a", "6") + `,` + one("", "1") + `,` + one("a", "6") + `]}`, "4, attributes.user, over 4"},
		{`{"together":true,"requests":[` + one("b", "6") + `,` + one("a", "6") + `]}`, "10, over 4"},
		{`{"requests":[` + one("b", "6") + `,` + one("a", "4") + `],"together":true}`, "4, 0"},
	} {
		var got struct {
			Responses []struct {
				body.Verdict
				Error *struct {
					Code           int
					Message, Field string
				}
			}
		}
		text := d.Do(t, http.MethodPost, "/v1/check/batch", s.body).Text
		if err := json.Unmarshal([]byte(text), &got); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		var words []string
		for _, r := range got.Responses {
			switch left, _ := json.Marshal(r.Remaining); {
			case r.Error != nil:
				words = append(words, r.Error.Field)
			case r.Allowed:
				words = append(words, string(left))
			default:
				words = append(words, "over "+string(left))
			}
		}
		if got := strings.Join(words, ", "); got != s.want {
			t.Errorf("%s: %s, want %s\n%s", s.body, got, s.want, text)
		}
	}
	for text, field := range map[string]string{
		`{"requests":[{"hits":-1}]}`: "requests[0].hits", `{"requests":{}}`: "requests", `{"requests":[{}],"x":1}`: "x", `{"requests":[{}`: "",
		`{"requests":[` + strings.Repeat(`{},`, 10_000) + `{}]}`: "requests", `{"together":true,"together":true}`: "together",
	} {
		if got, _ := d.Do(t, http.MethodPost, "/v1/check/batch", text).Problem(t); got != field {
			t.Errorf("%.40s: field %q, want %q", text, got, field)
		}
	}
}

func TestBodiesThatAreNotReadNeedNoMemory(t *testing.T) {
	bubble.Run(t, testBodiesThatAreNotReadNeedNoMemory)
}

func testBodiesThatAreNotReadNeedNoMemory(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	all, _ := d.Budget.Client(nil).Reserve(apitest.RequestMemory)
	defer all.Release()
	if got := d.Do(t, http.MethodGet, "/healthz", strings.Repeat(" ", 50_000)).Text; !strings.HasPrefix(got, "ok") {
		t.Errorf("without memory: %q", got)
	}
}

func TestLargeBodiesNeedMemory(t *testing.T) { bubble.Run(t, testLargeBodiesNeedMemory) }

func testLargeBodiesNeedMemory(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	for _, path := range []string{"/v1/check", "/v1/check/batch", "/v1/clients"} {
		refused := func(size int) bool {
			return strings.Contains(d.Do(t, http.MethodPost, path, strings.Repeat(" ", size)).Text, "no memory")
		}
		all, _ := d.Budget.Client(nil).Reserve(apitest.RequestMemory)
		if large, small := refused(50_000), refused(500); !large || small {
			t.Errorf("%s without memory: large body refused %t, small one %t", path, large, small)
		}
		if all.Release(); refused(50_000) {
			t.Errorf("%s: refused with memory", path)
		}
		poll.Eventually(t, "the memory is given back", poll.True(func() bool { return d.Budget.Used() == 0 }))
	}
}

// A chunked body has no length in its head, and must not count as the largest that is accepted.
func TestSmallChunkedBodiesNeedNoMemory(t *testing.T) {
	bubble.Run(t, testSmallChunkedBodiesNeedNoMemory)
}

func testSmallChunkedBodiesNeedNoMemory(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	post := func(padding int) int {
		chunked := io.MultiReader(strings.NewReader(strings.Repeat(" ", padding) + `{"domain":"shop"}`))
		resp, err := http.Post(d.URL+"/v1/check", "application/json", chunked)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = resp.Body.Close() }()
		return resp.StatusCode
	}
	all, _ := d.Budget.Client(nil).Reserve(apitest.RequestMemory)
	if small, large := post(500), post(50_000); small != http.StatusOK || large != http.StatusServiceUnavailable {
		t.Errorf("without memory: status %d for a small body and %d for a large one, want 200 and 503", small, large)
	}
	all.Release()
	if got := post(50_000); got != http.StatusOK {
		t.Errorf("with memory: status %d for a large body, want 200", got)
	}
}
