package strictyaml

import (
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v4"
	"go.yaml.in/yaml/v4/plugin/loaderlimits"

	"github.com/weir-io/weir/internal/file/filetext"
)

// A Loader turns YAML text into nodes, in two steps: [Loader.Compose] and [Loader.Expand]. It keeps the anchors
// that it has expanded, so a document may be loaded in pieces. Its problems have no file name. They quote no value,
// since a file may hold secrets.
type Loader struct {
	Depth    int    // most lists and mappings in each other
	Left     int    // bytes that aliases may still add
	TooLarge string // the message for an alias that needs more than Left

	Tags        bool // YAML's standard tags are accepted; otherwise only !!merge is
	DecimalOnly bool // numbers such as 010 and 0x1f are refused
	UniqueNames bool // a mapping with a name twice is refused

	// Legacy selects the second reading of a text, which is not YAML: a colon ends a name in braces even if no blank
	// follows, as in {method:GET}, and a value without quotes loses its tabs. A malformed header of block text, such as >--,
	// begins a value, and an escape by number may have any digits. Stored documents rely on it.
	Legacy bool
	// Ambiguous is the warning for the first text that Legacy would read in another way; nil if there is none.
	Ambiguous *Problem

	anchors map[string]*Node // a value is nil while the anchor's own value is read
}

// Compose returns the library's nodes for the documents of a text. An alias has only its name. The function line
// maps the lines of the text to those of the file.
func (l *Loader) Compose(text string, line func(int) int) (bodies []*yaml.Node, _ *Problem) {
	return l.compose(text, line, nil)
}

// compose is Compose. docs is the result of load for the text, or nil if it has not been loaded yet.
func (l *Loader) compose(text string, line func(int) int, docs []yaml.Node) (bodies []*yaml.Node, _ *Problem) {
	s := scan(text, l.Legacy)
	if l.Ambiguous == nil {
		l.Ambiguous = s.ambiguous.problem(s.text, line)
	}
	var err error
	if docs == nil {
		docs, err = l.load(s.text)
	}
	if len(s.edits) > 0 && (err != nil || l.Legacy) {
		docs, err = l.load(s.edited())
	}
	if err != nil {
		return nil, l.syntaxProblem(err, s.text, line)
	}
	for i := range docs {
		place(&docs[i], line)
		bodies = append(bodies, docs[i].Content...)
	}
	return bodies, nil
}

func (l *Loader) load(text string) (docs []yaml.Node, err error) {
	defer func() { // a text from a user must not stop the node
		if e := recover(); e != nil {
			err = fmt.Errorf("the parser failed (%v)", e)
		}
	}()
	limits := loaderlimits.New(loaderlimits.DepthFunc(func(depth int, _ *yaml.DepthContext) error {
		if depth > l.Depth {
			return errors.New(l.tooDeep())
		}
		return nil
	}))
	err = yaml.Load([]byte(mask(text)), &docs, yaml.WithAllDocuments(), yaml.WithPlugin(anyAlias{}, limits))
	return docs, err
}

func (l *Loader) tooDeep() string {
	return fmt.Sprintf("more than %d lists and mappings in each other: nest them less deep", l.Depth)
}

// place gives nodes their lines in the file, and their masked characters back.
func place(n *yaml.Node, line func(int) int) {
	n.Line = line(n.Line)
	for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		if key, value := n.Content[i], n.Content[i+1]; value.Tag == "!!null" && value.Value == "" {
			key.Value = strings.TrimSuffix(key.Value, masked(':')) // the colon of {name:} does end the name
		}
	}
	n.Value = unmask(n.Value)
	for _, child := range n.Content {
		place(child, line)
	}
}

// anyAlias makes the library accept every alias, since the anchor may be in another piece.
type anyAlias struct{}

func (a anyAlias) NewAliasDataContext(yaml.AliasDataServices) (yaml.AliasDataContext, error) {
	return a, nil
}
func (anyAlias) BeginDocument() error                  { return nil }
func (anyAlias) EndDocument() error                    { return nil }
func (anyAlias) DefineAnchor(string, *yaml.Node) error { return nil }
func (anyAlias) ResolveAlias(string) (*yaml.Node, bool, error) {
	return &yaml.Node{Kind: yaml.ScalarNode}, true, nil
}

const (
	notAnAlias  = `this is not the name of a YAML alias; quote a value that is or begins with a star, as "*" or "*.example.com"`
	notAnAnchor = "this is not the name of a YAML anchor: quote a value that begins with &"
	noAnchor    = "this alias has no anchor before it: mark the first value with &NAME, or quote a value that begins with a star"
	noTags      = "YAML tags are not supported: quote the value instead"
)

// syntaxProblem returns an error of the library with its place and a remedy.
func (l *Loader) syntaxProblem(err error, text string, line func(int) int) *Problem {
	e, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		e = &yaml.LoadError{Message: err.Error()}
	}
	at, message := e.Mark, "not valid YAML: "+e.Message
	_, inside, _ := strings.Cut(e.ContextMsg, "ing ") // as "while scanning a tag"
	switch {
	case strings.Contains(e.Message, l.tooDeep()):
		message = l.tooDeep()
	case inside == "an alias":
		at, message = e.ContextMark, notAnAlias
	case inside == "an anchor":
		at, message = e.ContextMark, notAnAnchor
	case inside == "a tag":
		at, message = e.ContextMark, noTags
	case inside == "a quoted scalar" && strings.HasPrefix(e.Message, "found unexpected"):
		at, message = e.ContextMark, "not valid YAML: this quote is not closed: close it"
	case inside == "a quoted scalar":
		message += ": double the backslash, or use single quotes"
	case inside == "a simple key":
		at, message = e.ContextMark, message+`: write "name: value", with a space after the colon`
	case inside == "a flow mapping", inside == "a flow sequence":
		if at.Line > strings.Count(strings.TrimRight(text, "\n"), "\n")+1 { // the text has ended
			at = e.ContextMark
		}
		message += fmt.Sprintf(" in the %s that begins on line %d: add it, or quote a value that has brackets or colons",
			strings.TrimPrefix(inside, "a flow "), line(e.ContextMark.Line))
	case inside == "a block mapping", inside == "a block collection":
		message += ": check the indentation, or quote the whole value"
	case strings.Contains(e.Message, "<document start>"): // a policy is loaded as a document of its own
		message = "not valid YAML: this text is outside of its mapping: indent it like the other fields, or quote the whole value"
	default:
		message += ": quote the value, or check the indentation"
	}
	for _, number := range []int{at.Line, at.Line - 1} { // the parser may fail only on the line below
		if stray := filetext.Stray(text, number); stray != "" {
			if message = stray; number < at.Line {
				at = yaml.Mark{Line: number}
			}
			break
		}
	}
	return &Problem{Line: line(max(at.Line, 1)), Column: max(at.Column, 1), Message: message}
}
