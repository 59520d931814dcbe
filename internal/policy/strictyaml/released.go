package strictyaml

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// A scanner finds the places at which releases up to v0.10.0 and the library disagree about a text. Those releases
// accepted some forms that the library refuses, and stored documents have them. The scanner collects edits that turn
// such forms into YAML. The edits keep all line numbers, and a text that the library accepts is read without them.
type scanner struct {
	text   string // with line feeds as line ends
	legacy bool   // see Loader.Legacy

	edits     []edit
	ambiguous *note // see Loader.Ambiguous

	at        int    // offset of the next byte
	lineStart int    // offset of the current line
	last      byte   // the first byte of the previous token; 'a' for a value without quotes
	lastLine  int    // lineStart at the end of the previous token
	brackets  []byte // that are open
	braces    int    // how many of them are braces
	dashes    []int  // for each open list with dashes inside brackets, how many brackets are around it
	first     int    // column of the first token of the line behind any dashes, from 0; -1 until there is one
	parent    int    // column of the name or dash to which the next value outside brackets belongs
}

// An edit replaces n bytes at an offset.
type edit struct {
	at, n int
	with  string
}

// A note is a message about an offset.
type note struct {
	at      int
	message string
}

func (n *note) problem(text string, line func(int) int) *Problem {
	if n == nil {
		return nil
	}
	return &Problem{Line: line(1 + strings.Count(text[:n.at], "\n")), Column: column(text, n.at), Message: n.message}
}

func scan(text string, legacy bool) *scanner {
	s := &scanner{text: strings.ReplaceAll(text, "\r\n", "\n"), legacy: legacy, first: -1, parent: -1, lastLine: -1}
	for s.at < len(s.text) {
		switch c := s.text[s.at]; c {
		case '\n':
			s.at++
			s.lineStart, s.first = s.at, -1
		case '\t':
			if s.lastLine == s.lineStart { // behind a dash
				s.edit(s.at, 1, " ")
			}
			s.at++
		case ' ':
			s.at++
		case '#':
			if s.at > 0 && !s.blank(s.at-1) { // [a]#comment
				s.edit(s.at, 0, " ")
			}
			s.at = s.lineEnd(s.at)
		default:
			if s.first < 0 {
				s.first = s.at - s.lineStart
				s.indentInBrackets()
			}
			s.last = s.token(c)
			s.lastLine = s.lineStart
		}
	}
	return s
}

// indentInBrackets indents a line inside brackets that begins to the left of their name.
func (s *scanner) indentInBrackets() {
	const most = 64 // spaces, which bounds the growth of the text
	if lacking := s.parent - s.first; len(s.brackets) > 0 && lacking > 0 {
		s.edit(s.at, 0, strings.Repeat(" ", min(lacking, most)))
	}
}

func (s *scanner) edit(at, n int, with string) { s.edits = append(s.edits, edit{at, n, with}) }

func (s *scanner) mask(at int) { s.edit(at, 1, masked(rune(s.text[at]))) }

// edited returns the text with its edits.
func (s *scanner) edited() string {
	slices.SortStableFunc(s.edits, func(a, b edit) int { return cmp.Or(a.at-b.at, a.n-b.n) })
	var b strings.Builder
	done := 0
	for _, e := range s.edits {
		b.WriteString(s.text[done:max(done, e.at)] + e.with)
		done = max(done, e.at+e.n)
	}
	return b.String() + s.text[done:]
}

// is reports whether the byte at an offset is in a set. The end of the text counts as a line feed.
func (s *scanner) is(at int, set string) bool {
	if at >= len(s.text) {
		return oneOf('\n', set)
	}
	return oneOf(s.text[at], set)
}

func (s *scanner) blank(at int) bool { return s.is(at, " \t\n") }

// skip returns the first offset from at on whose byte is not in a set.
func (s *scanner) skip(at int, set string) int {
	return len(s.text) - len(strings.TrimLeft(s.text[at:], set))
}

// until returns the first offset from at on whose byte is in a set, or the end of the text.
func (s *scanner) until(at int, set string) int {
	if i := strings.IndexAny(s.text[at:], set); i >= 0 {
		return at + i
	}
	return len(s.text)
}

func (s *scanner) lineEnd(at int) int { return s.until(at, "\n") }

// closes reports whether c closes a bracket that is open.
func (s *scanner) closes(c byte) bool {
	return (c == '}' && s.braces > 0) || (c == ']' && len(s.brackets) > s.braces)
}

func (s *scanner) inDashes() bool {
	return len(s.dashes) > 0 && s.dashes[len(s.dashes)-1] == len(s.brackets)
}

// token moves past the token that begins with c, and returns the new value of last.
func (s *scanner) token(c byte) byte {
	start, flow := s.at, len(s.brackets) > 0
	// A value may be on the line below its name or dash, and no further to the right.
	below := !flow && oneOf(s.last, ":-") && s.lastLine != s.lineStart && start-s.lineStart == s.parent
	s.at++
	if s.inDashes() && (c == ',' || s.closes(c)) {
		s.edit(start, 0, "]")
		s.dashes = s.dashes[:len(s.dashes)-1]
	}
	switch {
	case c == '-' && flow && s.blank(s.at): // {key: - user}
		if s.inDashes() {
			s.edit(start, 1, ",")
		} else {
			s.edit(start, 1, "[")
			s.dashes = append(s.dashes, len(s.brackets))
		}
	case c == '[' || c == '{':
		s.brackets = append(s.brackets, c)
		if c == '{' {
			s.braces++
		}
	case s.closes(c):
		if s.brackets[len(s.brackets)-1] == '{' {
			s.braces--
		}
		s.brackets = s.brackets[:len(s.brackets)-1]
	case c == ',' && flow:
		if s.last == '{' {
			s.edit(start, 1, " ")
		}
	case c == '-' && !flow && s.blank(s.at):
		s.parent, s.first = start-s.lineStart, -1
		return c
	case c == ':' && (s.braces == 0 || s.last != ':') && (s.blank(s.at) || (flow && oneOf(s.last, `a"']}`))):
		s.colon(start)
		return c
	case c == '?' && s.blank(s.at) && !s.is(s.at, "\n"): // it begins a name, and no value
	case c == '!':
		s.at = s.until(start, " \t\n")
	case c == '&' || c == '*':
		s.at = s.until(s.at, " \t\n,[]{}")
		name := s.text[start+1 : s.at]
		if utf8.RuneCountInString(name) < len(name) { // the library takes only ASCII
			s.edit(start+1, len(name), hex.EncodeToString([]byte(name)))
		}
	case (c == '|' || c == '>') && !flow && (!s.legacy || s.beginsBlock(start)):
		s.blockText(start)
	case c == '"' || c == '\'':
		s.quoted(start)
	default:
		s.plain(start)
		c = 'a'
	}
	if below && !s.is(s.skip(s.at, " \t"), ":") {
		s.edit(start, 0, " ")
	}
	return c
}

// colon handles a colon that ends a name.
func (s *scanner) colon(at int) {
	if len(s.brackets) == 0 {
		s.parent = s.first
	}
	if !s.blank(at + 1) {
		s.edit(at+1, 0, " ")
	}
}

// blockHeader matches the indicators that begin block text.
var blockHeader = regexp.MustCompile(`^[|>]([+-]?[1-9]?|[1-9][+-])$`)

// beginsBlock reports whether the | or > at an offset began block text in v0.10.0. Otherwise it began a value without quotes.
func (s *scanner) beginsBlock(at int) bool {
	return blockHeader.MatchString(s.text[at:s.until(at, " \t\n")])
}

// blockText moves past the header and the lines of block text.
func (s *scanner) blockText(start int) {
	s.at = s.lineEnd(start)
	text := s.skip(s.at, " \n")
	if !strings.ContainsAny(s.text[start:s.until(start, " \t\n")], "123456789") { // blank lines before the text may have more spaces
		blanks := s.text[s.at : s.at+strings.LastIndexByte(s.text[s.at:text], '\n')+1]
		if strings.Contains(blanks, " ") {
			s.edit(s.at, len(blanks), strings.ReplaceAll(blanks, " ", ""))
		}
	}
	for s.at < len(s.text) {
		text = s.skip(s.at+1, " ")
		if !s.is(text, "\n") && text-(s.at+1) <= s.parent {
			return
		}
		s.at = s.lineEnd(text)
	}
}

// surrogates matches the escapes with which JSON writes characters above U+FFFF.
var surrogates = regexp.MustCompile(`^(\\u[dD][89a-fA-F][0-9a-fA-F]{2})+`)

// quoted moves past a string in quotes. Two single quotes in a string count as its end and the start of the next.
func (s *scanner) quoted(start int) {
	for quote := s.text[start]; s.at < len(s.text) && s.text[s.at] != quote; s.at++ {
		switch {
		case s.text[s.at] == '\n':
			s.lineStart = s.at + 1
		case s.text[s.at] == '\\' && quote == '"' && !s.is(s.at+1, "\n"):
			escapes := surrogates.FindString(s.text[s.at:])
			var decoded string
			if escapes != "" && json.Unmarshal([]byte(`"`+escapes+`"`), &decoded) == nil {
				s.edit(s.at, len(escapes), decoded)
			} else if s.legacy {
				escapes = s.numericEscape()
			}
			s.at += max(1, len(escapes)-1)
		}
	}
	s.at = min(s.at+1, len(s.text))
}

// numericEscapes matches an escape by number, whatever its digits are.
var numericEscapes = regexp.MustCompile(`^(?s)\\(x.{2}|u.{4}|U.{8})`)

// numericEscape returns the escape by number at the current offset, or "". v0.10.0 took any character for a digit, as in
// "C:\users", so the escape is replaced by the character that it computed.
func (s *scanner) numericEscape() string {
	escape := numericEscapes.FindString(s.text[s.at:])
	if escape == "" {
		return ""
	}
	var sum rune
	for _, c := range escape[2:] {
		digit := c - '0'
		if i := strings.IndexRune("abcdefABCDEF", c); i >= 0 {
			digit = rune(10 + i%6)
		}
		sum = sum<<4 + digit
	}
	if !utf8.ValidRune(sum) {
		sum = utf8.RuneError
	}
	s.edit(s.at, len(escape), fmt.Sprintf(`\U%08x`, sum))
	return escape
}

// plain moves past a name or value without quotes.
func (s *scanner) plain(start int) {
	flow, wrapped, joined := len(s.brackets) > 0, false, false
	if s.is(start, ",}%?:") || (s.legacy && s.is(start, "|>")) || (flow && s.is(start, "-") && s.is(start+1, ",]}")) {
		s.mask(start)
	}
	end := s.at // behind the last byte that is not blank
scan:
	for ; s.at < len(s.text); s.at++ {
		switch c := s.text[s.at]; {
		case c == ' ' || c == '\t':
			continue
		case c == '\n':
			next := s.skip(s.at, " \t\n")
			lineStart := strings.LastIndexByte(s.text[:next], '\n') + 1
			if (!flow && next-lineStart <= s.parent) || (s.inDashes() && s.is(next, "-") && s.blank(next+1)) {
				break scan
			}
			s.at = next - 1
			continue
		case 'a' <= c && c <= 'z': // most bytes are, and none of the cases below applies to them
		case c == '#' && s.blank(s.at-1), flow && (oneOf(c, ",[{") || s.closes(c)):
			break scan
		case c == ':' && s.braces > 0 && s.last == ':' && !wrapped: // {body: Error: slow}
			s.mask(s.at)
		case c == ':' && (s.blank(s.at+1) || (s.braces > 0 && s.is(s.at+1, "[{"))):
			break scan
		case c == ':' && s.braces > 0 && !s.is(s.at+1, "/,]}"):
			if s.legacy {
				break scan
			}
			joined = true
		case flow && (c == ']' || c == '}'):
			s.mask(s.at)
		}
		if i := strings.LastIndexByte(s.text[end:s.at], '\n'); i >= 0 {
			s.lineStart, wrapped = end+i+1, true
		}
		end = s.at + 1
	}
	s.at = end
	s.notePlain(start, joined)
}

// notePlain records what the second reading would change in the text without quotes that ends at the current offset.
func (s *scanner) notePlain(start int, joined bool) {
	text := s.text[start:s.at]
	switch {
	case s.ambiguous != nil:
	case joined:
		s.ambiguous = &note{start, fmt.Sprintf("%s is read as a name and a value, but in YAML a colon ends a name only "+
			"before a space: put a space after such colons, and quote strings that contain a colon", Clip(text))}
	case strings.Contains(text, "\t"):
		s.ambiguous = &note{start, Clip(text) + " is read without its tabs, but YAML keeps them: remove them"}
	}
}
