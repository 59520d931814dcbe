package active

import (
	"sync"

	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/state"
)

// A parseResult is what the text of a domain has given.
type parseResult struct {
	doc *document.Document
	err error
}

// needsParsing reports whether the newest text of a domain is new to the builder.
func (b *builder) needsParsing(d *state.Domain) bool {
	newest, old := d.Newest(), documentIn(b.was.Docs, d.Name)
	_, held := b.was.quarantine(d.Name, newest.Version)
	return !held && !newest.Text.Empty() && (old == nil || old.Version != newest.Version)
}

// parseAhead parses the newest texts of the first few of some domains in parallel, unless that of the first one is parsed
// already. Parsing is most of the time that a node with many policies needs to start.
func (b *builder) parseAhead(domains []*state.Domain) {
	if b.ahead[domains[0].Newest()] != nil {
		return
	}
	b.ahead = map[*state.Version]*parseResult{}
	var wg sync.WaitGroup
	for _, d := range domains[:min(len(domains), parsers)] {
		admit := b.compiler.cfg.Admit
		if b.needsParsing(d) && (admit == nil || admit(d.Newest().Version) == nil) {
			r := new(parseResult)
			b.ahead[d.Newest()] = r
			wg.Go(func() { r.doc, r.err = b.compiler.parsed(d.Name, d.Newest()) })
		}
	}
	wg.Wait()
}
