package strictyaml

import (
	"strings"

	"go.yaml.in/yaml/v4"
)

// maxBatch bounds the bytes of the policies that are loaded together. Setting up the library's parser takes longer than
// parsing a short policy, so several share one parser.
const maxBatch = 8 << 10

// makeBatches groups policies that follow each other.
func makeBatches(policies []*Piece) {
	first, size := 0, 0
	for i, p := range policies {
		size += p.text.Len()
		if size > maxBatch {
			first, size = i, p.text.Len()
		}
		policies[first].batch = policies[first : i+1]
	}
}

// loadBatch loads policies as the documents of one YAML stream. After an error it loads none: each is then loaded alone,
// so that the error is reported for the right policy and does not hide others.
func (l *Loader) loadBatch(batch []*Piece) {
	stream := make([]string, 0, 2*len(batch))
	for _, p := range batch {
		stream = append(stream, "---\n", strings.ReplaceAll(p.text.String(), "\r\n", "\n"))
	}
	docs, err := l.load(strings.Join(stream, ""))
	if err != nil || len(docs) != len(batch) {
		return
	}
	for i, p := range batch {
		if doc := &docs[i]; doc.Content[0].Kind == yaml.MappingNode { // a blank policy has no document when it is alone
			moveUp(doc, doc.Line)
			p.loaded = docs[i : i+1]
		}
	}
}

// moveUp subtracts a number from the lines of a node and its content.
func moveUp(n *yaml.Node, lines int) {
	n.Line -= lines
	for _, child := range n.Content {
		moveUp(child, lines)
	}
}
