package strictyaml

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/yamlforms"
)

// Bounds of what is handed to the YAML parser.
const (
	maxPart  = 64 << 10 // bytes of one policy, or of all that is not in a list of policies
	maxDepth = 12       // lists and mappings in each other on one line
	maxBlank = 20       // blank values in one piece

	// maxItems is more than a valid document has policies: each takes more than 20 bytes.
	maxItems = bounds.MaxDocument / 20
)

// A Piece holds lines of a document that are parsed apart from the rest.
type Piece struct {
	text  strings.Builder
	lines []int // the line in the file of each line of text

	policies []*Piece // that were cut out of this piece
	repeats  []repeat
	added    int // bytes that its aliases have added
}

func (p *Piece) add(line string, number int) {
	p.text.WriteString(line)
	p.lines = append(p.lines, number)
}

// line returns the line in the file of a line of the piece, both from 1.
func (p *Piece) line(n int) int {
	if from := p.repeated(n); from != nil {
		n = from.alias.Position.Line
	}
	return p.lines[max(0, min(n, len(p.lines))-1)]
}

// Divide cuts a document, which begins on a line of its file, into the items of its list
// "policies" and the rest. It reports characters and syntax that must not reach the parser; ok is
// false then.
func (r *Reader) Divide(text []byte, firstLine int) (rest *Piece, policies []*Piece, ok bool) {
	body := strip(string(text), firstLine, r.ReportAt)
	if guard(body, firstLine, r.ReportAt) {
		return nil, nil, false
	}
	if rest, policies = divide(body, firstLine); len(rest.lines) == 0 {
		rest.add("\n", 1)
	}
	if len(policies) > maxItems {
		const message = "more than %d items, so some are too short or blank: write a policy or remove the dash"
		r.ReportAt(policies[0].line(1), 1, fmt.Sprintf(message, maxItems))
		return nil, nil, false
	}
	rest.policies, r.size = policies, len(text)
	return rest, policies, true
}

// divide cuts a document into the list of its policies and all the rest, by the
// indentation of the list. A list in flow style stays in the rest.
func divide(text string, firstLine int) (rest *Piece, policies []*Piece) {
	rest = &Piece{}
	var item *Piece
	inside, indent := false, -1
	number := firstLine - 1
	for line := range strings.Lines(text) {
		if len(policies) > maxItems {
			break
		}
		number++
		body := strings.TrimLeft(line, " ")
		in := len(line) - len(body)
		body = strings.TrimRight(body, " \t\r\n")
		if inside {
			entry := body == "-" || strings.HasPrefix(body, "- ")
			switch {
			case body == "" || body[0] == '#':
				if item != nil {
					item.add(line, number)
				}
				continue
			case entry && (indent < 0 || in == indent):
				indent = in
				item = &Piece{}
				policies = append(policies, item)
				item.add(line[:in]+" "+line[in+1:], number)
				continue
			case indent >= 0 && in > indent:
				item.add(line, number)
				continue
			}
			inside, item, indent = false, nil, -1
		}
		rest.add(line, number)
		if name, after, ok := strings.Cut(body, ":"); ok && in == 0 && name == "policies" {
			after = strings.TrimLeft(after, " \t")
			inside = after == "" || after[0] == '#'
		}
	}
	return rest, policies
}

// strip takes the byte order mark and the markers of a document's begin and end off, and
// reports what follows the end.
func strip(text string, firstLine int, report func(line, column int, message string)) string {
	text = strings.TrimPrefix(text, "\ufeff")
	if isMarker([]byte(text), "---") {
		text = "   " + text[3:]
	}
	at, number := 0, firstLine
	for line := range strings.Lines(text) {
		switch {
		case isMarker([]byte(line), "...") && Empty([]byte(text[at+len(line):])):
			return text[:at]
		case isMarker([]byte(line), "..."), isMarker([]byte(line), "---"):
			report(number, 1, "the text goes on after its document: a document holds all policies of one domain; several in one file are divided by lines of ---")
			return text[:at]
		}
		at += len(line)
		number++
	}
	return text
}

// guard reports what must not reach the YAML parser, and whether anything was found.
func guard(text string, firstLine int, report func(line, column int, message string)) (found bool) {
	said := 0
	say := func(line, column int, message string) {
		found, said = true, said+1
		report(line, column, message)
	}
	number := firstLine
	for line := range strings.Lines(text) {
		if said > MaxProblems {
			break // further ones would not be shown
		}
		bare := strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\r")
		if !utf8.ValidString(bare) {
			say(number, 1, "the line is not UTF-8: save the file as UTF-8")
		}
		for i := range len(bare) {
			if c := bare[i]; c < ' ' && c != '\t' || c == 0x7f {
				say(number, i+1, fmt.Sprintf("the line holds the control character %q: remove it", c))
				break
			}
		}
		if spaces := len(bare) - len(strings.TrimLeft(bare, " ")); spaces < len(bare) && bare[spaces] == '\t' && strings.TrimSpace(bare) != "" {
			say(number, spaces+1, "the line is indented by a tab: use spaces")
		}
		if strings.HasPrefix(bare, "%") {
			say(number, 1, "YAML directives are not supported: remove the line")
		}
		number++
	}
	return found
}

const misplacedBlock = "block text cannot begin here: put | or > right after a name and its colon, or quote the value on one line"

// refused is what is said of YAML that documents do not use.
var refused = map[token.Type]string{
	token.AnchorType:        "this is not the name of a YAML anchor: quote a value that begins with &",
	token.AliasType:         `this is not the name of a YAML alias; quote a value that is or begins with a star, as "*" or "*.example.com"`,
	token.TagType:           "YAML tags are not supported: quote the value instead",
	token.MappingKeyType:    `YAML complex keys are not supported: write "name: value", or quote a value that begins with ?`,
	token.LiteralType:       misplacedBlock,
	token.FoldedType:        misplacedBlock,
	token.DirectiveType:     "YAML directives are not supported: quote a value that begins with %",
	token.DocumentEndType:   "the document ends here: quote the value",
	token.InvalidType:       "this is not valid YAML: quote the value",
	token.BinaryIntegerType: "write the number in decimals, or quote it",
	token.OctetIntegerType:  "write the number without leading zeros, or quote it",
	token.HexIntegerType:    "write the number in decimals, or quote it",
}

// examine reports tokens that must not reach the parser, and whether anything was found.
func examine(tokens token.Tokens, report func(line, column int, message string)) (found bool) {
	say := func(tk *token.Token, message string) {
		found = true
		report(tk.Position.Line, tk.Position.Column, message)
	}
	var flows []token.Type // the flow mappings and lists around a token
	blank, dashes, dashLine := 0, 0, 0
	for _, tk := range tokens {
		if (tk.Type == token.AnchorType || tk.Type == token.AliasType) && isNamed(tk) {
			if tk.Type == token.AnchorType && isAnchor(afterAnchor(tk)) {
				say(tk, "a value has at most one anchor: remove the others")
				return true
			}
			continue
		}
		if message, ok := refused[tk.Type]; ok {
			if tk.Type == token.InvalidType && tk.Error != "" {
				message = tk.Error + ": quote the value"
			}
			say(tk, message)
			continue
		}
		switch tk.Type {
		case token.MappingStartType, token.SequenceStartType:
			if flows = append(flows, tk.Type); len(flows) == maxDepth+1 {
				say(tk, fmt.Sprintf("more than %d lists and mappings in each other: no field is so deep", maxDepth))
			}
		case token.MappingEndType, token.SequenceEndType:
			flows = flows[:max(len(flows)-1, 0)]
		case token.SequenceEntryType:
			if tk.Position.Line != dashLine {
				dashes, dashLine = 0, tk.Position.Line
			}
			if dashes++; dashes == maxDepth+1 {
				say(tk, fmt.Sprintf("more than %d lists in each other: no field is so deep", maxDepth))
			}
		case token.MappingValueType, token.CollectEntryType:
			if isBlank(tk, len(flows) > 0 && flows[len(flows)-1] == token.MappingStartType) {
				if blank++; blank == maxBlank+1 {
					say(tk, "too many blank values: give each a value or remove it")
				}
			}
		}
	}
	return found
}

func isAnchor(tk *token.Token) bool { return tk != nil && tk.Type == token.AnchorType }

// afterAnchor returns the token behind an anchor and its name, and any other token as it is.
func afterAnchor(tk *token.Token) *token.Token {
	if isAnchor(tk) && tk.Next != nil {
		return tk.Next.Next
	}
	return tk
}

// isBlank reports whether nothing follows a colon or a comma, in a flow mapping or
// elsewhere.
func isBlank(tk *token.Token, mapping bool) bool {
	next := afterAnchor(tk.Next)
	if next == nil {
		return true
	}
	switch next.Type {
	case token.CollectEntryType:
		return true
	case token.MappingEndType, token.SequenceEndType:
		return tk.Type == token.MappingValueType // a comma may stand before the end
	}
	if tk.Type == token.CollectEntryType {
		return mapping && (next.Next == nil || next.Next.Type != token.MappingValueType) // {a, b}
	}
	return next.Position.Line > tk.Position.Line && tk.Prev != nil && next.Position.Column <= tk.Prev.Position.Column && next.Type != token.SequenceEntryType
}

// Parse returns the body of a piece, nil if it has none or was refused. Further calls of the
// reader are about the nodes of this piece.
func (r *Reader) Parse(p *Piece) (body ast.Node) {
	if r.piece != nil {
		r.piece.repeats = nil // they keep its tokens in memory
	}
	r.piece = p
	before := len(r.Problems)
	body = r.parse(p)
	r.refused = r.refused || len(r.Problems) > before
	return body
}

func (r *Reader) parse(p *Piece) (body ast.Node) {
	report := func(line, column int, message string) {
		if len(r.Problems) <= MaxProblems { // further ones would not be shown
			message = cmp.Or(filetext.Stray(p.text.String(), line), message)
		}
		r.ReportAt(p.line(line), column, message)
	}
	if p.text.Len() > maxPart {
		report(1, 1, fmt.Sprintf("%d KiB in one piece: a policy has at most %d KiB, and so has all that is not in the list of policies; write policies one below the other, each beginning with a dash",
			p.text.Len()>>10, maxPart>>10))
		return nil
	}
	// The parser is someone else's and the text anybody's: a panic there is a
	// refusal here.
	defer func() {
		if e := recover(); e != nil {
			report(1, 1, fmt.Sprintf("the YAML parser gave up here (%v): write it more plainly", e))
			body = nil
		}
	}()
	text, blocks := yamlforms.CutBlocks(p.text.String())
	tokens := r.tokens(text)
	if !blocks.Restore(tokens) {
		report(blocks.Line, 1, misplacedBlock)
		return nil
	}
	if examine(tokens, report) {
		return nil
	}
	form := firstForm(tokens)
	file, err := parser.Parse(tokens, 0, parser.AllowDuplicateMapKey())
	if err != nil {
		var syntax yaml.Error
		if errors.As(err, &syntax) && syntax.GetToken() != nil {
			at := syntax.GetToken().Position
			report(at.Line, at.Column, "not valid YAML: "+syntax.GetMessage())
		} else {
			report(1, 1, "not valid YAML: "+err.Error())
		}
		return nil
	}
	for _, d := range file.Docs {
		if d.Body != nil && form != nil {
			return r.expand(d.Body)
		}
		if d.Body != nil {
			return d.Body
		}
	}
	return nil
}
