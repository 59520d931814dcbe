package strictyaml

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/weir-io/weir/internal/base/bounds"
)

// Bounds of what is handed to the YAML parser.
const (
	maxPart  = 64 << 10 // bytes of one policy, or of all that is not in a list of policies
	maxDepth = 12       // lists and mappings in each other

	// maxItems is more than a valid document has policies: each takes more than 20 bytes.
	maxItems = bounds.MaxDocument / 20
)

// A Piece holds lines of a document that are parsed apart from the rest.
type Piece struct {
	text  strings.Builder
	lines []int // the line in the file of each line of text

	policies []*Piece // that were cut out of this piece
	batch    *batch   // nil unless the piece is a policy that has not been parsed
}

func (p *Piece) add(line string, number int) {
	p.text.WriteString(line)
	p.lines = append(p.lines, number)
}

// line returns the line in the file of a line of the piece, both from 1.
func (p *Piece) line(n int) int {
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
	rest, policies = divide(body, firstLine, "policies")
	if rest.text.Len() > maxPart && len(policies) == 0 { // a smaller list stays whole, as in stored documents
		rest, policies = divide(body, firstLine, `"policies"`, `'policies'`)
	}
	if len(rest.lines) == 0 {
		rest.add("\n", 1)
	}
	if len(policies) > maxItems {
		const message = "more than %d items, so some are too short or blank: write a policy or remove the dash"
		r.ReportAt(policies[0].line(1), 1, fmt.Sprintf(message, maxItems))
		return nil, nil, false
	}
	rest.policies, r.size = policies, len(text)
	makeBatches(policies)
	return rest, policies, true
}

// divide cuts a document into the list of its policies and all the rest, by the
// indentation of the list, whose name has one of the spellings. A list in flow style stays in the rest.
func divide(text string, firstLine int, spellings ...string) (rest *Piece, policies []*Piece) {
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
			case isComment(body):
				if item != nil {
					item.add(line, number)
				}
				continue
			case entry && (indent < 0 || in == indent):
				indent = in
				item = &Piece{}
				policies = append(policies, item)
				value := strings.TrimLeft(line[in+1:], " \t") // tabs behind the dash must not become indentation
				item.add(strings.Repeat(" ", len(line)-len(value))+value, number)
				continue
			case indent >= 0 && in > indent:
				item.add(line, number)
				continue
			}
			inside, item, indent = false, nil, -1
		}
		rest.add(line, number)
		if name, after, ok := strings.Cut(body, ":"); ok && in == 0 && slices.Contains(spellings, name) {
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
			if c := bare[i]; (c < ' ' && c != '\t') || c == 0x7f {
				say(number, i+1, fmt.Sprintf("the line holds the control character %q: remove it", c))
				break
			}
		}
		if strings.HasPrefix(bare, "\t") && !isComment(bare) { // divide would take it for the end of the list
			say(number, 1, "the line is indented by a tab: use spaces")
		}
		if strings.HasPrefix(bare, "%") {
			say(number, 1, "YAML directives are not supported: remove the line")
		}
		number++
	}
	return found
}

// isComment reports whether a line without its end holds a comment or nothing.
func isComment(line string) bool {
	line = strings.TrimLeft(line, " \t")
	return line == "" || line[0] == '#'
}

// Parse returns the body of a piece, nil if it has none or was refused. Further calls of the
// reader are about the nodes of this piece.
func (r *Reader) Parse(p *Piece) *Node {
	r.piece = p
	l := &r.loader
	l.Depth, l.DecimalOnly, l.Legacy, l.TooLarge = maxDepth, true, r.Legacy, tooLarge
	if p.text.Len() > maxPart {
		r.refused = true
		r.ReportAt(p.line(1), 1, fmt.Sprintf("%d KiB in one piece: a policy has at most %d KiB, and so has all that is not in the list of policies; write policies one below the other, each beginning with a dash",
			p.text.Len()>>10, maxPart>>10))
		return nil
	}
	bodies, bad := l.compose(p.text.String(), p.line, p.leaveBatch(l))
	if bad != nil {
		r.refused = true
		r.ReportAt(bad.Line, bad.Column, bad.Message)
	}
	if len(bodies) == 0 {
		return nil
	}
	left := min(maxPart-p.text.Len(), bounds.MaxDocument-r.size)
	l.Left = left
	body, bad := r.expand(bodies[0])
	r.size += left - max(l.Left, 0)
	if bad != nil && (!r.refused || bad.Message != noAnchor) { // the anchor may be in the piece that was refused
		r.ReportAt(bad.Line, bad.Column, bad.Message)
	}
	r.refused = r.refused || bad != nil
	return body
}

var tooLarge = fmt.Sprintf("too large with its aliases written out: a policy has at most %d KiB, and a document %d MiB; repeat less",
	maxPart>>10, bounds.MaxDocument>>20)

// expand returns the value of the current piece. Fields behind the list of policies see the anchors of the policies,
// and the policies do not see theirs.
func (r *Reader) expand(body *yaml.Node) (*Node, *Problem) {
	policies, behind := r.piece.policies, 0
	if body.Kind != yaml.MappingNode || len(policies) == 0 {
		return r.loader.Expand(body)
	}
	for behind < len(body.Content) && body.Content[behind].Line < policies[0].line(1) {
		behind += 2
	}
	tail := &yaml.Node{Kind: yaml.MappingNode, Content: body.Content[behind:]}
	body.Content = body.Content[:behind]
	fields, bad := r.loader.Expand(body)
	if bad != nil || len(tail.Content) == 0 {
		return fields, bad
	}
	ahead := Reader{Legacy: r.Legacy, loader: Loader{anchors: maps.Clone(r.loader.anchors)}, size: r.size}
	if !hasAlias(tail) {
		policies = nil // none of their anchors is needed
	}
	for _, policy := range policies {
		if strings.Contains(policy.text.String(), "&") {
			ahead.Parse(policy)
		}
		if len(ahead.Problems) > 0 {
			return nil, &ahead.Problems[0]
		}
	}
	own := r.loader.anchors
	r.loader.anchors = ahead.loader.anchors
	more, bad := r.loader.Expand(tail)
	r.loader.anchors = own
	if bad != nil {
		return nil, bad
	}
	fields.Entries = append(fields.Entries, more.Entries...)
	return fields, nil
}

func hasAlias(n *yaml.Node) bool {
	return n.Kind == yaml.AliasNode || slices.ContainsFunc(n.Content, hasAlias)
}

// Size returns the bytes of the document so far, with its aliases written out.
func (r *Reader) Size() int { return r.size }
