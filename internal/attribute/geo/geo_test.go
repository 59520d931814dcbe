package geo_test

import (
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"

	"github.com/weir-io/weir/internal/attribute/geo"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// write makes a database of networks.
func write(t testing.TB, path string, networks map[string]mmdbtype.Map) {
	t.Helper()
	w, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: "test", IncludeReservedNetworks: true})
	if err != nil {
		t.Fatal(err)
	}
	for text, v := range networks {
		_, network, err := net.ParseCIDR(text)
		if err != nil {
			t.Fatal(err)
		}
		if err := w.Insert(network, v); err != nil {
			t.Fatal(err)
		}
	}
	f, err := os.Create(path + ".new")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.WriteTo(f); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

func country(code, continent string) mmdbtype.Map {
	return mmdbtype.Map{"country": mmdbtype.Map{"iso_code": mmdbtype.String(code)}, "continent": mmdbtype.Map{"code": mmdbtype.String(continent)}}
}

func TestDatabase(t *testing.T) {
	dir := t.TempDir()
	countries, systems := filepath.Join(dir, "country.mmdb"), filepath.Join(dir, "asn.mmdb")
	write(t, countries, map[string]mmdbtype.Map{"192.0.2.0/24": country("DE", "EU"), "2001:db8::/32": country("FR", "EU")})
	write(t, systems, map[string]mmdbtype.Map{"192.0.0.0/16": {"autonomous_system_number": mmdbtype.Uint32(64500)}})
	d, err := geo.Open([]string{countries, systems}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.Close() }()
	find := func(ip string) policy.Place {
		var p policy.Place
		d.Find(netip.MustParseAddr(ip), &p)
		return p
	}
	for ip, want := range map[string]policy.Place{
		"192.0.2.7": {Country: "DE", Continent: "EU", ASN: "64500"}, "192.0.3.7": {ASN: "64500"}, "2001:db8::7": {Country: "FR", Continent: "EU"}, "::1": {},
	} {
		if got := find(ip); got != want {
			t.Errorf("%s is in %+v, want %+v", ip, got, want)
		}
	}
	ip := netip.MustParseAddr("192.0.2.7")
	var p policy.Place
	if n := testing.AllocsPerRun(100, func() { p = policy.Place{}; d.Find(ip, &p) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
	write(t, countries, map[string]mmdbtype.Map{"192.0.2.0/24": country("AT", "EU")})
	d.Refresh()
	if got := find("192.0.2.7").Country; got != "AT" {
		t.Errorf("after the file was replaced: %s", got)
	}
	if err := os.WriteFile(countries, []byte("nonsense"), 0o600); err != nil {
		t.Fatal(err)
	}
	d.Refresh()
	if got := find("192.0.2.7").Country; got != "AT" {
		t.Errorf("after the file was broken: %s", got)
	}
	if _, err := geo.Open([]string{countries}, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "is not a database in MaxMind's format") {
		t.Errorf("%v", err)
	}
}

// Policies can match a client's location, and a client cannot set that attribute itself.
func TestPolicies(t *testing.T) {
	path := filepath.Join(t.TempDir(), "country.mmdb")
	write(t, path, map[string]mmdbtype.Map{"192.0.2.0/24": country("DE", "EU")})
	d, err := geo.Open([]string{path}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.Close() }()
	doc, err := document.Parse("x.yaml", []byte("domain: shop\npolicies:\n  - {name: near, match: {geo.country: [DE, FR]}, key: [geo.asn, client_ip], limits: unlimited}\n"+
		"  - {name: country, match: {geo.country: DE}, key: [geo.country], limits: [{algorithm: token_bucket, rate: 1/s}]}\n"))
	if err != nil {
		t.Fatal(err)
	}
	s, _, err := policy.Compile(nil, []*document.Document{doc}, 1, policy.Secret{})
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		ip      string
		geo     policy.Geography
		winners int
	}{{"192.0.2.7", d, 1}, {"198.51.100.7", d, 0}, {"198.51.100.7", nil, 1}} { // without a database, the request says where it is
		var c policy.Choice
		s.Choose(policy.Facts{Geography: tt.geo}, "shop", []policy.Attribute{{Key: "client_ip", Value: tt.ip}, {Key: "geo.country", Value: "DE"}}, &c)
		if len(c.Winners) != tt.winners || c.Exempt {
			t.Errorf("%s: %+v, want %d winners", tt.ip, c.Winners, tt.winners)
		}
	}
}
