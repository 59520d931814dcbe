package detect

import (
	"cmp"
	"net/netip"
	"slices"
)

// A key names a source: an address, a network, or a user.
type key struct {
	net             netip.Prefix
	attribute, user string
}

func addressKey(a netip.Addr) key { return key{net: netip.PrefixFrom(a, a.BitLen())} }

func (k key) isNetwork() bool { return k.net.IsValid() && !k.net.IsSingleIP() }

// wider returns the network around an address, /24 or /64, and the /48 around a /64.
func (k key) wider() (key, bool) {
	switch k.net.Bits() {
	case 32:
		return key{net: netip.PrefixFrom(k.net.Addr(), 24).Masked()}, true
	case 128:
		return key{net: netip.PrefixFrom(k.net.Addr(), 64).Masked()}, true
	case 64:
		return key{net: netip.PrefixFrom(k.net.Addr(), 48).Masked()}, true
	}
	return key{}, false
}

func (k key) subject() Subject {
	switch {
	case !k.net.IsValid():
		return Subject{k.attribute, k.user}
	case k.net.IsSingleIP():
		return Subject{ClientIP, k.net.Addr().String()}
	}
	return Subject{ClientIP, k.net.String()}
}

// keyOf is the reverse of [key.subject]. A user agent or a path gives a key that no source has.
func keyOf(s Subject) key {
	if s.Attribute == ClientIP {
		if a, err := netip.ParseAddr(s.Value); err == nil {
			return addressKey(a.Unmap())
		}
		if p, err := netip.ParsePrefix(s.Value); err == nil {
			return key{net: p.Masked()}
		}
	}
	return key{attribute: s.Attribute, user: s.Value}
}

func compareKeys(a, b key) int {
	return cmp.Or(a.net.Addr().Compare(b.net.Addr()), a.net.Bits()-b.net.Bits(), cmp.Compare(a.user, b.user))
}

// sourceHits is the most hits that a source keeps.
const sourceHits = 256

// A source is what the Detector knows of an address, a network or a user.
type source struct {
	key         key
	number      int64  // tells sources apart; from 1
	hits        []*hit // the latest, in order
	first, last int64
	fresh       int  // hits since it was last examined
	several     bool // its hits are of more than one client

	now, before float64 // requests in this round, and in the round before
	counted     int64   // the round that now is of
	pace        float64 // its usual requests a round

	// Requests since first.
	all, assets, signedIn, bots, logins float64
}

// bare reports whether a client lacks all that ordinary ones show: it loads no assets, is not signed in, and
// is no declared bot.
func (s *source) bare() bool { return s.bareOrBot() && s.bots*2 < s.all }

func (s *source) bareOrBot() bool { return s != nil && s.assets*10 < s.all && s.signedIn*2 < s.all }

// made reports whether a hit is one of the source's.
func (s *source) made(h *hit) bool {
	if s.key.net.IsValid() {
		return h.from != nil && s.key.net.Contains(h.from.key.net.Addr())
	}
	return h.user == hashOf(s.key.user)
}

func (s *source) serial() int64 {
	if s == nil {
		return 0
	}
	return s.number
}

// add notes a hit of a round, and reports whether it is the source's first in that round.
func (s *source) add(h *hit, number int64) bool {
	began := s.counted != number
	if began {
		s.pace += (s.now - s.pace) * float64(round) / float64(30*minute)
		if s.before = s.now; s.counted != number-1 {
			s.before = 0
		}
		s.now, s.counted = 0, number
	}
	if len(s.hits) == sourceHits {
		s.hits = slices.Delete(s.hits, 0, sourceHits/4)
	}
	s.several = s.several || len(s.hits) > 0 && s.hits[0].from != h.from
	s.hits, s.last, s.fresh = append(s.hits, h), h.at, s.fresh+1
	s.now += h.weight
	s.all += h.weight
	s.assets += h.weightIf(h.path.asset)
	s.signedIn += h.weightIf(h.user != 0 && !h.path.login && !h.login && !h.refused())
	s.bots += h.weightIf(h.bot)
	s.logins += h.weightIf(h.path.login || h.login)
	return began
}

func (h *hit) weightIf(condition bool) float64 {
	if condition {
		return h.weight
	}
	return 0
}
