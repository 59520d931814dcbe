// Package reserved says which attributes nodes derive themselves. It is pure.
package reserved

import "strings"

// The derived attributes besides domain.
const (
	Tier        = "client.tier"
	LabelPrefix = "client.label."
	Country     = "geo.country"
	Continent   = "geo.continent"
	ASN         = "geo.asn"

	AgentClass    = "agent.class"
	AgentBot      = "agent.bot"
	AgentVerified = "agent.verified"
)

// RoutePrefix and the name of a segment of a policy's routes make a name that only that policy's key can have.
const RoutePrefix = "route."

// DryRun is the attribute by which a caller says that it serves the request whatever the verdict is. All policies then
// count the check as in shadow mode, and a block does not deny it.
const DryRun = "weir.dry_run"

// BotListPrefix and a value of agent.bot make the name of the list that has the bot's addresses.
const BotListPrefix = "bot:"

// Name reports whether nodes derive an attribute. A request's own value counts only where a node has no
// source for it, except that those of the agent always count, and that of domain never does.
func Name(name string) bool {
	return name == "domain" || OfClient(name) || OfPlace(name) || OfAgent(name)
}

// OfClient reports whether client records are the source of an attribute.
func OfClient(name string) bool { return name == Tier || strings.HasPrefix(name, LabelPrefix) }

// OfPlace reports whether a geo database is the source of an attribute.
func OfPlace(name string) bool { return name == Country || name == Continent || name == ASN }

// ByAddress reports whether an attribute is the client's address, or is derived from it.
func ByAddress(name string) bool {
	return name == "client_ip" || OfPlace(name) || name == AgentVerified
}

// OfAgent reports whether user_agent is the source of an attribute.
func OfAgent(name string) bool {
	return name == AgentClass || name == AgentBot || name == AgentVerified
}
