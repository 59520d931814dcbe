package cli

import (
	"bytes"
	"net"
	"strings"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
)

// germany returns a database that places 192.0.2.0/24 in DE.
func germany(t *testing.T) string {
	t.Helper()
	w, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: "test", IncludeReservedNetworks: true})
	if err != nil {
		t.Fatal(err)
	}
	network := &net.IPNet{IP: net.IP{192, 0, 2, 0}, Mask: net.CIDRMask(24, 32)}
	if err := w.Insert(network, mmdbtype.Map{"country_code": mmdbtype.String("DE")}); err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if _, err := w.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	return file(t, "geo.mmdb", b.String())
}

func TestGeographyWithoutANode(t *testing.T) {
	t.Parallel()
	const warning = "geo.country has no value"
	db := germany(t)
	doc := file(t, "geo.yaml", "domain: site\npolicies:\n"+
		"  - {name: a, key: [geo.country], limits: [{algorithm: sliding_log, rate: 1/1m}]}\n")
	plain := file(t, "plain.yaml", "domain: site\npolicies: []\n")
	line := ` - - [01/Mar/2027:10:00:00 +0000] "GET / HTTP/1.1" 200 1` + "\n"
	log := file(t, "access.log", "192.0.2.1"+line+"192.0.2.2"+line+"198.51.100.1"+line)
	rows := file(t, "rows.yaml", "- {domain: site, attributes: {client_ip: 192.0.2.1}, want: {a: a}}")
	for _, tt := range []struct {
		args    []string
		want    []string // with the database
		without int      // the exit code
	}{
		{[]string{"simulate", "-f", doc, log, "-o", "json"}, []string{`"denied": 1`, "geo.country=DE", `"requests": 1`}, exitOK},
		{[]string{"simulate", "-f", plain, "--against", doc, log}, []string{"1 request now allowed", "geo.country=DE"}, exitOK},
		{[]string{"policy", "test", "-f", doc, rows}, []string{"1 of 1 rows"}, exitDenied},
		{[]string{"policy", "explain", "site", "client_ip=192.0.2.1", "--offline", "-f", doc}, []string{"wins"}, exitOK},
	} {
		weir(t, tt.args...).want(t, tt.without, warning)
		if got := weir(t, append(tt.args, "--geo-db", db)...).want(t, exitOK, tt.want...); strings.Contains(got.err, warning) {
			t.Errorf("%v warns although it has a database", tt.args)
		}
		weir(t, append(tt.args, "--geo-db", log)...).want(t, exitError, "is not a database")
	}
	placed := file(t, "placed.yaml", "- {domain: site, attributes: {client_ip: 192.0.2.1}, geo: {country: FR}, want: {a: a}}")
	if got := weir(t, "policy", "test", "-f", doc, placed).want(t, exitOK); strings.Contains(got.err, warning) {
		t.Error("a warning although the row has a place")
	}
}
