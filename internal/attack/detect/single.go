package detect

// The rules for one source: an address, a network or a user.

// The least that one source must do to be an attack.
const (
	floodRound    = 50 // requests in each of two rounds
	surelyFlood   = 25 // requests a second, whatever they ask for
	stuffingTries = 12
	rotationKeys  = 20 // users at one place, or addresses of one user or IPv6 network
	missingPages  = 25
	scrapedPages  = 50
	dripRequests  = 25
	dripGap       = 10 // seconds between a client's requests from which an attack is a slow drip
)

// examine applies the rules to a source that was active in this round.
func (d *Detector) examine(s *source, now int64) {
	floods := min(s.now, s.before) >= max(floodRound, 4*s.pace)
	if !floods && (len(s.hits) < stuffingTries || s.fresh < len(s.hits)/8) || !s.several && s != s.hits[0].from {
		return
	}
	if !floods && s.now >= floodRound && s.before < floodRound {
		return // the next round tells whether it is a flood
	}
	s.fresh = 0
	spans := []int64{2 * minute, 15 * minute, horizon}
	if floods {
		spans = []int64{2 * round}
	}
	seen := 0
	for _, span := range spans {
		hits := unnamed(since(s.hits, now-span))
		if len(hits) < stuffingTries || len(hits) == seen {
			continue
		}
		seen = len(hits)
		p := profileOf(hits)
		f := d.judgeSource(s, p, floods)
		if f == nil || s != hits[0].from && p.clients < 3 { // one or two clients are examined by themselves
			continue
		}
		f.members, f.profile = []*source{s}, p
		if s.key.isNetwork() && p.clients < 8 {
			f.members = clientsOf(hits)
		}
		f.remark = d.excused(s, f, now)
		d.raise(f, now)
		return
	}
}

// judgeSource returns the attack that some hits of a source are, or nil.
func (d *Detector) judgeSource(s *source, p *profile, floods bool) *finding {
	if !s.key.net.IsValid() && s != p.hits[0].from {
		return d.sharedKey(p)
	}
	if max(p.agents, p.users) >= 3 && p.assets >= 0.2 && p.paths >= 10 {
		return nil // an office, or a carrier's network
	}
	for _, rule := range []func(*source, *profile) *finding{d.stuffing, d.rotation, d.enumeration} {
		if f := rule(s, p); f != nil {
			return f
		}
	}
	if floods {
		return d.flood(s, p)
	}
	if s.key.isNetwork() && !s.bareOrBot() {
		return nil // it has ordinary visitors, so its addresses are judged one by one
	}
	if f := d.scraping(p); f != nil {
		return f
	}
	return d.drip(p)
}

func (d *Detector) stuffing(_ *source, p *profile) *finding {
	tries := p.logins * p.requests
	failed := p.refused >= p.logins/2
	guesses := failed || p.users >= stuffingTries*2/3 || p.users == 0 && tries >= 2*stuffingTries
	if tries < stuffingTries || p.atLogin < 0.7*(1-p.assets) || p.failing > 0.5 || !guesses {
		return nil
	}
	if p.users <= 2 && p.assets > 0 && tries < 2*stuffingTries {
		return nil // somebody who has forgotten a password
	}
	f := &finding{kind: CredentialStuffing, excess: tries / stuffingTries}
	if p.seconds/tries >= dripGap {
		f.kind = SlowDrip
	}
	f.note("login attempts a minute", tries/p.seconds*60, d.usual.Domain[loginRate].at(d.now)*60)
	if p.users > 0 {
		f.note("user names tried", float64(p.users), 1)
	}
	return f
}

// rotation finds one client behind many users, or behind many addresses of an IPv6 network.
func (d *Detector) rotation(s *source, p *profile) *finding {
	what, keys, turns := "users at one place", p.users, p.userTurns
	if s.key.net.Addr().Is6() && s.key.net.Bits() == 64 && p.clients > keys {
		what, keys, turns = "addresses in one IPv6 network", p.clients, p.clientTurns
	}
	people := p.assets > 0.02 || s.assets*20 > s.all || p.agents > max(keys/10, 2) && p.clients < keys
	if keys < p.keysToRotate(keys, turns) || people || p.bots > 0.5 {
		return nil
	}
	if s.key.isNetwork() && s.key.net.Addr().Is4() && keys < 3*p.clients && turns > keys {
		return nil // neighbours with a key each
	}
	f := &finding{kind: KeyRotation, excess: float64(keys) / rotationKeys}
	f.note(what, float64(keys), 1)
	return f
}

// keysToRotate returns how many keys are a rotation: fewer if each is used much, and then left for the next.
func (p *profile) keysToRotate(keys, turns int) int {
	if turns <= keys && len(p.hits) >= sourceHits/2 && p.rate() >= 0.5 {
		return rotationKeys / 4
	}
	return rotationKeys
}

// sharedKey finds one user who keeps changing addresses.
func (d *Detector) sharedKey(p *profile) *finding {
	monitor := p.bots > 0.5 || p.probes > 0.5
	if p.clients < p.keysToRotate(p.clients, p.clientTurns) || p.atLogin > 0.5 || p.seconds > 30*60 || monitor {
		return nil
	}
	f := &finding{kind: KeyRotation, excess: float64(p.clients) / rotationKeys}
	f.note("addresses of one user", float64(p.clients), 1)
	return f
}

func (d *Detector) enumeration(_ *source, p *profile) *finding {
	wrong := p.missing + p.refused
	if p.bots > 0.5 && wrong < 0.8 || wrong < 0.4 || wrong*float64(p.pages) < missingPages || p.variety() < 0.3 {
		return nil
	}
	f := &finding{kind: Enumeration, excess: wrong * float64(p.pages) / missingPages}
	f.note("share not found or refused", wrong, d.usual.Domain[wrongShare].at(d.now))
	f.note("different pages", float64(p.pages), d.usual.pagesOfClient(d.now))
	return f
}

func (d *Detector) flood(s *source, p *profile) *finding {
	rate := min(s.now, s.before) / Round.Seconds()
	varied := p.paths*4 > len(p.hits)
	switch {
	case rate < 2*surelyFlood && varied && (p.bots > 0.5 || p.assets > 0.5): // a crawler, or a page full of images
		return nil
	case p.users >= 5 && (p.agents >= 3 || s.assets*20 > s.all): // an office
		return nil
	case d.retries(s, p):
		return nil
	case rate < surelyFlood && varied && p.variety() > 0.9 && (p.inOrder > 0.5 || rate < 10):
		return d.scraping(p)
	}
	f := &finding{kind: Flood, excess: rate * Round.Seconds() / floodRound}
	f.note("requests a second", s.now/Round.Seconds(), max(s.pace/Round.Seconds(), d.usual.rateOfClient(d.now)))
	return f
}

// retries reports whether there was an outage lately, and a source is signed in or was there well before it.
func (d *Detector) retries(s *source, p *profile) bool {
	return d.now-d.outage.last < 5*minute && (s.first < d.outage.first-minute || p.signedIn > 0.5)
}

func (d *Detector) scraping(p *profile) *finding {
	least := float64(scrapedPages)
	switch {
	case p.bots > 0.5 || p.probes > 0.5 || p.writes > 0.5 || p.users >= 3:
		return nil
	case p.assets > 0.1: // a browser, which may be driven by a program
		if least = 1.2 * scrapedPages; float64(p.pages) < 0.8*(1-p.assets)*float64(len(p.hits)) || float64(p.pages) < p.seconds/6 {
			return nil
		}
	case p.variety() < 0.6, (p.paths == 1 || p.clients > 1) && p.rate() < 0.05:
		return nil
	case p.signedIn > 0.5 && p.inOrder < 0.8: // a client of the API
		return nil
	}
	if float64(p.pages) < least {
		return nil
	}
	f := &finding{kind: Scraping, excess: float64(p.pages) / least}
	f.note("different pages", float64(p.pages), d.usual.pagesOfClient(d.now))
	f.note("share of assets", p.assets, d.usual.Domain[assetShare].at(d.now))
	return f
}

// drip finds a client that keeps sending one form, and does nothing else.
func (d *Detector) drip(p *profile) *finding {
	suspect := p.browsers > 0.5 || p.forms > 0.5 || p.hasStatus > 0.5 && p.served+p.failing < 0.5
	if p.requests*p.writes < dripRequests || p.writes < 0.45 || p.paths > 2 || p.assets > 0 || p.signedIn > 0.5 || !suspect {
		return nil
	}
	f := &finding{kind: SlowDrip, excess: p.requests / dripRequests}
	if p.rate() > 1 {
		f.kind = Flood
	}
	f.note("forms sent by one client", p.requests*p.writes, 1)
	return f
}

// excused reports whether what a source does is likelier to be a job than an attack, so that it gets a remark.
func (d *Detector) excused(s *source, f *finding, now int64) bool {
	p := f.profile
	if f.kind == CredentialStuffing || f.kind == SlowDrip || p.served+p.failing < 0.9 {
		return false
	}
	there := s.first-d.usual.Began < round // it is part of the first baseline
	if there && (p.paths > 3 || p.signedIn > 0.5) {
		return true
	}
	if p.browsers > 0.1 || f.kind == KeyRotation {
		return false
	}
	if d.usual.isHabit(s.key, now) {
		return true
	}
	own := p.users == 1 && p.signedIn > 0.9 || s.key.net.Addr().IsPrivate() && p.variety() > 0.5
	return p.bulk > 0.5 && (own || now-d.usual.Began < day) || own && f.kind == Scraping && now-d.usual.Began < day
}

func unnamed(hits []*hit) []*hit {
	kept := make([]*hit, 0, len(hits))
	for _, h := range hits {
		if !h.named {
			kept = append(kept, h)
		}
	}
	return kept
}

// clientsOf returns the clients of hits, each once.
func clientsOf(hits []*hit) (clients []*source) {
	seen := map[*source]bool{nil: true}
	for _, h := range hits {
		if !seen[h.from] {
			seen[h.from], clients = true, append(clients, h.from)
		}
	}
	return clients
}
