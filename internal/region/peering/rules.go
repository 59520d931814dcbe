package peering

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"net"
	"regexp"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/bounds"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The functions of this file check and edit a copy of the stored regions. Their errors are statuses of gRPC.

const (
	maxPeers       = 15
	maxAddresses   = 16 // of one region
	maxInvitations = 32 // a further one replaces the oldest
	invitationTime = 24 * time.Hour
)

var hostName = regexp.MustCompile(`^[\w.-]{1,253}$`)

func invalid(format string, args ...any) error {
	return status.Errorf(codes.InvalidArgument, format, args...)
}

func conflict(format string, args ...any) error {
	return status.Errorf(codes.FailedPrecondition, format, args...)
}

func checkRegion(name string, addresses []string) error {
	if !bounds.IsName(name) {
		return invalid("%.80q is not the name of a region: use %s", name, bounds.NameRule)
	}
	if len(addresses) == 0 || len(addresses) > maxAddresses {
		return invalid("a region has 1 to %d addresses, not %d", maxAddresses, len(addresses))
	}
	for _, address := range addresses {
		host, port, _ := net.SplitHostPort(address) // both are empty after an error
		number, err := strconv.ParseUint(port, 10, 16)
		ip := net.ParseIP(host)
		if err != nil || number == 0 || len(port) > 5 || ip.IsUnspecified() || ip == nil && !hostName.MatchString(host) {
			return invalid("other regions cannot dial %.80q: give host:port, like eu.example.com:7073", address)
		}
	}
	return nil
}

// checkPeer checks what another region says of itself.
func checkPeer(p *weirv1.RegionPeer) error {
	if len(p.GetPublicKey()) != ed25519.PublicKeySize || !bounds.IsName(p.GetClusterId()) {
		return invalid("the region lacks an Ed25519 key or the id of its cluster")
	}
	return checkRegion(p.GetName(), p.GetAddresses())
}

// identify sets the name and the addresses of this region if they are given, and makes a key if it has none. A new name
// gets a new key, which ends the invitations.
func identify(r *weirv1.StoredRegions, name string, addresses []string) error {
	name = cmp.Or(name, r.GetName())
	if len(addresses) > 0 {
		r.Addresses = addresses
	}
	switch {
	case name == "" || len(r.GetAddresses()) == 0:
		return invalid("this cluster is not a region yet: give its --name, and the --address at which others reach its --region-addr")
	case name != r.GetName() && len(r.GetPeers()) > 0:
		return conflict("this region is called %s: leave --name out, or remove all its peers to rename it", r.GetName())
	case name != r.GetName() || len(r.GetSeed()) == 0:
		r.Name, r.Seed, r.Invitations = name, newSecret(), nil
	}
	return checkRegion(name, r.GetAddresses())
}

func peerWithKey(r *weirv1.StoredRegions, key []byte) *weirv1.RegionPeer {
	for _, p := range r.GetPeers() {
		if bytes.Equal(p.GetPublicKey(), key) {
			return p
		}
	}
	return nil
}

func findPeer(r *weirv1.StoredRegions, name string) (at int, found bool) {
	return slices.BinarySearchFunc(r.GetPeers(), name, func(p *weirv1.RegionPeer, name string) int { return cmp.Compare(p.GetName(), name) })
}

// checkNotSelf refuses a peer that has the key of this region.
func checkNotSelf(r *weirv1.StoredRegions, p *weirv1.RegionPeer) error {
	if bytes.Equal(p.GetPublicKey(), publicKey(r)) {
		return conflict("region %s cannot join itself or a copy of itself: use the token in the other region; a cluster that "+
			"was restored from a backup must first remove all peers, and run weir regions invite with a new --name", r.GetName())
	}
	return nil
}

// checkFits returns why p can neither become a peer nor replace the peer of its name.
func checkFits(r *weirv1.StoredRegions, p *weirv1.RegionPeer) error {
	at, known := findPeer(r, p.GetName())
	switch same := peerWithKey(r, p.GetPublicKey()); {
	case p.GetName() == r.GetName():
		return conflict("both regions are called %s: give one of them another --name", p.GetName())
	case same != nil && same.GetName() != p.GetName():
		return conflict("region %s knows the key of %s as that of %s: remove that peer first", r.GetName(), p.GetName(), same.GetName())
	case known && r.GetPeers()[at].GetClusterId() != p.GetClusterId():
		return conflict("region %[1]s knows another cluster as %[2]s: choose another --name, or run weir regions remove %[2]s "+
			"in %[1]s if that cluster is gone", r.GetName(), p.GetName())
	case !known && len(r.GetPeers()) >= maxPeers:
		return conflict("region %s has %d peers, which is the most: remove one first", r.GetName(), maxPeers)
	}
	return checkNotSelf(r, p)
}

func putPeer(r *weirv1.StoredRegions, p *weirv1.RegionPeer) error {
	if err := checkFits(r, p); err != nil {
		return err
	}
	if at, known := findPeer(r, p.GetName()); known {
		r.Peers[at] = p
	} else {
		r.Peers = slices.Insert(r.Peers, at, p)
	}
	return nil
}

// removePeer removes a peer. The region's key goes with the last one; the naming key stays, and so do the counts.
func removePeer(r *weirv1.StoredRegions, name string) error {
	at, known := findPeer(r, name)
	if !known {
		return status.Errorf(codes.NotFound, "%.80q is not a peer of this region: weir regions lists them", name)
	}
	if r.Peers = slices.Delete(r.Peers, at, at+1); len(r.GetPeers()) == 0 {
		r.Seed, r.Invitations = nil, nil
	}
	return nil
}

func addInvitation(r *weirv1.StoredRegions, secret []byte, now int64) {
	open := slices.DeleteFunc(r.GetInvitations(), func(i *weirv1.StoredInvitation) bool { return i.GetExpiresNanos() <= now })
	r.Invitations = open[max(0, len(open)-maxInvitations+1):]
	r.Invitations = append(r.Invitations, &weirv1.StoredInvitation{Hash: hash(secret), ExpiresNanos: now + int64(invitationTime)})
}

// findInvitation returns the invitation of a secret, if key may redeem it. The key that has redeemed it may do so again
// while it is a peer's, because the answer may have been lost.
func findInvitation(r *weirv1.StoredRegions, secret, key []byte, now int64) (*weirv1.StoredInvitation, error) {
	sum := hash(secret)
	for _, i := range r.GetInvitations() {
		if !bytes.Equal(i.GetHash(), sum) || i.GetExpiresNanos() <= now {
			continue
		}
		if by := i.GetRedeemedBy(); len(by) > 0 && (!bytes.Equal(by, key) || peerWithKey(r, key) == nil) {
			return nil, conflict("the token has been used: make one for each join with weir regions invite")
		}
		return i, nil
	}
	return nil, conflict("the token has expired or is not known: make a new one with weir regions invite")
}
