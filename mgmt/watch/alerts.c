/* SPDX-License-Identifier: Apache-2.0 */
/* The alert rules. Like etcd's, they take all nodes that one job scrapes for one cluster. */
#include "mgmt/watch/metrics.h"
#include "replication/core/base.h"

/* Who is cut off hears nobody, and is not asked about the others. */
#define IN_QUORUM   " and on (job, instance) cairn_cluster_has_quorum == 1"
#define NAMED	    " * on (job, instance) group_left (node) cairn_node_info"
#define NODE	    "{{ $labels.node }}"
#define SLOW(cause) "max by (job, node) (@{cause=\"" cause "\"}) == 1"

const struct alert alerts[] = {
	{ "CairnNoQuorum", "cairn_cluster_has_quorum", "max by (job) (@) == 0", "15s", "critical",
	  "No node hears a majority: nothing is served",
	  "start the missing nodes, or mend the links" },
	{ "CairnNodeDown", "cairn_member_heard", "max by (job, node) (@" IN_QUORUM ") == 0", "15s",
	  "critical", NODE " is not heard",
	  "start it, and check its link; if it is lost: cairnctl member replace" },
	{ "CairnNodeOut", "cairn_member_working",
	  "max by (job, node) (@" IN_QUORUM
	  ") == 0 and max by (job, node) (cairn_member_heard) == 1",
	  "15m", "warning", NODE " lives, and does not serve", "cairnctl status says why" },
	{ "CairnUnreachable", "cairn_node_info",
	  "max by (job) (up) == 0 and on (job) last_over_time(@[7d])", "1m", "critical",
	  "No cairnd of the cluster answers", "look at its machines, and at the network to them" },
	{ "CairnDaemonDown", "cairn_node_info", "up == 0 and on (job) last_over_time(@[7d])", "1m",
	  "warning", "cairnd at {{ $labels.instance }} does not answer",
	  "systemctl status cairn, on that machine" },
	{ "CairnReadOnly", "cairn_cluster_state", "max by (job) (@{state=\"READ_ONLY\"}) == 1",
	  "15s", "critical", "Too few members: updates are refused",
	  "bring members back; or accept fewer copies: cairnctl cluster copies N" },
	{ "CairnLogFull", "cairn_log_full", "(@ == 1)" NAMED, "15s", "critical",
	  "The log of " NODE " is full: updates are refused",
	  "delete keys; or raise [storage] wal_bytes, then: cairnctl cluster restart" },
	{ "CairnLogFilling", "cairn_log_used_ratio",
	  "(@ > 0.7 unless on (job, instance) cairn_log_full == 1)" NAMED, "5m", "warning",
	  "The log of " NODE " will soon be full",
	  "delete keys; or raise [storage] wal_bytes, then: cairnctl cluster restart" },
	{ "CairnStoreFull", "cairn_store_full", "(@ == 1)" NAMED, "15s", "critical",
	  "The memory of " NODE " is full: updates are refused",
	  "delete keys; or raise [memory] keys_max and value_bytes, then: cairnctl cluster "
	  "restart" },
	{ "CairnStoreFilling", "cairn_store_used_ratio",
	  "(@ > 0.8 unless on (job, instance) cairn_store_full == 1)" NAMED, "5m", "warning",
	  "The memory of " NODE " will soon be full",
	  "delete keys; or raise [memory] keys_max and value_bytes, then: cairnctl cluster "
	  "restart" },
	{ "CairnDiskFailed", "cairn_disk_failed", "(@ == 1)" NAMED, "0s", "critical",
	  "The disk of " NODE " has failed",
	  "check the disk and the kernel's messages, then: cairnctl node restart" },
	{ "CairnDiskDamaged", "cairn_disk_damaged_total", "(increase(@[1h]) > 0)" NAMED, "0s",
	  "warning", "The log of " NODE " was damaged",
	  "it is written again from memory; replace the disk" },
	{ "CairnDiskSlow", "cairn_member_slow", SLOW("disk"), "15s", "warning",
	  "The disk of " NODE " is slow",
	  "look at what else uses it, and at the kernel's messages" },
	{ "CairnLinkSlow", "cairn_member_slow", SLOW("link"), "15s", "warning",
	  "A link of " NODE " is slow",
	  "cairnctl latency names it; look at port, cable and switch" },
	{ "CairnProcessorStarved", "cairn_member_slow", SLOW("processor"), "15s", "warning",
	  NODE " gets too little processor time",
	  "give it cores of its own ([cpu] cores), or raise its limit" },
	{ "CairnOverloaded", "cairn_requests_refused_total",
	  "(rate(@{reason=\"busy\"}[2m]) > 1)" NAMED, "5m", "warning",
	  NODE " gets more requests than it can do", "cairnctl top shows who sends them" },
	{ "CairnRestarts", "cairn_dataplane_restarts_total", "(increase(@[15m]) > 1)" NAMED, "0s",
	  "warning", "The dataplane of " NODE " dies again and again", "cairnctl events says why" },
	{ "CairnLeaderChanges", "cairn_server_leader_changes_seen_total",
	  "max by (job) (increase(@[15m])) > 5", "5m", "warning",
	  "The voters' leader changes often",
	  "look for lost frames, and for nodes that stand still: cairnctl events" },
	{ "CairnWarning", "cairn_node_warning", "max by (job, id) (@) == 1", "30m", "info",
	  "Warning {{ $labels.id }} does not go away", "cairnctl health names its cure" },
	{ "CairnVersionsDiffer", "cairn_build_info",
	  "count by (job) (count by (job, version) (@{version!=\"\"})) > 1", "1d", "info",
	  "The nodes run different versions", "finish the upgrade" },
	{ 0 },
};

/* print_text: JSON's strings are YAML's, too. Takes the reference. */
static void print_text(FILE *out, const char *before, json_t *text)
{
	fputs(before, out);
	json_dumpf(text, out, JSON_ENCODE_ANY);
	fputc('\n', out);
	json_decref(text);
}

void alerts_print(FILE *out)
{
	fputs("# Made by cairnctl metrics --alerts. Scrape each cluster by a job of its own.\n"
	      "groups:\n- name: cairn\n  rules:\n",
	      out);
	for (const struct alert *a = alerts; a->name; a++) {
		const struct metric *m = metrics_find(a->metric);
		const char *at = strchr(a->rule, '@');

		must(m != NULL && at != NULL);
		fprintf(out, "  - alert: %s\n", a->name);
		print_text(out, "    expr: ",
			   json_sprintf("%.*s%s%s", (int)(at - a->rule), a->rule, m->name, at + 1));
		fprintf(out, "    for: %s\n    labels:\n      severity: %s\n    annotations:\n",
			a->lasting, a->severity);
		print_text(out, "      summary: ", json_string(a->summary));
		print_text(out, "      description: ",
			   json_sprintf("Cure: %s. %s: %s", a->cure, m->name, m->help));
	}
}
