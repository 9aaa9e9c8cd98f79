/* SPDX-License-Identifier: Apache-2.0 */
/* Alert rules. Like etcd's, they assume that one scrape job covers exactly one cluster. */
#include "mgmt/telemetry/metrics.h"
#include "replication/core/base.h"

/* An isolated node sees every peer as down, so only nodes with a quorum report on peers. */
#define IN_QUORUM " and on (job, instance) cairn_cluster_has_quorum == 1"
#define NAMED	  " * on (job, instance) group_left (node) cairn_node_info"
#define NODE	  "{{ $labels.node }}"
#define DATABASE  "{{ $labels.database }}"

/* Group by the described node. A scrape target's own `node` label would name the observer. */
#define BY_MEMBER(series)                                   \
	"max by (job, node, member) (label_replace(" series \
	", \"node\", \"$1\", \"member\", \"(.+)\"))"
#define SLOW(cause) BY_MEMBER("@{cause=\"" cause "\"}") " == 1"

const struct alert alerts[] = {
	{ "CairnNoQuorum", "cairn_cluster_has_quorum", "max by (job) (@) == 0", "15s", "critical",
	  "The cluster has no quorum and cannot serve requests",
	  "Start the missing nodes or repair the network" },
	{ "CairnUnavailable", "cairn_cluster_state",
	  "max by (job) (@{state=~\"NO_QUORUM|RECOVERING\"}" IN_QUORUM ") unless on (job) "
	  "cairn_cluster_state{state=~\"HEALTHY|DEGRADED|READ_ONLY\"}",
	  "30s", "critical", "A majority is running, but the cluster serves no requests",
	  "Run cairnctl health to see the cause" },
	{ "CairnNodeDown", "cairn_member_heard", BY_MEMBER("@" IN_QUORUM) " == 0", "15s",
	  "critical", NODE " is unreachable",
	  "Start the node and check its link. If it is permanently lost, run cairnctl node "
	  "replace" },
	{ "CairnNodeOut", "cairn_member_working",
	  BY_MEMBER("@" IN_QUORUM) " == 0 and " BY_MEMBER("cairn_member_heard") " == 1", "15m",
	  "warning", NODE " is running but not serving", "Run cairnctl status to see the cause" },
	{ "CairnUnreachable", "cairn_node_info",
	  "max by (job) (up) == 0 and on (job) last_over_time(@[7d])", "1m", "critical",
	  "No cairnd in the cluster is responding",
	  "Check the machines and the network path from Prometheus" },
	{ "CairnDaemonDown", "cairn_node_info", "up == 0 and on (job) last_over_time(@[7d])", "1m",
	  "warning", "cairnd at {{ $labels.instance }} is not responding",
	  "Run systemctl status cairn on that machine" },
	{ "CairnReadOnly", "cairn_cluster_state",
	  "max by (job) (@{state=\"READ_ONLY\"}) == 1 unless on (job) "
	  "(cairn_log_full == 1 or cairn_store_full == 1)",
	  "15s", "critical", "The cluster does not accept writes",
	  "Run cairnctl health to see the cause" },
	{ "CairnReplicasDiffer", "cairn_member_inconsistent", BY_MEMBER("@") " == 1", "0s",
	  "critical", "The data on " NODE " differs from the other replicas",
	  "Run cairnctl cluster verify to list the keys, then overwrite them or rebuild the node" },
	{ "CairnWritesLost", "cairn_cluster_writes_lost", "max by (job) (@) == 1", "0s", "critical",
	  "The cluster has resumed without acknowledged writes",
	  "Run cairnctl health to find the node that still holds them, and do not erase its disk" },
	{ "CairnLogFull", "cairn_log_full", "(@ == 1)" NAMED, "15s", "critical",
	  "The log on " NODE " is full and writes are rejected",
	  "Delete keys, or raise [storage] wal_bytes and run cairnctl cluster restart" },
	{ "CairnLogFilling", "cairn_log_used_ratio",
	  "(@ > 0.7 unless on (job, instance) cairn_log_full == 1)" NAMED, "5m", "warning",
	  "The log on " NODE " is nearly full",
	  "Delete keys, or raise [storage] wal_bytes and run cairnctl cluster restart" },
	{ "CairnStoreFull", "cairn_store_full", "(@ == 1)" NAMED, "15s", "critical",
	  "The in-memory store on " NODE " is full and writes are rejected",
	  "Delete keys, or raise [memory] keys_max and value_bytes and run cairnctl cluster "
	  "restart" },
	{ "CairnStoreFilling", "cairn_store_used_ratio",
	  "(@ > 0.8 unless on (job, instance) cairn_store_full == 1)" NAMED, "5m", "warning",
	  "The in-memory store on " NODE " is nearly full",
	  "Delete keys, or raise [memory] keys_max and value_bytes and run cairnctl cluster "
	  "restart" },
	/* The hour of waiting outlasts the forecast that a finished import leaves behind. */
	{ "CairnFullTomorrow", "cairn_capacity_remaining_seconds", "min by (job) (@) < 25 * 3600",
	  "1h", "warning", "At the current growth, the cluster will be full within a day",
	  "Run cairnctl status to see the limit, then delete keys or raise it" },
	{ "CairnAuthRejections", "cairn_auth_rejected_total",
	  "(sum by (job, instance) (increase(@{reason!=\"unknown_channel\"}[5m])) > 10)" NAMED,
	  "5m", "warning", NODE " keeps rejecting frames or requests",
	  "Find the reason and the source in the node's auth_rejected log events" },
	{ "CairnKeyFilesDiffer", "cairn_auth_key_file_mismatches", "max by (job) (@) > 0", "15m",
	  "warning", "The nodes' key files differ, so a revocation may be incomplete",
	  "Copy the newest key file to every node" },
	{ "CairnDiskFailed", "cairn_disk_failed", "(@ == 1)" NAMED, "0s", "critical",
	  "The disk of " NODE " has failed",
	  "Check the disk and the kernel log, then run cairnctl node restart" },
	{ "CairnDiskDamaged", "cairn_disk_damaged_total", "(increase(@[1h]) > 0)" NAMED, "0s",
	  "warning", "Corruption was found in the log on " NODE "",
	  "Replace the disk. In the meantime the node repairs the log from memory" },
	{ "CairnDiskSlow", "cairn_member_slow", SLOW("disk"), "15s", "warning",
	  "The disk of " NODE " is slow", "Check the kernel log and other load on the disk" },
	{ "CairnLinkSlow", "cairn_member_slow", SLOW("link"), "15s", "warning",
	  "A network link of " NODE " is slow",
	  "Identify the link with cairnctl latency, then check its port, cable and switch" },
	{ "CairnPortDown", "cairn_port_up", "(@ == 0)" NAMED, "1m", "warning",
	  "A network port of " NODE " is down",
	  "Identify the port with cairnctl nic status, then check its cable" },
	{ "CairnProcessorStarved", "cairn_member_slow", SLOW("processor"), "15s", "warning",
	  NODE " is starved of CPU time",
	  "Give the node dedicated cores ([cpu] cores) or raise its CPU limit" },
	{ "CairnOverloaded", "cairn_requests_refused_total",
	  "(rate(@{reason=\"busy\"}[2m]) > 1)" NAMED, "5m", "warning",
	  NODE " is overloaded and rejects requests",
	  "Run cairnctl top to find the busiest clients" },
	{ "CairnRestarts", "cairn_dataplane_restarts_total", "(increase(@[15m]) > 1)" NAMED, "0s",
	  "warning", "The dataplane on " NODE " is crashing repeatedly",
	  "Run cairnctl events to see the cause" },
	{ "CairnLeaderChanges", "cairn_server_leader_changes_seen_total",
	  "max by (job) (increase(@[15m])) > 5", "5m", "warning",
	  "The view service leader is changing frequently",
	  "Check for packet loss, and check cairnctl events for stalled nodes" },
	{ "CairnSingleReplica", "cairn_cluster_single_replica", "max by (job) (@) == 1", "15m",
	  "warning", "The cluster is down to one replica",
	  "Bring back the other data nodes, or run cairnctl node add" },
	{ "CairnGatewayDown", "cairn_redis_healthy", "(@ == 0)" NAMED, "30s", "critical",
	  "The Redis gateway on " NODE " cannot serve clients",
	  "Run cairnctl health on that node to see the cause" },
	{ "CairnGatewayRestarts", "cairn_redis_restarts_total", "(increase(@[15m]) > 0)" NAMED,
	  "0s", "warning", "The Redis gateway on " NODE " crashed or hung and was restarted",
	  "Check the cairnd log for the cause" },
	{ "CairnGatewayConnections", "cairn_redis_connections",
	  "(@ / cairn_redis_connections_max > 0.9)" NAMED, "5m", "warning",
	  "The Redis gateway on " NODE " is near its connection limit",
	  "Check CLIENT LIST for leaked connections, or raise [redis] connections_max" },
	{ "CairnGatewayDropsClients", "cairn_redis_connections_dropped_total",
	  "(increase(@[5m]) > 0)" NAMED, "10m", "warning",
	  "The Redis gateway on " NODE " keeps dropping connections",
	  "Check CLIENT LIST for slow readers, or raise the limits in [redis]" },
	{ "CairnHostedDown", "cairn_hosted_is_owner", "max by (job, database) (@) == 0", "30s",
	  "critical", "No node serves the hosted database " DATABASE,
	  "Run cairnctl hosted status to see the cause" },
	{ "CairnHostedNoStandby", "cairn_hosted_standbys",
	  "max by (job, database) (@ and on (job, instance) cairn_cluster_members > 1) == 0", "5m",
	  "warning", "No node is ready to take over the hosted database " DATABASE,
	  "Run cairnctl hosted status to see the cause" },
	{ "CairnHostedRestarts", "cairn_hosted_restarts_total", "(increase(@[15m]) > 0)" NAMED,
	  "0s", "warning", "A hosted database on " NODE " crashed or hung and was restarted",
	  "Check the cairnd log for the cause" },
	{ "CairnHostedMemory", "cairn_hosted_memory_bytes",
	  "max by (job, database) (@ / cairn_hosted_memory_max_bytes unless "
	  "(cairn_hosted_evicts == 1 unless increase(cairn_hosted_refused_writes_total[5m]) > 0)"
	  ") > 0.9",
	  "2m", "warning", "The hosted database " DATABASE " is near its memory budget",
	  "Add consumers, delete data, or raise the budget with cairnctl hosted set" },
	{ "CairnCertificateExpiring", "cairn_redis_certificate_remaining_seconds",
	  "(@ > 0 < 14 * 86400)" NAMED, "5m", "warning",
	  "The TLS certificate on " NODE " expires within 14 days", "Renew [redis] tls_cert" },
	{ "CairnCertificateExpired", "cairn_redis_certificate_remaining_seconds", "(@ == 0)" NAMED,
	  "0s", "critical", "The TLS certificate on " NODE " has expired",
	  "Renew [redis] tls_cert" },
	{ "CairnBackupOld", "cairn_backup_age_seconds", "min by (job) (@) > 36 * 3600", "15m",
	  "warning", "The last backup is more than 36 hours old",
	  "Run cairnctl backups status, or check your own backup job" },
	{ "CairnBackupFailing", "cairn_node_warning",
	  "max by (job) (@{id=~\"CAIRN-019[89]\"}) == 1", "15m", "warning",
	  "Scheduled backups are failing or overdue", "Run cairnctl backups status" },
	{ "CairnBackupBehind", "cairn_backup_loss_seconds",
	  "min by (job) (@) and on (job) (cairn_node_warning{id=\"CAIRN-1160\"} == 1)", "1m",
	  "warning", "The continuous backup lacks the last {{ $value }} seconds of writes",
	  "Run cairnctl backups status" },
	{ "CairnNoBackup", "cairn_backup_age_seconds",
	  "max by (job) (cairn_node_info) unless on (job) @", "2d", "info",
	  "No node has recorded a backup", "Run cairnctl backups schedule" },
	{ "CairnWarning", "cairn_node_warning",
	  "max by (job, id) (@{id!~\"CAIRN-(019[89]|1160)\"}) == 1", "30m", "info",
	  "Warning {{ $labels.id }} persists", "Run cairnctl health to see the suggested fix" },
	{ "CairnVersionsDiffer", "cairn_build_info",
	  "count by (job) (count by (job, version) (@{version!=\"\"})) > 1", "1d", "info",
	  "The nodes run different versions", "Finish the rolling upgrade" },
	{ 0 },
};

/* Print a JSON string, which is also valid YAML. Steals the reference. */
static void print_text(FILE *out, const char *before, json_t *text)
{
	fputs(before, out);
	json_dumpf(text, out, JSON_ENCODE_ANY);
	fputc('\n', out);
	json_decref(text);
}

void alerts_print(FILE *out)
{
	fputs("# Generated by cairnctl metrics --alerts. Use one scrape job per cluster.\n"
	      "groups:\n"
	      "- name: cairn\n"
	      "  rules:\n",
	      out);
	for (const struct alert *a = alerts; a->name; a++) {
		const struct metric *m = metrics_find(a->metric);
		const char *at = strchr(a->rule, '@');

		must(m != NULL && at != NULL);
		fprintf(out, "  - alert: %s\n", a->name);
		print_text(out, "    expr: ",
			   json_sprintf("%.*s%s%s", (int)(at - a->rule), a->rule, m->name, at + 1));
		fprintf(out, "    for: %s\n    labels:\n      severity: %s\n    annotations:\n",
			a->duration, a->severity);
		print_text(out, "      summary: ", json_string(a->summary));
		print_text(out, "      description: ",
			   json_sprintf("%s. %s: %s", a->fix, m->name, m->help));
	}
}
