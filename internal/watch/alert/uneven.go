package alert

const (
	// busyRate is the checks per second from which it matters how they are spread over the nodes.
	busyRate = 1000
	// nearlyAll is the share of the checks above which a node is noted.
	nearlyAll = 0.9
)

// unevenRule is the doctor's note on a busy cluster in which one node receives nearly all checks.
var unevenRule = rule{
	name: "WeirChecksAtOneNode", severity: noteSeverity, page: "sdks.md#spreading-clients-over-nodes",
	when:    checks().in(2 * minute).rate(instance).then(busiestNode),
	summary: "{{ $labels.instance }} receives nearly all checks",
	remedy: remedy{
		atOnce: true,
		effect: "That node can be overloaded while the others have room, and more nodes do not help.",
		next: "Give clients a DNS name that has the addresses of all nodes, in Go and `weir proxy` as `dns:///NAME:PORT`. " +
			"If a single Go client makes most checks, use `WithRoundRobin`.",
	},
}

// busiestNode turns the checks per second of each node into the share of a node that receives nearly all of them.
func busiestNode(r *round, rates vector) vector {
	var all float64
	for _, rate := range rates {
		all += rate
	}
	found := vector{}
	if all < busyRate || len(r.readings) < 2 {
		return found
	}
	for node, rate := range rates {
		if rate > nearlyAll*all {
			found[node] = rate / all
		}
	}
	return found
}
