package strictyaml

import (
	"bytes"
	"iter"
)

// Split cuts a text into its documents at the lines that begin with "---". The pieces
// are parts of text; lines[i] is the line of text with which the i-th begins, from 1.
// Pieces of nothing but blank lines and comments are left out, unless there is no other.
func Split(text []byte) (pieces [][]byte, lines []int) {
	for line, piece := range SplitSeq(text) {
		pieces, lines = append(pieces, piece), append(lines, line)
	}
	return pieces, lines
}

// SplitSeq yields the lines and pieces of [Split] one at a time.
func SplitSeq(text []byte) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		start, startLine, at, number, found := 0, 1, 0, 1, false
		for line := range bytes.Lines(text) {
			if isMarker(line, "---") {
				if piece := text[start:at]; !Empty(piece) {
					if found = true; !yield(startLine, piece) {
						return
					}
				}
				start, startLine = at, number
			}
			at, number = at+len(line), number+1
		}
		if piece := text[start:]; !Empty(piece) {
			yield(startLine, piece)
		} else if !found {
			yield(1, text)
		}
	}
}

// isMarker reports whether a line is the marker, alone or before white space.
func isMarker(line []byte, marker string) bool {
	if !bytes.HasPrefix(line, []byte(marker)) {
		return false
	}
	rest := line[len(marker):]
	return len(rest) == 0 || rest[0] == ' ' || rest[0] == '\t' || rest[0] == '\r' || rest[0] == '\n'
}

// Empty reports whether a text says nothing.
func Empty(text []byte) bool {
	for line := range bytes.Lines(text) {
		if t := bytes.TrimSpace(line); len(t) > 0 && t[0] != '#' && !bytes.Equal(t, []byte("---")) && !bytes.Equal(t, []byte("...")) {
			return false
		}
	}
	return true
}
