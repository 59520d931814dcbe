package yamlforms

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/token"
)

// Characters for private use stand for what the lexer must not see.
const (
	blockMask   = "\U0010fffa" // followed by the number of a block
	literalMask = "\U0010fffb"
	foldedMask  = "\U0010fffc"
)

var unmask = strings.NewReplacer(literalMask, "|", foldedMask, ">")

// beforeValue matches a line up to its value: the indentation with any dashes, a name, and an anchor.
var beforeValue = regexp.MustCompile(`^( *(?:-(?: +|$))*)((?:&\S+ +)?(?:"[^"]*"|'[^']*'|[^\s"'\[{#&](?:[^:]|:\S)*?) *:(?:[ \t]+|$))?(?:&\S+(?:[ \t]+|$))?$`)

// blockHeader matches the indicators that begin block text.
var blockHeader = regexp.MustCompile(`^[|>](?:[+-]?[1-9]?|[1-9][+-])$`)

// Blocks holds the block text that [CutBlocks] took out of a text.
type Blocks struct {
	Line  int // of the first | or > that was replaced, from 1; 0 if the text is unchanged
	texts []string
}

// CutBlocks replaces each block text by a short quoted string, and keeps the numbers of all lines. The lexer of the
// YAML library takes quadratic time for block text, and folds some of it wrongly.
func CutBlocks(text string) (string, Blocks) {
	var blocks Blocks
	found := false
	for line := range strings.Lines(text) {
		if _, header := splitHeader(line); header != "" {
			found = true
			break
		}
	}
	if !found {
		return text, blocks
	}
	lines := slices.Collect(strings.Lines(text))
	previous := "" // the last line that is neither blank nor a comment
	for i := 0; i < len(lines); i++ {
		line := lines[i]
		if before, header := splitHeader(line); header != "" {
			if blocks.Line == 0 {
				blocks.Line = i + 1
			}
			parent, ok := parentIndent(before, previous)
			if ok && blockHeader.MatchString(header) {
				value, taken := blockValue(header, parent, lines[i+1:])
				lines[i] = before + `"` + blockMask + strconv.Itoa(len(blocks.texts)) + "\"\n"
				blocks.texts = append(blocks.texts, value)
				for range taken {
					i++
					lines[i] = "\n"
				}
			} else { // a string of several lines has the character at the end of one
				lines[i] = before + map[byte]string{'|': literalMask, '>': foldedMask}[header[0]] + line[len(before)+1:]
			}
		}
		if bare := withoutComment(line); bare != "" {
			previous = bare
		}
	}
	return strings.Join(lines, ""), blocks
}

// Restore puts the block text into the tokens of the text that [CutBlocks] returned. It reports false if something
// that looked like block text was inside another string.
func (b Blocks) Restore(tokens token.Tokens) bool {
	if b.Line == 0 {
		return true
	}
	next := 0
	for _, tk := range tokens {
		if next < len(b.texts) && tk.Type == token.DoubleQuoteType && tk.Value == blockMask+strconv.Itoa(next) {
			tk.Value = b.texts[next]
			next++
		} else {
			tk.Value = unmask.Replace(tk.Value)
		}
	}
	return next == len(b.texts)
}

// withoutComment returns a line without its comment and the white space at its end.
func withoutComment(line string) string {
	if strings.HasPrefix(strings.TrimLeft(line, " "), "#") {
		return ""
	}
	if i := strings.Index(line, " #"); i >= 0 && strings.Count(line[:i], `"`)%2 == 0 && strings.Count(line[:i], "'")%2 == 0 {
		line = line[:i]
	}
	return strings.TrimRight(line, " \t\r\n")
}

// splitHeader splits a line before a final | or > at which the lexer may begin block text. header is empty if
// there is none.
func splitHeader(line string) (before, header string) {
	line = withoutComment(line)
	end := strings.TrimRight(line, "+-0123456789")
	if end == "" || len(line)-len(end) > 2 || !strings.ContainsAny(end[len(end)-1:], "|>") {
		return "", ""
	}
	before = end[:len(end)-1]
	if before != "" && !strings.ContainsAny(before[len(before)-1:], " \t:-") {
		return "", ""
	}
	return before, line[len(before):]
}

// parentIndent returns the indentation of the name or dash to which a value belongs. before is the value's line up
// to the value. If that has neither, they are on the previous line. ok is false if no value can begin here.
func parentIndent(before, previous string) (indent int, ok bool) {
	if before == strings.TrimRight(before, " \t") {
		return 0, false
	}
	for _, line := range []string{before, previous} {
		m := beforeValue.FindStringSubmatch(line)
		switch {
		case m == nil:
			return 0, false
		case m[2] != "":
			return len(m[1]), true
		case strings.Contains(m[1], "-"):
			return strings.LastIndex(m[1], "-"), true
		}
	}
	return 0, false
}

// blockValue returns the value of the block text at the start of lines, and the number of its lines.
func blockValue(header string, parent int, lines []string) (value string, taken int) {
	indent := 0 // of the text; 0 until its first line says it
	if digit := strings.IndexAny(header, "123456789"); digit >= 0 {
		indent = parent + int(header[digit]-'0')
	}
	var b strings.Builder
	breaks := 0    // line breaks since the last text
	folds := false // the last text may be joined to the next
	for _, line := range lines {
		bare := strings.TrimRight(line, "\r\n")
		spaces := len(bare) - len(strings.TrimLeft(bare, " "))
		if indent == 0 && spaces < len(bare) {
			indent = max(spaces, parent+1)
		}
		if spaces < len(bare) && spaces < indent {
			break
		}
		taken++
		if indent > 0 && len(bare) > indent {
			text := bare[indent:]
			plain := header[0] == '>' && text[0] != ' ' && text[0] != '\t'
			switch {
			case folds && plain && breaks == 1:
				b.WriteByte(' ')
			case folds && plain:
				b.WriteString(strings.Repeat("\n", breaks-1))
			default:
				b.WriteString(strings.Repeat("\n", breaks))
			}
			b.WriteString(text)
			breaks, folds = 0, plain
		}
		if strings.HasSuffix(line, "\n") {
			breaks++
		}
	}
	switch {
	case strings.Contains(header, "+"):
	case strings.Contains(header, "-"), b.Len() == 0:
		breaks = 0
	default:
		breaks = min(breaks, 1)
	}
	return b.String() + strings.Repeat("\n", breaks), taken
}
