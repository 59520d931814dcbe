package recordcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/file/strictjson"
	"github.com/weir-io/weir/internal/policy/files"
	fieldpatch "github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type clientApplyCmd struct {
	nodes.EachRegion
	File       []string `short:"f" required:"" placeholder:"FILE" help:"Records, one JSON object per line, or a spreadsheet as CSV; - for standard input."`
	Domain     string   `placeholder:"DOMAIN" help:"Domain of the rows of a spreadsheet that name none."`
	SkipColumn []string `sep:"none" placeholder:"NAME" help:"Column of a spreadsheet to leave out; may be repeated."`
	Replace    string   `placeholder:"DOMAIN" help:"Remove the records of this domain that are not in the files."`
	Merge      bool     `help:"Change only the fields that the files have, and keep the others."`
	DryRun     bool     `help:"Print what would change, and change nothing."`
	AllowEmpty bool     `help:"Let --replace remove records even if a file is empty, or the files have no record of that domain."`
	Reason     string   `placeholder:"TEXT" help:"Reason to record in the history."`
}

// Help is shown by --help.
func (clientApplyCmd) Help() string {
	return `Checks the form of all records first, then writes them in changes of up to 1 MiB. If a node refuses a change, the earlier ones stay. With --replace, removals come last. Without --merge, each record replaces the client's whole record, and the command names the fields that this drops. Grants stay in any case. A dry run does not compare limits and grants with the policies.

A spreadsheet is always merged, and an empty cell changes nothing. Its columns are id, domain, name, account, tier, day, zone, expires, note and label.NAME. The column used, or used.ATTRIBUTE for a cost attribute, has what the client has used in its present period. That is imported without notices, unless weir has counted some use already.

Examples:

  weir clients apply -f customers.csv --domain shop-api
  weir clients apply -f customers.ndjson --merge --dry-run
  weir clients list shop-api -o json > clients.ndjson
  weir clients apply -f clients.ndjson --replace shop-api`
}

// givenRecords is what the files of the command have.
type givenRecords struct {
	changes []*weirv1.RecordChange
	names   map[records.Position]bool
	// rows are those of the spreadsheets.
	rows []sheetClient
	// empty has the files without a record, and foreign counts the records of other domains than --replace.
	empty   []string
	foreign int
}

// Run writes the records.
func (c *clientApplyCmd) Run(ctx context.Context, s *console.Streams) error {
	g := &givenRecords{names: map[records.Position]bool{}}
	for _, path := range c.File {
		if err := c.read(s, path, g); err != nil {
			return err
		}
	}
	withUse := slices.DeleteFunc(slices.Clone(g.rows), func(row sheetClient) bool { return !row.hasUse() })
	if len(withUse) > 0 && c.AllRegions {
		return console.Usage("the use so far would count once in each region: import it in one region, without --all-regions")
	}
	if c.Replace != "" {
		if err := c.addRemovals(ctx, s, g); err != nil {
			return err
		}
	}
	if err := c.write(ctx, s, g); err != nil || len(withUse) == 0 {
		return err
	}
	if !c.DryRun {
		return c.importUse(ctx, s, withUse)
	}
	known, err := c.recordsOf(ctx, withUse)
	if err == nil && !s.JSON {
		unmarked := len(withoutMarked(withUse, known))
		s.Printf("the use of %s would be imported, unless weir has counted some\n", console.Counted(unmarked, "client"))
	}
	return err
}

// read adds the records of one file.
func (c *clientApplyCmd) read(s *console.Streams, path string, g *givenRecords) error {
	text, err := files.ReadOne(path, s.In)
	if err != nil {
		return err
	}
	before := len(g.changes)
	add := func(change *weirv1.RecordChange, at records.Position) {
		if at.Domain != c.Replace {
			g.foreign++
		}
		g.names[at], g.changes = true, append(g.changes, change)
	}
	if isSpreadsheet(path, text) {
		rows, err := readSpreadsheet(text, cmp.Or(c.Domain, c.Replace), c.SkipColumn)
		if err != nil {
			return fmt.Errorf("%s:%w", input.Name(path), err)
		}
		for _, row := range rows {
			add(&weirv1.RecordChange{What: &weirv1.RecordChange_ClientFields{ClientFields: fieldpatch.Encode(row.fields)}}, row.at)
		}
		g.rows, text = append(g.rows, rows...), nil
	}
	for o, err := range strictjson.Objects(text) {
		var change *weirv1.RecordChange
		var at records.Position
		if err == nil {
			change, at, err = c.changeOf(o.Text)
		}
		if err != nil {
			return fmt.Errorf("%s:%d: %w", input.Name(path), o.Line, err)
		}
		if g.names[at] {
			s.Warn("%s:%d: client %q is given again: the later record counts", input.Name(path), o.Line, at.Name)
		}
		add(change, at)
	}
	if len(g.changes) == before {
		s.Warn("%s has no record", input.Name(path))
		g.empty = append(g.empty, input.Name(path))
	}
	return nil
}

// addRemovals adds the changes that --replace makes.
func (c *clientApplyCmd) addRemovals(ctx context.Context, s *console.Streams, g *givenRecords) error {
	stale, err := c.stale(ctx, g.names)
	if err != nil {
		return err
	}
	written, removed := len(g.changes), len(stale)
	for _, id := range slices.Sorted(maps.Keys(stale)) {
		name := &weirv1.RecordName{Domain: c.Replace, Name: id}
		g.changes = append(g.changes, &weirv1.RecordChange{What: &weirv1.RecordChange_RemoveClient{RemoveClient: name}})
	}
	if removed > 0 && len(g.empty) > 0 && !c.AllowEmpty {
		return fmt.Errorf("there is no record in %s: give --allow-empty to remove %s of domain %s",
			strings.Join(g.empty, ", "), console.Counted(removed, "client"), c.Replace)
	}
	if removed > 0 && g.foreign == written && !c.AllowEmpty {
		return fmt.Errorf("the files have no record of domain %s: give --allow-empty to remove its %s",
			c.Replace, console.Counted(removed, "client"))
	}
	if g.foreign > 0 {
		s.Warn("the files also have %s of other domains than %s", console.Counted(g.foreign, "record"), c.Replace)
	}
	return nil
}

// changeOf returns the change that one record of a file asks for.
func (c *clientApplyCmd) changeOf(text []byte) (*weirv1.RecordChange, records.Position, error) {
	if c.Merge {
		_, at, err := fieldpatch.Parse(text)
		return &weirv1.RecordChange{What: &weirv1.RecordChange_ClientFields{ClientFields: text}}, at, err
	}
	record, text, err := records.NormalClient(text)
	if err != nil {
		return nil, records.Position{}, err
	}
	return &weirv1.RecordChange{What: &weirv1.RecordChange_Client{Client: text}}, records.Position{Domain: record.Domain, Name: record.ID}, nil
}

// write makes the changes and says what they drop, or prints them in a dry run.
func (c *clientApplyCmd) write(ctx context.Context, s *console.Streams, g *givenRecords) error {
	differences, err := c.compare(ctx, g.changes, g.names)
	switch {
	case c.DryRun && err == nil:
		return printDifferences(s, differences)
	case (c.DryRun || c.Merge || len(g.rows) > 0) && err != nil:
		return err
	}
	if err := Write(ctx, s, &c.Flags, g.changes, c.Reason); err != nil {
		return err
	}
	if err != nil {
		s.Warn("the files may have dropped fields of records: %v", err)
	}
	if !c.Merge {
		warnOfDropped(s, differences)
	}
	return nil
}

// stale returns the ids of the records that --replace removes. The files may name a record by the hash of its id, or the
// other way round, and only a node can match those.
func (c *clientApplyCmd) stale(ctx context.Context, given map[records.Position]bool) (map[string]bool, error) {
	stale, unlisted, hashed := map[string]bool{}, maps.Clone(given), false
	byDigest := map[string]records.Position{}
	for at := range given {
		if at.Domain == c.Replace {
			byDigest[credential.Digest(at.Name)] = at
		}
	}
	err := eachRecord(ctx, &c.Flags, nodes.Service.GetClients, &weirv1.GetRecordsRequest{Domain: c.Replace}, func(raw []byte) error {
		record, err := records.ParseClient(raw)
		if err != nil {
			return err
		}
		at := cmp.Or(byDigest[credential.Digest(record.ID)], records.Position{Domain: c.Replace, Name: record.ID})
		delete(unlisted, at)
		if !given[at] {
			stale[at.Name], hashed = true, hashed || records.IsHash(at.Name)
		}
		return nil
	})
	for at := range unlisted {
		mayBeStale := at.Domain == c.Replace && len(stale) > 0 && (hashed || records.IsHash(at.Name))
		if err != nil || !mayBeStale {
			continue
		}
		r, failed := nodes.Call(ctx, &c.Flags, nodes.Service.GetClients, &weirv1.GetRecordsRequest{Domain: at.Domain, Name: at.Name})
		if failed == nil {
			var record struct{ ID string }
			err = json.Unmarshal(r.GetRecords()[0], &record)
			delete(stale, record.ID)
		} else if status.Code(failed) != codes.NotFound {
			err = failed
		}
	}
	return stale, err
}
