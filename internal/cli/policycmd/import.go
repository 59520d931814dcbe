package policycmd

import (
	"fmt"
	"os"
	"regexp"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/files"
	"github.com/weir-io/weir/internal/policy/fromenvoy"
)

type importCmd struct {
	From         string   `enum:"envoy" default:"envoy" help:"Format of the files: envoy, for Envoy's rate limit service."`
	MergeDomains bool     `help:"Merge files that have the same domain."`
	Configs      []string `arg:"" placeholder:"FILE" help:"Configurations, ConfigMaps or folders of them, or - for standard input."`
}

// Help is shown by --help.
func (importCmd) Help() string {
	return `Prints equivalent policies, for a cluster that serves as Envoy's rate limit service. Needs no node.

Exits 0 when nothing is lost, 3 when some lines cannot be expressed as policies, 1 when the service would refuse the configuration too or the policies would not be valid. Standard error names the lines.

Example:

  weir policy import --from envoy config/*.yaml > weir.yaml`
}

// Run converts.
func (c *importCmd) Run(s *console.Streams) error {
	var texts []document.Source
	for _, path := range c.Configs {
		more, err := configurations(s, path)
		if err != nil {
			return err
		}
		texts = append(texts, more...)
	}
	r := fromenvoy.Convert(texts, c.MergeDomains)
	if len(r.Refused) > 0 {
		return r.Refused
	}
	for _, p := range r.Notes {
		s.Note("note: %s", p)
	}
	for _, p := range r.Lost {
		s.Warn("%s", p)
	}
	if s.JSON {
		if err := s.PrintJSON(map[string]any{"text": string(r.Text), "lost": append(document.Problems{}, r.Lost...), "notes": append(document.Problems{}, r.Notes...)}); err != nil {
			return err
		}
	} else {
		s.PrintText(string(r.Text))
	}
	if len(r.Lost) > 0 {
		return &console.Exit{Code: console.ExitDenied}
	}
	return nil
}

// domainField finds the field that every configuration has, in YAML or JSON.
var domainField = regexp.MustCompile(`(?m)(^|[{,])\s*["']?domain["']?\s*:`)

// configurations returns the text of a file, or those of a folder. The service reads files whatever their
// names, so one that is not named as YAML is left out only if it names no domain.
func configurations(s *console.Streams, path string) (texts []document.Source, err error) {
	if info, err := os.Stat(path); path == files.Stdin || err != nil || !info.IsDir() {
		text, err := files.ReadOne(path, s.In)
		return []document.Source{{Name: path, Text: text}}, err
	}
	names, err := files.All(path)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		text, err := files.ReadOne(name, nil)
		if err != nil {
			return nil, err
		}
		if files.IsYAML(name) || domainField.Match(text) {
			texts = append(texts, document.Source{Name: name, Text: text})
		} else {
			s.Note("note: %s: is no configuration of the service: left out", name)
		}
	}
	if len(texts) == 0 {
		return nil, fmt.Errorf("%s holds no configuration outside hidden folders", path)
	}
	return texts, nil
}
