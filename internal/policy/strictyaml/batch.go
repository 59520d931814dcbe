package strictyaml

import (
	"strings"

	"go.yaml.in/yaml/v4"
)

// maxBatch bounds the bytes of the policies that are loaded together. Setting up the library's parser takes longer than
// parsing a short policy, so several share one parser.
const maxBatch = 8 << 10

// A batch has policies that follow each other.
type batch struct {
	// policies is nil once they have been loaded.
	policies []*Piece
	docs     map[*Piece][]yaml.Node
}

func makeBatches(policies []*Piece) {
	var b *batch
	first, size := 0, 0
	for i, p := range policies {
		if size += p.text.Len(); b == nil || size > maxBatch {
			b, first, size = &batch{}, i, p.text.Len()
		}
		p.batch, b.policies = b, policies[first:i+1]
	}
}

// leaveBatch returns the document of a piece, or nil if the piece must be loaded alone.
func (p *Piece) leaveBatch(l *Loader) []yaml.Node {
	b := p.batch
	if b == nil {
		return nil
	}
	if len(b.policies) > 1 {
		b.docs = l.loadBatch(b.policies)
	}
	p.batch, b.policies = nil, nil
	return b.docs[p]
}

// loadBatch loads policies as the documents of one YAML stream. After an error it loads none: each is then loaded alone,
// so that the error is reported for the right policy and does not hide others.
func (l *Loader) loadBatch(policies []*Piece) map[*Piece][]yaml.Node {
	stream := make([]string, 0, 2*len(policies))
	for _, p := range policies {
		stream = append(stream, "---\n", strings.ReplaceAll(p.text.String(), "\r\n", "\n"))
	}
	docs, err := l.load(strings.Join(stream, ""))
	if err != nil || len(docs) != len(policies) {
		return nil
	}
	loaded := make(map[*Piece][]yaml.Node, len(policies))
	for i, p := range policies {
		if doc := &docs[i]; doc.Content[0].Kind == yaml.MappingNode { // a blank policy has no document when it is alone
			moveUp(doc, doc.Line)
			loaded[p] = docs[i : i+1]
		}
	}
	return loaded
}

// moveUp subtracts a number from the lines of a node and its content.
func moveUp(n *yaml.Node, lines int) {
	n.Line -= lines
	for _, child := range n.Content {
		moveUp(child, lines)
	}
}
