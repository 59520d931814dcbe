package input

import (
	"iter"
	"slices"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/files"
	"github.com/weir-io/weir/internal/policy/records"
)

// Records are the flags that name records of clients and lists, for commands that need no node.
type Records struct {
	Clients []string `placeholder:"FILE" help:"Client records, one JSON object per line."`
	Lists   []string `placeholder:"FILE" help:"Lists, one JSON object per line."`
}

// Table reads the records.
func (r *Records) Table(s *console.Streams) (*records.Table, error) {
	edit := (*records.Table)(nil).Edit()
	for _, kind := range []struct {
		paths []string
		read  func(file string, text []byte) error
	}{{r.Clients, edit.ReadClients}, {r.Lists, edit.ReadLists}} {
		for _, path := range kind.paths {
			text, err := files.ReadOne(path, s.In)
			if err == nil {
				err = kind.read(Name(path), text)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return edit.Table(), nil
}

// WarnOfUnused warns if the files of clients or of lists have no record that the domain sees.
func (r *Records) WarnOfUnused(s *console.Streams, table *records.Table, domain string) {
	if len(r.Clients) > 0 && isEmpty(table.Clients(domain)) {
		s.Warn("--clients: no client is of domain %q, so none is used", domain)
	}
	if len(r.Lists) > 0 && isEmpty(table.Lists(domain)) && isEmpty(table.Lists(document.Global)) {
		s.Warn("--lists: no list is of domain %q or *, so none is used", domain)
	}
}

func isEmpty[T any](all iter.Seq[T]) bool {
	for range all {
		return false
	}
	return true
}

// FromStdin reports whether standard input is one of the files.
func FromStdin(paths []string) bool { return slices.Contains(paths, files.Stdin) }

// Name returns what messages call the file of a path.
func Name(path string) string {
	if path == files.Stdin {
		return "standard input"
	}
	return path
}
