/* SPDX-License-Identifier: Apache-2.0 */
/* cairnctl: the command table, and main. Everything a command does is in its handler's file. */
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/cairnctl/cluster.h"
#include "mgmt/cairnctl/events.h"
#include "mgmt/cairnctl/latency.h"
#include "mgmt/cairnctl/leader.h"
#include "mgmt/cairnctl/member.h"
#include "mgmt/cairnctl/metrics.h"
#include "mgmt/cairnctl/nic_list.h"
#include "mgmt/cairnctl/node.h"
#include "mgmt/cairnctl/redis.h"
#include "mgmt/cairnctl/remote.h"
#include "mgmt/cairnctl/remote_serve.h"
#include "mgmt/cairnctl/restart.h"
#include "mgmt/cairnctl/status.h"
#include "mgmt/cairnctl/support.h"
#include "mgmt/cairnctl/system.h"
#include "mgmt/cairnctl/top.h"
#include "mgmt/cairnctl/trace.h"
#include "mgmt/common/version.h"
#include "mgmt/kv/kv.h"
#include "mgmt/lab/lab.h"
#include "mgmt/lab/lab_fault.h"
#include "replication/core/base.h"

_Noreturn void must_failed(const char *expression, const char *file, int line)
{
	fprintf(stderr, "cairnctl: %s:%d: must(%s) failed\n", file, line, expression);
	abort();
}

/* clang-format off */
#define OPTION_DIR {"dir", "DIR", "folder of the lab (default /var/tmp/cairn-lab-UID)", 'd'}
#define OPTION_WAIT {"wait", "TIME", "how long nodes may take to serve (default 60s)", 'w'}
#define OPTIONS_NODES \
	{"endpoints", "LIST", "nodes: host:port or gw:host:port,.. (CAIRN_ENDPOINTS)", 'e'}, \
	{"node", "I", "the node that coordinates or answers (default: any)", 'n'}, \
	{"timeout", "TIME", "for one request, e.g. 500ms (default 5s)", 't'}, \
	OPTION_DIR
#define OPTIONS_KV \
	OPTIONS_NODES, \
	{"record", "FILE", "append what was done to a history, for cairn-check", 0}
#define OPTIONS_PIPE \
	{"window", "N", "operations in flight, 1 to 1024 (default 512)", 0}, \
	{"patience", "TIME", "for one record, all its attempts together (default 30s)", 0}

#define OPTION_SOCKET {"socket", "PATH", "control socket of one cairnd (CAIRN_SOCKET)", 's'}
#define OPTION_HOSTS {"hosts", "LIST", "the nodes' machines, by SSH: root@a,root@b,..", 0}
#define OPTIONS_CHANGE \
	{"wait", "TIME", "how long what was agreed on may take (default 10m)", 'w'}, \
	{"no-wait", NULL, "return when it is agreed on", 0}, \
	{"timeout", "TIME", "for the agreement (default 10s)", 't'}
#define OPTIONS_DANGER \
	{"force", NULL, "do it although too few members are left for updates", 0}, \
	{"yes", NULL, "do it unasked", 'y'}

static const struct ctl_option options_lab_up[] = {
	OPTION_DIR, OPTION_WAIT,
	{"nodes", "N", "1 to 7 (default 3)", 0},
	{"links", "memif|veth", "shared memory and a switch (default), or namespaces", 0},
	{"engine", "hermes|raft", "how they agree (default hermes)", 0},
	{"witnesses", "N", "the last N of the nodes vote and hold no data", 0},
	{"witness", NULL, "short for --witnesses 1", 0},
	{"timers", "lab|production|..", "of the view service, NAME=VALUE,.. (default lab)", 0},
	{"spare", "N", "ports for nodes added later (default 2)", 0},
	{"shards", "N", "1 to 64 (default 1)", 0},
	{"workers", "N", "polling threads of each node (default 1)", 0},
	{"idle", "wait|adaptive|spin|auto", "what idle workers do (default wait)", 0},
	{"keys", "N", "keys each node has room for (default 400000)", 0},
	{"wal-bytes", "SIZE", "log of each worker, e.g. 256MiB (default)", 0},
	{"hugepages", NULL, "use huge pages when enough are free (default: never)", 0},
	{"fault", "SPEC", "faults from the start; see cairnctl help lab fault", 0},
	{"gateway-port", "PORT", "UDP port of node 0 on 127.0.0.1 (default: free ones)", 0},
	{"port-base", "PORT", "UDP port of shard 0 on the nodes (default 7400)", 0},
	{"for-backup", "FILE", "it is to take this backup; see cairnctl help cluster init", 0},
	{0},
};
static const struct ctl_option options_lab[] = {OPTION_DIR, {0}};
static const struct ctl_option options_lab_start[] = {OPTION_DIR, OPTION_WAIT, {0}};
static const struct ctl_option options_lab_kill[] = {
	OPTION_DIR,
	{"only", "daemon|dataplane|redis", "kill only this one of its processes", 0},
	{0},
};
static const struct ctl_option options_lab_add[] = {
	OPTION_DIR, OPTIONS_CHANGE,
	{"witness", NULL, "it votes and holds no data", 0},
	{"learner", NULL, "it copies the data, and waits for member promote", 0},
	{"replaces", "ID", "that node leaves for good when this one is a member", 0},
	{0},
};
static const struct ctl_option options_status[] = {OPTION_DIR, OPTION_SOCKET, {0}};
static const struct ctl_option options_health[] = {
	OPTION_DIR, OPTION_SOCKET,
	{"wait", "TIME", "wait so long for health, e.g. 30s", 'w'},
	{"full", NULL, "fewer members than wanted (DEGRADED) is a failure, too", 0},
	{0},
};
static const struct ctl_option options_latency[] = {
	OPTION_DIR, OPTION_SOCKET, OPTION_HOSTS,
	{"for", "TIME", "watch for so long (default 1s); 0s: all since the nodes started", 0},
	{0},
};
static const struct ctl_option options_top[] = {
	OPTION_DIR, OPTION_SOCKET, OPTION_HOSTS,
	{"count", "N", "end after N screens (default: never on a terminal, else 1)", 0},
	{0},
};
static const struct ctl_option options_trace[] = {
	OPTION_DIR, OPTION_SOCKET, OPTION_HOSTS,
	{"key", "KEY", "only requests for this key", 0},
	{"slower-than", "TIME", "only requests that take at least so long, e.g. 5ms", 0},
	{"for", "TIME", "watch for so long, an hour at most (default 10s)", 0},
	{"count", "N", "show the slowest N, 1 to 100 (default 3)", 0},
	{0},
};
static const struct ctl_option options_metrics[] = {
	OPTION_DIR, OPTION_SOCKET,
	{"list", NULL, "name, type and meaning of each", 0},
	{"alerts", NULL, "alert rules, for Prometheus", 0},
	{"dashboard", NULL, "a dashboard, for Grafana", 0},
	{0},
};
static const struct ctl_option options_support[] = {OPTION_DIR, OPTION_SOCKET, OPTION_HOSTS, {0}};
static const struct ctl_option options_rolling[] = {
	OPTION_DIR, OPTION_SOCKET, OPTION_HOSTS,
	{"wait", "TIME", "how long each node may take to be well again (default 10m)", 'w'},
	{"force", NULL, "do it although the cluster cannot spare a node", 0},
	{"yes", NULL, "do it unasked", 'y'},
	{0},
};
static const struct ctl_option options_events[] = {
	OPTION_DIR, OPTION_SOCKET,
	{"follow", NULL, "go on showing what happens", 'f'},
	{"since", "TIME", "only what is not older, e.g. 10m", 0},
	{0},
};
static const struct ctl_option options_init[] = {
	{"config", "FILE", "configuration of this node", 'c'},
	{"engine", "hermes|raft", "how nodes agree on data; the same at every node", 0},
	{"join", NULL, "this node comes into a cluster by member add", 0},
	{"witness", NULL, "it votes and holds no data", 0},
	{"for-backup", "FILE", "the cluster is to take this backup: versions go on above it", 0},
	{0},
};
static const struct ctl_option options_change[] = {
	OPTION_DIR, OPTION_SOCKET, OPTIONS_CHANGE, OPTIONS_DANGER, {0},
};
static const struct ctl_option options_add[] = {
	OPTION_DIR, OPTION_SOCKET, OPTIONS_CHANGE,
	{"address", "ADDRESS", "IPv4 address of its port, [net] address", 'a'},
	{"id", "ID", "its number, [node] id (default: the lowest free one)", 0},
	{"witness", NULL, "it votes and holds no data", 0},
	{"learner", NULL, "it copies the data, and waits for member promote", 0},
	{0},
};
static const struct ctl_option options_replace[] = {
	OPTION_DIR, OPTION_SOCKET, OPTIONS_CHANGE,
	{"address", "ADDRESS", "IPv4 address of the new one's port", 'a'},
	{"id", "ID", "the new one's number (default: the lowest free one)", 0},
	{"yes", NULL, "do it unasked", 'y'},
	{0},
};
static const struct ctl_option options_node[] = {
	OPTION_DIR, OPTION_SOCKET,
	{"wait", "TIME", "how long it may take, 0s: do not wait (default 60s)", 'w'},
	{0},
};
static const struct ctl_option options_restart[] = {
	OPTION_DIR, OPTION_SOCKET,
	{"force", NULL, "do it although other nodes are not well", 0},
	{"yes", NULL, "do it unasked", 'y'},
	{0},
};
static const struct ctl_option options_transfer[] = {
	OPTION_DIR, OPTION_SOCKET, OPTIONS_CHANGE,
	{"to", "NODE", "the node to lead (default: the fittest)", 0},
	{0},
};
static const struct ctl_option options_kv[] = {OPTIONS_KV, {0}};
static const struct ctl_option options_nodes[] = {OPTIONS_NODES, {0}};
#define OPTIONS_DEADLINE \
	{"ttl", "TIME", "the key is deleted so long from now, as in 30s or 7d", 0}, \
	{"at", "DATE", "or then, as in 2031-05-01T12:00:00Z", 0}
static const struct ctl_option options_del[] = {
	OPTIONS_KV,
	{"version", "V", "delete this version alone", 'v'},
	{"value-is", "VALUE", "delete it if it has this value", 0},
	{"prefix", "P", "all keys that begin so; says how many, and asks", 0},
	{"yes", NULL, "do it unasked", 'y'},
	{0},
};
static const struct ctl_option options_get[] = {
	OPTIONS_KV,
	{"with-version", NULL, "print VALUE<TAB>VERSION", 0},
	{"raw", NULL, "print the value's bytes, also on a terminal; no newline", 0},
	{0},
};
static const struct ctl_option options_put[] = {
	OPTIONS_KV,
	{"if-absent", NULL, "only if there is no such key", 0},
	OPTIONS_DEADLINE,
	{0},
};
static const struct ctl_option options_expire[] = {
	OPTIONS_KV, OPTIONS_DEADLINE,
	{"value-is", "VALUE", "only if it has this value", 0},
	{0},
};
static const struct ctl_option options_incr[] = {
	OPTIONS_KV,
	{"ttl", "TIME", "a key without a deadline gets this one", 0},
	{0},
};
static const struct ctl_option options_cas[] = {
	OPTIONS_KV,
	{"value-is", "OLD", "or the value the key must have", 0},
	{"version", "V", "the version the key must have; 0: it must not exist", 'v'},
	OPTIONS_DEADLINE,
	{0},
};
static const struct ctl_option options_import[] = {
	OPTIONS_KV, OPTIONS_PIPE,
	{"format", "tsv|md5sums|..", "what the file is, where that is in doubt (default tsv)", 'f'},
	{"acked", "FILE", "append KEY<TAB>VALUE<TAB>VERSION of acknowledged records", 0},
	{"retry", NULL, "put a record again when its outcome is unknown", 0},
	{"skip-large", NULL, "too large records do not make the import fail", 0},
	{0},
};
static const struct ctl_option options_export[] = {
	OPTIONS_KV, OPTIONS_PIPE,
	{"keys", "FILE", "only these, one per line up to a tab; - for standard input", 'k'},
	{"keys-format", "tsv|..", "how to read that file; as --format of kv import", 0},
	{"with-version", NULL, "print KEY<TAB>VALUE<TAB>VERSION", 0},
	{"allow-missing", NULL, "keys that do not exist do not make the export fail", 0},
	{0},
};

#define OPTION_PATIENCE {"patience", "TIME", "wait so long while no node serves (default 10m)", 0}
static const struct ctl_option options_backup[] = {
	OPTIONS_NODES,
	{"since", "FILE", "an earlier backup: values that it has are not copied again", 0},
	{"keep", "N", "TO is a folder: add a backup there, and keep the last N", 0},
	{"rate", "SIZE", "copy so much a second, 0: as fast as it goes (default 16MiB)", 0},
	{"window", "N", "operations in flight, 1 to 1024 (default 64)", 0},
	OPTION_PATIENCE,
	{0},
};
static const struct ctl_option options_restore[] = {
	OPTIONS_NODES,
	{"missing", NULL, "the cluster has keys: leave them as they are, and add the others", 0},
	{"force", NULL, "do it although the cluster has keys: they are written over, or stay", 0},
	{"window", "N", "operations in flight, 1 to 1024 (default 256)", 0},
	OPTION_PATIENCE,
	{0},
};

static const struct ctl_option options_remote[] = {
	{"role", "viewer|operator", "viewers may look, operators may change things", 0},
	{"name", "NAME", "whose key it is", 0},
	{0},
};

static int run_help(const struct ctl_call *call);
static int run_version(const struct ctl_call *call);

static const struct ctl_command commands[] = {
	{"lab up", "", "Make a cluster of real processes on this machine and wait until it serves",
	 "Prints the lab's folder. One switch process carries all frames over shared memory\n"
	 "and can make faults; UDP clients reach node i through a port on 127.0.0.1. With\n"
	 "--links veth (root) the nodes are at 10.77.0.1, .2, ... for kernel clients, ping\n"
	 "and tcpdump. Node i uses the --gateway-port + i when one is given.",
	 options_lab_up, lab_up, 0, 0, CTL_HERE},
	{"lab down", "", "Stop a lab's processes and remove its folder", NULL, options_lab,
	 lab_down, 0, 0, CTL_HERE},
	{"lab status", "", "Show a lab's processes and endpoints", "Exit code 1: some do not run.",
	 options_lab, lab_status, 0, 0, CTL_HERE},
	{"lab kill", "[NODE|all]", "Kill nodes without warning (SIGKILL)",
	 "Kills the control daemon and the dataplane. Data stay where they are.", options_lab_kill,
	 lab_kill, 0, 1, CTL_HERE},
	{"lab start", "[NODE|all]", "Start nodes that do not run, on the data they have", NULL,
	 options_lab_start, lab_start, 0, 1, CTL_HERE},
	{"lab add", "", "Make one more node, and add it to the cluster",
	 "Formats it to join, starts it, and does what member add does.", options_lab_add, lab_add,
	 0, 0, CTL_HERE},
	{"lab fault", "[SPEC|off]", "Make the switch lose, repeat, delay or damage frames",
	 "SPEC: seed=N,drop=P,dup=P,delay=P,hold=MIN-MAX,corrupt=P,truncate=P,replay=P;\n"
	 "each P in percent: 2%. Without SPEC: the switch's counters.",
	 options_lab, lab_fault, 0, 1, CTL_HERE},
	{"lab partition", "GROUPS|off", "Cut links between ports of the switch",
	 "\"0|1,2\" cuts all links between node 0 and the nodes 1 and 2; \"0>1\" cuts one\n"
	 "direction.",
	 options_lab, lab_partition, 1, 1, CTL_HERE},
	{"cluster init", "", "Format this node's data folder for a new cluster",
	 "Once per founding node, with the same [[peer]] blocks everywhere. --join: for a node\n"
	 "that is added to a cluster that runs; --engine must be that cluster's then, too.\n"
	 "--for-backup: the same file at every founding node. Existing data are never touched.",
	 options_init, cluster_init, 0, 0, CTL_HERE},
	{"cluster info", "", "Show what the nodes agree on", NULL, options_status,
	 cluster_info, 0, 0, CTL_LOOKS},
	{"cluster copies", "N", "Stop updates below so many members",
	 "More than there are members stops updates at once: --force.", options_change,
	 cluster_copies, 1, 1, CTL_CHANGES},
	{"cluster open", "", "Let programs into a cluster whose backup is not restored",
	 "One made by cluster init --for-backup answers them after a whole restore. This is to do\n"
	 "without one, or without what could not be restored.",
	 options_change, cluster_open, 0, 0, CTL_CHANGES},
	{"cluster restart", "", "Restart the dataplanes one after the other, while it serves",
	 "Each when all are well; drained nodes are left alone. It must reach every cairnd: those\n"
	 "of other machines by --hosts. Exit code 5: refused; 1: it stopped at a node that did\n"
	 "not become well.",
	 options_rolling, restart_cluster, 0, 0, CTL_CHANGES},
	{"member list", "", "Show the nodes of the cluster", NULL, options_status,
	 member_list, 0, 0, CTL_LOOKS},
	{"member add", "NAME", "Add a node; it copies the data and becomes a member by itself",
	 "Says what the new node needs. Exit code 1: agreed on, but not done in time.",
	 options_add, member_add, 1, 1, CTL_CHANGES},
	{"member promote", "NODE", "Make a learner a member", NULL, options_change,
	 member_promote, 1, 1, CTL_CHANGES},
	{"member drain", "NODE", "Take a node out, for maintenance; its data stay",
	 "NODE is a name or a number, here and below. Exit code 5: refused, with the reason.",
	 options_change, member_drain, 1, 1, CTL_CHANGES},
	{"member undrain", "NODE", "Let a drained node in again; it copies what it missed", NULL,
	 options_change, member_undrain, 1, 1, CTL_CHANGES},
	{"member remove", "NODE", "Take a node out of the cluster for good", NULL, options_change,
	 member_remove, 1, 1, CTL_CHANGES},
	{"member address", "NODE ADDRESS", "Tell the cluster where a node is that it cannot find",
	 "A node that comes back with its disk is found by itself. This is for one that was added\n"
	 "with a wrong address, or that moved when the others did.", options_change,
	 member_address, 2, 2, CTL_CHANGES},
	{"member replace", "OLD NEW", "Add a node; the old one goes when the new one is a member",
	 "Also for a node that is lost. OLD is a name or a number, NEW a name.", options_replace,
	 member_replace, 2, 2, CTL_CHANGES},
	{"node start", "[NODE]", "Start a node's dataplane, also after it FAILED",
	 "Here and below, its cairnd must be reached from here: NODE is a name or a number, and\n"
	 "not needed when there is one only. Exit code 1: FAILED, or not done in time.",
	 options_node, node_start, 0, 1, CTL_CHANGES},
	{"node stop", "[NODE]", "Stop a node's dataplane; it stays so until node start",
	 "The others see a dead node. Without a gap: member drain first.", options_node,
	 node_stop, 0, 1, CTL_CHANGES},
	{"node restart", "[NODE]", "Stop a node's dataplane and start it again", NULL,
	 options_node, node_restart, 0, 1, CTL_CHANGES},
	{"leader show", "", "Show who leads the view service, and the shards of the raft engine",
	 NULL, options_status, leader_show, 0, 0, CTL_LOOKS},
	{"leader transfer", "[NODE]", "Let another node lead the view service", NULL,
	 options_transfer, leader_transfer, 0, 1, CTL_CHANGES},
	{"events", "", "Show what happened: views, leaders, deaths, returns, commands",
	 "As each node that answers saw it, in the order of time; AT is who says it.",
	 options_events, events_show, 0, 0, CTL_LOOKS},
	{"status", "", "Show the cluster and every node on one screen",
	 "The first word is HEALTHY, WARNINGS, DEGRADED, READ_ONLY, RECOVERING or NO_QUORUM; of a\n"
	 "single node that does not do its part, that node's state. A * marks the leader.",
	 options_status, status_show, 0, 0, CTL_LOOKS},
	{"health", "", "Tell by exit code whether the cluster serves",
	 "Exit codes: 0 healthy; 8 it serves, and something wants attention (WARNINGS,\n"
	 "DEGRADED); 1 it does not serve, or no updates; 6 no daemon answers. Reasons and cures\n"
	 "go to standard error.",
	 options_health, status_health, 0, 0, CTL_LOOKS},
	{"latency", "", "Show where the time of writes goes, and what they wait for longest",
	 "Median/99th percentile of each stage, at each node. appended: until a write is in the\n"
	 "log's next batch, and sent; submitted: until the disk gets that batch; durable: until\n"
	 "it is there; by NODE: from when it was sent until that node has it on its disk;\n"
	 "answered: the whole request of a client. processor: mean wait for one. What neither of\n"
	 "two nodes accounts for is called the network: in a lab also its switch, and nodes that\n"
	 "sleep when a frame comes.",
	 options_latency, latency_show, 0, 0, CTL_LOOKS},
	{"top", "", "Show nodes, rates, latencies, and the busiest programs and keys, live",
	 "P50, P99: of writes. OLDEST: a program's oldest open request. Programs and keys are\n"
	 "counted only while this runs; at high rates from a sample. Ctrl-C ends it.",
	 options_top, top_show, 0, 0, CTL_LOOKS},
	{"trace", "", "Show what the slowest requests waited for, step by step at each node",
	 "Watches for a while. Times count from when the request came; those of other nodes are\n"
	 "put where frames take as long to get there as to come back.",
	 options_trace, trace_show, 0, 0, CTL_LOOKS},
	{"metrics", "[NAME]", "Print a node's metrics; or their list, alert rules, or a dashboard",
	 "NAME: list those that have it in their name, or in their name in etcd.",
	 options_metrics, metrics_show, 0, 1, CTL_LOOKS},
	{"support", "TO|-", "Write status, events, settings, counters and logs into one text file",
	 "For whoever helps you. It has addresses and names of nodes; no keys, no values, no\n"
	 "names of operators. Exit code 1: a node that was asked left something out.",
	 options_support, support_write, 1, 1, CTL_LOOKS},
	{"api", "PATH", "Print what one cairnd answers to a GET, such as /v1/counters",
	 "Exit code 1: the answer is a refusal.", options_status, metrics_api, 1, 1, CTL_LOOKS},
	{"nic list", "", "Show a machine's network ports, and what each lacks for a node",
	 "DEVICE is what [net] device takes as the port is now. Works without a running node.\n"
	 "How to come by what is MISSING goes to standard error; nothing is changed.",
	 NULL, nic_list_list, 0, 0, CTL_LOOKS},
	{"system status", "", "Show the systems of an appliance: two, of which one runs",
	 "STATE: GOOD; TRIAL: it has three starts to show that it works; FAILED: it did not, and\n"
	 "the other one came back; ASIDE: only taken when there is no other. NEXT: that is taken\n"
	 "at the next start.",
	 NULL, system_status, 0, 0, CTL_LOOKS},
	{"system update", "FILE|-", "Take a new system, for the next start of an appliance",
	 "FILE: the .efi file beside the image. It is checked first. The one that runs stays, and\n"
	 "is back by itself if the new one does not work. Then: cairnctl system restart.",
	 NULL, system_update, 1, 1, CTL_CHANGES},
	{"system back", "", "Take the other system again at the next start of an appliance",
	 "After an update without a restart: leave that out. Exit code 5: there is no other one,\n"
	 "or it did not work.",
	 NULL, system_back, 0, 0, CTL_CHANGES},
	{"system restart", "", "Restart an appliance",
	 "Exit code 5: another node of its cluster is not well.", options_restart,
	 system_restart, 0, 0, CTL_CHANGES},
	{"kv get", "KEY", "Read a key", "Exit code 3: there is no such key.", options_get, kv_get,
	 1, 1, CTL_LOOKS},
	{"kv put", "KEY VALUE|-", "Write a key; prints its new version",
	 "\"-\" takes the value from standard input. Keys have 1 to 512 bytes, values up to\n"
	 "1 MiB. Without --ttl or --at the key has no deadline any more.",
	 options_put, kv_put, 2, 2, CTL_CHANGES},
	{"kv del", "[KEY]", "Delete a key, or all keys with a --prefix",
	 "Prints the version of the deletion, or counts. KEY, and P, may be a line of kv list, as\n"
	 "it is. --version gives back a lock: put --if-absent took it, and printed V. Exit code\n"
	 "5: the key has another version, or is not there any more; of a prefix: some keys were\n"
	 "written meanwhile, and stay.",
	 options_del, kv_del, 0, 1, CTL_CHANGES},
	{"kv cas", "KEY VALUE|-", "Write a key if it has this --version, or this --value-is",
	 "Exit code 5: it has another one, or there is no such key. Old and new value together\n"
	 "may have 848 bytes; beside a larger new one the old one may have 824.",
	 options_cas, kv_cas, 2, 2, CTL_CHANGES},
	{"kv incr", "KEY [DELTA]", "Add to the number a key holds; prints the sum",
	 "A key that does not exist counts as 0. DELTA may be negative (default 1). A\n"
	 "deadline stays.", options_incr, kv_incr, 1, 2, CTL_CHANGES},
	{"kv ttl", "KEY", "Show how long a key has left",
	 "Prints seconds, as in 29.5s, or \"none\". Exit code 3: there is no such key.",
	 options_kv, kv_ttl, 1, 1, CTL_LOOKS},
	{"kv expire", "KEY", "Give a key a deadline, or another one: --ttl or --at",
	 "Prints its new version. With --value-is this renews a lock that put --if-absent --ttl\n"
	 "took. Exit code 3: there is no such key; 5: it is somebody else's, or gone.",
	 options_expire, kv_expire, 1, 1, CTL_CHANGES},
	{"kv keep", "KEY", "Take a key's deadline away",
	 "Prints its new version. Exit code 3: there is no such key.", options_kv, kv_keep, 1, 1,
	 CTL_CHANGES},
	{"kv import", "FILE|-", "Write many records, with many requests in flight",
	 "Reads what kv export prints, also with -o json: KEY<TAB>VALUE lines. A file that\n"
	 "could be read in another way is refused at once, with the --format that says which:\n"
	 "tsv, csv, json, md5sums, consul or etcd (their JSON exports), and after commas what\n"
	 "else is true of it: header, version (the last column), crlf, cr, quoted, semicolon,\n"
	 "utf-16le, utf-16be. tsv alone takes all bytes as they are. Of a key given twice either\n"
	 "value may stay. Records over the limits are named, counted and left out. A pipe may be\n"
	 "slow: each record is stored when it comes. Prints counts; exit code 7 when the outcome\n"
	 "of some is unknown, 1 when some were not stored.",
	 options_import, kv_import, 1, 1, CTL_CHANGES},
	{"kv list", "[PREFIX]", "Show which keys there are, one a line",
	 "Each key that is there all the time comes at least once, one that is written or\n"
	 "deleted meanwhile perhaps; they have no order. kv export --keys reads such a list.\n"
	 "With -o json: one object a line, with version and size.",
	 options_nodes, kv_list, 0, 1, CTL_LOOKS},
	{"kv count", "[PREFIX]", "Count keys, and the bytes of keys and values", NULL,
	 options_nodes, kv_count, 0, 1, CTL_LOOKS},
	{"kv export", "[PREFIX]", "Read all keys, or those of a list, with many requests in flight",
	 "Prints KEY<TAB>VALUE. What such a line cannot hold is escaped, behind a mark:\n"
	 "<TAB>escaped<TAB>KEY<TAB>VALUE, with \\t \\n \\r \\\\ and \\xHH. With -o json: one\n"
	 "object a line; what is no UTF-8 is {\"base64\": \"..\"}. kv import reads both. Keys\n"
	 "come in the order of --keys, else as in kv list. --node: all at that replica.",
	 options_export, kv_export, 0, 1, CTL_LOOKS},
	{"backup", "TO|-", "Write all keys and values to a file, while the cluster works",
	 "All that was acknowledged before it began is there; a key that changes meanwhile is as\n"
	 "it was at some moment. A file gets its name when it is whole, and only a free one; one\n"
	 "that was cut short is void. From another machine: cairnctl --host HOST backup - > FILE.\n"
	 "--keep: for every night. Each backup builds on the one before; the oldest are joined\n"
	 "when there are twice as many. Prints the new file's name.",
	 options_backup, kv_backup, 1, 1, CTL_LOOKS},
	{"restore", "FILE...", "Write what a backup holds into a new cluster",
	 "Everything is checked first. Backups that FILE builds on are found beside it, or may be\n"
	 "named, too; a folder stands for the newest one in it. Programs may write meanwhile:\n"
	 "what they have written stays. Of a cluster made by cluster init --for-backup versions\n"
	 "go on above all that were given before and since. Keys keep their deadlines; those that\n"
	 "are overdue by this machine's clock are counted and left out.",
	 options_restore, kv_restore, 1, CTL_ARGUMENTS_MAX, CTL_CHANGES},
	{"redis", "COMMAND [KEY] [VALUE...]", "Give a Redis command to a gateway, as its operator",
	 "It needs no password, and may do all. Users are made so, for all nodes at once:\n"
	 "  cairnctl redis -- acl setuser shop on '>PASSWORD' '~shop:*' +@all -@admin\n"
	 "Write -- before words that begin with a minus. Prints each element of the reply on a\n"
	 "line. Exit code 1: an error; 6: nothing was done; 7: the outcome is unknown.",
	 options_status, redis_run, 1, CTL_ARGUMENTS_MAX, CTL_CHANGES},
	{"remote", "", "The far side of --host; made to be the forced command of an SSH key",
	 "In authorized_keys of a node:\n"
	 "  restrict,command=\"cairnctl remote --role viewer --name alice\" ssh-ed25519 AAAA..\n"
	 "That key opens cairnctl and nothing else. What operators change is on record under\n"
	 "the name: cairnctl events.",
	 options_remote,
	 remote_serve, 0, 0, CTL_HERE},
	{"help", "[COMMAND...]", "Explain a command", NULL, NULL, run_help, 0, 2, CTL_HERE},
	{"version", "", "Print the version", NULL, NULL, run_version, 0, 0, CTL_LOOKS},
	{0},
};
/* clang-format on */

static int run_help(const struct ctl_call *call)
{
	char path[128];

	if (call->argument_count == 0)
		return args_help(commands, NULL, stdout);
	snprintf(path, sizeof(path), "%s%s%s", call->argument[0],
		 call->argument_count > 1 ? " " : "",
		 call->argument_count > 1 ? call->argument[1] : "");
	return args_help(commands, path, stdout);
}

static int run_version(const struct ctl_call *call)
{
	if (call->format == CTL_JSON)
		return output_json("cairn.version/1", json_pack("{s:s}", "version", version_text));
	printf("cairnctl %s\n", version_text);
	return output_flush();
}

int main(int argc, char **argv)
{
	struct ctl_call call = { 0 };
	const char *host;
	int rc;

	if (argc == 2 && strcmp(argv[1], "--dump-commands") == 0) {
		args_dump(commands, stdout);
		return output_flush();
	}
	if (argc == 2 && strcmp(argv[1], "--version") == 0)
		return run_version(&call);
	rc = args_parse(commands, argc, argv, &call);
	if (rc)
		return rc;
	if (call.help || !call.command) {
		const char *path = call.command ? call.command->path : NULL;

		if (!path && call.argument_count)
			path = call.argument[0];
		rc = args_help(commands, path, call.help ? stdout : stderr);
		return rc || call.help ? rc : CTL_EXIT_USAGE;
	}
	host = call.command->run == run_help ? NULL : remote_host(&call);
	return host ? remote_run(&call, host) : call.command->run(&call);
}
