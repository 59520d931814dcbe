package envoy

import (
	"context"

	"google.golang.org/grpc/metadata"

	"github.com/weir-io/weir/internal/api/proxyid"
)

// callID returns the id that all attempts of a call have, or 0. Envoy sends this metadata only if its configuration
// says so. x-request-id would not do, because Envoy can keep that of a client.
func callID(ctx context.Context) uint64 {
	values := metadata.ValueFromIncomingContext(ctx, "weir-check-id")
	if len(values) != 1 {
		return 0
	}
	return proxyid.Parse(values[0])
}
