package recordcmd

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/cli/sheet"
	"github.com/weir-io/weir/internal/file/filetext"
	fieldpatch "github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
)

// plainColumns are the columns of a spreadsheet besides label.NAME and used.ATTRIBUTE.
var plainColumns = []string{"domain", "id", "tier", "day", "zone", "expires", "note", "name", "account", "used"}

// A sheetClient is one row of a spreadsheet.
type sheetClient struct {
	at     records.Position
	fields fieldpatch.Patch
	// used has the use so far by its cost attribute, and the hits under "".
	used map[string]int64
}

// isSpreadsheet reports whether a file is to be read as CSV rather than as JSON.
func isSpreadsheet(path string, text []byte) bool {
	text = bytes.TrimSpace(filetext.Decode(text))
	if len(text) == 0 || text[0] == '{' || text[0] == '[' {
		return false
	}
	_, err := sheet.Read(text, "id")
	return !errors.Is(err, sheet.ErrNoHeader) || slices.Contains([]string{".csv", ".tsv"}, strings.ToLower(filepath.Ext(path)))
}

// readSpreadsheet returns the clients of a file. domain is that of the rows that name none, and skipped has the
// names of columns to leave out. Errors begin with their line.
func readSpreadsheet(text []byte, domain string, skipped []string) (clients []sheetClient, err error) {
	table, err := sheet.Read(text, "id")
	if errors.Is(err, sheet.ErrNoHeader) {
		return nil, errors.New("1: no column is named id: write a header such as id,name,tier,day above the customers")
	} else if err != nil {
		return nil, err
	}
	columns, err := columnsOf(table.Header.Cells, skipped)
	if err != nil {
		return nil, fmt.Errorf("%d: %w", table.Header.Line, err)
	}
	lines := map[records.Position]int{}
	for _, row := range table.Rows {
		c, err := clientOf(columns, row.Cells, domain, table.Separator)
		if err == nil && lines[c.at] != 0 {
			err = fmt.Errorf("line %d has the same id: keep one of the two rows", lines[c.at])
		}
		if err != nil {
			return nil, fmt.Errorf("%d: %w", row.Line, err)
		}
		lines[c.at], clients = row.Line, append(clients, c)
	}
	return clients, nil
}

// columnsOf returns the names of a header in lower case, except for those of labels and attributes. A skipped one is "".
func columnsOf(header, skipped []string) (columns []string, err error) {
	for _, name := range skipped {
		if !slices.ContainsFunc(header, func(written string) bool { return strings.EqualFold(strings.TrimSpace(name), written) }) {
			return nil, fmt.Errorf("there is no column %.80q: correct --skip-column", name)
		}
	}
	var unknown []string
	for _, written := range header {
		if slices.ContainsFunc(skipped, func(name string) bool { return strings.EqualFold(strings.TrimSpace(name), written) }) {
			written = ""
		}
		kind, name, hasName := strings.Cut(written, ".")
		column := strings.ToLower(kind)
		known := column == "" || slices.Contains(plainColumns, column)
		if hasName {
			known = (column == "label" || column == "used") && bounds.IsName(name)
			column += "." + name
		} else if column == "name" || column == "account" {
			column = "label." + column
		}
		switch {
		case !known:
			unknown = append(unknown, fmt.Sprintf("%.64q", written))
		case column != "" && slices.Contains(columns, column):
			return nil, fmt.Errorf("the column %.64q is there twice: keep one", written)
		}
		columns = append(columns, column)
	}
	if len(unknown) == 0 {
		return columns, nil
	}
	problem := "the column " + unknown[0] + " is unknown: give it to --skip-column, or name it"
	if len(unknown) > 1 {
		problem = "the columns " + strings.Join(unknown[:min(len(unknown), maxDropped)], ", ") + " are unknown: give each to --skip-column, or name each"
	}
	return nil, fmt.Errorf("%s label.NAME, used.ATTRIBUTE or one of %s", problem, strings.Join(plainColumns, ", "))
}

// clientOf reads the cells of one row. An empty cell leaves its field as it is.
func clientOf(columns, cells []string, domain string, separator rune) (c sheetClient, err error) {
	fields, labels, month := fieldpatch.Patch{}, map[string]any{}, map[string]any{}
	c.used = map[string]int64{}
	for i, cell := range cells {
		switch kind, name, _ := strings.Cut(columns[i], "."); {
		case cell == "", kind == "":
		case kind == "expires":
			fields[kind] = isoDate(cell)
		case kind == "label":
			labels[name], fields["labels"] = cell, labels
		case kind == "used":
			if separator == ',' && thousands.MatchString(cell) { // a country with decimal commas separates its cells otherwise
				cell = strings.ReplaceAll(cell, ",", "")
			}
			c.used[name], err = wholeNumber(cell, 0, bounds.MaxHits)
		case kind == "day":
			month["day"], err = wholeNumber(cell, 1, 31)
			fields["month"] = month
		case kind == "zone":
			month["zone"], fields["month"] = cell, month
		case kind == "id" && rewrittenNumber.MatchString(cell):
			err = fmt.Errorf("%q looks like a number that a spreadsheet has rewritten: format the column as text, and enter the ids "+
				"again, or write that client with weir clients set", cell)
		case kind == "id" && totalRow.MatchString(cell):
			err = fmt.Errorf("%q looks like a row of totals: remove it, or write that client with weir clients set", cell)
		default:
			fields[kind] = cell
		}
		if err != nil {
			return c, fmt.Errorf("%s: %w", columns[i], err)
		}
	}
	id, _ := fields["id"].(string)
	own, _ := fields["domain"].(string)
	fields["domain"] = cmp.Or(own, domain)
	switch {
	case fields["id"] == nil:
		return c, errors.New("id: the cell is empty: give the client's id, or remove the row")
	case c.hasUse() && !records.Readable(id):
		return c, fmt.Errorf("id: %q is a hash, for which no use can be counted: give the id that requests send", id)
	case fields["domain"] == "":
		return c, errors.New("the row has no domain: give --domain, or add a column domain")
	}
	if c.fields, c.at, err = fieldpatch.Parse(fieldpatch.Encode(fields)); err == nil {
		_, _, err = records.NormalClient(fieldpatch.Encode(fields))
	}
	return c, err
}

var (
	// rewrittenNumber matches what programs make of a numeric id: 1.23457E+17, 1e+15, 1001.0, or 1,001.
	rewrittenNumber = regexp.MustCompile(`^-?(\d([.,]\d+)?[eE]\+\d+|\d[.,]\d+E\d+|\d+[.,]00?|[1-9]\d{0,2}(,\d{3})+(\.00?)?)$`)
	totalRow        = regexp.MustCompile(`(?i)^(grand )?(totals?|sum):?$`)
	// millions matches a number with several separators, which can only be those of thousands.
	millions = regexp.MustCompile(`^\d{1,3}([,.' \x{a0}\x{202f}]\d{3}){2,}$`)
	// thousands matches a number with commas between its thousands.
	thousands = regexp.MustCompile(`^[1-9]\d{0,2}(,\d{3})+(\.00?)?$`)
	notDigit  = regexp.MustCompile(`\D`)
	// zeroDecimals matches decimals that cannot be a group of thousands.
	zeroDecimals = regexp.MustCompile(`[.,]00?$`)
)

// wholeNumber reads a number between two bounds. It refuses one such as 1,000, which some countries read as 1.
func wholeNumber(cell string, least, most int64) (int64, error) {
	if millions.MatchString(cell) {
		cell = notDigit.ReplaceAllString(cell, "")
	}
	n, err := strconv.ParseInt(strings.ReplaceAll(zeroDecimals.ReplaceAllString(cell, ""), "_", ""), 10, 64)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%.64q is not a whole number from %d to %d: write digits alone, without a currency or separators", cell, least, most)
	}
	return n, nil
}

// dateLayouts are the spellings of dates in which the day cannot be taken for the month.
var dateLayouts = []string{
	"2006/1/2", "2006.1.2", "2006-1-2", "2 Jan 2006", "2 January 2006", "2-Jan-2006", "Jan 2, 2006", "January 2, 2006",
}

// isoDate returns a date as 2028-03-04, and any other cell as it is.
func isoDate(cell string) string {
	spelled := strings.Replace(strings.Join(strings.Fields(cell), " "), "Sept ", "Sep ", 1)
	for _, layout := range dateLayouts {
		if date, err := time.Parse(layout, spelled); err == nil {
			return date.Format(time.DateOnly)
		}
	}
	return cell
}
