package manual

import (
	"path"

	"github.com/yuin/goldmark/ast"
	tables "github.com/yuin/goldmark/extension/ast"
)

// A Group is a section of [Home], with the documents that its table links to.
type Group struct {
	Title   string
	Entries []Entry
}

// An Entry is a document in a group.
type Entry struct {
	Name, Title string
	// purpose is what Home says of it.
	purpose string
}

// Groups returns the groups of the manual. The last is the reference, and the others have guides. The caller must not change them.
func (m *Manual) Groups() []Group { return m.groups() }

func (m *Manual) readGroups() (all []Group) {
	home, listed := m.parse(Home), map[string]bool{}
	for table := range nodesOf[*tables.Table](home.root) {
		group := Group{Title: home.textOf(table.PreviousSibling())}
		for row := range nodesOf[*tables.TableRow](table) {
			for link := range nodesOf[*ast.Link](row) {
				name, _ := home.targetOf(link)
				if path.Ext(name) != ".md" || listed[name] {
					continue
				}
				listed[name] = true
				purpose := home.textOf(row.FirstChild()) + " " + home.textOf(link)
				group.Entries = append(group.Entries, Entry{name, m.parse(name).title(), purpose})
			}
		}
		all = append(all, group)
	}
	return all
}
