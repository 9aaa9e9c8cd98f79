/* SPDX-License-Identifier: Apache-2.0 */
/* cairnctl: the command table, and main. Everything a command does is in its handler's file. */
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/cairnctl/app.h"
#include "mgmt/cairnctl/backups/backups.h"
#include "mgmt/cairnctl/bench/bench.h"
#include "mgmt/cairnctl/cluster/cluster.h"
#include "mgmt/cairnctl/cluster/cluster_verify.h"
#include "mgmt/cairnctl/cluster/leader.h"
#include "mgmt/cairnctl/cluster/member.h"
#include "mgmt/cairnctl/cluster/node.h"
#include "mgmt/cairnctl/cluster/restart.h"
#include "mgmt/cairnctl/config/config.h"
#include "mgmt/cairnctl/config/config_node.h"
#include "mgmt/cairnctl/context/commands.h"
#include "mgmt/cairnctl/context/route.h"
#include "mgmt/cairnctl/credentials/keys.h"
#include "mgmt/cairnctl/hosted/hosted.h"
#include "mgmt/cairnctl/manual.h"
#include "mgmt/cairnctl/monitoring/events.h"
#include "mgmt/cairnctl/monitoring/latency.h"
#include "mgmt/cairnctl/monitoring/metrics.h"
#include "mgmt/cairnctl/monitoring/status.h"
#include "mgmt/cairnctl/monitoring/support.h"
#include "mgmt/cairnctl/monitoring/top.h"
#include "mgmt/cairnctl/monitoring/trace.h"
#include "mgmt/cairnctl/nic/nic_list.h"
#include "mgmt/cairnctl/nic/nic_status.h"
#include "mgmt/cairnctl/options.h"
#include "mgmt/cairnctl/options_admin.h"
#include "mgmt/cairnctl/options_backups.h"
#include "mgmt/cairnctl/options_bench.h"
#include "mgmt/cairnctl/provision/provision.h"
#include "mgmt/cairnctl/redis.h"
#include "mgmt/cairnctl/system.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/common/version.h"
#include "mgmt/kv/kv.h"
#include "mgmt/kv/kv_endpoints.h"
#include "mgmt/kv/kv_event.h"
#include "mgmt/kv/lease/kv_lease.h"
#include "mgmt/kv/log/log_commands.h"
#include "mgmt/lab/lab.h"
#include "mgmt/lab/lab_fault.h"
#include "replication/core/types.h"

static int run_help(const struct ctl_call *call);
static int run_version(const struct ctl_call *call);

/* clang-format off */
static const struct ctl_command commands[] = {
	{"lab up", "", "Start a local test cluster and wait until it is serving",
	 "Prints the lab directory. By default a switch process connects the nodes over\n"
	 "shared memory and can inject faults. UDP clients reach each node through a port\n"
	 "on 127.0.0.1; with --gateway-port P, node N uses port P + N.\n"
	 "With --links mesh, replication bypasses the switch over direct links.\n"
	 "With --links udp, the nodes use ordinary sockets on loopback addresses.\n"
	 "With --links veth (requires root), the nodes use 10.77.0.1, 10.77.0.2 and so on,\n"
	 "and work with ordinary sockets, ping and tcpdump. --links routed is similar, but\n"
	 "puts a router between the nodes, which use ordinary sockets and no capabilities.",
	 options_lab_up, lab_up, 0, 0, .effect = CTL_HERE,
	 .traits = CTL_CREATES_LAB},
	{"lab down", "", "Stop a lab and delete its directory",
	 NULL, options_lab, lab_down, 0, 0, .effect = CTL_HERE},
	{"lab status", "", "Show a lab's processes and endpoints",
	 "Exits with 1 if any process is not running.",
	 options_lab, lab_status, 0, 0, .effect = CTL_HERE},
	{"lab kill", "[NODE|all]", "Kill lab nodes with SIGKILL",
	 "Kills cairnd, the dataplane, the Redis gateway and the hosted databases' servers.\n"
	 "The data is kept.",
	 options_lab_kill, lab_kill, 0, 1, .effect = CTL_HERE},
	{"lab start", "[NODE|all]", "Start stopped lab nodes with their existing data",
	 NULL, options_lab_start, lab_start, 0, 1, .effect = CTL_HERE},
	{"lab add", "", "Create a lab node and add it to the cluster",
	 "Formats the node with --join, starts it and adds it as node register does.",
	 options_lab_add, lab_add, 0, 0, .effect = CTL_HERE},
	{"lab fault", "[SPEC|off]", "Make the lab switch drop, duplicate, delay or corrupt frames",
	 "SPEC is a comma-separated list in which each P is a percentage, such as 2%:\n"
	 "  seed=N,drop=P,dup=P,delay=P,hold=MIN-MAX,corrupt=P,truncate=P,replay=P\n"
	 "Without SPEC, prints the switch counters.",
	 options_lab, lab_fault, 0, 1, .effect = CTL_HERE},
	{"lab partition", "GROUPS|off", "Partition the lab network",
	 "\"0|1,2\" isolates node 0 from nodes 1 and 2. \"0>1\" blocks only the traffic\n"
	 "from node 0 to node 1. \"off\" restores all links.",
	 options_lab, lab_partition, 1, 1, .effect = CTL_HERE},
	{"cluster size", "", "Compute the settings, RAM and disk space for a data set",
	 "With these settings, the data takes about 90% of the cluster's capacity. For keys\n"
	 "with a TTL, add 24 bytes to the value size. The RAM excludes the operating system\n"
	 "and assumes the udp: device. The command contacts no machine.",
	 options_size, provision_size, 0, 0, .effect = CTL_HERE},
	{"cluster create", "HOST...", "Create a secured cluster on these machines, over SSH",
	 "Each HOST is root@NAME for a server, or cairn@ADDRESS for an appliance. With\n"
	 "--install, a server that lacks Cairn first gets the Debian packages, the RPM or\n"
	 "the archive. The command inspects the machines and shows its plan. It then\n"
	 "configures, formats and starts the nodes, and waits until the cluster is healthy.\n"
	 "It saves a context, which later commands use. For applications, it saves a\n"
	 "credential as cairn.key and the variables for connecting as cairn.env.\n"
	 "With --from-backup, the cluster gets the backup's data and, from an encrypted\n"
	 "backup, also the original settings and credentials.\n"
	 "If the command is interrupted, run it again. It never formats over data, and\n"
	 "exits with 5 if a machine has any.",
	 options_create, provision_create, 1, NODES_MAX, .effect = CTL_HERE},
	{"cluster device", "DEVICE", "Move the nodes between sockets and kernel bypass",
	 "DEVICE is bypass for a spare NIC of each machine, udp: for sockets, or a device\n"
	 "such as af_xdp:eth0, which shares the host's NIC. The nodes restart one at a time.\n"
	 "One that loses its peers or this command rolls back. To resume after a failure,\n"
	 "run the command again.",
	 options_cluster_device, provision_device, 1, 1, .effect = CTL_HERE},
	{"cluster tls", "CERT [KEY]", "Install a TLS certificate on all nodes",
	 "CERT is a PEM file with the certificate, its chain and, without KEY, its private\n"
	 "key. The Redis gateways then also accept TLS, and hosted databases can have a\n"
	 "--tls-port. To renew the certificate, run the command again.",
	 options_cluster_tls, provision_tls, 1, 2, .effect = CTL_HERE},
	{"cluster upgrade", "FILE...", "Perform a rolling upgrade of all machines",
	 "Each FILE is a .deb, .rpm or .tar.gz file for servers, a directory of such\n"
	 "files, or the .efi image for appliances. A server gets the packages that it\n"
	 "already has. The command proceeds only while all nodes are healthy, and stops at\n"
	 "the first failure with exit code 1. To resume after a failure or an\n"
	 "interruption, run it again.\n"
	 "It first reports what the new release would break, and then needs a confirmation\n"
	 "if the cluster uses any of it. --dry-run prints only the plan and that report.",
	 options_cluster_upgrade, provision_upgrade, 1, CTL_ARGUMENTS_MAX, .effect = CTL_HERE},
	{"cluster destroy", "CONTEXT", "Delete a cluster and all its data, after confirmation",
	 "Stops the nodes, deletes their data, secrets and configuration, and deletes the\n"
	 "context. The machines can then join another cluster. Backups are kept. If the\n"
	 "command is interrupted, run it again.",
	 options_cluster_destroy, provision_destroy, 1, 1, .effect = CTL_HERE},
	{"cluster init", "", "Format this node's data directory, for a setup by hand",
	 "To bootstrap a cluster, run this once on each initial member, with the same\n"
	 "[[peer]] blocks on all of them. To prepare a node for node register, pass --join\n"
	 "and the existing cluster's --engine. With --for-backup, use the same file on\n"
	 "every initial member. Existing data is never overwritten.",
	 options_init, cluster_init, 0, 0, .effect = CTL_HERE},
	{"cluster info", "", "Show the cluster's committed configuration",
	 NULL, options_status, cluster_info, 0, 0, .effect = CTL_LOOKS},
	{"cluster copies", "N", "Set the minimum number of members required for writes",
	 "A value above the current member count stops writes immediately and requires\n"
	 "--force.",
	 options_change, cluster_copies, 1, 1, .effect = CTL_CHANGES},
	{"cluster open", "", "Start serving clients without a complete restore",
	 "A cluster created with cluster init --for-backup serves clients only after the\n"
	 "backup has been fully restored. Use this command to skip the restore or to\n"
	 "accept a partial one.",
	 options_change, cluster_open, 0, 0, .effect = CTL_CHANGES},
	{"cluster resume", "", "Stop waiting for missing nodes after a power failure",
	 "After its machines have stopped uncleanly, the cluster waits for missing nodes.\n"
	 "It resumes by itself after a minute, unless one of them may hold the only other\n"
	 "copy of a write, or lossy_disks is 1. This command trusts the disks\n"
	 "of the running nodes instead. If one of them has lost flushed writes, those writes\n"
	 "are lost. Exits with 5 unless a majority of the voters is running.\n"
	 "A new cluster waits for all its initial members. --bootstrap starts it without\n"
	 "them, and without any data that they have.",
	 options_resume, cluster_resume, 0, 0, .effect = CTL_CHANGES},
	{"cluster restart", "", "Perform a rolling restart of all dataplanes",
	 "Validates every node's configuration file and takes a cluster-wide lock.\n"
	 "Restarts one node at a time and waits until all nodes are healthy before\n"
	 "continuing. Drained nodes are skipped. The command must reach every cairnd,\n"
	 "through a context or --hosts. Exits with 5 if the restart is refused, or 1 if\n"
	 "it stopped because a node did not become healthy.",
	 options_rolling, restart_cluster, 0, 0, .effect = CTL_CHANGES},
	{"cluster verify", "", "Compare the keys, values, versions and TTLs of all replicas",
	 "Lists the keys that differ and names the nodes in the minority. Exits with 0 if\n"
	 "all replicas were compared and are equal, 1 if they differ, or 6 if a replica\n"
	 "could not be compared. The cluster keeps serving meanwhile.",
	 options_cluster_verify, cluster_verify, 0, 0, .effect = CTL_LOOKS},
	{"context list", "", "List the saved clusters",
	 "A command uses the current context unless an option or variable names a cluster,\n"
	 "or this machine has a lab or a node. DATA shows how data commands travel.",
	 NULL, context_command_list, 0, 0, .effect = CTL_HERE},
	{"context use", "NAME", "Make a context the current one",
	 "Exits with 5 if a variable, a lab or this machine's node would override it.",
	 NULL, context_command_use, 1, 1, .effect = CTL_HERE},
	{"context set", "NAME [HOST...]", "Save how to reach a running cluster",
	 "Each HOST is [USER@]NAME, as for --host. One is enough if the cluster knows\n"
	 "the others. Without a credential, data commands run over SSH.",
	 options_context_set, context_command_set, 1, NODES_MAX + 1, .effect = CTL_HERE},
	{"context export", "[NAME]", "Print a context, including its credential",
	 "A colleague reads the output with context import, and needs SSH access too.",
	 options_context_export, context_command_export, 0, 1, .effect = CTL_HERE},
	{"context import", "FILE|- [NAME]", "Save a context that was exported",
	 NULL, options_context_import, context_command_import, 1, 2, .effect = CTL_HERE},
	{"context delete", "NAME", "Delete a context without affecting its cluster",
	 NULL, NULL, context_command_delete, 1, 1, .effect = CTL_HERE},
	{"config get", "[SETTING|SECTION...]", "Show the settings in effect on each node",
	 "Notes any edit of a node's file that is not in effect yet. Exits with 6 if a\n"
	 "cairnd does not respond.",
	 options_config_get, config_command_get, 0, CTL_ARGUMENTS_MAX, .effect = CTL_LOOKS},
	{"config set", "SETTING=VALUE...", "Change settings on all nodes",
	 "Every node validates the change before any node applies it. The nodes then\n"
	 "reload or restart one at a time. A node that does not return to service rolls\n"
	 "back, and the command stops with exit code 1. To resume after an interruption,\n"
	 "run it again. It must reach every cairnd, through a context or --hosts.\n"
	 "  cairnctl config set memory.value_bytes=4GiB",
	 options_config, config_command_set, 1, CTL_ARGUMENTS_MAX, .effect = CTL_CHANGES},
	{"config unset", "SETTING...", "Return settings to their defaults on all nodes",
	 "Removes the settings from the files and applies the result as config set does.",
	 options_config, config_command_unset, 1, CTL_ARGUMENTS_MAX, .effect = CTL_CHANGES},
	{"config apply", "[FILE|-]", "Apply the settings in a TOML file to all nodes",
	 "Works like config set. Settings that FILE omits keep their values. Without FILE,\n"
	 "applies the edits that were made in the nodes' own configuration files.",
	 options_config, config_command_apply, 0, 1, .effect = CTL_CHANGES},
	{"node list", "", "List the nodes of the cluster",
	 NULL, options_status, member_list, 0, 0, .effect = CTL_LOOKS,
	 .traits = CTL_MEMBERSHIP},
	{"node add", "HOST", "Prepare a machine over SSH and add it to the cluster",
	 "The new node gets the settings, listeners, key file and TLS certificate of a\n"
	 "healthy data node. Exits with 5 if it could not serve clients as that node does.\n"
	 "If the command is interrupted, run it again.",
	 options_cluster_add, provision_add, 1, 1, .effect = CTL_HERE,
	 .traits = CTL_ADDS_NODE},
	{"node replace", "OLD [HOST]", "Replace a node with another machine, or after a lost disk",
	 "Works like node add, and then removes OLD, which is a node's name or ID. If\n"
	 "OLD is down and HOST has its address, OLD is removed first.\n"
	 "HOST defaults to the node's own machine. If that has an empty disk, the node\n"
	 "keeps its name, ID and settings, and copies the data from the other nodes.",
	 options_cluster_replace, provision_replace, 1, 2, .effect = CTL_HERE,
	 .traits = CTL_ADDS_NODE},
	{"node address", "NODE ADDRESS [HOST]", "Move a node to another IP address",
	 "With the udp: device, give the machine the address first. Listeners on the old\n"
	 "address move too. Pass HOST if SSH now reaches the machine under another name.",
	 options_cluster_address, provision_address, 2, 3, .effect = CTL_HERE},
	{"node drain", "NODE", "Take a node out of service for maintenance",
	 "The node keeps its data. NODE is a name or an ID. Exits with 5 if the cluster\n"
	 "refuses the change.",
	 options_change, member_drain, 1, 1, .effect = CTL_CHANGES,
	 .traits = CTL_MEMBERSHIP},
	{"node undrain", "NODE", "Return a drained node to service",
	 NULL, options_change, member_undrain, 1, 1, .effect = CTL_CHANGES,
	 .traits = CTL_MEMBERSHIP},
	{"node remove", "NODE", "Remove a node from the cluster permanently",
	 NULL, options_change, member_remove, 1, 1, .effect = CTL_CHANGES,
	 .traits = CTL_MEMBERSHIP | CTL_REMOVES_NODE},
	{"node wipe", "HOST", "Stop a removed node, and delete its data and secrets",
	 "The machine can then join a cluster again. The command refuses a machine that\n"
	 "is still a member, or that belongs to another cluster.",
	 options_node_wipe, provision_wipe, 1, 1, .effect = CTL_HERE},
	{"node start", "[NODE]", "Start a stopped or failed dataplane",
	 "The node must be on this machine or in the context. NODE is a name or an ID\n"
	 "and can be omitted if only one cairnd is reachable. Exits with 1 if the node\n"
	 "fails or does not start within --wait.",
	 options_node, node_start, 0, 1, .effect = CTL_CHANGES,
	 .traits = CTL_ON_NAMED_NODE},
	{"node stop", "[NODE]", "Stop a node's dataplane until node start",
	 "The other nodes continue immediately, but the node's clients wait briefly before\n"
	 "they try another node. To avoid that delay, run node drain first. If the cluster\n"
	 "cannot spare the node, the command prints a warning, and on a terminal asks for\n"
	 "confirmation.",
	 options_node_stop, node_stop, 0, 1, .effect = CTL_CHANGES,
	 .traits = CTL_ON_NAMED_NODE},
	{"node restart", "[NODE]", "Restart a node's dataplane",
	 "A healthy node refuses if its configuration file is invalid or a rolling restart\n"
	 "is in progress. To override these checks, use node stop and node start. Like\n"
	 "node stop, the command warns if the cluster cannot spare the node.",
	 options_node_restart, node_restart, 0, 1, .effect = CTL_CHANGES,
	 .traits = CTL_ON_NAMED_NODE},
	{"node register", "NAME", "Add a node that was set up by hand or in a container",
	 "The node catches up and becomes a member automatically. If it is not running\n"
	 "yet, the command prints setup instructions. Exits with 1 if the change was\n"
	 "committed but did not complete within --wait.",
	 options_add, member_add, 1, 1, .effect = CTL_CHANGES,
	 .traits = CTL_MEMBERSHIP},
	{"node promote", "NODE", "Promote a learner to a member",
	 NULL, options_change, member_promote, 1, 1, .effect = CTL_CHANGES,
	 .traits = CTL_MEMBERSHIP},
	{"node locate", "NODE ADDRESS", "Change the registered address of an unreachable node",
	 "The cluster normally detects a node's new address automatically. Use this\n"
	 "command if the node was added with the wrong address, or if it moved at the same\n"
	 "time as the other nodes.",
	 options_change, member_address, 2, 2, .effect = CTL_CHANGES,
	 .traits = CTL_MEMBERSHIP},
	{"node lock", "[NODE]", "Take or renew a node's restart lock for one minute",
	 "cluster restart holds this lock on every node. A maintenance script can take it\n"
	 "to keep rolling restarts out. Exits with 5 if another owner holds the lock.",
	 options_node_lock, node_lock, 0, 1, .effect = CTL_CHANGES,
	 .traits = CTL_HIDDEN | CTL_ON_NAMED_NODE},
	{"node configure", "JSON", "Send a configuration request to one cairnd",
	 "config set, unset and apply run this on each machine that --hosts lists. Prints\n"
	 "the response of POST /v1/config, and exits with 1 if it is an error.",
	 options_status, config_node_serve, 1, 1, .effect = CTL_CHANGES,
	 .traits = CTL_HIDDEN},
	{"leader show", "", "Show the view service leader and the Raft shard leaders",
	 NULL, options_status, leader_show, 0, 0, .effect = CTL_LOOKS},
	{"leader transfer", "[NODE]", "Transfer view service leadership to another node",
	 NULL, options_transfer, leader_transfer, 0, 1, .effect = CTL_CHANGES},
	{"events", "", "Show outages, failures, view changes and operator commands",
	 "Merges the events of all reachable nodes in time order. The AT column names the\n"
	 "node that reported the event. A bulk_deletion event has the time at which the\n"
	 "deletion started, which backups restore --until accepts.",
	 options_events, events_show, 0, 0, .effect = CTL_LOOKS,
	 .traits = CTL_SELECTS_PERIOD},
	{"status", "", "Show the status of the cluster and its nodes",
	 "The cluster status is HEALTHY, WARNINGS, DEGRADED, INCONSISTENT, READ_ONLY,\n"
	 "RECOVERING or NO_QUORUM. If only one node is queried and it is not in service,\n"
	 "its own state is shown instead. An asterisk marks the view service leader.",
	 options_overview, status_show, 0, 0, .effect = CTL_LOOKS},
	{"health", "", "Report cluster health through the exit code",
	 "Exits with 0 if the cluster is healthy, 8 if it is serving but needs attention\n"
	 "(WARNINGS or DEGRADED), 1 if it is unavailable, read-only or inconsistent, and 6\n"
	 "if no cairnd responds. Causes, suggested fixes and each node's read mode are\n"
	 "printed to standard error.",
	 options_health, status_health, 0, 0, .effect = CTL_LOOKS},
	{"latency", "", "Show write latency by stage and identify the bottleneck",
	 "Prints the median and 99th percentile of each stage on each node. A legend below\n"
	 "the table explains the stages. Time that neither the sender nor the receiver\n"
	 "accounts for is attributed to the network. In a lab, that includes the switch\n"
	 "process and the time that a sleeping node takes to wake up.",
	 options_latency, latency_show, 0, 0, .effect = CTL_LOOKS},
	{"top", "", "Show live rates, latencies and the busiest clients and keys",
	 "A legend below the tables explains the columns. Clients and keys are counted\n"
	 "only while top is running, and are sampled at high request rates. Press Ctrl-C\n"
	 "to exit.",
	 options_top, top_show, 0, 0, .effect = CTL_LOOKS},
	{"trace", "", "Show a timeline of the slowest requests across all nodes",
	 "Times are relative to the arrival of the request. Steps on other nodes are\n"
	 "aligned by assuming equal network delay in both directions, so clocks need not\n"
	 "be synchronised.",
	 options_trace, trace_show, 0, 0, .effect = CTL_LOOKS},
	{"metrics", "[NAME]", "Print metrics, alert rules or a dashboard",
	 "With NAME, lists the metrics whose name or etcd equivalent contains NAME.",
	 options_metrics, metrics_show, 0, 1, .effect = CTL_LOOKS,
	 .is_offline = metrics_is_offline},
	{"bench report", "", "Measure the cluster and its hardware, and write a report",
	 "Qualifies each node, measures the floor of network and disk, and raises the load\n"
	 "until reads and writes saturate. Then measures one node's Redis gateway. This\n"
	 "takes a few minutes and slows down other clients. It uses only temporary keys,\n"
	 "and the report contains no secrets.",
	 options_bench_report, bench_report, 0, 0, .effect = CTL_HERE},
	{"bench gateway", "", "Load this machine's Redis gateway for bench report",
	 "Its options and output are not a stable interface.",
	 options_bench_gateway, bench_gateway, 0, 0, .effect = CTL_CHANGES, .traits = CTL_HIDDEN},
	{"bench load", "", "Generate one machine's share of the load for bench report",
	 "Its options and output are not a stable interface.",
	 options_bench_load, bench_load, 0, 0, .effect = CTL_CHANGES,
	 .traits = CTL_HIDDEN | CTL_CLIENT},
	{"bench run", "", "Generate load on the cluster and report latencies",
	 "Runs cairn-bench run, which overwrites keys whose names start with bench.\n"
	 "Save the output of -o json to chart it with cairn-bench report.",
	 options_bench_run, bench_run, 0, 0, .effect = CTL_CHANGES,
	 .traits = CTL_CLIENT},
	{"bench sweep", "", "Raise the load until the cluster saturates",
	 "Runs cairn-bench sweep, which overwrites keys whose names start with bench and\n"
	 "slows down other clients. Save the output of -o json to chart it with\n"
	 "cairn-bench report.",
	 options_bench_sweep, bench_sweep, 0, 0, .effect = CTL_CHANGES,
	 .traits = CTL_CLIENT},
	{"support", "TO|-", "Collect status, settings, counters and logs in a support file",
	 "The file is plain text. It contains node names and addresses, but no keys,\n"
	 "values or operator names. Exits with 1 if some information could not be\n"
	 "collected.",
	 options_support, support_write, 1, 1, .effect = CTL_LOOKS},
	{"api", "PATH", "Send a GET request, such as /v1/counters, to one cairnd",
	 "Prints the response. Exits with 1 if cairnd returns an error.",
	 options_status, metrics_api, 1, 1, .effect = CTL_LOOKS},
	{"keys new", "[PATH]", "Create a key file that authenticates nodes and clients",
	 "PATH defaults to /etc/cairn/cluster.keys and is never overwritten. Copy the file\n"
	 "to every node and name it in [cluster] keys. By default, nodes and clients must\n"
	 "authenticate, and their traffic is encrypted.\n"
	 "To secure a running cluster, follow these steps:\n"
	 "  cairnctl keys new --nodes optional     then copy and name the file, and restart\n"
	 "  cairnctl keys set --nodes required\n"
	 "  cairnctl client add NAME ...           for each application\n"
	 "  cairnctl keys set --clients required",
	 options_keys_new, keys_new, 0, 1, .effect = CTL_HERE},
	{"keys status", "", "Show the key file's settings and which nodes use it",
	 NULL, options_key_file, keys_status, 0, 0, .effect = CTL_LOOKS},
	{"keys set", "", "Change the settings in the key file",
	 "Exits with 5 if a stricter setting would cut off a node that does not use the\n"
	 "current file. This is not checked with --file. --nodes optional implies\n"
	 "--clients optional.",
	 options_keys_set, keys_set, 0, 0, .effect = CTL_CHANGES},
	{"keys rotate", "", "Add a new secret for the nodes",
	 "Then run cairnctl keys retire. After removing a node, pass --all to both\n"
	 "commands, and give each application its new credential in between.",
	 options_keys_rotate, keys_rotate, 0, 0, .effect = CTL_CHANGES,
	 .traits = CTL_REISSUES_CREDENTIALS},
	{"keys retire", "", "Remove the nodes' previous secret",
	 "Exits with 5 if a node does not use the current file or, with --all, if a client\n"
	 "still uses its previous secret. Neither is checked with --file.",
	 options_keys_retire, keys_retire, 0, 0, .effect = CTL_CHANGES},
	{"keys export", "", "Print the cluster's key file, including its secrets",
	 "A new node needs this file before its first start.",
	 options_key_file, keys_export, 0, 0, .effect = CTL_CHANGES,
	 .traits = CTL_HARMLESS},
	{"keys install", "FILE|-", "Validate a key file and make it the cluster's key file",
	 "Use it after editing a copy of the file, or for a node that is cut off:\n"
	 "  cairnctl keys export | cairnctl --host HOST keys install -\n"
	 "Exits with 5 if FILE could undo a change or would cut off a node. --force\n"
	 "overrides both checks.",
	 options_keys_force, keys_install, 1, 1, .effect = CTL_CHANGES,
	 .traits = CTL_CREATES_KEY_FILE},
	{"client add", "NAME", "Create a client credential with permissions by key prefix",
	 "Run it on any one node. An empty prefix matches all keys, and * is not a\n"
	 "wildcard. Both cause a warning. Applications find the credential through\n"
	 "CAIRN_KEY. With --host, pass --out -.\n"
	 "  cairnctl client add billing --read orders/ --write orders/paid/",
	 options_client_add, keys_client_add, 1, 1, .effect = CTL_CHANGES,
	 .traits = CTL_ISSUES_CREDENTIAL},
	{"client grant", "NAME", "Give a client more permissions",
	 "The client keeps its credential, and needs no restart.",
	 options_client_rules, keys_client_grant, 1, 1, .effect = CTL_CHANGES},
	{"client revoke", "NAME", "Take permissions away from a client",
	 "Name each prefix or log exactly as it was granted. Without any of them, the\n"
	 "client loses all its permissions.",
	 options_client_rules, keys_client_revoke, 1, 1, .effect = CTL_CHANGES},
	{"client list", "", "List the clients and their permissions",
	 "During a rotation, OLD_SECRET_USED shows the latest request under the previous\n"
	 "secret.",
	 options_key_file, keys_client_list, 0, 0, .effect = CTL_LOOKS},
	{"client remove", "NAME", "Revoke a client's credential",
	 "Returns when no node serves the client any more, even in an open session.",
	 options_key_file, keys_client_remove, 1, 1, .effect = CTL_CHANGES},
	{"client rotate", "NAME", "Add a new secret for a client and create its credential file",
	 "Replace the application's credential file, then run cairnctl client retire. The\n"
	 "application needs no restart.",
	 options_client_rotate, keys_client_rotate, 1, 1, .effect = CTL_CHANGES,
	 .traits = CTL_ISSUES_CREDENTIAL},
	{"client retire", "NAME", "Remove a client's previous secret",
	 "Exits with 5 if an application is still using that secret. This is not checked\n"
	 "with --file.",
	 options_client_retire, keys_client_retire, 1, 1, .effect = CTL_CHANGES},
	{"nic list", "", "List network ports and what each needs for kernel bypass",
	 "DEVICE is the [net] device value that works with the port's current setup.\n"
	 "MISSING lists unmet requirements; the commands that meet them are printed to\n"
	 "standard error. This command changes nothing and needs no running node.",
	 NULL, nic_list_list, 0, 0, .effect = CTL_LOOKS},
	{"nic bind", "[DEVICE...]", "Bind pci: or vmbus: devices to their kernel bypass driver",
	 "Runs the commands that nic list suggests, and refuses a port that the host is\n"
	 "using. The binding lasts until the next boot, after which cairn.service binds\n"
	 "the configured devices again.",
	 options_nic_bind, provision_nic_bind, 0, CTL_ARGUMENTS_MAX, .effect = CTL_HERE},
	{"nic status", "", "Show the link state and traffic of each port in use",
	 "Lists main ports, bond members and direct cables. RX and TX count frames.\n"
	 "FALLBACK explains why a node with several workers uses no flow rules.",
	 options_status, nic_status, 0, 0, .effect = CTL_LOOKS},
	{"system status", "", "Show an appliance's system images and encryption",
	 "NEXT marks the image for the next boot. STATE is one of:\n"
	 "  GOOD    the image has booted successfully\n"
	 "  TRIAL   the image has three attempts to boot successfully\n"
	 "  FAILED  the trial failed and the appliance rolled back\n"
	 "  ASIDE   the image is used only if no other is available\n"
	 "Encryption at rest is on, off, or partial if only one of two disks has it.",
	 NULL, system_status, 0, 0, .effect = CTL_LOOKS,
	 .traits = CTL_APPLIANCE},
	{"system recovery-key", "", "Print the key that opens an appliance's disks without its TPM",
	 "Store it away from the machine. Exits with 5 if the appliance is not encrypted.",
	 NULL, system_recovery_key, 0, 0, .effect = CTL_CHANGES,
	 .traits = CTL_APPLIANCE},
	{"system rotate-recovery-key", "", "Replace and print an appliance's recovery key",
	 "Afterwards only the new key and the TPM open the disks. If the command is\n"
	 "interrupted, run it again. Exits with 5 unless the TPM opens every encrypted disk.",
	 NULL, system_rotate_recovery_key, 0, 0, .effect = CTL_CHANGES,
	 .traits = CTL_APPLIANCE},
	{"system update", "FILE|-", "Install a system image for an appliance's next boot",
	 "FILE is the .efi file that is built with the disk image. It is verified before\n"
	 "installation. The running image is kept, and the appliance rolls back to it if\n"
	 "the new image fails. Run cairnctl system restart to boot the new image.",
	 NULL, system_update, 1, 1, .effect = CTL_CHANGES,
	 .traits = CTL_APPLIANCE},
	{"system back", "", "Roll an appliance back to its other image at the next boot",
	 "If an update has not been booted yet, this cancels it. Exits with 5 if there is\n"
	 "no other image or the other image has failed.",
	 NULL, system_back, 0, 0, .effect = CTL_CHANGES,
	 .traits = CTL_APPLIANCE},
	{"system restart", "", "Reboot an appliance",
	 "Exits with 5 if another node in the cluster is unhealthy.",
	 options_restart, system_restart, 0, 0, .effect = CTL_CHANGES,
	 .traits = CTL_APPLIANCE},
	{"kv get", "KEY", "Read a key",
	 "Exits with 3 if the key does not exist. The short form is cairnctl get.",
	 options_get, kv_get, 1, 1, .effect = CTL_LOOKS},
	{"kv put", "KEY VALUE|-", "Write a key and print its new version",
	 "\"-\" reads the value from standard input. Keys are 1 to 512 bytes long and\n"
	 "values up to 1 MiB. Any existing TTL or lease of the key is replaced or removed.\n"
	 "With --lease, exits with 3 if the lease has ended. The short form is cairnctl put.",
	 options_put, kv_put, 2, 2, .effect = CTL_CHANGES},
	{"kv del", "[KEY]", "Delete a key, or all keys with a prefix",
	 "Prints the version of the deletion, or key counts with --prefix. KEY and P\n"
	 "accept escaped lines from kv list. To release a lock, pass the version printed\n"
	 "by kv put --if-absent to --version.\n"
	 "Exits with 5 if the key does not match the condition or no longer exists. With\n"
	 "--prefix, exit code 5 means that some keys were modified concurrently and were\n"
	 "not deleted.",
	 options_del, kv_del, 0, 1, .effect = CTL_CHANGES},
	{"kv cas", "KEY VALUE|-", "Write a key if its version or value matches (compare-and-set)",
	 "Exits with 5 if the key does not match or does not exist. With --value-is,\n"
	 "either the old and new values must fit in 848 bytes together, or the old value\n"
	 "must fit in 824 bytes.",
	 options_cas, kv_cas, 2, 2, .effect = CTL_CHANGES},
	{"kv incr", "KEY [DELTA]", "Increment an integer value and print the result",
	 "A missing key counts as 0. DELTA defaults to 1 and may be negative. An existing\n"
	 "TTL is kept.",
	 options_incr, kv_incr, 1, 2, .effect = CTL_CHANGES},
	{"kv ttl", "KEY", "Show the remaining TTL of a key",
	 "Prints seconds, such as 29.5s, or \"none\". Exits with 3 if the key does not\n"
	 "exist.",
	 options_kv, kv_ttl, 1, 1, .effect = CTL_LOOKS},
	{"kv expire", "KEY", "Set or change the expiry time of a key",
	 "Requires --ttl or --at, and prints the new version. Use --value-is to renew a\n"
	 "lock acquired with kv put --if-absent --ttl. Exits with 3 if the key does not\n"
	 "exist. With --value-is, exits with 5 if the value differs or the key is gone.",
	 options_expire, kv_expire, 1, 1, .effect = CTL_CHANGES},
	{"kv persist", "KEY", "Remove the TTL of a key",
	 "Prints the new version. Exits with 3 if the key does not exist.",
	 options_kv, kv_keep, 1, 1, .effect = CTL_CHANGES},
	{"kv txn", "FILE|-", "Run a transaction on several keys",
	 "Reads comparisons, then-operations and else-operations, one per line:\n"
	 "\n"
	 "  if exists|absent KEY\n"
	 "  if version|value|number KEY =|!=|<|<=|>|>= OPERAND\n"
	 "  [then|else] get|del|persist KEY\n"
	 "  [then|else] put KEY VALUE [ttl TIME|lease ID]\n"
	 "  [then|else] incr KEY [DELTA]\n"
	 "  [then|else] expire KEY TIME\n"
	 "  [then|else] attach KEY ID\n"
	 "\n"
	 "Put a word in double quotes if it is empty or contains spaces. If all\n"
	 "comparisons hold, the then-operations run atomically. Otherwise the\n"
	 "else-operations do, and the exit code is 5. Each operation prints its key with\n"
	 "the value, sum or new version, or only the key if that does not exist.",
	 options_nodes, kv_txn, 1, 1, .effect = CTL_CHANGES},
	{"kv watch", "KEY", "Print a key or prefix, and then its changes",
	 "Prints put<TAB>KEY<TAB>VALUE for each existing key, and the line 'synced'. Then\n"
	 "prints the latest state of each key that changes, with del<TAB>KEY for a deleted\n"
	 "or expired key. Intermediate values may be skipped. The watch continues after\n"
	 "node failures. With -o json, prints one object per line, including the version.\n"
	 "With --deletions, a KEY that is absent at the start is printed as a del line, so\n"
	 "this command returns as soon as the key does not exist:\n"
	 "  cairnctl kv watch KEY --deletions --count 1",
	 options_kv_watch, kv_watch, 1, 1, .effect = CTL_LOOKS},
	{"kv import", "FILE|URL|-", "Import records from a file, standard input or Redis",
	 "Reads KEY<TAB>VALUE lines or JSON, as printed by kv export. An ambiguous file is\n"
	 "rejected, and the error suggests a --format.\n"
	 "The formats are tsv, csv, json, md5sums, consul and etcd (the JSON exports of\n"
	 "those systems). Append modifiers with commas: header, version (in the last\n"
	 "column), crlf, cr, quoted or semicolon. Plain tsv takes\n"
	 "every byte literally.\n"
	 "If a key appears twice, the later value wins. Records that are oversized, or have\n"
	 "a lease or further fields, are reported and skipped. Records from a pipe are\n"
	 "stored as they arrive. Prints record counts, and exits with 7 if any outcome is\n"
	 "unknown or 1 if any record was not stored.\n"
	 "\n"
	 "From Redis or Valkey, copies strings, hashes and TTLs, overwriting existing\n"
	 "keys, and then verifies the copy. The source is one of:\n"
	 "  redis://[USER:PASSWORD@]HOST[:PORT][/DB]   (rediss:// for TLS)\n"
	 "  unix://[USER:PASSWORD@]/PATH\n"
	 "  an RDB file, which needs redis-server, valkey-server or CAIRN_REDIS_SERVER\n"
	 "CAIRN_REDIS_USER and CAIRN_REDIS_PASSWORD supply missing credentials. Exits\n"
	 "with 1 if any key was skipped, 5 if verification found a difference, or 8 if\n"
	 "the cluster has keys that the source lacks.\n"
	 "In database 0, --prune also deletes keys written with libcairn or cairnctl.\n"
	 "--prune 0 imports, and lists the keys to prune without deleting them.",
	 options_import, kv_import, 1, 1, .effect = CTL_CHANGES,
	 .traits = CTL_READS_RECORDS | CTL_URL_ARGUMENT},
	{"kv list", "[PREFIX]", "List keys, one per line",
	 "Keys are in byte order. For the next page, pass the last key to --after. A key\n"
	 "that is written or deleted during the listing may or may not appear. The\n"
	 "output is valid input for kv export --keys. With -o json, prints one object per\n"
	 "line, including the version and size.",
	 options_kv_list, kv_list, 0, 1, .effect = CTL_LOOKS},
	{"kv count", "[PREFIX]", "Count keys and the total size of keys and values",
	 NULL, options_nodes, kv_count, 0, 1, .effect = CTL_LOOKS},
	{"kv endpoints", "", "Print the endpoints that kv commands use by default",
	 "These are the value of CAIRN_ENDPOINTS, or else the nodes of the lab, or else\n"
	 "those of this machine's cluster or of the current context. With -o json, also\n"
	 "prints the path of a node's local credential, unless CAIRN_KEY is set. The Python\n"
	 "and Go packages run this command if they are given no endpoints.",
	 options_lab, kv_endpoints_print, 0, 0, .effect = CTL_HERE,
	 .traits = CTL_HARMLESS | CTL_CLIENT},
	{"kv export", "[PREFIX]", "Export keys and values to standard output",
	 "Prints KEY<TAB>VALUE lines. A record that cannot be represented that way is\n"
	 "printed as <TAB>escaped<TAB>KEY<TAB>VALUE, using the escapes \\t \\n \\r \\\\\n"
	 "and \\xHH. With -o json, prints one object per line and encodes data that is not\n"
	 "UTF-8 as {\"base64\": \"..\"}. kv import reads both formats.\n"
	 "With --keys, records follow the order of that file; otherwise they are\n"
	 "in byte order. With --node, all keys are read from that replica.\n"
	 "An export cannot hold TTLs, and exits with 1 if any key has one. A backup\n"
	 "preserves them. Internal keys such as .redis/users are omitted unless named.",
	 options_export, kv_export, 0, 1, .effect = CTL_LOOKS,
	 .traits = CTL_READS_RECORDS},
	{"lease grant", "TTL", "Create a lease and print its ID",
	 "TTL is a duration from 1s to 365d. Attach keys with kv put --lease or kv txn.\n"
	 "When the lease is revoked or has not been renewed for its TTL, the cluster\n"
	 "deletes them atomically. After an outage, the TTL starts again.",
	 options_nodes, kv_lease_grant, 1, 1, .effect = CTL_CHANGES,
	 .traits = CTL_HARMLESS},
	{"lease renew", "ID", "Restart the TTL of a lease once",
	 "Exits with 3 if the lease has ended.",
	 options_nodes, kv_lease_renew, 1, 1, .effect = CTL_CHANGES,
	 .traits = CTL_HARMLESS},
	{"lease keep-alive", "ID", "Renew a lease until interrupted",
	 "Renews three times per TTL, and keeps trying during an outage. Exits with 3 when\n"
	 "the lease has ended. After an interruption, the lease lasts until its TTL ends.",
	 options_nodes, kv_lease_keep_alive, 1, 1, .effect = CTL_CHANGES,
	 .traits = CTL_HARMLESS},
	{"lease show", "ID", "Show the TTL, remaining time and keys of a lease",
	 "LOCKS counts the locks that the lease holds or waits for. Exits with 3 if the\n"
	 "lease has ended.",
	 options_lease_show, kv_lease_show, 1, 1, .effect = CTL_LOOKS},
	{"lease list", "", "List the IDs of the leases that the credential may use",
	 NULL, options_nodes, kv_lease_list, 0, 0, .effect = CTL_LOOKS},
	{"lease revoke", "ID", "End a lease and delete its keys",
	 "If the lease holds a lock, it ends once the holder has released the lock, or\n"
	 "after one TTL. Exits with 3 if the lease has already ended.",
	 options_nodes, kv_lease_revoke, 1, 1, .effect = CTL_CHANGES},
	{"lock", "NAME [-- COMMAND...]", "Run a command while holding a lock",
	 "Waits for the lock, in the order of the requests. Like flock, holds it until COMMAND\n"
	 "and its descendants have ended, except daemons that close inherited descriptors.\n"
	 "Options must precede COMMAND, which gets all later arguments, and the fencing token\n"
	 "in CAIRN_LOCK_TOKEN. It receives the signals sent to cairnctl, which exits with its\n"
	 "exit code.\n"
	 "If the lease cannot be renewed, all these processes get SIGTERM and then SIGKILL\n"
	 "before another client can acquire the lock. If cairnctl dies, they get SIGKILL.\n"
	 "Without COMMAND, prints the token and holds the lock until interrupted.\n"
	 "Exits with 5 if the lock stayed taken for --wait, or 7 if it was lost.",
	 options_lock, kv_lock, 1, CTL_ARGUMENTS_PROGRAM, .effect = CTL_HERE,
	 .traits = CTL_HARMLESS},
	{"locks", "[PREFIX]", "List locks and elections with their holders and waiters",
	 "Prints each holder, followed by its waiters in the order in which they will get the\n"
	 "lock. The value of cairnctl lock is HOST:PID.",
	 options_nodes, kv_locks, 0, 1, .effect = CTL_LOOKS},
	{"elect campaign", "NAME VALUE [-- COMMAND...]", "Become the leader of an election",
	 "Works like cairnctl lock, and publishes VALUE, such as this candidate's address,\n"
	 "while it leads.",
	 options_lock, kv_lock_campaign, 2, CTL_ARGUMENTS_PROGRAM, .effect = CTL_HERE,
	 .traits = CTL_HARMLESS},
	{"elect show", "NAME", "Show the leader of an election or the holder of a lock",
	 "Prints TOKEN<TAB>VALUE. The value of cairnctl lock is HOST:PID. Exits with 3 if\n"
	 "there is no leader; --follow prints the line 'none' instead. With --follow and\n"
	 "-o json, prints one object per line.",
	 options_elect_show, kv_elect_show, 1, 1, .effect = CTL_LOOKS},
	{"log list", "", "List the replicated logs",
	 "The state is open while a process has claimed the log, and otherwise closed.\n"
	 "For the state deleted, run log delete again to remove the remaining keys.",
	 options_nodes, log_command_list, 0, 0, .effect = CTL_LOOKS},
	{"log info", "NAME", "Show a log's positions, writer, snapshot and pins",
	 "A position counts the bytes of all records before it. While the log is open,\n"
	 "committed is the position at the writer's last heartbeat.",
	 options_nodes, log_command_info, 1, 1, .effect = CTL_LOOKS},
	{"log append", "NAME RECORD|-...", "Append records, and print the position after them",
	 "Creates the log if necessary. With -, each nonempty line of standard input is a\n"
	 "record. Concurrent commands take turns. A log that belongs to a hosted database\n"
	 "or another application is refused.",
	 options_log_append, log_command_append, 2, CTL_ARGUMENTS_MAX, .effect = CTL_CHANGES},
	{"log tail", "NAME", "Print the committed records of a log",
	 "Prints POSITION<TAB>RECORD lines, or with -o json one object per line.",
	 options_log_tail, log_command_tail, 1, 1, .effect = CTL_LOOKS},
	{"log trim", "NAME", "Delete what neither the latest snapshot nor a pin needs",
	 "Prints the oldest position that remains. A running writer trims automatically.\n"
	 "Records are deleted in groups, so a few before the position may remain.",
	 options_log_trim, log_command_trim, 1, 1, .effect = CTL_CHANGES},
	{"log repair", "NAME", "Cut off a damaged log before its first missing entry",
	 "Disaster recovery can lose entries in the middle of a log. This command discards\n"
	 "the records after them and restarts all followers. An intact log is unchanged.",
	 options_log_repair, log_command_repair, 1, 1, .effect = CTL_CHANGES},
	{"log delete", "NAME", "Delete a log and all its data",
	 "Also finishes an interrupted deletion. Works in a full cluster.",
	 options_log_delete, log_command_delete, 1, 1, .effect = CTL_CHANGES},
	{"backups schedule", "[DESTINATION]", "Have the nodes store encrypted backups regularly",
	 "DESTINATION is REMOTE:PATH for a remote of your rclone configuration, or a\n"
	 "directory that every node mounts. Each backup is complete, and includes the\n"
	 "settings and credentials, for cluster create --from-backup. It is encrypted with\n"
	 "age for the key in CAIRN_BACKUP_KEY or ~/.config/cairn/backup-key.txt, which the\n"
	 "command creates if necessary. The command waits for the first backup.\n"
	 "If a schedule exists, whatever you omit keeps its value, and --recipient adds a\n"
	 "key. With --config, --recipient lists all keys, the command neither checks the\n"
	 "destination nor waits, and the node uses its own rclone configuration.",
	 options_backups_schedule, backups_schedule, 0, 1, .effect = CTL_HERE},
	{"backups take", "[DESTINATION]", "Take an encrypted backup now",
	 "Without DESTINATION, a node takes the backup as its schedule specifies. With it,\n"
	 "this machine encrypts and stores the backup, and prints its path.",
	 options_backups_take, backups_take, 0, 1, .effect = CTL_HERE},
	{"backups status", "", "Show each node's backup schedule and the newest backup",
	 "Exits with 1 if backups are failing or overdue, or 3 if none are scheduled.",
	 options_backups_status, backups_show, 0, 0, .effect = CTL_LOOKS},
	{"backups list", "[SOURCE]", "List the backups and the restorable periods",
	 "SOURCE is REMOTE:PATH or a directory, by default that of the schedule. KEYS\n"
	 "omits logs and keys that expire. Exits with 3 if there is no complete backup.",
	 options_backups_list, backups_list, 0, 1, .effect = CTL_HERE,
	 .traits = CTL_HARMLESS | CTL_INSPECTS_BACKUPS, .is_offline = backups_is_offline},
	{"backups verify", "[SOURCE]", "Download and decrypt a backup, and check every value",
	 "SOURCE is a backup, or a directory or REMOTE:PATH whose latest state is used.\n"
	 "It needs no cluster. The default is the destination of the cluster's schedule.",
	 options_backups_verify, backups_verify, 0, 1, .effect = CTL_HERE,
	 .traits = CTL_HARMLESS | CTL_INSPECTS_BACKUPS, .is_offline = backups_is_offline},
	{"backups restore", "FILE...", "Restore a backup, a prefix or a hosted database",
	 "Verifies the backup files before writing. The bases of an incremental backup are\n"
	 "found in the same directory, or can be listed as further arguments. A directory\n"
	 "or an rclone REMOTE:PATH selects its latest state. An encrypted backup needs the\n"
	 "backup key, as for backups schedule. --until takes a time such as 14:05 (local),\n"
	 "2027-01-31T14:05:00Z or '10 minutes ago'.\n"
	 "If the cluster, or the selected part, has data, pass --missing or --force.\n"
	 "Writes that clients make during the restore are kept. Keys keep their expiry\n"
	 "times, and are skipped if those have passed by this machine's clock.",
	 options_restore, backups_restore, 1, CTL_ARGUMENTS_MAX, .effect = CTL_CHANGES,
	 .traits = CTL_RESTORES},
	{"backups export", "TO|-", "Write an unencrypted backup of the data to a file",
	 "The backup is a snapshot of one instant near its end, for which writes pause\n"
	 "briefly. The file gets its final name only when complete, and never overwrites an\n"
	 "existing file. A truncated backup is invalid.",
	 options_backup, backups_export, 1, 1, .effect = CTL_LOOKS},
	{"backups stop", "", "Remove the backup schedule from all nodes",
	 NULL, options_backups_stop, backups_stop, 0, 0, .effect = CTL_HERE},
	{"backups run", "", "Take this node's scheduled backup if it is due",
	 "cairnd runs this command. Its output is not a stable interface.",
	 options_backups_run, backups_run, 0, 0, .effect = CTL_HERE,
	 .traits = CTL_HIDDEN},
	{"app create", "NAME", "Create an application's Redis user, and print its URL",
	 "The user reaches only one database: an unused one of the gateway, or the one\n"
	 "that an option names. Its password also works without the user name.\n"
	 "  cairnctl app create shop\n"
	 "  cairnctl app create worker --hosted jobs\n"
	 "The password is printed only once. Exits with 5 if no database is free, or if\n"
	 "the user exists with another password or database. To delete the user, run:\n"
	 "  cairnctl redis acl deluser shop",
	 options_app_create, app_create, 1, 1, .effect = CTL_CHANGES},
	{"redis", "COMMAND [KEY] [VALUE...]", "Run a command on the gateway or a hosted database",
	 "On the gateway, needs no password and has full permissions. To change the\n"
	 "password of a user from cairnctl app create:\n"
	 "  cairnctl redis --password-file pw acl setuser shop resetpass\n"
	 "With --hosted, connects to the database's owner as an ordinary client:\n"
	 "  cairnctl redis --hosted jobs --user worker --password-file pw llen queue\n"
	 "Put -- before arguments that start with a hyphen. Prints one reply element per\n"
	 "line. Exits with 1 on an error reply, 6 if the command was not executed, or 7 if\n"
	 "the outcome is unknown.",
	 options_redis, redis_run, 1, CTL_ARGUMENTS_MAX, .effect = CTL_CHANGES,
	 .traits = CTL_REDIS_COMMAND},
	{"hosted create", "NAME", "Create a hosted Valkey or Redis database with all data types",
	 "Runs the installed valkey-server or redis-server on every data node, with one\n"
	 "owner and warm standbys. Each node reserves up to 3.4 times --memory in its store\n"
	 "and log, and needs twice --memory of RAM for the server. Exits with 5, and\n"
	 "changes nothing, if a node lacks space, a server program or the port.\n"
	 "  cairnctl hosted create jobs --port 6390 --memory 512MiB\n"
	 "--from takes an RDB file, or a URL as for kv import. Stop the writers of a\n"
	 "running server first, or pass --follow and stop them when the command asks.\n"
	 "Exits with 8 if the database was created, but the source has later writes.\n"
	 "If the command is interrupted, run it again.",
	 options_hosted_create, hosted_command_create, 1, 1, .effect = CTL_CHANGES,
	 .traits = CTL_URL_IN_FROM},
	{"hosted list", "", "List the hosted databases and their owners",
	 NULL, options_status, hosted_command_list, 0, 0, .effect = CTL_LOOKS},
	{"hosted status", "NAME", "Show the state of a hosted database on each node",
	 "Figures and problems are shown only for the nodes of one machine. With a\n"
	 "context, that is the owner's.\n"
	 "Exits with 1 if no node serves the database, or 3 if it does not exist.",
	 options_status, hosted_command_status, 1, 1, .effect = CTL_LOOKS,
	 .traits = CTL_ON_OWNER},
	{"hosted set", "NAME", "Change the memory budget, ports or options of a hosted database",
	 "A new budget or option applies immediately. A new port restarts the servers.",
	 options_hosted_set, hosted_command_set, 1, 1, .effect = CTL_CHANGES},
	{"hosted handover", "NAME [NODE]", "Move a hosted database to another node",
	 "The owner completes its commands and closes its connections, and a standby takes\n"
	 "over. Exits with 5 if no standby is ready.",
	 options_hosted_handover, hosted_command_handover, 1, 2, .effect = CTL_CHANGES},
	{"hosted snapshot", "NAME", "Store a new snapshot of a hosted database",
	 "Standbys that start later load the snapshot instead of the earlier writes.\n"
	 "--ignore-errors starts a database that no node can load (CAIRN-0182). Until the\n"
	 "snapshot is stored, servers skip the commands that they cannot apply, which loses\n"
	 "those writes, and Valkey tries to read the snapshot format of Redis 7.4 or later.",
	 options_hosted_snapshot, hosted_command_snapshot, 1, 1, .effect = CTL_CHANGES},
	{"hosted export", "NAME TO|-", "Write the data of a hosted database to an RDB file",
	 "The file includes every write acknowledged before the command started. A temporary\n"
	 "server writes it, which needs RAM for a copy of the data, and space in TMPDIR.\n"
	 "An existing file is never overwritten.",
	 options_hosted_export, hosted_command_export, 2, 2, .effect = CTL_HERE,
	 .traits = CTL_HARMLESS, .is_offline = hosted_export_is_offline},
	{"hosted delete", "NAME", "Delete a hosted database and its data, after confirmation",
	 "If the command is interrupted, run it again.",
	 options_hosted_delete, hosted_command_delete, 1, 1, .effect = CTL_CHANGES},
	{"remote", "", "Serve cairnctl --host as the forced command of an SSH key",
	 "Add a line like this to authorized_keys on a node:\n"
	 "  restrict,command=\"cairnctl remote --role viewer --name alice\" ssh-ed25519 AAAA..\n"
	 "The key can then run only cairnctl. Changes made with an operator key are\n"
	 "recorded under its name and appear in cairnctl events.",
	 options_remote, route_serve, 0, 0, .effect = CTL_HERE,
	 .traits = CTL_HIDDEN},
	{"provision", "[STEP]", "Perform one step of a cluster command",
	 "Those commands run this on each machine. Its input and output are not a stable\n"
	 "interface.",
	 NULL, provision_step, 0, 1, .effect = CTL_CHANGES,
	 .traits = CTL_HIDDEN | CTL_PROVISIONING_STEP},
	{"record-deletion", "CLUSTER TEXT", "Add a bulk deletion to a node's events",
	 "Commands such as kv del --prefix run this on a node. It is not a stable\n"
	 "interface.",
	 options_status, kv_event_serve, 2, 2, .effect = CTL_CHANGES,
	 .traits = CTL_HIDDEN},
	{"help", "[COMMAND...]", "Show help for a command, or a page of the manual",
	 "A message may name a page of the manual, which this command prints. The\n"
	 "word docs prints the table of contents.\n"
	 "  cairnctl help docs/guides/disaster-recovery.md",
	 NULL, run_help, 0, 2, .effect = CTL_HERE},
	{"version", "", "Print the version",
	 NULL, NULL, run_version, 0, 0, .effect = CTL_LOOKS},
	{0},
};
/* clang-format on */

static int run_help(const struct ctl_call *call)
{
	char path[128];

	if (call->argument_count == 0)
		return args_help(commands, NULL, stdout);
	if (manual_is_page(call->argument[0]))
		return manual_show(call->argument[0]);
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
	int rc;

	json_set_alloc_funcs(output_allocate, free);
	if (argc == 2 && strcmp(argv[1], "--dump-commands") == 0) {
		args_dump(commands, stdout);
		return output_flush();
	}
	if (argc == 2 && strcmp(argv[1], "--version") == 0)
		return run_version(&call);
	rc = args_parse(commands, argc, argv, &call);
	if (!rc && !call.help)
		rc = hosts_normalize(&call);
	if (rc)
		return rc;
	if (call.help || !call.command) {
		const char *path = call.command ? call.command->path : NULL;

		if (!path && call.argument_count)
			path = call.argument[0];
		rc = args_help(commands, path, call.help ? stdout : stderr);
		return rc || call.help ? rc : CTL_EXIT_USAGE;
	}
	return call.command->run == run_help ? run_help(&call) : route_run(&call);
}
