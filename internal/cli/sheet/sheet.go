// Package sheet reads a table as spreadsheets save it: with commas, semicolons, tabs or bars between its cells, and perhaps
// with a title above the header. It is pure.
package sheet

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/file/filetext"
)

// maxTitleRows is how many rows may stand above the header.
const maxTitleRows = 20

// ErrNoHeader is returned by Read if no row has the column that it looks for.
var ErrNoHeader = errors.New("no header was found")

// A Table has cells without the blanks around them. It has no empty rows.
type Table struct {
	// Header has the names of the columns. A column that has neither a name nor cells has the name "".
	Header Row
	Rows   []Row
	// Separator stands between the cells.
	Separator rune
}

// A Row has a cell for each column.
type Row struct {
	Line  int
	Cells []string
}

// Read reads a table whose header is the first row with a column of some name, in any case. Errors begin with their line.
func Read(text []byte, column string) (*Table, error) {
	text = filetext.Decode(text)
	for _, separator := range ",;\t|" {
		r := csv.NewReader(bytes.NewReader(text))
		r.Comma, r.FieldsPerRecord, r.TrimLeadingSpace = separator, -1, separator != '\t'
		if header, found := findHeader(r, column); found {
			return readRows(r, header)
		}
	}
	return nil, ErrNoHeader
}

func findHeader(r *csv.Reader, column string) (header Row, found bool) {
	for range maxTitleRows + 1 {
		row, err := next(r)
		if errors.Is(err, io.EOF) {
			break
		}
		if slices.ContainsFunc(row.Cells, func(cell string) bool { return strings.EqualFold(cell, column) }) {
			return row, true
		}
	}
	return Row{}, false
}

func next(r *csv.Reader) (Row, error) {
	cells, err := r.Read()
	if err != nil {
		return Row{}, err
	}
	for i := range cells {
		cells[i] = strings.TrimSpace(cells[i])
	}
	line, _ := r.FieldPos(0)
	return Row{line, cells}, nil
}

func readRows(r *csv.Reader, header Row) (*Table, error) {
	t := &Table{Header: header, Separator: r.Comma}
	for {
		row, err := next(r)
		if errors.Is(err, io.EOF) {
			return t, nil
		}
		if malformed, ok := errors.AsType[*csv.ParseError](err); ok {
			return nil, fmt.Errorf("%d: %w: put the cell in quotes, and double each quote in it", malformed.StartLine, malformed.Err)
		}
		if strings.Join(row.Cells, "") == "" || slices.Equal(row.Cells, header.Cells) { // files that were joined repeat the header
			continue
		}
		if err := t.add(row); err != nil {
			return nil, fmt.Errorf("%d: %w", row.Line, err)
		}
	}
}

// add appends a row. Spreadsheets may leave out the empty cells at its end.
func (t *Table) add(row Row) error {
	names := t.Header.Cells
	if len(row.Cells) == 1 && len(names) > 1 {
		return fmt.Errorf("the line %.64q has no separator: remove it, or give it the %d cells of the header", row.Cells[0], len(names))
	}
	for i, cell := range row.Cells {
		switch {
		case !utf8.ValidString(cell):
			return fmt.Errorf("%.64q is not UTF-8: save the file as \"CSV UTF-8\"", cell)
		case cell != "" && (i >= len(names) || names[i] == ""):
			return fmt.Errorf("the cell %.64q is in a column without a name: name the column, or put a cell with a separator in quotes", cell)
		}
	}
	row.Cells = append(row.Cells, make([]string, max(len(names)-len(row.Cells), 0))...)[:len(names)]
	t.Rows = append(t.Rows, row)
	return nil
}
