package limiter

import (
	"cmp"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// lacks returns the error for a check whose limits this node does not have, nil if it has them. Another node may
// have them, so the check is shed.
func lacks(s *policy.Snapshot, domain string) *Error {
	if why := cmp.Or(s.Lacking[domain], s.Lacking[document.Global]); why != nil {
		return &Error{Code: Shed, Message: why.Error()}
	}
	return nil
}
