package manual

import (
	"bytes"
	"fmt"
	"html/template"
	"iter"
	"net/url"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/text"
)

// markdown leaves raw HTML out. It aligns cells by attributes, because the dashboard allows no inline style.
var markdown = goldmark.New(goldmark.WithExtensions(
	extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute)),
))

// A Page is a document, another file, or a folder. One of HTML, Text and Files is set.
type Page struct {
	Title string
	HTML  template.HTML
	Text  string
	Files []string
}

// Open returns a page by its name, and reports whether the manual has it.
func (m *Manual) Open(name string) (page Page, found bool) {
	content, isFile := m.File(name)
	switch {
	case !isFile:
		files := m.below(name)
		return Page{Title: name, Files: files}, len(files) > 0
	case path.Ext(name) != ".md":
		return Page{Title: name, Text: string(content)}, true
	}
	d := m.parse(name)
	for _, link := range slices.Collect(nodesOf[*ast.Link](d.root)) {
		if target, local := d.targetOf(link); local && !m.has(target) {
			unlink(link) // it leads into the source code
		}
	}
	var html bytes.Buffer
	_ = markdown.Renderer().Render(&html, d.source, d.root) // a buffer takes every write
	// Wide blocks scroll, so the keyboard must reach them. Screen readers need the scope of a header.
	accessible := strings.NewReplacer("<pre>", `<pre tabindex="0">`, "<table>", `<table tabindex="0">`,
		"<th>", `<th scope="col">`, "<th ", `<th scope="col" `)
	return Page{Title: d.title(), HTML: template.HTML(accessible.Replace(html.String()))}, true
}

// A document is a parsed file of Markdown.
type document struct {
	name   string
	source []byte
	root   ast.Node
}

// parse reads a file of the manual, and gives its headings the anchors that GitHub would.
func (m *Manual) parse(name string) *document {
	source, _ := m.File(name)
	d := &document{name, source, markdown.Parser().Parse(text.NewReader(source))}
	seen := map[string]int{}
	for heading := range nodesOf[*ast.Heading](d.root) {
		anchor := strings.Map(anchorRune, d.textOf(heading))
		earlier := seen[anchor]
		seen[anchor]++
		if earlier > 0 {
			anchor = fmt.Sprint(anchor, "-", earlier)
		}
		heading.SetAttributeString("id", anchor)
	}
	return d
}

func anchorRune(r rune) rune {
	switch {
	case r == ' ':
		return '-'
	case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
		return unicode.ToLower(r)
	}
	return -1
}

func (d *document) title() string {
	for heading := range nodesOf[*ast.Heading](d.root) {
		return d.textOf(heading)
	}
	return d.name
}

// textOf returns the words of a node without their markup, separated by single spaces.
func (d *document) textOf(root ast.Node) string {
	var words []byte
	for n := range nodesOf[ast.Node](root) {
		if n.Type() == ast.TypeBlock {
			words = append(words, ' ')
		}
		switch n := n.(type) {
		case *ast.FencedCodeBlock:
			words = append(words, n.Lines().Value(d.source)...)
		case *ast.Text:
			words = append(words, n.Value(d.source)...)
			if n.SoftLineBreak() {
				words = append(words, ' ')
			}
		}
	}
	return strings.Join(strings.Fields(string(words)), " ")
}

// targetOf returns the name of the file or folder that a link leads to. local is false if it leaves the repository.
func (d *document) targetOf(link *ast.Link) (name string, local bool) {
	file, _, _ := strings.Cut(string(link.Destination), "#")
	if file == "" {
		return d.name, true
	}
	return path.Join(path.Dir(d.name), file), !strings.Contains(file, ":")
}

// unlink replaces a link by its text.
func unlink(link *ast.Link) {
	parent := link.Parent()
	for link.HasChildren() {
		parent.InsertBefore(parent, link, link.FirstChild())
	}
	parent.RemoveChild(parent, link)
}

// nodesOf yields the nodes of a type in a tree, in the order of the text.
func nodesOf[T ast.Node](root ast.Node) iter.Seq[T] {
	return func(yield func(T) bool) {
		_ = ast.Walk(root, func(n ast.Node, entering bool) (ast.WalkStatus, error) { // it returns no error
			if wanted, ok := n.(T); ok && entering && !yield(wanted) {
				return ast.WalkStop, nil
			}
			return ast.WalkContinue, nil
		})
	}
}

// Locate returns the relative address that words ask for: a page and perhaps its section, or else a search.
func (m *Manual) Locate(words []string) string {
	if len(words) == 0 {
		return Home
	}
	parts := append(strings.Split(strings.TrimPrefix(words[0], "docs/"), "#"), words[1:]...)
	name := "docs/" + strings.TrimSuffix(parts[0], ".md") + ".md"
	page, found := m.Open(name)
	anchor := strings.ToLower(strings.Join(parts[1:], "-"))
	switch {
	case found && anchor == "":
		return name
	case strings.Contains(string(page.HTML), fmt.Sprintf(" id=%q", anchor)):
		return name + "#" + anchor
	}
	return "search?q=" + url.QueryEscape(strings.Join(words, " "))
}
