package geo_test

import (
	"log/slog"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"github.com/maxmind/mmdbwriter/mmdbtype"

	"github.com/weir-io/weir/internal/attribute/geo"
	"github.com/weir-io/weir/internal/policy"
)

func TestLayoutsOfRecords(t *testing.T) {
	type text = mmdbtype.String
	all := policy.Place{Country: "NO", Continent: "EU", ASN: "64496"}
	for _, tt := range []struct {
		record mmdbtype.Map
		want   policy.Place // zero if the file is refused
	}{
		{mmdbtype.Map{
			"country": text("Norway"), "country_code": text("NO"),
			"continent": text("Europe"), "continent_code": text("EU"), "asn": text("AS64496"),
		}, all},
		{mmdbtype.Map{"country": text("NO"), "continent": text("EU"), "asn": mmdbtype.Uint32(64496)}, all},
		{mmdbtype.Map{"country_code": text("no")}, policy.Place{Country: "NO"}},
		{mmdbtype.Map{"asn": text("64496"), "country": mmdbtype.Bool(true)}, policy.Place{ASN: "64496"}},
		{mmdbtype.Map{"traits": mmdbtype.Map{"autonomous_system_number": mmdbtype.Uint32(64496)}}, policy.Place{ASN: "64496"}},
		{mmdbtype.Map{"country": text("Norway")}, policy.Place{}},
		{mmdbtype.Map{"is_vpn": mmdbtype.Bool(true)}, policy.Place{}},
	} {
		path := filepath.Join(t.TempDir(), "places.mmdb")
		write(t, path, map[string]mmdbtype.Map{"10.0.0.0/8": {"note": text("private")}, "198.51.100.0/24": tt.record})
		d, err := geo.Open([]string{path}, slog.New(slog.DiscardHandler))
		if refused := err != nil && strings.Contains(err.Error(), "no country"); refused != (tt.want == policy.Place{}) {
			t.Errorf("%v: error %v, want %+v", tt.record, err, tt.want)
		}
		if err != nil {
			continue
		}
		var got policy.Place
		if d.Find(netip.MustParseAddr("198.51.100.9"), &got); got != tt.want {
			t.Errorf("%v: got %+v, want %+v", tt.record, got, tt.want)
		}
		_ = d.Close()
	}
}
