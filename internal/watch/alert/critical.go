package alert

import "time"

// criticalRules are the alerts that need an operator at once. The warning of a certificate stands beside its
// critical alert.
var criticalRules = []rule{
	{
		name: "WeirNodeDown", severity: critical, hold: minute,
		when:      fact(nodesDown),
		promQL:    `up{job="weir"} == 0`,
		condition: "a node does not respond for 1 min",
		summary:   "{{ $labels.instance }} does not respond",
		description: "If most voters are up, the replicas of its partitions have taken over with their copies of the " +
			"counts. Find out why it stopped before more nodes do. Without a majority of voters, policies and " +
			"the partition table cannot change.",
		remedy: remedy{
			atOnce: true, detail: riskDetail, explains: "PeerUnreachable Degraded NodesDisagree ReplicasLag ForwardsSlow SlowNode NodeMissing QuorumAtRisk",
			effect: "Replicas decide for its keys while most voters are up. Each further failure may lose counts.",
			next:   "If it has stopped, read the end of its log and start it again. If it runs, give its address to `weir doctor`.",
			statelessNext: "If it has stopped, read the end of its log, and start a new node in its place. If it runs, give its " +
				"address to `weir doctor`.",
		},
	},
	{
		name: "WeirDiskFails", severity: critical, hold: minute,
		when:      metric("weir_disk_writable").min(instance).below(1),
		promQL:    `weir_disk_writable{job="weir"} == 0`,
		condition: "a node's disk hangs or is full for 1 min",
		summary:   "the disk of {{ $labels.instance }} hangs or is full",
		description: "The node gives up its partitions and does not lead. It returns by itself once its data directory " +
			"takes writes.",
		remedy: remedy{
			atOnce: true, explains: "AuditStopped LocalCopyStale NodesDisagree Degraded SlowNode NotReady DataDirUnusable",
			effect: "Other nodes decide for its keys. It cannot vote for changes.",
			next:   "Free space in its data directory, or repair the disk. `weir healthcheck` there shows the error.",
		},
	},
	{
		name: "WeirNoLeader", severity: critical, hold: 30 * time.Second,
		when: fact(noLeader),
		// Each node sets the state it is in to 1. No series at all is WeirNodeDown's to tell.
		promQL:    `sum by (job) (weir_raft_state{job="weir", state="leader"}) == 0`,
		condition: "no node leads for 30 s",
		summary:   "no leader for 30 s",
		description: "Checks continue, but policies and the partition table cannot change. If a node dies now, its " +
			"partitions get no new owner. The errors of admin writes name the missing voters.",
		remedy: remedy{
			atOnce: true, detail: quorumDetail, explains: "PeerUnreachable Degraded NodesDisagree ReplicasLag ForwardsSlow NodeDown NotReady",
			cause:  "there is no leader",
			effect: "Checks go on, but are degraded. Policies cannot be changed. A node that has never joined serves no checks.",
			next: "Start the missing voters. If they run, give their addresses to `weir doctor`: they may have a leader. " +
				"At a node that has yet to join, check `--join` first.",
			statelessNext: "Wait until the nodes have started over. If the missing voters run, repair the network to them. " +
				"At a node that has yet to join, check `--join` first.",
		},
	},
	{
		name: "WeirChecksFail", severity: critical, hold: 5 * minute,
		when: checks("outcome=error").in(5 * minute).sum().per(checks().in(5 * minute).sum()).above(0.001),
		// Errors, not denials: the asker got no verdict.
		promQL: `sum by (job) (rate(weir_checks_total{job="weir", outcome="error"}[5m]))
			  / sum by (job) (rate(weir_checks_total{job="weir"}[5m])) > 0.001`,
		condition: "over 0.1 % of checks end in an error for 5 min",
		summary:   "{{ $value | humanizePercentage }} of checks get no verdict",
		description: "These checks were refused for overload, timed out, or reached a node that is still starting. Each " +
			"client decides what to do without a verdict.",
		remedy: remedy{
			effect: "These requests pass or fail as their clients decide.",
			next:   "`weir stats` shows the errors by policy.",
		},
	},
	{
		name: "WeirNodesDisagree", severity: critical, hold: minute,
		when: spread(policyVersion).or(spread(metric("weir_table_epoch"))).or(spread(membersUp)),
		// Versions differ for a moment with every change; that they go on to is a node
		// that no longer follows the log.
		promQL: `(max by (job) (weir_policy_version{job="weir"}) - min by (job) (weir_policy_version{job="weir"}) > 0)
			  or (max by (job) (weir_table_epoch{job="weir"}) - min by (job) (weir_table_epoch{job="weir"}) > 0)
			  or (max by (job) (weir_members{job="weir", state="up"})
			    - min by (job) (weir_members{job="weir", state="up"}) > 0)`,
		condition: "nodes have different policy versions, tables or members for 1 min",
		summary:   "nodes have had different policies, tables or members for a minute",
		description: "Compare weir_policy_version, weir_table_epoch and weir_members by instance. The one behind is cut " +
			"off from the leader, or its log is stuck.",
		remedy: remedy{
			effect: "A node decides by old policies, or routes by an old table.",
			next:   "Run `weir cluster members` at each node, and repair the link of the one that is behind.",
		},
	},
	{
		name: "WeirInexact", severity: critical,
		when: metric("weir_accuracy_wrong_total", "kind=over").in(10 * minute).sum().
			per(metric("weir_accuracy_judged_total").in(10 * minute).sum()).above(0.001),
		promQL: `sum by (job) (increase(weir_accuracy_wrong_total{job="weir", kind="over"}[10m]))
			  / sum by (job) (increase(weir_accuracy_judged_total{job="weir"}[10m])) > 0.001`,
		condition:   "over 0.1 % of the checks evaluated in 10 min were admitted wrongly",
		summary:     "{{ $value | humanizePercentage }} of the evaluated checks were admitted beyond their limit",
		description: "Sampled keys got more than their policies allow, and the verdicts were not marked as degraded.",
		remedy: remedy{
			effect: "Some keys get more than their limits allow.",
			next:   "Report a bug with the file of `weir doctor --bundle weir.json`.",
		},
	},
	{
		name: "WeirPoliciesDiffer", severity: critical, hold: 15 * time.Second,
		when:      metric("weir_policy_conflicts").max().above(0),
		promQL:    `max by (job) (weir_policy_conflicts{job="weir"}) > 0`,
		condition: "nodes have different policies at one version for 15 s",
		summary:   "nodes have different policies at the same version",
		description: "An acknowledged change was lost on some of them, for example by restoring a backup. The nodes that " +
			"disagree with the majority say so at /readyz. Move the data directory of each of them away and " +
			"start it again.",
		remedy: remedy{
			atOnce: true, explains: "NotReady",
			effect:        "The verdict of a check depends on the node that receives it.",
			next:          "`weir healthcheck` warns at the nodes in the minority. Start each with an empty data directory.",
			statelessNext: "`weir healthcheck` warns at the nodes in the minority. Restart those.",
		},
	},
	{
		name: "WeirAuditStopped", severity: critical, hold: minute,
		when:      metric("weir_audit_up").min(instance).below(1),
		promQL:    `weir_audit_up{job="weir"} == 0`,
		condition: "a node cannot write its audit log for 1 min",
		summary:   "{{ $labels.instance }} cannot write its audit log",
		description: "Changes are refused, but checks continue. The node's log says why. Look at the space and the " +
			"permissions of audit_file.",
		remedy: remedy{
			atOnce: true,
			effect: "Changes are refused. Checks go on.",
			next:   "Free space for audit_file or correct its permissions. Then run `weir audit list`.",
		},
	},
	{
		name: "WeirAttack", severity: critical,
		when:        metric("weir_incidents_open", "severity=critical").max().above(0),
		promQL:      `max by (job) (weir_incidents_open{job="weir", severity="critical"}) > 0`,
		condition:   "a critical incident is open",
		summary:     "an attack is in progress",
		description: "The command `weir security list --open` shows who attacks what, and the proposed response.",
		remedy: remedy{
			atOnce: true, explains: "DenySurge UnusualTraffic",
			effect: "The attack loads the backend or tries passwords until you apply a response.",
			next:   "`weir security list --open` shows the incident and the proposed response.",
		},
	},
	{
		name: "WeirCertificateExpires", severity: warning,
		when: certificateLeft.below(7 * day.Seconds()).unless(certificateShare.above(0.2)),
		// It goes on beside the critical one, so that no "resolved" is sent on the last day.
		promQL: `weir_certificate_not_after_seconds{job="weir"} - time() < 7 * 86400
			  unless (weir_certificate_not_after_seconds{job="weir"} - time())
			    / weir_certificate_lifetime_seconds{job="weir"} > 0.2`,
		condition:   "a certificate in use has less than 7 days and a fifth of its life left",
		summary:     "the {{ $labels.use }} certificate of {{ $labels.instance }} has less than 7 days left",
		description: "Replace its file. The node reads it again without a restart.",
		remedy: remedy{
			atOnce: true, detail: certificateDetail,
			effect: "Peers and clients refuse the certificate once it has expired.",
			next:   "Replace its file, as with `weir cert node`. The node needs no restart.",
		},
	},
	{
		name: "WeirCertificateExpires", severity: critical,
		when: certificateLeft.below(day.Seconds()).unless(certificateShare.above(0.1)),
		promQL: `weir_certificate_not_after_seconds{job="weir"} - time() < 86400
			  unless (weir_certificate_not_after_seconds{job="weir"} - time())
			    / weir_certificate_lifetime_seconds{job="weir"} > 0.1`,
		condition:   "a certificate in use has less than 24 h and a tenth of its life left",
		summary:     "the {{ $labels.use }} certificate of {{ $labels.instance }} has less than 24 hours left",
		description: "Replace its file now. Peers and clients refuse a certificate that has expired.",
		remedy: remedy{
			atOnce: true, detail: certificateDetail,
			effect: "Peers and clients refuse the certificate once it has expired.",
			next:   "Replace its file, as with `weir cert node`. The node needs no restart.",
		},
	},
}
