package manual

import (
	"path"
	"sync"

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
func Groups() []Group { return groups() }

var groups = sync.OnceValue(func() (all []Group) {
	home, listed := parse(Home), map[string]bool{}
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
				group.Entries = append(group.Entries, Entry{name, parse(name).title(), purpose})
			}
		}
		all = append(all, group)
	}
	return all
})
