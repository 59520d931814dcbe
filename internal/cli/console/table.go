package console

import (
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/base/printable"
)

// Width is how wide tables should be at most, in characters.
const Width = 80

// A Table is rows of cells under a head, aligned when printed: columns to the right whose
// cells below the head are all numbers, others to the left.
type Table struct {
	Head []string
	Rows [][]string // as Add has made them
	// TextLast keeps the last column to the left even if its cells look like numbers, as addresses do.
	TextLast bool
}

// Add appends a row. Its cells are shown as package printable has them.
func (t *Table) Add(cells ...string) {
	for i, cell := range cells {
		cells[i] = printable.Text(cell)
	}
	t.Rows = append(t.Rows, cells)
}

// Narrow cuts the cells of the first column so that no line is longer than width, but
// to no less than 16 characters.
func (t *Table) Narrow(width int) {
	longest := make([]int, len(t.Head))
	for _, row := range append([][]string{t.Head}, t.Rows...) {
		for i, cell := range row {
			longest[i] = max(longest[i], utf8.RuneCountInString(cell))
		}
	}
	for _, n := range longest[1:] {
		width -= n + len("  ")
	}
	for _, row := range t.Rows {
		row[0] = printable.Cut(row[0], max(width, 16))
	}
}

// Print writes the table with an indent.
func (t *Table) Print(w io.Writer, indent string) {
	width := make([]int, len(t.Head))
	numeric := make([]bool, len(t.Head))
	for i, h := range t.Head {
		width[i], numeric[i] = utf8.RuneCountInString(h), len(t.Rows) > 0 && (!t.TextLast || i < len(t.Head)-1)
		for _, row := range t.Rows {
			width[i] = max(width[i], utf8.RuneCountInString(row[i]))
			numeric[i] = numeric[i] && isNumber(row[i])
		}
	}
	for _, row := range append([][]string{t.Head}, t.Rows...) {
		var line strings.Builder
		line.WriteString(indent)
		for i, cell := range row {
			pad := strings.Repeat(" ", width[i]-utf8.RuneCountInString(cell))
			if numeric[i] {
				line.WriteString(pad + cell)
			} else {
				line.WriteString(cell + pad)
			}
			line.WriteString("  ")
		}
		_, _ = fmt.Fprintln(w, strings.TrimRight(line.String(), " ")) // as Printf
	}
}

// isNumber reports whether a cell is a number, a duration, or nothing: not an address,
// which begins with a digit too.
func isNumber(cell string) bool {
	return cell == "" || cell == "-" || strings.ContainsAny(cell[:1], "0123456789+") && !strings.Contains(cell, ":")
}
