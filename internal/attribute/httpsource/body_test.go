package httpsource_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/attribute/httpsource"
)

const (
	formType = "application/x-www-form-urlencoded"
	jsonType = "application/json"

	multipartType = "multipart/form-data; boundary=b0"
)

// field returns a part of a multipart form, as it follows its boundary.
func field(name, value string) string {
	return "\r\nContent-Disposition: form-data; name=\"" + name + "\"\r\n\r\n" + value
}

func multipart(fields ...string) string {
	return "--b0" + strings.Join(fields, "\r\n--b0") + "\r\n--b0--\r\n"
}

var inBody = []httpsource.Source{{Name: "a", Form: "user_id"}, {Name: "a", JSON: "/user/id"}, {Name: "a", JSON: "/a~1b/1"}}

// parseBody returns the value of the one source that has any, "none", or the status of the refusal.
func parseBody(query, body string, header http.Header) string {
	values, bad := httpsource.ParseBody(&http.Request{URL: &url.URL{RawQuery: query}, Header: header}, []byte(body), inBody)
	if bad != nil {
		return fmt.Sprint(bad.Status)
	}
	for _, value := range values {
		return "=" + value
	}
	return "none"
}

func TestParseBody(t *testing.T) {
	for _, c := range []struct{ kind, query, body, want string }{
		{formType, "next=/a", "password=a;b&user_id=ann+b%40c", "=ann b@c"},
		{formType + "; charset=UTF-8", "", "user%5Fid=ann&user_idle=1", "=ann"},
		{formType, "", "user_id=", "="},
		{formType, "", "other=1", "none"},
		{"", "", "", "none"},
		{formType, "", "user_id=ann&user_id=ann", "400"},
		{formType, "", "user_id=x&USER_ID=ann", "400"},
		{formType, "", "User_id=ann", "400"},
		{formType, "", "user.id=ann", "400"},
		{formType, "", "+user_id=ann", "400"},
		{formType, "", "user_id[0]=ann", "400"},
		{formType, "", "user_id%00x=ann", "400"},
		{formType, "", "u%C5%BFer_%C4%B1d=ann", "400"},
		{formType, "", "%u0075ser_id=ann", "400"},
		{formType, "", "a=1;user_id=ann", "400"},
		{formType, "", "user_id=ann%", "400"},
		{formType, "", "user_id=ann%00x", "400"},
		{formType, "", "user_id=ann%ff", "400"},
		{formType, "", "user_id=ann" + strings.Repeat("+", 2045), "=ann" + strings.Repeat(" ", 2045)},
		{formType, "", "user_id=ann" + strings.Repeat("+", 2046), "400"}, // its hash could not be trimmed
		{formType, "", ` {"user":{"id":"ann"},"x":"&user_id=x&"}`, "400"},
		{formType, "user_id=ann", "user_id=x", "400"},
		{formType, "userId=ann", "", "400"},
		{formType + "; charset=utf-16", "", "user_id=ann", "415"},
		{formType + `; x="charset=ibm037"; charset=utf-8`, "", "user_id=ann", "415"},
		{"multipart/form-data; boundary=a", "", "--a", "415"},
		{formType, "", "user_id=ann%1F", "400"},
		{formType, "", "user_id=ann%EF%BB%BF", "400"},
		{formType, "", "user_id=ann%0A", "=ann\n"},
		{formType, "user_id=%61nn", "user_id=ann", "=ann"},
		{formType, "user_id=ann&user_id=bob", "user_id=ann", "400"},
		{formType, "user_id[$ne]=ann", "user_id=ann", "400"},
		{formType, "user_id=", "other=1", "400"},
		{formType, "%u0075ser_id=bob", "user_id=ann", "400"},
		{formType + "; charset=utf8", "", "user_id=ann", "=ann"},
		{formType + "; charset=ISO-8859-1", "", "user_id=ann&password=%FC", "=ann"},
		{formType + "; charset=ISO-8859-1", "", "user_id=j%C3%BCrgen", "415"},

		{multipartType, "", multipart(field("password", "a&b=c\r\n"), field("user_id", "ann b")), "=ann b"},
		{multipartType, "", multipart(field("other", "1")), "none"},
		{multipartType, "", multipart(field("user_id", "x"), field("user_id", "ann")), "400"},
		{multipartType, "", multipart(field("user_id[]", "ann")), "400"},
		{multipartType, "", multipart(field("user%5Fid", "ann")), "415"},
		{multipartType, "", multipart(field(`user_id"; filename="a`, "ann")), "415"},
		{multipartType, "", multipart(field("_charset_", "ibm037"), field("user_id", "ann")), "415"},
		{multipartType, "", multipart(field("a", "&user_id=ann&"), field("user_id", "x")), "415"},
		{multipartType, "", multipart(field("a", "\n--b0"+field("user_id", "ann"))), "415"},
		{multipartType, "", multipart("\r\nContent-Transfer-Encoding: base64" + field("user_id", "YW5u")), "415"},
		{multipartType, "", multipart(field("user_id", "x")) + multipart(field("user_id", "ann")), "415"},
		{multipartType, "", "preamble\r\n" + multipart(field("user_id", "ann")), "415"},
		{multipartType + "; boundary=other", "", multipart(field("user_id", "ann")), "415"},
		{"text/plain", "", "user_id=ann", "415"},
		{"", "", "user_id=ann", "415"},

		{jsonType, "", `{"id":1,"x":{"id":1,"id":2},"user":{"id":"\u0061nn"}}`, "=ann"},
		{"application/vnd.api+json", "", ` {"user": {"id": 42 }} `, "=42"},
		{jsonType, "", `{"a/b":["x","ann"]}`, "=ann"},
		{jsonType, "", `{"user":{"id":"ann"},"password":"k7%uQ=2z"}`, "=ann"},
		{jsonType, "", `{"user":{"id":"x"},"y":"&%u0075ser_id=ann&"}`, "400"},
		{jsonType, "", `{"user":{"id":null}}`, "none"},
		{jsonType, "", `{"a/b":["x"]}`, "none"},
		{jsonType, "", `{"user":{"id":"x","\u0069d":"ann"}}`, "400"},
		{jsonType, "", `{"user":null,"user":{"id":"ann"}}`, "400"},
		{jsonType, "", `{"uſer":{"id":"ann"}}`, "400"},
		{jsonType, "", `{"user":{"ID":"ann"}}`, "400"},
		{jsonType, "", `{"user":{"id":["ann"]}}`, "400"},
		{jsonType, "", `{"user":{"id":42.0}}`, "400"},
		{jsonType, "", `{"user":{"id":"ann` + strings.Repeat(" ", 2046) + `"}}`, "400"},
		{jsonType, "", `[{"user":{"id":"ann"}}]`, "400"},
		{jsonType, "", `{}{"user":{"id":"ann"}}`, "400"},
		{jsonType, "", "\ufeff{}", "400"},
		{jsonType, "", `{"user":{"id":"x"},"y":"&user_id=ann&"}`, "400"},
		{jsonType, "user[id]=ann", `{"user":{"id":"x"}}`, "400"},
		{jsonType, "", strings.Repeat("[", 60_000), "400"},
	} {
		if got := parseBody(c.query, c.body, http.Header{"Content-Type": {c.kind}}); got != c.want {
			t.Errorf("%s ?%s %.60q: got %s, want %s", c.kind, c.query, c.body, got, c.want)
		}
	}
	for want, header := range map[string]http.Header{
		"415": {"Content-Type": {formType}, "Content-Encoding": {"identity", "gzip"}},
		"400": {"Content-Type": {formType, jsonType}},
	} {
		if got := parseBody("", "user_id=ann", header); got != want {
			t.Errorf("%v: got %s, want %s", header, got, want)
		}
	}
}

// Many services accept a form and JSON alike. A source for another attribute must not open a way around the limit.
func TestFieldInTheOtherTypeOfBody(t *testing.T) {
	sources := []httpsource.Source{
		{Name: "account", Form: "account"}, {Name: "phone", JSON: "/to/phone"},
		{Name: "user", Form: "user"}, {Name: "user", JSON: "/user/email"}, {Name: "code", Form: "otp[code]"},
	}
	for _, c := range []struct {
		kind, body string
		refused    bool
	}{
		{jsonType, `{"account":"ann"}`, true},
		{jsonType, `{"Account":"ann","to":{"phone":"1"}}`, true},
		{jsonType, `{"to":{"phone":"1","account":"ann"}}`, false},
		{jsonType, `{"user":{"email":"ann"},"account":null}`, false},
		{jsonType, `{"otp":{"code":"1"}}`, true},
		{formType, "to[phone]=1", true},
		{formType, "user[email]=ann", true},
		{formType, "account=ann&user=ann&phone=1", false},
	} {
		r := &http.Request{URL: &url.URL{}, Header: http.Header{"Content-Type": {c.kind}}}
		if _, bad := httpsource.ParseBody(r, []byte(c.body), sources); (bad != nil) != c.refused {
			t.Errorf("%s: got %v, want refused = %v", c.body, bad, c.refused)
		}
	}
}

func TestParsedSourcesThatCannotWork(t *testing.T) {
	for want, sources := range map[string][]httpsource.Source{
		"two sources":        {{Name: "user", Claim: "sub"}, {Name: "user", Header: "X-User"}},
		"another name":       {{Name: "client_ip", Claim: "ip"}},
		"not a JSON pointer": {{Name: "a", JSON: "user.id"}},
		"without escapes":    {{Name: "a", Form: "a%20b"}},
		"only one":           {{Name: "a", Form: "a", JSON: "/a"}},
	} {
		if _, err := httpsource.Check(sources); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", sources, err, want)
		}
	}
}

// A body that passes has the value that a service in Go reads in it.
func FuzzParseBody(f *testing.F) {
	f.Add(`{"user":{"id":"ann"}}`)
	f.Add("a=1&user_id=ann")
	f.Add(multipart(field("a", "1"), field("user_id", "ann")))
	f.Fuzz(func(t *testing.T, body string) {
		r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body))
		r.Header.Set("Content-Type", multipartType)
		inParts, served := parseBody("", body, r.Header), r.PostFormValue("user_id")
		if inParts != "400" && inParts != "415" && served != "" && inParts != "="+served {
			t.Errorf("%q as a multipart form: got %s, and the service reads %q", body, inParts, served)
		}
		form, _ := url.ParseQuery(body)
		got := parseBody("", body, http.Header{"Content-Type": {formType}})
		if got != "400" && form.Has("user_id") && got != "="+form.Get("user_id") {
			t.Errorf("%q as a form: got %s, and the service reads %q", body, got, form["user_id"])
		}
		var read struct {
			User struct{ ID *string }
			List any `json:"a/b"`
		}
		got = parseBody("", body, http.Header{"Content-Type": {jsonType}})
		if json.Unmarshal([]byte(body), &read) == nil && got != "400" && read.User.ID != nil && read.List == nil && got != "="+*read.User.ID {
			t.Errorf("%q as JSON: got %s, and the service reads %q", body, got, *read.User.ID)
		}
	})
}
