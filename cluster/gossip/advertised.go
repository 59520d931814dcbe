package gossip

import (
	"errors"
	"fmt"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/membership/stateless"
)

// wrongAddressSurveys is how many surveys in a row must find a wrong address before it is logged. A node may have stopped
// between two probes.
const wrongAddressSurveys = 2

var errOwnAddress = errors.New("this node has that address too")

// A wrongAddressError says that a node responds at the address of a seed, but not at the one that it advertises.
type wrongAddressError struct {
	peer, addr string
	cause      error
}

func (e *wrongAddressError) Error() string {
	return fmt.Sprintf("%s advertises %s: %v", e.peer, e.addr, e.cause)
}

// checkAdvertised returns an error if a stateless node that has responded at a seed cannot be reached at its own address.
// Containers on separate hosts are like that, unless they advertise the addresses of their hosts.
func (g *Gossip) checkAdvertised(other *stateless.Status, seed string) error {
	g.mu.Lock()
	isSelf, isMember := other.Boot == g.status.Boot, g.seesAddrLocked(other.Addr)
	g.mu.Unlock()
	if isSelf || isMember || other.Addr == seed || other.Addr == "" { // a node that has just started reports no address
		return nil
	}
	cause := errOwnAddress
	if other.Addr != g.own {
		var found *stateless.Status
		found, cause = g.probe(other.Addr, false)
		if cause == nil && found.Boot.ID != other.Boot.ID {
			cause = fmt.Errorf("%s responds there", found.Boot.ID)
		}
	}
	if cause == nil {
		return nil
	}
	return &wrongAddressError{peer: other.Boot.ID, addr: other.Addr, cause: cause}
}

// reportWrongAddresses logs the nodes of a survey that advertise a wrong address, once while that lasts.
func (g *Gossip) reportWrongAddresses(survey *stateless.Survey) {
	found, counts := map[string]*wrongAddressError{}, map[string]int{}
	g.mu.Lock()
	for _, err := range survey.Failures {
		if wrong, ok := errors.AsType[*wrongAddressError](err); ok {
			found[wrong.peer], counts[wrong.peer] = wrong, g.wrongAddresses[wrong.peer]+1
		}
	}
	g.wrongAddresses = counts
	g.mu.Unlock()
	for peer, wrong := range found {
		if counts[peer] != wrongAddressSurveys {
			continue
		}
		lasts := func() bool {
			g.mu.Lock()
			defer g.mu.Unlock()
			return g.wrongAddresses[peer] > 0
		}
		if errors.Is(wrong.cause, errOwnAddress) {
			g.log.Warn("a peer advertises this node's own address: give each node --advertise with an address that the others can dial",
				"peer", peer, "addr", wrong.addr, condition.While(lasts))
		} else {
			g.log.Warn(condition.CannotDial, "peer", peer, "addr", wrong.addr, "err", wrong.cause, condition.While(lasts))
		}
	}
}
