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

// client returns the key of whoever holds an address: its /64 if it is of IPv6, and else the key itself.
func (k key) client() key {
	if k.net.Bits() == 128 {
		k, _ = k.wider()
	}
	return k
}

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

const (
	sourceHits = 256 // that a source keeps, unless it changes its key
	keptHits   = 192 // of those, when it makes room
	keptTurns  = 16  // a source that changes its key keeps the hits of so many keys, up to mostHits
	mostHits   = 2048
	paceMemory = 30 * minute // over which its pace is learned
	paceSlack  = 4           // up to so many times its pace, it has kept that pace
)

// A source is what the Detector knows of an address, a network or a user.
type source struct {
	key     key
	number  int64  // tells sources apart; from 1
	hits    []*hit // the latest, in order
	first   int64
	fresh   int  // hits since it was last examined
	regular bool // it was there when the Detector began, and has kept its pace
	several bool // its hits are of more than one client

	now, before float64 // requests in this round, and in the round before
	counted     int64   // the round that now is of
	pace        float64 // its usual requests a round
	// steadySince is the start of the latest round that followed a pause, or had paceSlack times the requests of the
	// round before.
	steadySince int64

	// turns counts how often its user or address has changed.
	turns float64

	// Requests since first.
	all, assets, signedIn, bots, logins float64
}

// stranger reports whether a client loads no assets, is not signed in, and is not a declared bot.
func (s *source) stranger() bool { return s.strangerOrBot() && s.bots*2 < s.all }

func (s *source) strangerOrBot() bool { return s != nil && !s.loadsAssets() && s.signedIn*2 < s.all }

// loadsAssets stays true for an application that loads its assets once, and then only calls its API.
func (s *source) loadsAssets() bool { return s.assets > 1 || s.assets*10 >= s.all }

// rate returns the requests a second that the source has kept up for two rounds.
func (s *source) rate() float64 { return min(s.now, s.before) / Round.Seconds() }

// made reports whether a hit is one of the source's.
func (s *source) made(h *hit) bool {
	if s.key.net.IsValid() {
		return h.from != nil && s.key.net.Contains(h.from.key.net.Addr())
	}
	return h.user == hashOf(s.key.user)
}

// add notes a hit of a round, and reports whether it is the source's first in that round.
func (s *source) add(h *hit, number int64) bool {
	began := s.counted != number
	if began {
		s.pace += (s.now - s.pace) * float64(round) / float64(paceMemory)
		if s.before = s.now; s.counted != number-1 {
			s.before = 0
		}
		s.now, s.counted = 0, number
	}
	sameKey := func(p *hit) bool { return p.user == h.user && p.from == h.from }
	if len(s.hits) > 0 && !slices.ContainsFunc(lastTurns(s.hits), sameKey) {
		s.turns++
	}
	room := sourceHits
	if s.turns > 0 {
		room = int(min(max(keptTurns*s.all/h.weight/s.turns, sourceHits), mostHits))
	}
	if len(s.hits) >= room {
		s.makeRoom(room * keptHits / sourceHits)
	}
	s.several = s.several || len(s.hits) > 0 && s.hits[0].from != h.from
	s.assets += h.weightIf(h.path.asset && (len(s.hits) == 0 || s.hits[len(s.hits)-1].path != h.path))
	s.hits, s.fresh = append(s.hits, h), s.fresh+1
	s.now += h.weight
	s.all += h.weight
	s.regular = s.regular && s.now <= paceSlack*s.pace
	s.signedIn += h.weightIf(h.user != 0 && !h.login && !h.refused())
	s.bots += h.weightIf(h.bot)
	s.logins += h.weightIf(h.path.login)
	return began
}

// lastTurns returns the last few hits. Their keys count as still in use, since a program may have several threads.
func lastTurns(hits []*hit) []*hit { return hits[max(len(hits)-6, 0):] }

// makeRoom drops older hits, assets first, so that they do not hide how many pages a client reads.
func (s *source) makeRoom(keep int) {
	kept, excess := s.hits[:0], len(s.hits)-keep
	for i, h := range s.hits {
		if h.path.asset && excess > 0 && i < keep {
			excess--
		} else {
			kept = append(kept, h)
		}
	}
	clear(s.hits[len(kept):])
	s.hits = slices.Delete(kept, 0, excess)
}

func (h *hit) weightIf(condition bool) float64 {
	if condition {
		return h.weight
	}
	return 0
}
