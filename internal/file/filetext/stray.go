package filetext

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// strays are what a line of YAML picks up from editors and web pages.
var strays = []struct {
	line *regexp.Regexp
	why  string
}{
	{regexp.MustCompile("^ *```"), "the line is a fence of Markdown: remove it"},
	{regexp.MustCompile(`^ *\t`), "the line is indented by a tab: use spaces"},
	{regexp.MustCompile(`(^ *-?|:)\x{a0}`), "the line has a no-break space (U+00A0): replace it with an ordinary space"},
}

// StrayInValue says which character of an unquoted value a word processor or a pasted list has probably left there, or returns "".
func StrayInValue(value string) string {
	first, _ := utf8.DecodeRuneInString(value)
	last, _ := utf8.DecodeLastRuneInString(value)
	if at := strings.IndexFunc(value, isInvisible); at >= 0 {
		r, _ := utf8.DecodeRuneInString(value[at:])
		return fmt.Sprintf("has the invisible character %U", r)
	}
	switch {
	case strings.ContainsRune("“„‘‚", first) || last == '”' || (first == '’' && last == '’'): // an apostrophe may begin or end a word
		return "begins or ends with a curly quote"
	case last == ',':
		return "ends with a comma"
	}
	return ""
}

// isInvisible reports whether a character looks like a space or like nothing. Joiners are part of words in some scripts, and of emoji.
func isInvisible(r rune) bool {
	const nonJoiner, joiner = '\u200c', '\u200d'
	return r > unicode.MaxASCII && r != nonJoiner && r != joiner && (unicode.IsSpace(r) || unicode.Is(unicode.Cf, r))
}

// Stray returns a likely cause of a syntax error on a line of YAML, counted from 1, or "" if it sees none.
func Stray(text string, line int) string {
	for range line - 1 {
		_, text, _ = strings.Cut(text, "\n")
	}
	text, _, _ = strings.Cut(text, "\n")
	for _, s := range strays {
		if s.line.MatchString(text) {
			return s.why
		}
	}
	return ""
}
