package peering

import (
	"fmt"
	"strings"

	"google.golang.org/grpc/status"
)

// notListed begins the refusal of a caller that is no peer.
const notListed = "the region that was called does not list the caller as a peer"

// Failure says why a call to one address of a peer has failed, for an operator.
func Failure(peer Peer, address string, err error) string {
	text := status.Convert(err).Message()
	// A region without peers has no key, so its handshakes end with this alert.
	if strings.Contains(text, notListed) || strings.Contains(text, "remote error: tls: internal error") {
		return fmt.Sprintf("%[1]s does not know this region: join them again, or run weir regions remove %[1]s here", peer.Name)
	}
	return fmt.Sprintf("%s: %.300s", address, text)
}
