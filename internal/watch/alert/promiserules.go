package alert

import "time"

// Traffic is steady once a condition about it has held for steadyAfter. A single burst leaves steadyWindow before that.
const (
	steadyWindow = 30 * time.Second
	steadyAfter  = 45 * time.Second
	steadyCalls  = 3 // in steadyWindow
)

// What the rules of promises and their details read.
var (
	spareVoters     = metric("weir_spare_voters").min()
	dataDirUsable   = metric("weir_data_dir_usable").min(instance)
	keyLeft         = metric("weir_key_not_after_seconds").min("principal").fromNow()
	settingDigests  = metric("weir_setting_digest")
	lackingByPolicy = lacking().in(steadyWindow).sum(domain, "policy", "attribute")
)

func lacking(where ...string) query { return metric("weir_key_attribute_missing_total", where...) }
func refusals(where string) query   { return metric("weir_caller_refusals_total", where) }

// deniedShare returns the share of denials by domain in a window. It leaves out the domains with fewer than 20 checks.
func deniedShare(over, offset time.Duration) expr {
	all := checks().in(over).before(offset).sum(domain)
	return checks("outcome=denied").in(over).before(offset).sum(domain).per(all.atLeast(20))
}

// promiseRules are the alerts about a cluster that answers, but would not survive a failure, limits nothing, or depends
// on the node that is asked.
var promiseRules = []rule{
	{
		name: "WeirDataDirUnusable", severity: critical, hold: minute,
		when:        dataDirUsable.below(1),
		promQL:      `weir_data_dir_usable{job="weir"} == 0`,
		condition:   "a node's data directory is gone or cannot be written for 1 min",
		summary:     "the data directory of {{ $labels.instance }} is unusable",
		description: "The node goes on, but would not get its vote, policies and counts back after a restart. Its log says why.",
		remedy: remedy{
			atOnce: true, explains: "LocalCopyStale AuditStopped",
			effect: "None yet. After a restart, the node may have lost its vote, its policies and its counts.",
			next:   "Repair the mount, the owner or the free space. If files are gone, run `weir snapshot save` first, and then restart the node.",
		},
	},
	{
		name: "WeirCallerRefused", severity: critical, hold: minute,
		when: refusals("principal!=_unknown").in(minute).sum("principal", "reason").above(0).
			and(refusals("principal!=_unknown").in(10*minute).sum("principal", "reason").atLeast(steadyCalls)),
		promQL: `sum by (job, principal, reason) (increase(weir_caller_refusals_total{job="weir", principal!="_unknown"}[1m])) > 0
			and
			sum by (job, principal, reason) (increase(weir_caller_refusals_total{job="weir"}[10m])) >= 3`,
		condition:   "a principal's calls are refused for its credential for 1 min",
		summary:     "calls of {{ $labels.principal }} are refused ({{ $labels.reason }})",
		description: "Its key has expired or was revoked, or it lacks a right. Its requests may pass without a limit.",
		remedy: remedy{
			atOnce: true, detail: refusalDetail, explains: "LoginsFail",
			effect: "It gets no verdicts. It limits by itself, or its requests pass without a limit.",
			next:   "`weir auth list` shows its keys and rights. Give the service a valid key, or the right that it lacks.",
		},
	},
	{
		name: "WeirChecksUnauthenticated", severity: warning, hold: 5 * minute,
		when:        refusals("principal=_unknown").in(steadyWindow).sum("reason").atLeast(steadyCalls),
		promQL:      `sum by (job, reason) (rate(weir_caller_refusals_total{job="weir", principal="_unknown"}[2m])) >= 0.1`,
		condition:   "checks without a valid credential arrive steadily for 5 min",
		summary:     "checks of an unknown caller are refused ({{ $labels.reason }})",
		description: "A service has no key, or a wrong one. access.jsonl of each node has its address.",
		remedy: remedy{
			steady: true, detail: refusalDetail, explains: "LoginsFail",
			effect: "It gets no verdicts. It limits by itself, or its requests pass without a limit.",
			next:   "Find its address in the nodes' access.jsonl or logs, and give it a key of `weir auth key create`.",
		},
	},
	{
		name: "WeirKeyExpires", severity: warning,
		when:        keyLeft.below(7 * day.Seconds()),
		promQL:      `min by (job, principal) (weir_key_not_after_seconds{job="weir"}) - time() < 7 * 86400`,
		condition:   "a key in use has less than 7 days left",
		summary:     "a key that {{ $labels.principal }} uses has less than 7 days left",
		description: "Give the service a new key. Once this one has expired, its requests may pass without a limit.",
		remedy:      keyRemedy,
	},
	{
		name: "WeirKeyExpires", severity: critical,
		when:        keyLeft.below(time.Hour.Seconds()),
		promQL:      `min by (job, principal) (weir_key_not_after_seconds{job="weir"}) - time() < 3600`,
		condition:   "a key in use has less than 1 h left",
		summary:     "a key that {{ $labels.principal }} uses has less than an hour left",
		description: "Give the service a new key now. Once this one has expired, its requests may pass without a limit.",
		remedy:      keyRemedy,
	},
	{
		name: "WeirNodeMissing", severity: warning, hold: 5 * minute,
		when:        metric("weir_node_up").min("member").below(1),
		promQL:      `min by (job, member) (weir_node_up{job="weir"}) == 0`,
		condition:   "a voter, or a node of expected_members, is absent for 5 min",
		summary:     "{{ $labels.member }} has stopped or has not joined",
		description: "Its start may have failed. If it is gone for good, add another node and run `weir cluster remove`.",
		remedy: remedy{
			atOnce: true, detail: riskDetail, explains: "QuorumAtRisk PeerUnreachable",
			effect: "None yet. The cluster has less room for another failure.",
			next: "Read the end of its log and start it again. If it is gone for good, add a node and run " +
				"`weir cluster remove {{ $labels.member }}`.",
			statelessNext: "Read the end of its log, and start a new node in its place.",
		},
	},
	{
		name: "WeirQuorumAtRisk", severity: warning, hold: 15 * minute,
		when:        spareVoters.below(1),
		promQL:      `min by (job) (weir_spare_voters{job="weir"}) < 1`,
		condition:   "one more failure would lose the quorum, for 15 min",
		summary:     "one more failure would lose the quorum",
		description: "A cluster needs three voters to survive the loss of one.",
		remedy: remedy{
			atOnce: true, detail: votersDetail,
			effect: "None yet. After that failure, checks are degraded and policies cannot be changed.",
			next: "Run three nodes with data directories; `weir cluster members` shows who votes. To accept the risk, give all " +
				"nodes the setting voters: 1.",
			statelessNext: "Run at least three nodes. To accept the risk, give all nodes the setting voters: 1.",
		},
	},
	{
		name: "WeirNodeAlone", severity: warning, hold: minute,
		when:        metric("weir_alone").max(instance).above(0),
		promQL:      `weir_alone{job="weir"} > 0`,
		condition:   "a stateless node is alone, and its seeds fail, for 1 min",
		summary:     "{{ $labels.instance }} is alone, and its seeds fail",
		description: "Each such node admits the whole limit. Its log says why the seeds fail.",
		remedy: remedy{
			atOnce: true,
			effect: "Each such node admits the whole limit, so three of them admit three times as much.",
			next: "Check that `--join` lists the nodes themselves, that all have the same keys, and that each reaches the others at " +
				"their advertised addresses.",
		},
	},
	{
		name: "WeirNotReady", severity: warning, hold: 5 * minute,
		when:        metric("weir_ready").min(instance).below(1),
		promQL:      `weir_ready{job="weir"} == 0`,
		condition:   "a node is not ready for 5 min",
		summary:     "{{ $labels.instance }} is not ready",
		description: "Its /readyz says what is missing.",
		remedy: remedy{
			atOnce: true, detail: notReadyDetail,
			effect: "It may refuse checks, and load balancers do not use it.",
			next:   "`weir healthcheck` at that node shows when it is ready.",
		},
	},
	{
		name: "WeirUnknownDomain", severity: warning, hold: 5 * minute,
		when:        checks("domain=_unknown", "outcome=allowed").in(steadyWindow).sum().atLeast(steadyCalls),
		promQL:      `sum by (job) (rate(weir_checks_total{job="weir", domain="_unknown", outcome="allowed"}[2m])) >= 0.1`,
		condition:   "checks go steadily to a domain without policies for 5 min",
		summary:     "checks go to a domain without policies",
		description: "Their requests are not limited. The nodes' logs name the domain.",
		remedy: remedy{
			steady: true, announced: true, detail: unknownDomainsDetail,
			effect: "These requests are not limited.",
			next:   "Correct the domain in the caller, or give it policies. `weir policy get` shows the domains that have some.",
		},
	},
	{
		name: "WeirAttributeMissing", severity: warning, hold: 5 * minute, ofDomains: true,
		// The share is that of the checks which a policy decided, or would have decided. Anonymous requests beside others
		// are no fault.
		when: lacking().in(steadyWindow).sum(domain).atLeast(steadyCalls).and(lacking().in(steadyWindow).sum(domain).
			per(checks("policy!=_none").in(steadyWindow).sum(domain).plus(lacking("limited=no").in(steadyWindow).sum(domain))).
			above(0.95)),
		promQL: `sum by (job, domain) (rate(weir_key_attribute_missing_total{job="weir"}[2m])) >= 0.1
			and
			sum by (job, domain) (rate(weir_key_attribute_missing_total{job="weir"}[2m]))
			  / sum by (job, domain) (rate(weir_checks_total{job="weir", policy!="_none"}[2m])
			    or rate(weir_key_attribute_missing_total{job="weir", limited="no"}[2m])) > 0.95`,
		condition:   "over 95 % of a domain's checks lack the attribute of a policy's key for 5 min",
		summary:     "checks of {{ $labels.domain }} lack the attribute of a policy's key",
		description: "The policy does not apply to them. weir_key_attribute_missing_total names the policy and the attribute.",
		remedy: remedy{
			steady: true, announced: true, detail: lackingDetail,
			effect: "The policy does not limit these requests.",
			next:   "Send the attribute under that name, or change the key. `weir policy get {{ $labels.domain }}` shows the policy.",
		},
	},
	{
		name: "WeirTokenKeysStale", severity: warning, hold: 5 * minute,
		when:        metric("weir_jwt_keys_stale").max(instance).above(0),
		promQL:      `weir_jwt_keys_stale{job="weir"} > 0`,
		condition:   "a node cannot read the keys of users' tokens for 5 min",
		summary:     "{{ $labels.instance }} cannot read the keys of users' tokens",
		description: "The last keys stay in use, and tokens of newer keys are invalid. The node's log says why.",
		remedy: remedy{
			atOnce: true,
			effect: "Tokens of keys that the node has not read give no attributes, or get 401 if a token is required.",
			next:   "Check whether the node reaches the provider. If a jwt setting is wrong, correct it and run `weir serve --check`.",
		},
	},
	{
		name: "WeirLongBypass", severity: warning,
		when:        metric("weir_bypass_seconds").max("emergency").above(day.Seconds()),
		promQL:      `max by (job, emergency) (weir_bypass_seconds{job="weir"}) > 86400`,
		condition:   "an emergency bypasses policies for more than a day",
		summary:     "the emergency {{ $labels.emergency }} bypasses policies for {{ $value | humanizeDuration }}",
		description: "The bypassed policies deny nothing. Correct them, and end the emergency.",
		remedy: remedy{
			atOnce: true,
			effect: "The bypassed policies deny nothing.",
			next:   "Correct them, and run `weir policy emergency end {{ $labels.emergency }}`.",
		},
	},
	{
		name: "WeirEditDenies", severity: warning, hold: minute, ofDomains: true,
		// The hour ends before the edit. A node that has not seen it cannot tell that such denials are usual.
		when: deniedShare(minute, 0).above(0.5).and(metric("weir_policy_edit_age_seconds").min(domain)).
			unless(deniedShare(time.Hour, 10*minute).above(0.25)),
		promQL: `sum by (job, domain) (increase(weir_checks_total{job="weir", outcome="denied"}[1m]))
			  / (sum by (job, domain) (increase(weir_checks_total{job="weir"}[1m])) >= 20) > 0.5
			and
			min by (job, domain) (weir_policy_edit_age_seconds{job="weir"})
			unless
			sum by (job, domain) (increase(weir_checks_total{job="weir", outcome="denied"}[1h] offset 10m))
			  / (sum by (job, domain) (increase(weir_checks_total{job="weir"}[1h] offset 10m)) >= 20) > 0.25`,
		condition:   "within 10 min of an edit, a domain denies over 50 % for 1 min, unless it denied over 25 % before",
		summary:     "{{ $labels.domain }} denies {{ $value | humanizePercentage }} of its checks after an edit of its policies",
		description: "The edit may have a mistake. `weir policy history` shows it.",
		remedy: remedy{
			steady: true, announced: true, explains: "DenySurge",
			effect: "Most of its requests are denied.",
			next:   "Read `weir policy history {{ $labels.domain }}`. If the edit is wrong, undo it with `weir policy rollback`.",
		},
	},
	{
		name: "WeirSettingsDiffer", severity: warning, hold: 30 * minute,
		when: settingDigests.max("setting").minus(settingDigests.min("setting")).above(0),
		promQL: `max by (job, setting) (weir_setting_digest{job="weir"})
			  - min by (job, setting) (weir_setting_digest{job="weir"}) > 0`,
		condition:   "the nodes differ for 30 min in a setting that must be equal",
		summary:     "the nodes differ in {{ $labels.setting }}",
		description: "The command `weir doctor` names the nodes.",
		remedy: remedy{
			atOnce: true, detail: settingDetail,
			effect: "What callers get, and what is stored or sent, depends on the node.",
			next:   "Give all nodes the same {{ $labels.setting }}, test it with `weir serve --check`, and restart those that differ.",
		},
	},
}

var keyRemedy = remedy{
	atOnce: true, detail: keyDetail,
	effect: "None yet. Once it has expired, the service gets no verdicts, and its requests may pass without a limit.",
	next:   "Give the service a new key. `weir auth list` shows when the keys and the principal expire.",
}
