// Package printable makes text from outside safe to show on a terminal.
//
// Headers, paths, policy names and error texts may hold what a terminal obeys: escape
// sequences that move the cursor, line ends that forge a row of a table, and
// characters that turn the direction of writing. Shown by this package they are text.
//
// All functions are pure and safe for concurrent use.
package printable

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Text returns s with everything escaped that is not a letter, mark, number, punctuation,
// symbol or blank: control, bidirectional and other invisible characters, and bytes that
// are not UTF-8, as Go writes them in a string ("\x1b", "\n", "\u202e"). In a text that
// has any of those, a backslash is doubled. All other text is returned as it is.
func Text(s string) string {
	first := strings.IndexFunc(s, unprintable)
	if first < 0 {
		return s
	}
	return escaped(s, "")
}

// Lines is [Text] for text of several lines: it keeps line ends and tabs.
func Lines(s string) string {
	if strings.IndexFunc(s, func(r rune) bool { return unprintable(r) && r != '\n' && r != '\t' }) < 0 {
		return s
	}
	return escaped(s, "\n\t")
}

// unprintable reports whether a character may do more than appear. Bytes that are no
// UTF-8 come as [utf8.RuneError].
func unprintable(r rune) bool { return r == utf8.RuneError || !strconv.IsPrint(r) }

// escaped returns s with escapes for all that is unprintable and not to be kept.
func escaped(s, keep string) string {
	b := make([]byte, 0, len(s)+16)
	for i := 0; i < len(s); {
		r, size := utf8.DecodeRuneInString(s[i:])
		switch {
		case r == utf8.RuneError && size == 1:
			b = fmt.Appendf(b, `\x%02x`, s[i])
		case r == '\\':
			b = append(b, `\\`...)
		case unprintable(r) && !strings.ContainsRune(keep, r):
			quoted := strconv.QuoteRuneToASCII(r)
			b = append(b, quoted[1:len(quoted)-1]...)
		default:
			b = append(b, s[i:i+size]...)
		}
		i += size
	}
	return string(b)
}

// Cut is [Text] of at most width characters. If it is longer its end is replaced by
// "...".
func Cut(s string, width int) string {
	s = Text(s)
	if utf8.RuneCountInString(s) <= width {
		return s
	}
	const dots = "..."
	runes := []rune(s)
	if width <= len(dots) {
		return string(runes[:max(width, 0)])
	}
	return string(runes[:width-len(dots)]) + dots
}

// Sprintf formats as [fmt.Sprintf], with [Text] for each argument that is a string, an
// error or a [fmt.Stringer]. The format is printed as it is.
func Sprintf(format string, args ...any) string {
	safe := make([]any, len(args))
	for i, arg := range args {
		switch v := arg.(type) {
		case string:
			safe[i] = Text(v)
		case error:
			safe[i] = Text(v.Error())
		case fmt.Stringer:
			safe[i] = Text(v.String())
		default:
			safe[i] = arg
		}
	}
	if false { // lets go vet check the callers' formats
		_ = fmt.Sprintf(format, args...)
	}
	return fmt.Sprintf(format, safe...)
}
