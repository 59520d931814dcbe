package input

import (
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/files"
)

// Documents reads the policy documents at some paths, and names the files that it skips.
func Documents(s *console.Streams, paths []string) ([]document.Source, error) {
	return files.ReadReporting(paths, s.In, func(name string) { s.Note("%s is skipped: it is not a policy document", name) })
}
