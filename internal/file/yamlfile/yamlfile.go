// Package yamlfile parses the YAML files that are not policy documents: settings, test cases and
// Envoy's configurations. They may use all of YAML but tags, which only a caller with
// [Options.KeepAliases] gets.
//
// The parser's memory grows with the square of the nesting, so depth and size are checked on the
// tokens, before it runs. All functions are pure and safe for concurrent use.
package yamlfile

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"

	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/yamlforms"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

const (
	maxTokens = 2_000_000 // names, values and punctuation of one text
	firstLook = 16 << 10  // bytes of a text that are checked first
	maxAdded  = 1 << 20   // bytes that the aliases of one text may add
)

// Options say how a kind of file is read.
type Options struct {
	Depth   int  // most lists and mappings in each other
	Repeats bool // a mapping may have a name twice
	// BareColons reads {user:42} as a name and a value. In YAML it is a name without a value.
	BareColons bool
	// KeepAliases leaves anchors, aliases, merge keys, tags and block text to the caller.
	KeepAliases bool
}

// Parse returns the documents of a text, or its first problem without the name of the file.
func Parse(text []byte, o Options) (*ast.File, *strictyaml.Problem) {
	whole := strings.ReplaceAll(string(filetext.Decode(text)), "\r\n", "\n")
	if !o.KeepAliases {
		return parseExpanded(whole, o)
	}
	return parse(whole, yamlforms.Blocks{}, o)
}

// parseExpanded is Parse with aliases and block text written out.
func parseExpanded(whole string, o Options) (*ast.File, *strictyaml.Problem) {
	cut, blocks := yamlforms.CutBlocks(whole)
	file, bad := parse(cut, blocks, o)
	if bad != nil {
		return nil, bad
	}
	left := maxAdded
	for _, d := range file.Docs {
		anchors := yamlforms.Anchors{Depth: o.Depth, Left: left, TooLarge: fmt.Sprintf("the aliases add more than %d MiB: repeat less", maxAdded>>20)}
		body, err := anchors.Expand(d.Body)
		if err != nil {
			return nil, problemAt(err.At, err.Message)
		}
		d.Body, left = body, anchors.Left
	}
	return file, nil
}

// parse parses a text out of which blocks were cut.
func parse(whole string, blocks yamlforms.Blocks, o Options) (*ast.File, *strictyaml.Problem) {
	// A token takes some hundred bytes. Beginnings of doubling length find a fault before the rest is scanned.
	for n := firstLook; n < len(whole); n *= 2 {
		if bad := check(lexer.Tokenize(whole[:n]), o.Depth); bad != nil {
			return nil, bad
		}
	}
	tokens := strictyaml.Tokenize(whole)
	if o.BareColons && hasBareColon(tokens) {
		tokens = lexer.Tokenize(whole)
	}
	if !blocks.Restore(tokens) {
		return nil, &strictyaml.Problem{Line: blocks.Line, Column: 1, Message: "block text cannot begin inside a string: write the string on one line"}
	}
	if bad := check(tokens, o.Depth); bad != nil {
		return nil, bad
	}
	var options []parser.Option
	if o.Repeats {
		options = append(options, parser.AllowDuplicateMapKey())
	}
	file, err := parser.Parse(tokens, 0, options...)
	if err != nil {
		bad := Problem(err)
		bad.Message = cmp.Or(filetext.Stray(whole, bad.Line), bad.Message)
		return nil, bad
	}
	return file, nil
}

// Problem returns the place and the message of an error of the YAML library.
func Problem(err error) *strictyaml.Problem {
	placed, ok := errors.AsType[yaml.Error](err)
	if !ok || placed.GetToken() == nil {
		return &strictyaml.Problem{Line: 1, Column: 1, Message: err.Error()}
	}
	if _, typed := errors.AsType[*yaml.TypeError](err); typed { // its message names Go types
		return problemAt(placed.GetToken(), "this kind of value does not belong here")
	}
	return problemAt(placed.GetToken(), placed.GetMessage())
}

func problemAt(tk *token.Token, message string) *strictyaml.Problem {
	return &strictyaml.Problem{Line: tk.Position.Line, Column: tk.Position.Column, Message: message}
}

// check refuses tokens that are too many or nest too deeply.
func check(tokens token.Tokens, depth int) *strictyaml.Problem {
	if len(tokens) > maxTokens {
		return problemAt(tokens[maxTokens], fmt.Sprintf("more than %d names, values and signs: divide the file", maxTokens))
	}
	var blocks []int // columns of the block lists and mappings around a token
	flows := 0
	enter := func(column int) {
		for len(blocks) > 0 && blocks[len(blocks)-1] >= column {
			blocks = blocks[:len(blocks)-1]
		}
		blocks = append(blocks, column)
	}
	for _, tk := range tokens {
		switch tk.Type {
		case token.SequenceStartType, token.MappingStartType:
			flows++
		case token.SequenceEndType, token.MappingEndType:
			flows = max(flows-1, 0)
		case token.SequenceEntryType, token.MappingKeyType:
			enter(tk.Position.Column)
		case token.MappingValueType:
			if flows == 0 && tk.Prev != nil {
				enter(tk.Prev.Position.Column)
			}
		}
		if flows+len(blocks) > depth {
			return problemAt(tk, fmt.Sprintf("more than %d lists and mappings in each other: nest them less deep", depth))
		}
	}
	return nil
}

// hasBareColon reports whether a mapping in braces has a name with a colon and no value.
func hasBareColon(tokens token.Tokens) bool {
	var flows []token.Type
	for _, tk := range tokens {
		switch tk.Type {
		case token.SequenceStartType, token.MappingStartType:
			flows = append(flows, tk.Type)
		case token.SequenceEndType, token.MappingEndType:
			flows = flows[:max(len(flows)-1, 0)]
		case token.StringType:
			if len(flows) > 0 && flows[len(flows)-1] == token.MappingStartType && strings.Contains(tk.Value, ":") &&
				tk.PreviousType() != token.MappingValueType && tk.NextType() != token.MappingValueType {
				return true
			}
		}
	}
	return false
}
