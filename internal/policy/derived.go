package policy

import (
	"strings"

	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// hasSource reports whether the node finds an attribute's value itself, so that the request's does not count.
// A client that leaves its address out gains nothing. A record counts only for its own client, and for what it has.
// The attributes of the agent are derived only if the request lacks them: it chooses its user_agent anyway.
func (sc *choiceScratch) hasSource(name string) bool {
	switch {
	case reserved.OfPlace(name):
		return sc.facts.Geography != nil
	case reserved.OfAgent(name):
		return sc.sent(name) == ""
	case !reserved.OfClient(name):
		return name == document.DomainAttribute
	case sc.client == nil:
		return false
	case name == reserved.Tier:
		return sc.client.tier != "" || sc.client.tierEnded
	}
	return sc.fromSource(name) != ""
}

// derive returns the value of a derived attribute, "" if it is absent.
func (sc *choiceScratch) derive(name string) string {
	if name == document.DomainAttribute {
		return sc.domain
	}
	sent := sc.sent(name)
	if sent != "" && !sc.hasSource(name) {
		return sent
	}
	value := sc.fromSource(name)
	if sent != "" && sent != value {
		sc.overridden = name
	}
	return value
}

// fromSource returns what the client's record, the geo database or user_agent says of a derived attribute.
func (sc *choiceScratch) fromSource(name string) string {
	switch {
	case reserved.OfPlace(name):
		return sc.geography(name)
	case reserved.OfAgent(name):
		return sc.ofAgent(name)
	case sc.client == nil:
		return ""
	case name == reserved.Tier:
		return sc.client.tier
	}
	return valueOf(sc.client.labels, strings.TrimPrefix(name, reserved.LabelPrefix))
}

// geography returns what is known of the place of client_ip.
func (sc *choiceScratch) geography(name string) string {
	if sc.facts.Geography == nil {
		return ""
	}
	if !sc.placed {
		sc.placed, sc.place = true, Place{}
		if ip, ok := pattern.ParseAddr(sc.sent(document.ClientIP)); ok {
			sc.facts.Geography.Find(ip, &sc.place)
		}
	}
	switch name {
	case reserved.Country:
		return sc.place.Country
	case reserved.Continent:
		return sc.place.Continent
	}
	return sc.place.ASN
}
