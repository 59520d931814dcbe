package alert

import (
	"math"
	"time"
)

// warningRules are the alerts that need an operator soon.
var warningRules = []rule{
	{
		name: "WeirDegraded", severity: warning, hold: 2 * minute,
		// Nodes of earlier releases answer the first query only in this spelling.
		when: degraded("reason!=cold").sum().minus(degraded("reason=region").sum()).
			per(checks().in(2 * minute).sum()).above(0.01),
		// All reasons together, except cold and region, which have alerts of their own.
		promQL: `sum by (job) (rate(weir_degraded_total{job="weir", reason!~"cold|region"}[2m]))
			  / sum by (job) (rate(weir_checks_total{job="weir"}[2m])) > 0.01`,
		condition:   "over 1 % of checks are degraded for 2 min",
		summary:     "{{ $value | humanizePercentage }} of checks are degraded",
		description: "These checks were not decided by their key's owner. weir_degraded_total has the reasons.",
		remedy: remedy{
			effect: "Limits hold only as the guarantees for failures say.",
			next:   "Look for an unreachable node with `weir cluster members`.",
		},
	},
	{
		name: "WeirChecksSlow", severity: warning, hold: 5 * minute,
		when: calls("path=local").sum(instance, "le").p99().above(0.01),
		// A 99th percentile needs a hundred calls.
		promQL: `histogram_quantile(0.99, sum by (job, instance, le)
			    (rate(weir_check_duration_seconds_bucket{job="weir", path="local"}[5m]))) > 0.01
			  and sum by (job, instance)
			    (increase(weir_check_duration_seconds_bucket{job="weir", path="local", le="+Inf"}[5m])) >= 100`,
		condition: "a node's p99 of local calls is over 10 ms for 5 min",
		summary:   "one in a hundred local calls at {{ $labels.instance }} takes {{ $value | humanizeDuration }}",
		description: "A local check should take microseconds. The node lacks processor time, or its batches are very " +
			"large.",
		remedy: remedy{
			effect: "Requests wait longer for their verdicts.",
			next:   "`weir cost` shows which domain takes the processor's time.",
		},
	},
	{
		name: "WeirForwardsSlow", severity: warning, hold: 5 * minute,
		when: calls("path=forwarded").sum("le").p99().above(0.05),
		promQL: `histogram_quantile(0.99, sum by (job, le)
			    (rate(weir_check_duration_seconds_bucket{job="weir", path="forwarded"}[5m]))) > 0.05
			  and sum by (job)
			    (increase(weir_check_duration_seconds_bucket{job="weir", path="forwarded", le="+Inf"}[5m])) >= 100`,
		condition: "the p99 of forwarded calls is over 50 ms for 5 min",
		summary:   "one in a hundred forwarded checks takes {{ $value | humanizeDuration }}",
		description: "A hop should take about a millisecond. Look at weir_peer_queue_items for a peer that lags, and at " +
			"its processor. Checks that take longer than forward_timeout (250 ms) are degraded.",
		remedy: remedy{
			effect: "Requests wait longer for their verdicts, and may be degraded.",
			next:   "Look for a node that lags with `weir cluster members`.",
		},
	},
	{
		name: "WeirMemoryNearlyFull", severity: warning, hold: 5 * minute,
		when: metric("weir_bucket_bytes").sum(instance).per(metric("weir_bucket_memory_bytes").sum(instance)).above(0.9).
			or(degraded("reason=memory").rate(instance).above(0)),
		// A domain is full from about 70 % of bucket_memory on, so keys that find no room count too.
		promQL: `max by (job, instance) (weir_bucket_bytes{job="weir"} / weir_bucket_memory_bytes{job="weir"}) > 0.9
			  or sum by (job, instance) (rate(weir_degraded_total{job="weir", reason="memory"}[2m])) > 0`,
		condition: "buckets take over 90 % of their memory, or new keys find no room, for 5 min",
		summary:   "{{ $labels.instance }} is short of memory for new keys",
		description: "Its buckets take over 90 % of bucket_memory, or there is no memory for new keys. Such keys " +
			"follow their fail_mode.",
		remedy: remedy{
			atOnce: true, explains: "Degraded",
			effect: "New keys that find no room are not counted, and follow their fail_mode.",
			next:   "`weir cost` shows each domain's memory. Raise bucket_memory if the keys are wanted.",
		},
	},
	{
		name: "WeirPeerUnreachable", severity: warning, hold: minute,
		when:        metric("weir_peer_breaker_state").sum("peer").above(0),
		promQL:      `count by (job, peer) (weir_peer_breaker_state{job="weir"} == 1)`,
		condition:   "a node cannot reach a peer for 1 min",
		summary:     "{{ $labels.peer }} is out of reach for {{ $value }} of its peers",
		description: "Checks of its keys go through other members or to replicas, and may be degraded.",
		remedy: remedy{
			atOnce: true, explains: "Degraded NodesDisagree ReplicasLag ForwardsSlow",
			effect: "Checks of its keys take a detour, and may be degraded.",
			next:   "Check the network path to its peer_addr. `weir cluster members` shows the address.",
		},
	},
	{
		name: "WeirOverloaded", severity: warning, hold: 15 * time.Second, ofDomains: true,
		when:      metric("weir_overload_refused_total").in(minute).rate(instance, domain, "caller").above(1),
		promQL:    `sum by (job, instance, domain, caller) (rate(weir_overload_refused_total{job="weir"}[1m])) > 1`,
		condition: "a node refuses more than one call per second from one caller for 15 s",
		summary:   "{{ $labels.instance }} is overloaded by {{ $labels.caller }} in domain {{ $labels.domain }}",
		description: "This caller sends more than the node can decide. Its refused calls get no verdict, so their " +
			"requests may pass without a limit. Other callers are still served.",
		remedy: remedy{
			atOnce: true, explains: "ChecksFail Shedding ChecksSlow",
			effect: "Its refused calls get no verdict, so their requests may pass without a limit.",
			next:   "Spread the caller over all nodes, or add nodes. `weir cost` shows the load by domain.",
		},
	},
	{
		name: "WeirShedding", severity: warning, hold: 2 * minute,
		when: metric("weir_shed_total").in(2*minute).rate(instance, "where").above(0),
		// One burst leaves the window before the two minutes are over.
		promQL:      `sum by (job, instance, where) (rate(weir_shed_total{job="weir"}[2m])) > 0`,
		condition:   "a node refuses work for overload for 2 min",
		summary:     "{{ $labels.instance }} refuses work for overload: {{ $labels.where }}",
		description: "Clients get UNAVAILABLE or 503, and may try again.",
		remedy: remedy{
			effect: "Clients get UNAVAILABLE or 503.",
			next:   "`weir cost` shows the load by domain.",
		},
	},
	{
		name: "WeirClockSkew", severity: warning, hold: 2 * minute,
		when:        metric("weir_clock_skew_seconds").sum(instance).apply(math.Abs).above(0.1),
		promQL:      `abs(weir_clock_skew_seconds{job="weir"}) > 0.1`,
		condition:   "a clock is off by over 0.1 s for 2 min",
		summary:     "the clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}",
		description: "Check its time service. Beyond 0.5 s the node gets no further partitions, beyond 2 s it is drained.",
		remedy: remedy{
			atOnce: true,
			effect: "Windows begin at the wrong time. Beyond 2 s the node loses its partitions.",
			next:   "Check its time service, as with `chronyc tracking`.",
		},
	},
	{
		name: "WeirDenySurge", severity: warning, ofDomains: true,
		when: share(checks("outcome=denied", "policy!=_none|_other").in(10*minute), checks().in(10*minute)).above(0.5).
			and(share(hourBefore(checks("outcome=denied")), hourBefore(checks())).below(0.1)),
		// Both spans need 20 checks, and the policy must be an hour old.
		promQL: `sum by (job, domain, policy)
			    (increase(weir_checks_total{job="weir", policy!~"_none|_other", outcome="denied"}[10m]))
			  / (sum by (job, domain, policy) (increase(weir_checks_total{job="weir"}[10m])) >= 20) > 0.5
			and
			sum by (job, domain, policy) (increase(weir_checks_total{job="weir", outcome="denied"}[1h] offset 10m))
			  / (sum by (job, domain, policy) (increase(weir_checks_total{job="weir"}[1h] offset 10m)) >= 20) < 0.1
			and
			count by (job, domain, policy) (weir_checks_total{job="weir"} offset 1h)`,
		condition: "a policy denies over 50 % in 10 min, and under 10 % in the hour before",
		summary:   "{{ $labels.domain }}/{{ $labels.policy }} denies {{ $value | humanizePercentage }} of its checks",
		description: "It denied under 10 % in the hour before. A client has changed its traffic, or the policy was " +
			"changed.",
		remedy: remedy{
			effect: "Far more of its requests are denied than an hour ago.",
			next:   "`weir keys top --by denied --domain {{ $labels.domain }}` shows who is denied.",
		},
	},
	{
		name: "WeirUnusualTraffic", severity: warning, hold: 5 * minute, ofDomains: true,
		when: checks().in(5 * minute).rate(domain).above(10).and(checks().in(5 * minute).aged(time.Hour).rate(domain).
			minus(hourBefore(checks()).rate(domain).apply(func(v float64) float64 { return 4 * v })).above(0)),
		// The hour before ends 10 minutes ago, so the rise is not part of it until the alert has fired.
		// The domain must be an hour old.
		promQL: `sum by (job, domain) (rate(weir_checks_total{job="weir"}[5m])) > 10
			and
			sum by (job, domain) (rate(weir_checks_total{job="weir"}[5m]))
			  > 4 * sum by (job, domain) (rate(weir_checks_total{job="weir"}[1h] offset 10m))
			and
			count by (job, domain) (weir_checks_total{job="weir"} offset 1h)`,
		condition:   "a domain has over 10 checks per second and four times its rate in the hour before, for 5 min",
		summary:     "{{ $labels.domain }} gets {{ $value | humanize }} checks per second",
		description: "That is over four times its rate in the hour before.",
		remedy: remedy{
			effect: "The backend gets all of it that the policies allow.",
			next:   "`weir usage --by client_ip --domain {{ $labels.domain }} --window 10m` shows who sends it.",
		},
	},
	{
		name: "WeirNotificationsFail", severity: warning, hold: 10 * minute,
		when: metric("weir_notifications_total", "outcome=failed").in(3 * minute).rate("receiver").above(0).
			or(metric("weir_receiver_up").min("receiver").below(1)),
		// A message that fails is sent again about once a minute, unless the receiver forbids that.
		promQL: `sum by (job, receiver) (rate(weir_notifications_total{job="weir", outcome="failed"}[3m])) > 0
			  or min by (job, receiver) (weir_receiver_up{job="weir"}) == 0`,
		condition:   "messages to a receiver fail for 10 min",
		summary:     "messages to the receiver {{ $labels.receiver }} fail",
		description: "The receiver gets no notifications. The command `weir alerts` shows its response.",
		remedy: remedy{
			atOnce: true, detail: receiverDetail,
			effect: "The receiver misses alerts or notices of quotas.",
			next:   "Correct it in the file of notify, and send SIGHUP. `weir alerts` shows what waits.",
		},
	},
	{
		name: "WeirCold", severity: warning, hold: 10 * minute,
		when:      metric("weir_cold_rows", "state=half").sum().above(0),
		promQL:    `sum by (job) (weir_cold_rows{job="weir", state="half"}) > 0`,
		condition: "limits assume usage for 10 min because counts were lost",
		summary:   "{{ $value }} partitions have lost their counts",
		description: "Their keys start as their cold_start says. If no node will return with the counts, `weir cluster " +
			"warm` ends this.",
		remedy: remedy{
			atOnce:        true,
			effect:        "Their keys start as cold_start says, so they may be denied early.",
			next:          "Start the node that has the counts. If none will return, run `weir cluster warm`.",
			statelessNext: "Run `weir cluster warm`, unless a node that has the counts is only cut off.",
		},
	},
	{
		name: "WeirRegionBehind", severity: warning, hold: minute,
		when:        metric("weir_region_in_sync").min("peer_region").below(1),
		promQL:      `min by (job, peer_region) (weir_region_in_sync{job="weir"}) < 1`,
		condition:   "another region is not in sync for 1 min",
		summary:     "counts are not in sync with region {{ $labels.peer_region }}",
		description: "Each side may admit all that is left of a global limit. The command `weir regions` shows the cause.",
		remedy: remedy{
			atOnce: true, detail: regionDetail,
			effect: "Each region may admit all that is left of a global limit.",
			next:   "Run `weir regions` in both regions.",
		},
	},
	{
		name: "WeirRegionsDiffer", severity: warning, hold: 5 * minute,
		when: metric("weir_region_differing_domains").max("peer_region").above(0).
			or(metric("weir_region_unjoined_regions").max("peer_region").above(0)),
		promQL: `max by (job, peer_region) (weir_region_differing_domains{job="weir"}) > 0
			  or max by (job, peer_region) (weir_region_unjoined_regions{job="weir"}) > 0`,
		condition:   "a region has other global policies, grants or peers for 5 min",
		summary:     "region {{ $labels.peer_region }} has other global policies or grants, or has joined a region that this one has not",
		description: "Some hits may not count in every region. The command `weir regions` shows what differs.",
		remedy: remedy{
			atOnce: true,
			effect: "Some hits or grants do not count in every region.",
			next:   "`weir regions` shows what differs.",
		},
	},
	{
		name: "WeirLocalCopyStale", severity: warning, hold: 5 * minute,
		when:      metric("weir_local_copy_lag_seconds").max(instance).above(60),
		promQL:    `weir_local_copy_lag_seconds{job="weir"} > 60`,
		condition: "the local copy is over 1 min old for 5 min",
		summary:   "{{ $labels.instance }} has not written its local copy of counts for {{ $value | humanizeDuration }}",
		description: "Checks are not affected. If all nodes stopped now, counts since then could be lost. The log says " +
			"what is wrong with the disk.",
		remedy: remedy{
			atOnce: true,
			effect: "None yet. A stop of all nodes would lose the counts since then.",
			next:   "Free space in its data directory, as `df` shows it, or repair the disk.",
		},
	},
	{
		name: "WeirPolicyFilesInvalid", severity: warning, hold: minute,
		when:        metric("weir_policy_files_invalid").max(instance).above(0),
		promQL:      `weir_policy_files_invalid{job="weir"} > 0`,
		condition:   "a node's followed policy files are invalid or refused for 1 min",
		summary:     "the policy files of {{ $labels.instance }} are invalid",
		description: "The last good policies stay active. The node's log says what is wrong with the files.",
		remedy: remedy{
			atOnce: true, explains: "PolicyFilesDiffer",
			effect: "The last good policies stay active, so the change does not apply.",
			next:   "Run `weir policy validate` on its files, or read its log.",

			statelessNext: "Run `weir policy validate` on its files, or read its log. No new node starts with invalid files.",
		},
	},
	{
		name: "WeirPolicyFilesDiffer", severity: warning, hold: 5 * minute,
		when:        metric("weir_policy_files_differ").max(instance).above(0),
		promQL:      `weir_policy_files_differ{job="weir"} > 0`,
		condition:   "a node's followed policy files are not active for 5 min",
		summary:     "the policy files of {{ $labels.instance }} are not active",
		description: "Most nodes that follow files must have the same ones. The node's log says what each has.",
		remedy: remedy{
			atOnce: true,
			effect: "The change in these files does not apply.",
			next:   "Give all nodes the same files. `weir policy diff` shows how they differ from the active policies.",
		},
	},
	{
		name: "WeirQuarantined", severity: warning, hold: minute,
		when:        metric("weir_policy_quarantined").max(instance).above(0),
		promQL:      `weir_policy_quarantined{job="weir"} > 0`,
		condition:   "a node cannot activate a domain's newest document for 1 min",
		summary:     "{{ $labels.instance }} cannot activate the newest policies of a domain",
		description: "It decides by an earlier document. The command `weir cluster members` names the domain.",
		remedy: remedy{
			atOnce: true, explains: "NotReady",
			effect: "It decides by an earlier document of that domain, or refuses its checks.",
			next:   "`weir cluster members` names the domain. Apply a corrected document.",
		},
	},
	{
		name: "WeirVersionsDiffer", severity: warning, hold: 6 * time.Hour,
		when:        versions.count().above(1),
		promQL:      `count by (job) (count by (job, version) (weir_build_info{job="weir"})) > 1`,
		condition:   "the nodes run different versions for 6 h",
		summary:     "the nodes run {{ $value }} different versions",
		description: "An upgrade is unfinished. The command `weir cluster members` shows each node's version.",
		remedy: remedy{
			atOnce: true, detail: versionsDetail,
			effect: "New features are refused until all nodes have them.",
			next:   "Finish the upgrade. `weir cluster members` shows each node's version.",
		},
	},
	{
		name: "WeirFeedFails", severity: warning, hold: 15 * minute, ofDomains: true,
		when:        metric("weir_feed_up").min(domain, "list").below(1),
		promQL:      `min by (job, domain, list) (weir_feed_up{job="weir"}) == 0`,
		condition:   "a feed has failed and not recovered for 15 min",
		summary:     "the feed of the list {{ $labels.domain }}/{{ $labels.list }} fails",
		description: "The list keeps its entries until they pass max_age. The leader's log has the error.",
		remedy: remedy{
			atOnce: true,
			effect: "The list gets no updates, and its entries end after max_age.",
			next:   "Read the error in the leader's log, as with `journalctl -u weir -g 'feed failed'`.",
		},
	},
	{
		name: "WeirSnapshotStale", severity: warning, hold: 5 * minute,
		when:      metric("weir_snapshot_lag_seconds").max(instance).above(60),
		promQL:    `weir_snapshot_lag_seconds{job="weir"} > 60`,
		condition: "the snapshot is over 1 min old for 5 min",
		summary:   "{{ $labels.instance }} has not written its snapshot for {{ $value | humanizeDuration }}",
		description: "Checks are not affected. If all nodes stopped now, counts since then would be lost. The log says " +
			"how the store responds.",
		remedy: remedy{
			atOnce: true,
			effect: "None yet. The snapshot lacks the counts since then.",
			next:   "Check the store with `weir snapshot verify --from LOCATION`.",
		},
	},
	{
		name: "WeirSnapshotRefused", severity: warning,
		when: metric("weir_snapshot_refused_total").in(10 * minute).sum("why").above(0),
		// Copies are mostly refused before the first scrape of a process, which shows no increase.
		promQL: `sum by (job, why) (
			  (weir_snapshot_refused_total{job="weir"} > 0
			    and on (job, instance) time() - process_start_time_seconds{job="weir"} < 600)
			    or increase(weir_snapshot_refused_total{job="weir"}[10m])
			) > 0`,
		condition: "a snapshot of a partition was unusable in the last 10 min",
		summary:   "snapshots of partitions are refused: {{ $labels.why }}",
		description: "Keys of these partitions start as their cold_start says, until their periods are over. `weir " +
			"snapshot verify` names what is wrong.",
		remedy: remedy{
			atOnce: true,
			effect: "The keys of these partitions start as their cold_start says.",
			next:   "`weir snapshot verify --from LOCATION` names what is wrong.",
		},
	},
	{
		name: "WeirSlowNode", severity: warning,
		when:        metric("weir_member_unfit", "why=gray|fenced").max("member").above(0),
		promQL:      `max by (job, member) (weir_member_unfit{job="weir", why=~"gray|fenced"}) > 0`,
		condition:   "the leader drains a node that is slow",
		summary:     "{{ $labels.member }} is drained because it does not respond to checks in time",
		description: "Check its processor and its network. It gets partitions again by itself.",
		remedy: remedy{
			atOnce: true,
			effect: "Other nodes take its load.",
			next:   "Check its processor and network. `weir cluster drain {{ $labels.member }}` keeps it drained.",
		},
	},
	{
		name: "WeirReplicasLag", severity: warning, hold: minute,
		when:      metric("weir_replica_lag_seconds").max(instance).above(0.5),
		promQL:    `weir_replica_lag_seconds{job="weir"} > 0.5`,
		condition: "a node's replicas are over 0.5 s behind for 1 min",
		summary:   "the replicas of {{ $labels.instance }} are {{ $value | humanizeDuration }} behind",
		description: "A crash of the node would lose what it admitted in that time. Check its links to the other nodes, " +
			"and their processors.",
		remedy: remedy{
			effect: "None yet. A crash of the node would lose what it admitted in that time.",
			next:   "`weir cluster members` shows each node's lag.",
		},
	},
	{
		name: "WeirLoginsFail", severity: warning, hold: 5 * minute,
		when: metric("weir_auth_failures_total").in(2 * minute).rate().above(1),
		// Of all nodes and reasons together. The short window keeps one burst from lasting five minutes.
		promQL:    `sum by (job) (rate(weir_auth_failures_total{job="weir"}[2m])) > 1`,
		condition: "over one call per second is refused for its credential for 5 min",
		summary:   "{{ $value | humanize }} logins fail each second",
		description: "weir_auth_failures_total has the reasons, and access.jsonl of each node the addresses. A client " +
			"may still use an expired or revoked key.",
		remedy: remedy{
			effect: "A client with a wrong key gets no verdicts.",
			next:   "Read access.jsonl of the nodes. `weir auth --help` has the commands for keys.",
		},
	},
	{
		name: "WeirSuspicion", severity: warning, hold: 2 * minute,
		when:        metric("weir_incidents_open", "severity=warning").max().above(0),
		promQL:      `max by (job) (weir_incidents_open{job="weir", severity="warning"}) > 0`,
		condition:   "an incident of severity warning is open for 2 min",
		summary:     "some traffic looks like an attack",
		description: "The command `weir security list --open` shows the evidence beside its baseline.",
		remedy: remedy{
			atOnce: true, explains: "DenySurge UnusualTraffic",
			effect: "If it is an attack, it continues until you apply a response.",
			next:   "`weir security list --open` shows the evidence.",
		},
	},
}
