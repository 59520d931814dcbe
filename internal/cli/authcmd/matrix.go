package authcmd

import (
	"strings"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/security/access"
)

type matrixCmd struct {
	nodes.Flags // accepted, so that one set of flags serves all of weir auth
}

// Help is shown by --help.
func (matrixCmd) Help() string {
	return `It prints the rules of this binary, and asks no node. A caller needs any one of the roles listed for a call. The scope "domain" needs the domains of the request, "cluster" needs *, "any" needs no domain, and "open" needs no credential.

Examples:

  weir auth matrix
  weir auth matrix -o json`
}

// Run prints who may make which call.
func (matrixCmd) Run(s *console.Streams) error {
	type row struct {
		Method string       `json:"method"`
		Roles  []string     `json:"roles"`
		Scope  access.Scope `json:"scope"`
	}
	var rows []row
	table := console.Table{Head: []string{"SCOPE", "ROLES", "METHOD"}}
	for _, r := range access.Table() {
		rows = append(rows, row{r.Method, r.Roles.Names(), r.Scope})
		table.Add(string(r.Scope), strings.Join(r.Roles.Names(), ","), r.Method)
	}
	if s.JSON {
		return s.PrintJSON(rows)
	}
	table.Print(s.Out, "")
	return nil
}
