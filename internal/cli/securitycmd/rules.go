package securitycmd

import (
	"github.com/weir-io/weir/internal/attack/rules"
	"github.com/weir-io/weir/internal/cli/console"
)

type rulesCmd struct{}

// Help is shown by --help.
func (rulesCmd) Help() string {
	return `Prints the rules in the order in which they are tried, with their default thresholds. A rule raises an incident if all of its thresholds are met. Rates are requests per second. A domain's document can change their thresholds and severities in its detect field. No node is needed.

Example:

  weir security rules`
}

// Run prints the rules.
func (rulesCmd) Run(s *console.Streams) error {
	all := rules.With(nil)
	if s.JSON {
		return s.PrintJSON(map[string]any{"rules": all})
	}
	for _, r := range all {
		s.Printf("%s  %s  %s", r.Name, r.Severity, r.Kind)
		if r.Automatic {
			s.Printf("  automatic")
		}
		s.Printf("\n  %s\n", r.Finds)
		for _, b := range r.Bounds {
			unit := ""
			if b.Share {
				unit = "share"
			}
			s.Printf("    %-21s %4g %-5s  %s\n", b.Name, b.Value, unit, b.Reason)
		}
		s.Printf("\n")
	}
	return nil
}
