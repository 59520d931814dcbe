package alert

import "slices"

//go:generate go test -run TestRulesFileIsCurrent -rewrite

// rules are all alerts. deploy/prometheus/rules.yaml is generated from them. The cases beside that file test both
// forms of each condition.
var rules = slices.Concat(criticalRules, warningRules, promiseRules, infoRules)

// doctorRules are evaluated only by [Alerter.Diagnose], because they read too much to be read every few seconds, or
// hold only at a node that has no leader.
var doctorRules = []rule{{
	name: "WeirLedgerMarked", severity: warning, page: "quotas.md#when-a-row-is-not-exact",
	when:    fact(ledgerMarked),
	summary: "the ledger of today or yesterday is marked as lost, as after a crash or a network split",
	remedy: remedy{
		atOnce: true,
		effect: "Bills for these days may lack hits or settlements, and so be too low or too high.",
		next:   "Run `weir losses list`, and check your own logs for those times. Then run `weir losses accept`.",
	},
}, {
	name: incompatibleRelease, severity: critical, page: "runbooks.md#incompatible-releases",
	when:    fact(incompatible),
	summary: "nodes refuse each other",
	remedy: remedy{
		atOnce: true, detail: incompatibleDetail,
		explains: "NoLeader NodeDown NodeMissing NotReady PeerUnreachable QuorumAtRisk Degraded NodesDisagree ReplicasLag ForwardsSlow",
		effect:   "A node that could not join gives no verdicts. The other nodes go on, and no data is lost.",
		next:     "Finish the upgrade in one of those two ways, and keep all data directories. `weir docs upgrading` has the steps.",
	},
}}

const incompatibleRelease = "WeirIncompatibleRelease"

// scrapeRules are evaluated only by Prometheus. A pod that is deleted, evicted or pending is no target, so its series
// up ends and never becomes 0.
var scrapeRules = []rule{
	{
		name: "WeirTargetsMissing", severity: critical, hold: 2 * minute,
		promQL: `absent(up{job="weir"})
			  or count by (job) (up{job="weir"})
			    < max by (job) (sum by (job, instance) (weir_members{job="weir", state!="leaving"}))`,
		condition:   "Prometheus finds no node or fewer than there are members for 2 min",
		summary:     "Prometheus finds no node, or fewer than the cluster has members",
		description: "Look for pods that are deleted, evicted or pending, and check the discovery of targets.",
	},
	{
		name: "WeirTargetsMissing", severity: warning, hold: 10 * minute,
		// A node that has stopped in good order, or was given up, is no member any more.
		promQL:      `count by (job) (up{job="weir"}) < max_over_time(count by (job) (up{job="weir"})[1h:1m])`,
		condition:   "Prometheus finds fewer nodes than in the last hour for 10 min",
		summary:     "Prometheus finds fewer nodes than earlier in the last hour",
		description: "Unless you have scaled the cluster down, look for pods that are deleted, evicted or pending.",
	},
}
