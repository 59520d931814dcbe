//go:build slow

package compat

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/errtest"
)

// A ledgerExport has the rows of one export by what [rowName] calls them. A row of CSV has its cells by the number and the
// name of their column, such as "6 used", so that [lacks] accepts further columns only at the end.
type ledgerExport map[string]map[string]any

// ledgerExports returns a domain's ledger as a binary and the node's HTTP API export it, by day and by month.
func (p *server) ledgerExports(binary, domain string) (map[string]ledgerExport, error) {
	exports := map[string]ledgerExport{}
	for format, by := range map[string]string{"csv": "day", "json": "month"} {
		text, err := p.caller.output(p.t, binary, p.GRPC,
			"usage", "--domain", domain, "--period", "all", "--by", by, "--format", format)
		if err != nil {
			return nil, err
		}
		export := ledgerExport{}
		if _, err := export.add(format, text); err != nil {
			return nil, err
		}
		exports["weir usage in "+format] = export
	}
	for format, by := range map[string]string{"csv": "month", "json": "day"} {
		export, err := p.getLedger(domain, format, by)
		if err != nil {
			return nil, err
		}
		exports["/v1/ledger in "+format] = export
	}
	return exports, nil
}

// getLedger reads all pages of GET /v1/ledger.
func (p *server) getLedger(domain, format, by string) (ledgerExport, error) {
	export, query := ledgerExport{}, url.Values{"domain": {domain}, "by": {by}, "format": {format}}
	for {
		r, text, err := p.request(http.MethodGet, "/v1/ledger?"+query.Encode())
		if err != nil {
			return nil, err
		}
		if r.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("%s: %s", r.Status, text)
		}
		next, err := export.add(format, text)
		if err != nil || next == "" {
			return export, err
		}
		query.Set("cursor", next)
	}
}

// add adds the rows of one page, and returns the cursor of the next.
func (e ledgerExport) add(format, text string) (next string, err error) {
	if format == "csv" {
		return "", e.addCSV(text)
	}
	var page struct {
		Rows []map[string]any
		Next string `json:"next_cursor"`
	}
	err = json.Unmarshal([]byte(text), &page)
	for _, row := range page.Rows {
		e[rowName(row)] = row
	}
	return page.Next, err
}

func (e ledgerExport) addCSV(text string) error {
	lines, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil || len(lines) == 0 {
		return err
	}
	for _, cells := range lines[1:] {
		row, byName := map[string]any{}, map[string]any{}
		for i, name := range lines[0] {
			row[fmt.Sprint(i+1, " ", name)], byName[name] = cells[i], cells[i]
		}
		e[rowName(byName)] = row
	}
	return nil
}

// rowName returns the account and the policy of a bill's row, and the id and the period of any other.
func rowName(row map[string]any) string {
	if account, billed := row["account"]; billed {
		return fmt.Sprint(account, " ", row["policy"])
	}
	return fmt.Sprint(row["id"], " ", row["period"])
}

// continues returns an error unless the export has just the rows of a release's export, with all their values. After
// a crash or a restore the rows may have other marks, so those count only if exact is set.
func (e ledgerExport) continues(released ledgerExport, exact bool) error {
	if !exact {
		e, released = e.withoutMarks(), released.withoutMarks()
	}
	if len(e) != len(released) {
		return fmt.Errorf("it has %d rows, want %d: %v", len(e), len(released), e)
	}
	for id, want := range released {
		if err := lacks("row "+id, e[id], want); err != nil {
			return err
		}
	}
	return nil
}

// withoutMarks returns a copy without the marks and their losses, and without the last row of a CSV, which has only a mark.
func (e ledgerExport) withoutMarks() ledgerExport {
	rest := ledgerExport{}
	for id, row := range e {
		if strings.TrimSpace(id) != "" {
			rest[id] = maps.Clone(row)
			maps.DeleteFunc(rest[id], func(name string, _ any) bool {
				return strings.HasSuffix(name, "mark") || strings.HasSuffix(name, "marks") || strings.HasSuffix(name, "losses")
			})
		}
	}
	return rest
}

func TestLedgerExportsMayOnlyGrow(t *testing.T) {
	const (
		inCSV  = "period,used,id,mark\n2026-12,70,a1,\n"
		inJSON = `{"rows": [{"period": "2026-12", "used": 70, "id": "a1"}]}`
	)
	for _, tt := range []struct {
		what, format, released, later string
		// refusal is a part of the error, or empty if the later export is accepted.
		refusal string
	}{
		{"a column at the end", "csv", inCSV, "period,used,id,mark,price\n2026-12,70,a1,,3\n", ""},
		{"a column in the middle", "csv", inCSV, "period,price,used,id,mark\n2026-12,3,70,a1,\n", "is <nil>"},
		{"a renamed column", "csv", inCSV, "period,hits,id,mark\n2026-12,70,a1,\n", "used is <nil>"},
		{"another figure", "csv", inCSV, "period,used,id,mark\n2026-12,71,a1,\n", "used is 71"},
		{"a mark", "csv", inCSV, "period,used,id,mark\n2026-12,70,a1,lost\n", "mark is lost"},
		{"no row", "csv", inCSV, "period,used,id,mark\n", "it has 0 rows"},
		{"a second row", "csv", inCSV, inCSV + "2026-12,1,b2,\n", "it has 2 rows"},
		{"a new field", "json", inJSON, `{"rows": [{"period": "2026-12", "used": 70, "id": "a1", "price": 3}]}`, ""},
		{"a number as text", "json", inJSON, `{"rows": [{"period": "2026-12", "used": "70", "id": "a1"}]}`, "used is 70"},
		{"a missing field", "json", inJSON, `{"rows": [{"period": "2026-12", "id": "a1"}]}`, "used is <nil>"},
	} {
		read := func(text string) ledgerExport {
			export := ledgerExport{}
			_, err := export.add(tt.format, text)
			must(t, err)
			return export
		}
		if err := read(tt.later).continues(read(tt.released), true); !errtest.ContainsIf(tt.refusal != "", err, tt.refusal) {
			t.Errorf("%s in %s: got %v, want %q", tt.what, tt.format, err, tt.refusal)
		}
	}
}
