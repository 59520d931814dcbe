// Package yamlfile parses the YAML files that are not policy documents: settings, test cases and
// Envoy's configurations. It uses the loader of package strictyaml, on a whole file at once.
//
// All functions are pure and safe for concurrent use.
package yamlfile

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

const (
	maxSigns = 2_000_000 // commas, dashes, brackets and lines of one text; each may begin a value
	maxAdded = 1 << 20   // bytes that the aliases of one text may add
)

// Options say how a kind of file is read.
type Options struct {
	Depth int  // most lists and mappings in each other
	Tags  bool // YAML's standard tags, such as !!str, are accepted
	// BareColons reads {user:42} as a name and a value. In YAML it is a name without a value.
	BareColons bool
}

// Parse returns the documents of a text that are not blank, or its first problem without the name of the file.
func Parse(text []byte, o Options) ([]*strictyaml.Node, *strictyaml.Problem) {
	l := strictyaml.Loader{Depth: o.Depth, Tags: o.Tags}
	docs, bad := parse(l, text)
	if o.BareColons && (bad != nil || slices.ContainsFunc(docs, hasBareColon)) {
		l.Legacy = true
		if cut, other := parse(l, text); other == nil {
			return cut, nil
		}
	}
	return docs, bad
}

func parse(l strictyaml.Loader, text []byte) (docs []*strictyaml.Node, _ *strictyaml.Problem) {
	l.UniqueNames, l.Left = true, maxAdded
	l.TooLarge = fmt.Sprintf("the aliases add more than %d MiB: repeat less", maxAdded>>20)
	bodies, bad := compose(&l, text)
	if bad != nil {
		return nil, bad
	}
	for _, body := range bodies {
		doc, bad := l.Expand(body)
		if bad != nil {
			return nil, bad
		}
		if !doc.Is(strictyaml.Null) {
			docs = append(docs, doc)
		}
	}
	return docs, nil
}

// Compose returns the library's nodes for the documents of a text. It leaves aliases, merge keys, tags and repeated
// names to the caller. An alias has only its name.
func Compose(text []byte, depth int) ([]*yaml.Node, *strictyaml.Problem) {
	return compose(&strictyaml.Loader{Depth: depth}, text)
}

// version matches a directive that the library accepts only for YAML 1.1.
var version = regexp.MustCompile(`(?m)^%YAML .*$`)

func compose(l *strictyaml.Loader, text []byte) ([]*yaml.Node, *strictyaml.Problem) {
	text = filetext.Decode(text)
	if bytes.Contains(text, []byte("%YAML ")) {
		text = version.ReplaceAll(text, nil)
	}
	signs := 0
	for _, sign := range []string{",", "- ", "? ", "[", "{", "\n"} {
		signs += bytes.Count(text, []byte(sign))
	}
	if signs > maxSigns {
		return nil, &strictyaml.Problem{Line: 1, Column: 1, Message: fmt.Sprintf("more than %d lines and signs: divide the file", maxSigns)}
	}
	return l.Compose(string(text), func(line int) int { return line })
}

// hasBareColon reports whether a value has a name with a colon, without quotes and without a value.
func hasBareColon(n *strictyaml.Node) bool {
	return slices.ContainsFunc(n.Items, hasBareColon) || slices.ContainsFunc(n.Entries, func(e strictyaml.Entry) bool {
		return (e.Value.Is(strictyaml.Null) && !e.Key.Quoted && strings.Contains(e.Key.Text, ":")) || hasBareColon(e.Value)
	})
}
