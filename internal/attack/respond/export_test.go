package respond

import (
	"github.com/weir-io/weir/internal/attack/detect"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Propose is [Recent.Propose] on the given events.
func Propose(domain string, in *detect.Incident, events []detect.Event) *weirv1.Proposal {
	return propose(domain, in, events, nil)
}
