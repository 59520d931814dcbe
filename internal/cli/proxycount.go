package cli

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/proxy"
)

// proxyCounting has the flags that make requests count by their response.
type proxyCounting struct {
	CountStatus []string `placeholder:"STATUS" help:"Count only requests that get these statuses, such as 401,403 or 2xx,3xx,4xx, and refund the others; default: all count."`
	CostField   []string `sep:"none" placeholder:"[NAME=]FIELD" help:"Header or trailer in which the service reports a request's hits, or with NAME the value of that cost attribute. Repeatable."`
}

var statusSyntax = regexp.MustCompile(`^[2-5]([0-9][0-9]|xx)$`)

// apply checks the flags and writes them to cfg.
func (c *proxyCounting) apply(cfg *proxy.Config, async bool) error {
	if async && len(c.CountStatus)+len(c.CostField) > 0 {
		return console.Usage("--count-status and --cost-field reserve each request at a node: leave out --async")
	}
	for _, status := range c.CountStatus {
		if !statusSyntax.MatchString(status) {
			return console.Usage("--count-status: %.40q is not a status from 200 to 599: write one as 401, or a class as 4xx", status)
		}
		cfg.Counts = c.counts
	}
	if len(c.CostField) > bounds.MaxAttributes {
		return console.Usage("--cost-field: give at most %d", bounds.MaxAttributes)
	}
	cfg.CostFields = map[string]string{}
	for _, flag := range c.CostField {
		name, field, named := strings.Cut(flag, "=")
		if !named {
			name, field = "", flag
		}
		if named && !bounds.IsName(name) || !httpguts.ValidHeaderFieldName(field) {
			return console.Usage("--cost-field: %.80q names no field: write X-Cost, or tokens=X-Tokens", flag)
		}
		if other, ok := cfg.CostFields[name]; ok {
			return console.Usage("--cost-field: %s and %s report the same cost: give each its own NAME", other, field)
		}
		cfg.CostFields[name] = field
	}
	return nil
}

func (c *proxyCounting) counts(status int) bool {
	text := strconv.Itoa(status)
	return slices.Contains(c.CountStatus, text) || slices.Contains(c.CountStatus, text[:1]+"xx")
}
