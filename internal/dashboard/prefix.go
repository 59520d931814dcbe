package dashboard

import (
	"bytes"
	"net/http"

	"github.com/weir-io/weir/internal/attribute/httpsource"
)

// Pages write their addresses as if the dashboard were at [Path]. A reverse proxy's path is added here, on the way out.

// outside returns an address of the dashboard as the browser has to ask for it.
func (q *request) outside(address string) string { return httpsource.Prefix(q.r) + address }

// redirect sends the browser to an address of the dashboard.
func (q *request) redirect(address string) {
	http.Redirect(q.w, q.r, q.outside(address), http.StatusSeeOther)
}

// relink applies outside to the links of rendered HTML. It cannot match users' text, in which quotes are escaped.
func (q *request) relink(html []byte) []byte {
	if to := q.outside(Path); to != Path {
		for _, attribute := range []string{`href="`, `src="`, `action="`} {
			html = bytes.ReplaceAll(html, []byte(attribute+Path), []byte(attribute+to))
		}
	}
	return html
}
