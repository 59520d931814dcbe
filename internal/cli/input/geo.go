package input

import (
	"log/slog"
	"slices"

	"github.com/weir-io/weir/internal/attribute/geo"
	"github.com/weir-io/weir/internal/attribute/needs"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
)

// Geo is the flag that names geographic databases, for commands that need no node.
type Geo struct {
	GeoDB []string `name:"geo-db" env:"WEIR_GEO_DB" placeholder:"FILE,…" help:"Databases (.mmdb) that say where clients are (${env})."`
}

// Geography reads the databases. It returns nil if there are none.
func (g *Geo) Geography() (policy.Geography, error) {
	if len(g.GeoDB) == 0 {
		return nil, nil
	}
	db, err := geo.Open(g.GeoDB, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	return db, db.Close() // lookups go on to work, and one run sees one version of the files
}

// WarnOfGeo warns of each geographic attribute that the documents or lists of a domain name and nothing
// gives a value. given reports whether the requests bring an attribute themselves.
func (g *Geo) WarnOfGeo(
	s *console.Streams, docs []*document.Document, table *records.Table, domain string, given func(attribute string) bool,
) {
	if len(g.GeoDB) > 0 {
		return
	}
	places := []string{reserved.Country, reserved.Continent, reserved.ASN}
	users := map[string]string{} // by attribute
	for _, seen := range []string{document.Global, domain} {
		for l := range table.Lists(seen) {
			users[l.Attribute] = "list " + l.Name
		}
	}
	for _, d := range docs {
		for _, p := range slices.Backward(d.Policies) {
			if p.Mode != document.Off && (d.Domain == domain || d.Domain == document.Global) {
				for _, name := range places {
					if needs.Names(&p, name) {
						users[name] = "policy " + p.Name
					}
				}
			}
		}
	}
	for _, name := range places {
		if user := users[name]; user != "" && !given(name) {
			s.Warn("%s has no value, but %s names it: give a database with --geo-db", name, user)
		}
	}
}
