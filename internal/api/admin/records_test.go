package admin_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestRecordsOverHTTP(t *testing.T) { bubble.Run(t, testRecordsOverHTTP) }

func testRecordsOverHTTP(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	check := `{"domain":"shop","attributes":{"client":"acme","client_ip":"192.0.2.7"}}`
	for _, tt := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{"POST", "/v1/check", check, 200, `"reason":"ok"`},
		{"PUT", "/v1/clients/shop/acme?change_reason=abuse&actor=bob", `{"access":"block","tier":"gold"}`, 200, `{"policy_version":8}`},
		{"POST", "/v1/check", check, 200, `"reason":"blocked"`},
		{"GET", "/v1/clients/shop/acme", "", 200, `"version":8`},
		{"GET", "/v1/clients/shop/nobody", "", 404, "no client"},
		{"PUT", "/v1/clients/shop/acme", `{"id":"other"}`, 400, "make them the same"},
		{"PUT", "/v1/clients/shop/acme", `{"colour":"red"}`, 400, "colour"},
		{"PUT", "/v1/clients/shop/acme?reason=x", `{}`, 400, "not a parameter"},
		{"GET", "/v1/clients/shop?tier=gold", "", 200, `"clients":[{"domain":"shop","id":"acme"`},
		{"GET", "/v1/clients/shop?tier=silver", "", 200, `"clients":[]`},
		{"DELETE", "/v1/clients/shop/acme", "", 200, `{"policy_version":9}`},
		{"DELETE", "/v1/clients/shop/acme", "", 404, "no such record"},
		{"POST", "/v1/clients", "{\"domain\":\"shop\",\"id\":\"a\"}\n{\"domain\":\"shop\"}\n", 400, `"line":2`},
		{"POST", "/v1/clients", "{\"domain\":\"shop\",\"id\":\"a\"}\n{\"domain\":\"shop\",\"id\":\"b\"}\n", 200, `{"policy_version":10}`},
		{"GET", "/v1/clients/shop?limit=1", "", 200, `"next_cursor":"c2hvcC9h"`},
		{"GET", "/v1/clients/shop?limit=1&cursor=c2hvcC9h", "", 200, `"id":"b"`},
		{"POST", "/v1/check", check, 200, `"reason":"ok"`},
		{"PUT", "/v1/lists/shop/bad", `{"attribute":"client_ip","action":"block","entries":[{"value":"192.0.2.0/24"}]}`, 200, `{"policy_version":11}`},
		{"POST", "/v1/check", check, 200, `"reason":"blocked"`},
		{"POST", "/v1/lists/shop/bad/entries", `{"add":[{"value":"192.0.2.7","except":true}]}`, 200, `{"policy_version":12}`},
		{"POST", "/v1/check", check, 200, `"reason":"ok"`},
		{"POST", "/v1/lists/shop/none/entries", `{"remove":["192.0.2.7"]}`, 404, "no list"},
		{"POST", "/v1/lists/shop/bad/entries", `{"add":[{"value":"192.0.2.8","for":"1h"}]}`, 400, "unknown field"},
		{"POST", "/v1/lists/shop/bad/entries", `{}`, 400, "nothing changes"},
		{"GET", "/v1/lists/shop/bad", "", 200, `"version":12`},
		{"GET", "/v1/lists/shop", "", 200, `"name":"bad"`},
		{"DELETE", "/v1/lists/shop/bad", "", 200, `{"policy_version":13}`},
		{"PUT", "/v1/clients/shop/acme", `null`, 400, "send a JSON object"},
		{"GET", "/v1/clients/shop?cursor=zz", "", 400, "not a cursor"},
		{"GET", "/v1/clients/shop?access=blok", "", 400, "none, allow, block"},
		{"GET", "/v1/lists/shop?tier=gold", "", 400, "no tier"},
		{"POST", "/v1/clients", strings.Repeat(`{"domain":"shop","id":"a"}`+"\n", 2), 400, "on line 1 already"},
		{"POST", "/v1/clients", "\n" + `{"domain":"shop","id":"a","limits":{"no":{"pace":{"rate":"1/s"}}}}`, 400, `"line":2`},

		// A field given twice is refused on every way in, and other spellings are understood.
		{"PUT", "/v1/clients/shop/m", `{"access":"block","access":"none"}`, 400, "given twice"},
		{"PUT", "/v1/lists/shop/l", `{"attribute":"user","entries":[],"entries":[]}`, 400, "given twice"},
		{"POST", "/v1/lists/shop/l/entries", `{"add":[],"Add":[]}`, 400, "given twice"},
		{"POST", "/v1/policies", `{"dry_run":true,"dry_run":false}`, 400, "given twice"},
		{"POST", "/v1/policies", `{"dry_run":1}`, 400, "write true or false"},
		{"POST", "/v1/policies", `{"documents":[{}]}`, 400, "is empty"},
		{"POST", "/v1/clients", "\ufeff" + `[{"domain":"shop","id":"m","access":"BLOCK"}]`, 200, ""},
		{"GET", "/v1/clients/shop/m", "", 200, `"access":"block"`},
		{"POST", "/v1/clients", strings.Repeat("x\n", 2_000_000), 400, "at least 1000 lines"},
		{"PUT", "/v1/lists/shop/l", `{"attribute":"user","entries":[{"value":"a","until":"2200-01-01 00:00:00Z"},{"value":"a"}]}`, 200, ""},
		{"GET", "/v1/lists/shop/l", "", 200, `"entries":[{"value":"a"}]`},
		{"PUT", "/v1/lists/shop/l", `{"attribute":"user","entries":[{"value":"a"},{"value":"a","except":true}]}`, 400, "exception"},
		{"POST", "/v1/lists/shop/l/entries", `{"add":[{"value":"b","until":"2200-01-01 00:00:00Z"}]}`, 200, ""},

		// A block ends only if the body says so.
		{"PUT", "/v1/clients/kept/m", `{"access":"block","access_until":"2200-01-01T00:00:00Z"}`, 200, ""},
		{"PUT", "/v1/clients/kept/m", `{"tier":"gold"}`, 200, ""},
		{"GET", "/v1/clients/kept/m", "", 200, `"access":"block","access_until":"2200-01-01T00:00:00Z"`},
		{"PUT", "/v1/clients/kept/m", `{"Access":"none"}`, 200, ""},
		{"GET", "/v1/clients/kept?access=block", "", 200, `"clients":[]`},
		{"PUT", "/v1/lists/kept/l", `{"attribute":"user","action":"block","entries":[]}`, 200, ""},
		{"PUT", "/v1/lists/kept/l", `{"attribute":"user","entries":[{"value":"a"}]}`, 200, ""},
		{"GET", "/v1/lists/kept/l", "", 200, `"action":"block"`},
		{"PUT", "/v1/lists/kept/l", `{"attribute":"user","action":"none","entries":[]}`, 200, ""},
		{"GET", "/v1/lists/kept/l", "", 200, `"action":"none"`},
		{"PUT", "/v1/clients/kept/m", `{"access":"block"}`, 200, ""},
		{"POST", "/v1/clients", `{"domain":"kept","id":"m","tier":"silver"}` + "\n" + `{"domain":"kept","id":"n"}`, 200, ""},
		{"GET", "/v1/clients/kept?access=block", "", 200, `"id":"m"`},
		{"POST", "/v1/clients", `{"domain":"kept","id":"m","access":"none"}`, 200, ""},
		{"GET", "/v1/clients/kept?access=block", "", 200, `"clients":[]`},

		// Expired records, access and entries are absent.
		{"PUT", "/v1/clients/past/gone", `{"expires":"2020-01-01T00:00:00Z"}`, 200, ""},
		{"GET", "/v1/clients/past/gone", "", 404, "no client"},
		{"GET", "/v1/clients/past", "", 200, `"clients":[]`},
		{"PUT", "/v1/clients/past/freed", `{"access":"block","access_until":"2020-01-01T00:00:00Z"}`, 200, ""},
		{"GET", "/v1/clients/past?access=block", "", 200, `"clients":[]`},
		{"PUT", "/v1/lists/past/bad", `{"attribute":"user","entries":[{"value":"a","until":"2020-01-01T00:00:00Z"}]}`, 200, ""},
		{"GET", "/v1/lists/past/bad", "", 200, `"entries":[]`},
	} {
		got := d.Do(t, tt.method, tt.path, tt.body)
		if got.StatusCode != tt.status || !strings.Contains(got.Text, tt.want) {
			t.Errorf("%s %s %s: status %d, %s; want %d with %q", tt.method, tt.path, tt.body, got.StatusCode, got.Text, tt.status, tt.want)
		}
	}
}

func TestEntriesAreNotLostUnasked(t *testing.T) { bubble.Run(t, testEntriesAreNotLostUnasked) }

func testEntriesAreNotLostUnasked(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	const path = "/v1/lists/shop/l"
	d.Do(t, "PUT", path, `{"attribute":"user","entries":[{"value":"a"}]}`)
	for _, body := range []string{"", "{}", `{"attribute":"user","action":"block"}`, `{"attribute":"user","entries":null}`} {
		if got := d.Do(t, "PUT", path, body); got.StatusCode != 400 {
			t.Errorf("PUT %s: status %d, want 400", body, got.StatusCode)
		}
	}
	list := &weirv1.RecordChange_List{List: []byte(`{"domain":"shop","name":"l","attribute":"user"}`)}
	_, err := d.Admin.ChangeRecords(t.Context(), &weirv1.ChangeRecordsRequest{Changes: []*weirv1.RecordChange{{What: list}}})
	if !strings.Contains(fmt.Sprint(err), `"entries": []`) {
		t.Errorf("gRPC: %v, want a refusal with its remedy", err)
	}
	if got := d.Do(t, "GET", path, "").Text; !strings.Contains(got, `"value":"a"`) {
		t.Errorf("the list is %s", got)
	}
	for _, body := range []string{`{"attribute":"user","entries":[]}`, `{"attribute":"user","action":"block"}`} {
		if got := d.Do(t, "PUT", path, body); got.StatusCode != 200 {
			t.Errorf("PUT %s: status %d, %s", body, got.StatusCode, got.Text)
		}
	}
}

// A client that does not ask for parts never takes a part for the whole list.
func TestListsInParts(t *testing.T) { bubble.Run(t, testListsInParts) }

func testListsInParts(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	const entries = 400 // each takes 12 KB in an answer
	var all []string
	for i := range entries {
		all = append(all, fmt.Sprintf(`{"value":"%d/%s"}`, i, strings.Repeat("<", 2000)))
	}
	d.Do(t, "PUT", "/v1/lists/shop/l", `{"attribute":"user","entries":[`+strings.Join(all, ",")+"]}")
	for inParts, want := range map[bool]int{false: 1, true: 2} {
		in, pages, got := &weirv1.GetRecordsRequest{Domain: "shop", Name: "l", InParts: inParts}, 0, 0
		for pages == 0 || in.Cursor != "" {
			r, err := weirv1.NewAdminClient(d.Conn).GetLists(t.Context(), in)
			if err != nil {
				t.Fatal(err)
			}
			in.Cursor, pages, got = r.GetNext(), pages+1, got+strings.Count(string(r.GetRecords()[0]), `"value"`)
		}
		if pages != want || got != entries {
			t.Errorf("in_parts %v: got %d entries in %d pages, want %d in %d", inParts, got, pages, entries, want)
		}
	}
}
