package gossip

import (
	"cmp"
	"net"

	"github.com/weir-io/weir/internal/membership/seeds"
)

// ValidSeed returns why a text is no seed, nil if it is one. A seed is HOST:PORT, srv:NAME or file:PATH.
func ValidSeed(seed string) error { return seeds.Validate(seed) }

// lookup resolves a seed to IP addresses and ports. It is called before each attempt to join, so that nodes which come
// later are found. memberlist's own lookup would query name servers without a timeout.
func (g *Gossip) lookup(seed string) ([]string, error) {
	return seeds.Lookup(g.ctx, cmp.Or(g.cfg.Resolver, net.DefaultResolver), seed)
}
