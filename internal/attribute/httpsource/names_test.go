package httpsource_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
)

func TestAliasesOfAField(t *testing.T) {
	const hint = " is sent with other punctuation in its name"
	sources := []httpsource.Source{
		{Name: "key", Header: "x-api-key"}, {Name: "team", Header: "team_id"},
		{Name: "user", Header: "X-User"}, {Name: "user", Header: "X_User"}, {Name: "path", Header: "X-Path"},
	}
	for _, c := range []struct {
		fields []string
		want   string // after client_ip and path, or the cause of the refusal
	}{
		{[]string{"X_Api_Key", "1"}, "the field x-api-key" + hint},
		{[]string{"x.API-key", "1"}, "the field x-api-key" + hint},
		{[]string{"X~Api+Key", ""}, "the field x-api-key" + hint},
		{[]string{"X-Api-Key", "1", "X_Api_Key", "2"}, "the field x-api-key" + hint},
		{[]string{"X-Api-Key", "1", "X_Api_Key", "1", "X_Api_Key", "2"}, "the field x-api-key" + hint},
		{[]string{"Team-Id", "1"}, "the field team_id" + hint},
		{[]string{"X-User", "1", "X_User", "2"}, "the field X_User differs from another source of user"},
		{[]string{"X-Api-Key", "1", "X_Api_Key", "1"}, " key=1 weir.secret=key"},
		{[]string{"TEAM_ID", "1"}, " team=1"},
		{[]string{"X_User", "1"}, " user=1"}, // both names are sources
		{[]string{"XApiKey", "1", "X1Api1Key", "1", "X_Api_Keys", "1", "X_Api_Kex", "1", "X_Path", "/a"}, ""},
	} {
		attributes, ambiguous := read(sources, c.fields...)
		got := strings.TrimPrefix(strings.Join(attributes, " "), "client_ip=127.0.0.1 path=/own") + ambiguous
		if got != c.want {
			t.Errorf("%q: got %q, want %q", c.fields, got, c.want)
		}
	}
}

func TestAliasesOfAParameterOrCookie(t *testing.T) {
	sources := []httpsource.Source{{Name: "key", Query: "api_key"}, {Name: "key", Cookie: "api_key"}}
	for _, c := range []struct{ query, cookie, want string }{
		{query: "api.key=1", want: "1"}, // PHP
		{query: "api+key=1", want: "1"},
		{query: "api%5bkey=1", want: "1"},
		{query: "%20api_key=1", want: "1"},
		{query: "?api_key=1", want: "1"},
		{query: "api+key%00%zz=1", want: "1"},
		{cookie: "api.key=1", want: "1"},
		{cookie: "api key=1", want: "1"},
		{query: "[api_key]=1", want: "1"}, // Rack
		{query: "]api_key=1", want: "1"},
		{cookie: "\xa0 api_key\x85=1", want: "1"}, // Starlette
		{query: "api_key[]=1", want: "1"},         // a list in Express, PHP and Rack
		{query: "api.key%5B0%5D=1", want: "1"},
		{query: "[api_key][][]=1", want: "1"},
		{query: "[api_key]x=1", want: "1"}, // Express
		{query: "api_key[]x=1", want: "1"},
		{query: "api_key=1&api_key[]=2", want: "the parameter api_key is repeated"},
		{query: "api_keys[]=1&api_key2=2&api_key[0][a]=3&a[api_key]=4"},
		{query: "api_key=1&api.key=2", want: "the parameter api_key is repeated"},
		{cookie: "api_key=1; api[key=2", want: "the cookie api_key is repeated"},
		{query: "apikey=1&api-key=2&_api_key=3&api_key[a]=4", cookie: "_api_key=1; api-key=2"},
	} {
		r := httptest.NewRequest(http.MethodGet, "/?"+c.query, nil)
		r.Header.Set("Cookie", c.cookie)
		var key string
		ambiguous := httpsource.Parsed{}.Read(r, httpattr.Request{}, sources, nil, func(name, value string) {
			if name == "key" {
				key = value
			}
		})
		if got := key + string(ambiguous); got != c.want {
			t.Errorf("query %q, cookie %q: got %q, want %q", c.query, c.cookie, got, c.want)
		}
	}
}

func TestAParameterOrCookieWithItsOwnSourceIsNoAlias(t *testing.T) {
	sources := []httpsource.Source{
		{Name: "a", Query: "user.id"}, {Name: "b", Query: "user_id"},
		{Name: "c", Cookie: "s.id"}, {Name: "d", Cookie: "s_id"}, {Name: "e", Query: "s_id"},
	}
	for _, c := range []struct{ query, cookie, want string }{
		{query: "user.id=1&user_id=2", want: "a=1 b=2"},
		{query: "user_id=2", want: "b=2"},
		{cookie: "s.id=1; s_id=2", want: "c=1 d=2 weir.secret=c,d"},
		{query: "s.id=1", want: "e=1"}, // only a cookie of that name is a source
	} {
		r := httptest.NewRequest(http.MethodGet, "/?"+c.query, nil)
		r.Header.Set("Cookie", c.cookie)
		var attributes []string
		ambiguous := httpsource.Parsed{}.Read(r, httpattr.Request{}, sources, nil, func(name, value string) {
			if name != httpattr.NameClientIP {
				attributes = append(attributes, name+"="+value)
			}
		})
		if got := strings.Join(attributes, " ") + string(ambiguous); got != c.want {
			t.Errorf("query %q, cookie %q: got %q, want %q", c.query, c.cookie, got, c.want)
		}
	}
}
