// Package rules holds the rules of attack detection as data. A rule is a list of bounds on figures, which package
// detect measures. Policy documents use the names of rules and bounds, so changes.go lists those of the last release.
package rules

import "slices"

// A Figure is something that is measured of the requests of a suspect. Shares are from 0 to 1.
type Figure string

// The figures. A stranger is a client that has no user, has loaded no assets, and is not a declared bot.
const (
	Requests    Figure = "requests"
	Seconds     Figure = "seconds"      // from the first request to the last
	Rate        Figure = "rate"         // requests a second, kept up for at least two rounds
	MeanRate    Figure = "mean_rate"    // Requests divided by Seconds
	ClientRate  Figure = "client_rate"  // Rate of a typical one of its clients
	PerClient   Figure = "per_client"   // Requests of a typical one of its clients
	Stay        Figure = "stay"         // Seconds of a typical one of its clients
	Nonstop     Figure = "nonstop"      // seconds since a source last paused or sped up; Seconds of a group
	TimesDomain Figure = "times_domain" // Rate divided by the usual rate of the whole domain
	TimesUsual  Figure = "times_usual"  // Rate divided by the source's usual rate, or that of strangers at the target
	Pages       Figure = "pages"        // different paths and queries, without assets
	Logins      Figure = "logins"       // attempts to log in; one if a single client slowly repeats them for one account
	Accounts    Figure = "accounts"     // user names tried
	Keys        Figure = "keys"         // users at a source, or addresses of a user or of a network
	UsersEach   Figure = "users_per_address"

	// Shares of the requests.
	Identified  Figure = "identified"
	WithinLimit Figure = "within_limit" // a limit applied, and allowed them
	Denied      Figure = "denied"
	Errors      Figure = "errors"  // status 5xx
	Missing     Figure = "missing" // not found or refused, beyond the domain's usual share
	Writes      Figure = "writes"
	Forms       Figure = "forms"        // writes to a form that is meant for people
	Internal    Figure = "internal"     // from a private address, or to the path of a probe
	GoOn        Figure = "go_on"        // from clients that were also served something that they do not repeat
	NewKeys     Figure = "new_keys"     // neither their user nor their address was known before
	OnlyLogins  Figure = "only_logins"  // from clients that do little but log in
	Rationed    Figure = "rationed"     // their key has an equal part of the work, and not a job of its own size
	OtherAgents Figure = "other_agents" // they lack the user agent that most have
	SamePaths   Figure = "same_paths"   // they repeat a path
	OneEndpoint Figure = "one_endpoint"
	Variety     Figure = "variety" // without assets: those for a page that is new and no file

	// Other shares.
	Failed      Figure = "failed"    // of the logins that were not denied
	Succeeded   Figure = "succeeded" // of the logins, if the domain's statuses show that
	InTurn      Figure = "in_turn"   // of the changes of key: those to a key that was not used yet
	Scripted    Figure = "scripted"  // of the requests after a client's first: those without a pause, or of one browser
	Spent       Figure = "spent"     // of the keys: those whose last request was denied
	Crowd       Figure = "crowd"     // of the newcomers' requests at a target: those not from strangers; 1 for a shared address
	UsualLogins Figure = "usual_logins"
)

// Accused is the name of an incident's first evidence. It counts the clients, which one subject may name together.
const Accused = "clients accused"

// A Scope is a set of the kinds of suspect that a rule applies to.
type Scope uint8

// The kinds of suspect.
const (
	Source Scope = 1 << iota // an address or a network; a user if requests have no address
	User                     // a user, at any address
	Group                    // strangers that came together to one target
)

// A Rule raises an incident if all its bounds hold.
type Rule struct {
	Name      string  `json:"name"`
	Finds     string  `json:"finds"`
	Kind      string  `json:"kind"`
	Severity  string  `json:"severity"`
	Automatic bool    `json:"automatic"` // the evidence is strong enough for a response without an operator
	Scope     Scope   `json:"-"`
	Bounds    []Bound `json:"numbers"` // the first one is the size of the attack
}

// A Bound is the least or the greatest value of a figure.
type Bound struct {
	Name   string  `json:"name"`
	Value  float64 `json:"value"`
	Reason string  `json:"reason"`
	Share  bool    `json:"-"` // it is at most 1
	Figure Figure  `json:"-"`
	Upper  bool    `json:"-"` // it is the greatest value
}

func atLeast(f Figure, value float64, reason string) Bound {
	share := value < 1 && f != MeanRate && f != ClientRate && f != TimesDomain
	return Bound{Name: "min_" + string(f), Value: value, Reason: reason, Share: share, Figure: f}
}

func atMost(f Figure, share float64, reason string) Bound {
	return Bound{Name: "max_" + string(f), Value: share, Reason: reason, Share: true, Figure: f, Upper: true}
}

// Matches reports whether the figures of a suspect are within all bounds.
func (r *Rule) Matches(scope Scope, figures map[Figure]float64) bool {
	return r.Scope&scope != 0 && !slices.ContainsFunc(r.Bounds, func(b Bound) bool {
		return b.Upper && figures[b.Figure] > b.Value || !b.Upper && figures[b.Figure] < b.Value
	})
}

// Finds returns the sentence of a rule, or "" if this release has no such rule.
func Finds(name string) string {
	defaults := slices.Concat(alarms, remarks)
	if i := slices.IndexFunc(defaults, func(r Rule) bool { return r.Name == name }); i >= 0 {
		return defaults[i].Finds
	}
	return ""
}
