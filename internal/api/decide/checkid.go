package decide

import (
	"net/http"

	"github.com/weir-io/weir/internal/api/proxyid"
	"github.com/weir-io/weir/internal/base/condition"
)

// checkIDParameter names the field in which the proxy sends its id of the request. It has the form of an attribute's
// source.
const checkIDParameter = "header.weir.check_id"

// checkID returns the id by which a repeat of the check counts once, or 0.
func (h *Handler) checkID(r *http.Request, q *question) (id uint64) {
	if q.idField == "" {
		return 0
	}
	if values := r.Header[q.idField]; len(values) == 1 { // of two values, one may be the client's
		id = proxyid.Parse(values[0])
	}
	if id == 0 {
		h.log.Warn("a request to /v1/decide has no valid id, so a repeat counts again: set the field to a UUID or 32 hexadecimal digits",
			"domain", q.domain, "field", q.idField, condition.Repeats)
	}
	return id
}
