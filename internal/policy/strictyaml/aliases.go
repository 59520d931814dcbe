package strictyaml

import (
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/file/yamlforms"
)

// A repeat says where a token comes from that an alias has brought into a piece. The line of such a token is
// negative: -1 stands for the piece's first repeat.
type repeat struct {
	alias *token.Token
	line  int // in the file, where the value is written
}

// repeated returns the repeat of a line of a token, nil if the token is written in the piece.
func (p *Piece) repeated(line int) *repeat {
	if line >= 0 {
		return nil
	}
	return &p.repeats[-line-1]
}

func (p *Piece) origin(tk *token.Token) token.Position {
	if from := p.repeated(tk.Position.Line); from != nil {
		return token.Position{Line: from.line}
	}
	return token.Position{Line: p.line(tk.Position.Line)}
}

func (p *Piece) repeat(alias *token.Token, origin token.Position) token.Position {
	from := repeat{alias, origin.Line}
	if len(p.repeats) == 0 || p.repeats[len(p.repeats)-1] != from {
		p.repeats = append(p.repeats, from)
	}
	return token.Position{Line: -len(p.repeats), Column: alias.Position.Column}
}

// Size returns the bytes of the document so far, with its aliases written out.
func (r *Reader) Size() int { return r.size }

// firstForm returns the first anchor, alias or merge key, nil if there is none.
func firstForm(tokens token.Tokens) *token.Token {
	for _, tk := range tokens {
		if tk.Type == token.AnchorType || tk.Type == token.AliasType || tk.Type == token.MergeKeyType {
			return tk
		}
	}
	return nil
}

// isNamed reports whether a name follows the & or * of an anchor or alias at once. It does not in *.example.com.
func isNamed(tk *token.Token) bool {
	name := tk.Next
	return name != nil && name.Value != "" && name.Indicator == token.NotIndicator && strings.HasPrefix(name.Origin, name.Value) &&
		!strings.ContainsAny(name.Value[:1], "./*&") && !strings.ContainsAny(name.Value, " \t\n")
}

// expand writes out the aliases of the piece that is being parsed. It returns nil after a mistake.
func (r *Reader) expand(body ast.Node) ast.Node {
	p := r.piece
	if r.anchors == nil {
		r.anchors = &yamlforms.Anchors{Depth: maxDepth}
	}
	fields, ok := body.(*ast.MappingNode)
	if !ok || len(p.policies) == 0 {
		return r.expandBy(r.anchors, body)
	}
	// Fields behind the list of policies see the anchors of the policies, and the policies do not see theirs.
	behind := slices.IndexFunc(fields.Values, func(e *ast.MappingValueNode) bool { return r.Line(e.Key.GetToken()) > p.policies[0].line(1) })
	if behind < 0 {
		return r.expandBy(r.anchors, body)
	}
	tail := ast.Mapping(fields.Start, false, slices.Clone(fields.Values[behind:])...)
	fields.Values = fields.Values[:behind]
	if r.expandBy(r.anchors, fields) == nil {
		return nil
	}
	ahead := Reader{File: r.File, CutAtColons: r.CutAtColons, anchors: r.anchors.Clone(), size: r.size}
	for _, policy := range p.policies {
		if !strings.Contains(policy.text.String(), "&") {
			continue
		}
		ahead.Parse(policy)
		policy.repeats, policy.added = nil, 0
		if len(ahead.Problems) > 0 {
			r.Problems = append(r.Problems, ahead.Problems...)
			return nil
		}
	}
	if r.expandBy(ahead.anchors, tail) == nil {
		return nil
	}
	fields.Values = append(fields.Values, tail.Values...)
	return fields
}

// expandBy expands a node of the current piece, within the sizes of a piece and of a document.
func (r *Reader) expandBy(anchors *yamlforms.Anchors, n ast.Node) ast.Node {
	p := r.piece
	inPiece, inDocument := maxPart-p.text.Len()-p.added, bounds.MaxDocument-r.size
	left := min(inPiece, inDocument)
	anchors.Left, anchors.Origin, anchors.Repeat = left, p.origin, p.repeat
	anchors.TooLarge = fmt.Sprintf("too large with its aliases written out: a policy has at most %d KiB, and a document %d MiB; repeat less",
		maxPart>>10, bounds.MaxDocument>>20)
	n, err := anchors.Expand(n)
	p.added += left - anchors.Left
	r.size += left - anchors.Left
	if err == nil {
		return n
	}
	if !r.refused { // the anchor may be in the piece that was refused
		r.Report(err.At, "", "%s", err.Message)
	}
	return nil
}
