package policycmd

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/finding"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// fileArgs name documents, as arguments or with -f.
type fileArgs struct {
	Files    []string `arg:"" optional:"" placeholder:"FILE" help:"Documents, folders of them, or - for standard input."`
	Policies []string `short:"f" name:"file" placeholder:"FILE" help:"Documents, as an alternative to the arguments."`
}

func (f *fileArgs) all() []string { return slices.Concat(f.Policies, f.Files) }

// read returns the texts of the documents.
func (f *fileArgs) read(s *console.Streams) ([]document.Source, error) {
	if len(f.all()) == 0 {
		return nil, console.Usage("name policy documents, as -f policies.yaml, or - for standard input")
	}
	return input.Documents(s, f.all())
}

// documents reads the documents and checks them here first, where their lines are known.
func (f *fileArgs) documents(s *console.Streams) ([]*weirv1.Document, error) {
	texts, err := f.read(s)
	if err != nil {
		return nil, err
	}
	return loaded(texts)
}

// load parses and compiles texts as a cluster would, and returns everything that is wrong
// with any of them.
func load(texts []document.Source) (docs []*document.Document, compiled *policy.Snapshot, warnings []string, problems document.Problems) {
	docs, err := document.LoadChange(texts)
	if err == nil {
		compiled, warnings, err = policy.CompileChange(docs)
	}
	if err != nil && !errors.As(err, &problems) {
		problems = document.Problems{{Message: err.Error()}}
	}
	return docs, compiled, warnings, problems
}

// findings returns the notes on what has no effect in documents. compiled is nil if they are invalid.
func findings(docs []*document.Document, compiled *policy.Snapshot) (notes document.Problems) {
	if compiled == nil {
		return nil
	}
	for _, d := range docs {
		for _, f := range compiled.Findings(d.Domain) {
			if f.Kind != finding.Warning {
				notes = append(notes, f.Problem)
			}
		}
	}
	return notes
}

// loaded returns documents, which are sent as they were written, or all that is wrong
// with them.
func loaded(texts []document.Source) ([]*weirv1.Document, error) {
	docs, _, _, problems := load(texts)
	if len(problems) > 0 {
		return nil, problems
	}
	sent := make([]*weirv1.Document, len(docs))
	for i, d := range docs {
		sent[i] = &weirv1.Document{Domain: d.Domain, File: d.File, Text: string(d.Text)}
	}
	return sent, nil
}

// endedSchedules returns a warning for each schedule whose until has passed.
func endedSchedules(d *document.Document, now time.Time) (warnings []string) {
	for i := range d.Policies {
		p := &d.Policies[i]
		for _, s := range p.Schedules {
			if until := time.Unix(0, s.Until); s.Until != 0 && !until.After(now) {
				warnings = append(warnings, document.Problem{
					File: d.File, Line: p.Line, Column: p.Column, Path: fmt.Sprintf("policies[%d].schedule", i),
					Message: fmt.Sprintf("a schedule ended at %s: write a later until, or remove what it was for",
						until.In(s.Zone).Format(time.RFC3339)),
				}.String())
			}
		}
	}
	return warnings
}
