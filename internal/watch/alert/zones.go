package alert

import "cmp"

// zoneRule is the doctor's note on a zone whose loss would cost the quorum.
var zoneRule = rule{
	name: "WeirZoneHoldsQuorum", severity: noteSeverity, page: "fleets.md#zones",
	when:    fact(zonesWithQuorum),
	summary: "the loss of zone {{ $labels.zone }} would cost the quorum",
	remedy: remedy{
		atOnce: true,
		effect: "While that zone is down, every check is degraded and nothing can be changed.",
		next:   "Run nodes in three zones, and for five voters two each in two of them. `weir cluster members` shows the votes.",
	},
}

// zonesWithQuorum returns the zones that have a majority of the voters. Members without a zone count as one
// zone, unless no member has one.
func zonesWithQuorum(r *round) vector {
	votes, voters, named := map[string]int{}, 0, false
	for _, m := range r.members {
		named = named || m.Zone != ""
		if m.Voter {
			votes[m.Zone]++
			voters++
		}
	}
	found := vector{}
	if !named || len(r.members) < 2 {
		return found
	}
	for zone, count := range votes {
		if 2*count > voters {
			found[label("zone", cmp.Or(zone, "(none)"))] = 0
		}
	}
	return found
}
