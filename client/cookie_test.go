package client_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/attribute/httpattr"
)

func TestFromCookie(t *testing.T) {
	for cookie, want := range map[string]string{ // a line feed begins another field
		`sid=jürgen`:                           `s=jürgen`,
		`sid={"u":"7"}`:                        `s={"u":"7"}`,
		`sid=a\b`:                              `s=a\b`,
		"sid=a\xff":                            "s=" + httpattr.Value("a\xff") + " weir.ends:s=a?",
		`x=1;sid = "a=b" ;SID=c`:               `s=a=b`,
		strings.Repeat("x=1;", 4000) + "sid=a": `s=a`,
		`sid=`:                                 ``,
		`sid=; sid=a`:                          `s=a`,
		"sid=a\nsid=b":                         `s=a`,
		"sid=a\xff; sid=b":                     `s=b`, // as the handler reads it
	} {
		var got []string
		for _, a := range client.FromCookie("s", "sid")(&http.Request{Header: http.Header{"Cookie": strings.Split(cookie, "\n")}}) {
			got = append(got, a.Key+"="+a.Value)
		}
		if want != "" {
			want += " weir.secret=s"
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%.60q: %q, want %q", cookie, got, want)
		}
	}
}
