package policycmd

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/policy/cases"
	"github.com/weir-io/weir/internal/policy/files"
)

type testCmd struct {
	Policies []string `short:"f" name:"file" placeholder:"FILE" help:"Policy documents, or folders of them."`
	input.Records
	input.Geo
	Tests []string `arg:"" placeholder:"TESTS" help:"Test files, or - for standard input."`
}

// Help is shown by --help.
func (testCmd) Help() string {
	return `Tests that the expected policies apply to sample requests. Needs no node. A test file is a list of rows in YAML:

  - {domain: shop, attributes: {client: acme, path: /v1/orders}, want: {pace: gold, cap: none}}
  - {domain: shop, client: {tier: gold}, at: "2027-03-01T23:00:00+01:00", want: {pace: night}, reason: ok}

want gives, for each group, the policy that should apply, or none; groups of domain "*" are written as "*/GROUP".
client is the record of the client that asks, and geo is its location, such as {country: DE}. reason is ok, exempt, no_policy or blocked.

Exits 0 when all rows pass, 3 when a result differs.

Example:

  weir policy test -f policies/ tests.yaml`
}

// A difference is what a row wants and does not get.
type difference struct {
	File    string   `json:"file"`
	Row     int      `json:"row"`
	Differs []string `json:"differs"`
}

// Run compares.
func (c *testCmd) Run(s *console.Streams) error {
	if len(c.Policies) == 0 {
		return console.Usage("give policies with -f")
	}
	texts, err := input.Documents(s, c.Policies)
	if err != nil {
		return err
	}
	docs, snapshot, err := compiled(texts)
	if err != nil {
		return err
	}
	table, err := c.Table(s)
	if err != nil {
		return err
	}
	geography, err := c.Geography()
	if err != nil {
		return err
	}
	given := map[string]map[string]bool{} // by domain, the attributes that some row gives
	now := clock.NewSystem().Now()
	rows, found := 0, []difference{}
	for _, path := range c.Tests {
		text, err := files.ReadOne(path, s.In)
		if err != nil {
			return err
		}
		all, err := cases.Parse(input.Name(path), text)
		if err != nil {
			return err
		}
		rows += len(all)
		for i := range all {
			noteGiven(given, &all[i])
			all[i].Geography = geography
			differs, err := all[i].Run(snapshot, table, now)
			if err != nil {
				return fmt.Errorf("%s: row %d: %w", path, all[i].Row, err)
			}
			if len(differs) > 0 {
				found = append(found, difference{path, all[i].Row, differs})
			}
		}
	}
	for _, domain := range slices.Sorted(maps.Keys(given)) {
		c.WarnOfGeo(s, docs, table, domain, func(name string) bool { return given[domain][name] })
	}
	if s.JSON {
		if err := s.PrintJSON(map[string]any{"rows": rows, "different": found}); err != nil {
			return err
		}
	} else {
		for _, d := range found {
			for _, text := range d.Differs {
				s.Printf("%s: row %d: %s\n", d.File, d.Row, text)
			}
		}
		s.Printf("%d of %d rows as wanted\n", rows-len(found), rows)
	}
	if len(found) > 0 {
		return &console.Exit{Code: console.ExitDenied}
	}
	return nil
}

// noteGiven adds the attributes that a row gives to those of its domain.
func noteGiven(given map[string]map[string]bool, row *cases.Case) {
	if given[row.Domain] == nil {
		given[row.Domain] = map[string]bool{}
	}
	for name := range row.Attributes {
		given[row.Domain][name] = true
	}
	for name := range row.Geo {
		given[row.Domain]["geo."+name] = true
	}
}
