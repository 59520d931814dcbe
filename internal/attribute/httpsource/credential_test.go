package httpsource_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/attribute/httpsource"
)

func TestChecksNameTheirCredentials(t *testing.T) {
	for _, c := range []struct {
		sources []httpsource.Source
		want    string // after client_ip and path
	}{
		{[]httpsource.Source{{Name: "client", Header: "X-User"}}, " client=ann"},
		{[]httpsource.Source{{Name: "client", Header: "X-User", Bearer: true}}, " client=ann weir.secret=client"},
		{[]httpsource.Source{{Name: "client", Header: "X-Auth"}}, " client=k weir.secret=client"},
		{[]httpsource.Source{{Name: "api_key", Header: "X-Auth"}}, " api_key=k"},
		{[]httpsource.Source{{Name: "client", Cookie: "sid"}}, ""},
		{[]httpsource.Source{{Name: "client", Header: "X-User"}, {Name: "client", Query: "key"}}, " client=ann weir.secret=client"},
		{[]httpsource.Source{{Name: "weir.secret", Value: "user"}, {Name: "client", Header: "X-Auth"}}, " weir.secret=user,client client=k"},
	} {
		attributes, cause := read(c.sources, "X-User", "ann", "X-Auth", "k")
		if got := strings.TrimPrefix(strings.Join(attributes, " "), "client_ip=127.0.0.1 path=/own") + cause; got != c.want {
			t.Errorf("%+v: got %q, want %q", c.sources, got, c.want)
		}
	}
}

func TestNamingCredentialsTakesOneAttribute(t *testing.T) {
	var sources []httpsource.Source
	for i := range 28 {
		sources = append(sources, httpsource.Source{Name: fmt.Sprint("a", i), Header: "X-Auth"})
	}
	if _, err := httpsource.Check(sources[:27]); err != nil {
		t.Errorf("27 credentials: %v", err)
	}
	if _, err := httpsource.Check(sources); err == nil {
		t.Error("28 credentials pass, but a check has no room to name them")
	}
}
