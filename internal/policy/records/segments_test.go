package records

import (
	"fmt"
	"testing"
)

func TestAListCannotHoldSegmentsOfRoutes(t *testing.T) {
	for attribute, refused := range map[string]bool{"route.owner": true, "route": false, "router.id": false} {
		_, _, err := NormalList(fmt.Appendf(nil, `{"domain":"git","name":"owners","attribute":%q,"entries":[]}`, attribute))
		if (err != nil) != refused {
			t.Errorf("a list of %s: got %v, want refused = %v", attribute, err, refused)
		}
	}
}
