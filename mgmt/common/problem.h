/* SPDX-License-Identifier: Apache-2.0 */
/*
 * problem.h: everything that can be wrong with a node, as one table: a stable id that documents and
 * monitoring can rely on, and the cure. A problem is a value: made where the failure is understood,
 * handed up, and printed or put into JSON once, at the top.
 *
 * CAIRN-00xx: configuration. CAIRN-01xx: a warning about a running node. CAIRN-02xx: a node or
 * daemon that could not start. CAIRN-03xx: a request that the daemon, or the cluster, refused. Ids
 * are never reused; docs/reference/error-codes.md lists them all (a unit test compares).
 */
#ifndef CAIRN_MGMT_COMMON_PROBLEM_H
#define CAIRN_MGMT_COMMON_PROBLEM_H

#include <stdint.h>

#define PROBLEM_TEXT_BYTES 512u
#define PROBLEM_CURE_BYTES 384u

/* Which disk has most, and what to type there, nobody knows before. */
#define PROBLEM_COMPARE                                                                \
	"stop cairnd and run 'cairnutil inspect --data DIR -o json > REPORT' on each " \
	"surviving node, then follow the output of 'cairnutil inspect REPORT ...'"

/* name, number, cure (used when the place of failure has no better one) */
#define PROBLEMS(X)                                                                                \
	X(CONFIG_UNREADABLE, 1, "specify a readable file with -c FILE")                            \
	X(CONFIG_SYNTAX, 2, "correct the line; cairnd --print-config-reference shows the syntax")  \
	X(CONFIG_UNKNOWN_KEY, 3, "cairnd --print-config-reference lists every setting")            \
	X(CONFIG_WRONG_TYPE, 4, "cairnd --print-config-reference shows the type of each setting")  \
	X(CONFIG_OUT_OF_RANGE, 5, "choose a value within the allowed range")                       \
	X(CONFIG_DUPLICATE, 6, "remove the duplicate")                                             \
	X(CONFIG_MISSING, 7, "add the setting")                                                    \
	X(CONFIG_CONFLICT, 8, "change one of the conflicting settings")                            \
	X(CONFIG_NOT_AVAILABLE, 9, "use the value named in the message")                           \
	X(KEY_FILE, 10,                                                                            \
	  "copy the key file from another node, or create one for a new cluster with cairnctl "    \
	  "keys new")                                                                              \
	X(CONFIG_UNWRITABLE, 11,                                                                   \
	  "let cairnd write to the file's directory, or edit the file and restart the node")       \
	X(NO_HUGEPAGES, 101,                                                                       \
	  "reserve huge pages with 'sysctl vm.nr_hugepages=N', or accept slower memory by "        \
	  "setting [memory] hugepages = \"never\"")                                                \
	X(PEERS_NOT_LINKED, 102,                                                                   \
	  "start the node and check its address and network link. If it is permanently lost and"   \
	  " a majority is running, use cairnctl node replace")                                     \
	X(STORE_LOW, 103,                                                                          \
	  "delete keys, or raise [memory] keys_max and value_bytes on all nodes and restart "      \
	  "them")                                                                                  \
	X(LOG_LOW, 104,                                                                            \
	  "delete keys, or raise [storage] wal_bytes on all nodes and restart them one at a "      \
	  "time with cairnctl node restart")                                                       \
	X(DISK_FAILED, 105, "check the disk and the kernel log, then run: cairnctl node restart")  \
	X(DATAPLANE_RESTARTED, 106, "check the cairnd log for the cause")                          \
	X(DATAPLANE_FAILED, 107, "fix the reported cause, then run: cairnctl node start")          \
	X(DATAPLANE_STOPPED, 108, "cairnctl node start")                                           \
	X(DATAPLANE_STALLED, 109,                                                                  \
	  "check CPU load and core pinning. If the polling thread stays stalled, run: cairnctl "   \
	  "node restart")                                                                          \
	X(DISK_BACKEND, 110, "use a file system that supports O_DIRECT, such as ext4 or XFS")      \
	X(NODE_OUT, 111,                                                                           \
	  "the node rejoins automatically after its hold-down period. Check its disk, its "        \
	  "network link and cairnctl events. If it is excluded repeatedly, check that its log "    \
	  "and [memory] settings are as large as on the other nodes")                              \
	X(NODE_JOINING, 112, "wait for the node to catch up; cairnctl status shows its progress")  \
	X(NODE_DRAINED, 113, "when maintenance is complete, run: cairnctl node undrain NODE")      \
	X(NO_QUORUM, 114,                                                                          \
	  "start the missing nodes or repair the network. If a majority is permanently "           \
	  "lost, " PROBLEM_COMPARE)                                                                \
	X(READ_ONLY, 115,                                                                          \
	  "restore the missing members, or accept fewer replicas with: cairnctl cluster copies "   \
	  "N")                                                                                     \
	X(UNRESTORED, 139,                                                                         \
	  "run 'cairnctl backups restore FILE', or serve the current contents with "               \
	  "'cairnctl cluster open'")                                                               \
	X(RECOVERING, 116,                                                                         \
	  "start all members of the last view. If they are permanently lost, " PROBLEM_COMPARE)    \
	X(NOT_ADDED, 117,                                                                          \
	  "on an existing node, run 'cairnctl node register NAME --address ADDRESS --id ID'. If "  \
	  "the ID still belongs to a lost disk, first run 'cairnctl node remove ID'")              \
	X(CONTROL_LISTEN, 118,                                                                     \
	  "correct [control] listen or free the port, then restart cairnd. Until then, failover"   \
	  " after a dataplane crash must wait for the lease to expire")                            \
	X(LINK_CUT, 119,                                                                           \
	  "repair the network between the two nodes; clients can use the other nodes in the "      \
	  "meantime")                                                                              \
	X(REMOVED, 120,                                                                            \
	  "stop cairnd on this node. To add the machine again as a new node, empty its data "      \
	  "directory, then run 'cairnctl cluster init --join --engine E' with the cluster's "      \
	  "engine and 'cairnctl node register'")                                                   \
	X(LEADERLESS, 121,                                                                         \
	  "start any stopped nodes and repair the network so that this node can reach the shard"   \
	  " leaders and a majority of the members; other nodes may still be serving")              \
	X(OTHER_DISK, 122,                                                                         \
	  "reinstall the node's original disk. If that disk is lost, run 'cairnctl node "          \
	  "remove ID' with this node's ID, empty its data directory, then run 'cairnctl cluster"   \
	  " init --join --engine E' with the cluster's engine and 'cairnctl node register NAME "   \
	  "--id ID --address ADDRESS'")                                                            \
	X(OTHER_ENGINE, 123,                                                                       \
	  "stop cairnd on this node, empty its data directory, run 'cairnctl cluster init "        \
	  "--join --engine E' with the cluster's engine, and start cairnd again")                  \
	X(COPYING, 124, "wait for the node to catch up; cairnctl status shows its progress")       \
	X(SMALL_FRAMES, 125,                                                                       \
	  "set an MTU of 1460 bytes or more on all ports, switches and tunnels between the "       \
	  "nodes")                                                                                 \
	X(TWIN, 126,                                                                               \
	  "stop one of the two processes. To keep both machines, empty the data directory on "     \
	  "one, then run 'cairnctl cluster init --join --engine E' with the cluster's engine "     \
	  "and 'cairnctl node register'")                                                          \
	X(OLD_COPY, 127,                                                                           \
	  "wait for the node to catch up, and start any missing nodes if it does not. Never "      \
	  "restore an older copy of a data directory")                                             \
	X(DISK_FORGETS, 128,                                                                       \
	  "put [node] data on persistent storage, unless this is a lab or test cluster")           \
	X(STARTING, 129, "wait; if the node restarts repeatedly, check its cairnd log")            \
	X(OTHER_ADDRESS, 130,                                                                      \
	  "the cluster adopts the new address once a majority can reach the node. Otherwise, "     \
	  "write the new addresses into the [[peer]] blocks on every node and restart them, or "   \
	  "run: cairnctl node locate NODE ADDRESS")                                                \
	X(STRAY, 131,                                                                              \
	  "if the sender runs on a clone of the node's disk, stop it. If it is the real node "     \
	  "and was added with the wrong address, run: cairnctl node locate NODE ADDRESS")          \
	X(OTHER_RELEASE, 132,                                                                      \
	  "once the other nodes are healthy, start the installed release with: cairnctl node "     \
	  "restart")                                                                               \
	X(NAME_TAKEN, 133, "set a unique [node] name, then run: cairnctl node restart")            \
	X(LOG_WAITS, 134,                                                                          \
	  "check the kernel log and other load on the disk. If the stall persists, run "           \
	  "'cairnctl node restart' or replace the disk")                                           \
	X(TWO_CLUSTERS, 135,                                                                       \
	  "start all nodes that have old data. If they are a minority, choose. To keep the "       \
	  "data, " PROBLEM_COMPARE                                                                 \
	  " and format the new nodes with --join. To discard it, empty"                            \
	  " the old data directories and run 'cairnctl cluster init --join --engine E'")           \
	X(FEW_COPIES, 136,                                                                         \
	  "unless this is intended, restore the default with: cairnctl cluster copies N")          \
	X(LOG_BEGUN_ANEW, 137,                                                                     \
	  "start all nodes. If no majority has an intact log, " PROBLEM_COMPARE                    \
	  ". Do not empty"                                                                         \
	  " any data directory until the cluster is serving again: the damaged log is kept "       \
	  "there")                                                                                 \
	X(SHORT_OF_CPU, 138,                                                                       \
	  "check for other load on the machine or its hypervisor. Give the node dedicated cores"   \
	  " ([cpu] cores) or raise its CPU limit (systemd CPUQuota, container --cpus). If that "   \
	  "is not possible, raise [timers] on all nodes")                                          \
	X(METRICS_LISTEN, 140,                                                                     \
	  "free the port, or correct [metrics] listen and run: systemctl reload cairn")            \
	X(REDIS_FAILED, 141,                                                                       \
	  "check the cairnd log for the cause; cairnd restarts the gateway automatically")         \
	X(REDIS_LISTEN, 142,                                                                       \
	  "free the port, or correct the [redis] settings and run: systemctl reload cairn")        \
	X(REDIS_NO_USERS, 143,                                                                     \
	  "create a user: cairnctl redis acl setuser NAME on '>PASSWORD' '~*' '&*' +@all; on a "   \
	  "trusted network you can set [redis] open = true instead")                               \
	X(REDIS_CERTIFICATE, 144,                                                                  \
	  "provide a PEM certificate and an unencrypted private key, both readable by root")       \
	X(REDIS_STALLED, 145,                                                                      \
	  "check the machine's CPU and memory; cairnd restarts a hung gateway automatically")      \
	X(REDIS_UNAVAILABLE, 146, "check cairnctl status, the data network and [redis] endpoints") \
	X(CERTIFICATE_EXPIRY, 147, "renew [redis] tls_cert; the gateway reloads it automatically") \
	X(SINGLE_REPLICA, 148,                                                                     \
	  "bring back the other data nodes, or add new ones with cairnctl node add")               \
	X(LINK_FAILED, 149,                                                                        \
	  "check the cable and the port at its other end; see cairnctl nic status")                \
	X(SD_CARD, 150, "move [node] data to an SSD")                                              \
	X(SHARDS_DIFFER, 151,                                                                      \
	  "find the node that differs from the rest, correct its [cluster] settings, remove it "   \
	  "from the cluster, format it with --join and add it again")                              \
	X(WATCHES_REFUSED, 152,                                                                    \
	  "watch a prefix instead of many keys, close unused watches, or raise [memory] keys_max") \
	X(REDIS_DIVIDED, 153,                                                                      \
	  "send fewer keys or smaller values per command, and keep KEYS and FLUSHDB out of "       \
	  "MULTI; set [redis] exec = \"atomic\" to refuse such commands")                          \
	X(OUTDATED_NODE, 154,                                                                      \
	  "upgrade that node; to upgrade from a release before 0.3.0, stop all nodes first")       \
	X(UPGRADE_UNFINISHED, 155, "upgrade and start those nodes, or remove them")                \
	X(REDIS_FULL, 158, \
	  "delete keys, raise the limit with 'cairnctl redis config set maxmemory' or enlarge " \
	  "the cluster; only a hosted database evicts keys") \
	X(UNAUTHENTICATED, 160, "enable authentication; cairnctl help keys new lists the steps")   \
	X(KEYS_MISMATCH, 161,                                                                      \
	  "copy the cluster's key file to the node that lacks it, and name it in [cluster] keys")  \
	X(KEYS_DIFFER, 162, "copy the newest key file to every node")                              \
	X(REDIS_OPEN, 163,                                                                         \
	  "give each Redis client a password, then run: cairnctl redis acl setuser default off; "  \
	  "to accept the risk instead, set [redis] open = true")                                   \
	X(MEMORY_DAMAGED, 172,                                                                     \
	  "the node recovers the data from its log; test this machine's memory, and report a bug " \
	  "if the memory is sound")                                                                \
	X(REPLICAS_DIFFER, 170,                                                                    \
	  "run cairnctl cluster verify to list the keys, then overwrite them or rebuild the "      \
	  "node as described in docs/operations/verification.md")                                  \
	X(VERIFY_INCOMPLETE, 171,                                                                  \
	  "retry when cairnctl status shows that all nodes serve and run release 0.3.0 or later")  \
	X(VERIFY_RUNNING, 173, "wait for it to finish")                                            \
	X(AWAITING_FOUNDERS, 175,                                                                  \
	  "start the missing nodes. If they hold data, do not continue without them: see "         \
	  "docs/operations/disaster-recovery.md. To start a new cluster without them, run: "       \
	  "cairnctl cluster resume --bootstrap")                                                   \
	X(AWAITING_NODES, 176,                                                                     \
	  "start the missing nodes. To continue without them, and lose any writes that only "      \
	  "their disks have, run: cairnctl cluster resume")                                        \
	X(LOSSY_SINGLE_COPY, 177,                                                                  \
	  "set [cluster] lossy_disks = 0 or, with two or more data nodes, run 'cairnctl cluster "  \
	  "copies 2'")                                                                             \
	X(WRITES_LOST, 178,                                                                        \
	  "start all nodes. If the alarm remains, export the writes from a copy of that node's "   \
	  "logs, as in docs/operations/disaster-recovery.md#acknowledged-writes-were-lost. "       \
	  "Then run on that node: cairnutil rejoin --config FILE")                                 \
	X(NO_EVIDENCE, 179, "run the command on the node that CAIRN-0178 names")                   \
	X(HOSTED_NO_SERVER, 180, "install the package valkey-tools or redis-tools")                \
	X(HOSTED_SERVER_FAILED, 181,                                                               \
	  "check the cairnd log for the server's messages; it is restarted automatically")         \
	X(HOSTED_INCOMPATIBLE, 182, "install the same server release on all nodes")                \
	X(HOSTED_CLOCK, 183, "synchronize the nodes' clocks, for example with NTP")                \
	X(HOSTED_FULL, 184, "remove data from the database, or raise its memory budget")           \
	X(HOSTED_BUSY, 185,                                                                        \
	  "send SCRIPT KILL, or discard the script's writes with: cairnctl hosted handover NAME")  \
	X(HOSTED_STALLED, 186, "check cairnctl status, and whether a backup is still running")     \
	X(HOSTED_UNCONFINED, 187,                                                                  \
	  "install the server where all users may run it, and grant cairnd CAP_SETUID and "        \
	  "CAP_SETGID")                                                                            \
	X(HOSTED_USER, 188, "correct the user with: cairnctl redis acl setuser")                   \
	X(HOSTED_DAMAGED, 189, "delete the database, then create it again or restore a backup")    \
	X(HOSTED_NO_OWNER, 190, "run cairnctl hosted status to see why no node takes over")        \
	X(HOSTED_NO_STANDBY, 191, "run cairnctl hosted status, and bring back the other nodes")    \
	X(HOSTED_NO_SPACE, 192,                                                                    \
	  "enlarge the node, delete data, or lower a budget with cairnctl hosted set")             \
	X(HOSTED_INCOMPLETE, 193, "run cairnctl hosted delete NAME, or create it again")           \
	X(HOSTED_FAILED, 194,                                                                      \
	  "check the cairnd log for the cause; cairnd restarts cairn-host automatically")          \
	X(SHARED_OUTDATED, 197, "check that the data and configuration directories are writable")  \
	X(BACKUP_FAILED, 198, "correct the cause, then run: cairnctl backups take")                \
	X(BACKUP_MISSING, 199, "run cairnctl backups status to see which node is taking it")       \
	X(BACKUP_BEHIND, 1160, "run cairnctl backups status to see each node's recorder")          \
	X(DATA_UNUSABLE, 201, "create the directory and give this user read and write permission") \
	X(NOT_FORMATTED, 202,                                                                      \
	  "run 'cairnutil format --engine E'. To join an existing cluster, use that cluster's "    \
	  "engine and add --join")                                                                 \
	X(WRONG_DATA, 203, "set [node] data to this node's own data directory")                    \
	X(LOG_ROT, 204,                                                                            \
	  "keep the log; cairnutil verify locates the corruption. If the cluster is still "        \
	  "serving, use cairnctl node replace; otherwise, cairnutil recover --salvage. "           \
	  "Never restore an older copy of the data "                                               \
	  "directory")                                                                             \
	X(STORE_TOO_SMALL, 205, "raise [memory] keys_max and value_bytes")                         \
	X(ALREADY_RUNNING, 206, "stop the other process first")                                    \
	X(RUNTIME_UNUSABLE, 207, "set [node] runtime to a directory that this user can write to")  \
	X(SOCKET_TAKEN, 208, "stop the other cairnd, or set a different [control] socket")         \
	X(NIC_UNUSABLE, 209,                                                                       \
	  "check that [net] device names a port that exists, is up and is accessible to this "     \
	  "user")                                                                                  \
	X(NO_MEMORY, 210, "lower [memory] keys_max and value_bytes, or add memory")                \
	X(DISK_ERROR, 211, "check the disk and the kernel log")                                    \
	X(FORMAT_NEWER, 212, "use the Cairn release that wrote the log, or a newer one")           \
	X(INCARNATIONS_USED, 213, "export the data, reformat the node and import the data again")  \
	X(PROGRAM_MISSING, 214,                                                                    \
	  "install cairn-dataplane in the same directory as cairnd, or specify it with "           \
	  "--dataplane")                                                                           \
	X(DISK_FULL, 215, "free some space on that file system")                                   \
	X(INTERNAL, 216, "report this as a bug and include the log")                               \
	X(FORMAT_OLDER, 217,                                                                       \
	  "export the data with the Cairn release that wrote the log, move the data directory "    \
	  "aside, run cairnutil format and import the data")                                       \
	X(RECOVERY_BEGUN, 220,                                                                     \
	  "finish the recovery with: cairnutil recover --unsafe --config FILE")                    \
	X(API_NO_SUCH_PATH, 301,                                                                   \
	  "GET /metrics, /v1/status, health, counters, config, events, command; POST"              \
	  " /v1/command, /v1/dataplane/start, stop, restart")                                      \
	X(API_METHOD, 302, "use GET for queries and POST for changes")                             \
	X(API_REFUSED, 303, "check GET /v1/status")                                                \
	X(API_ARGUMENT, 304, "set each argument to a value within its range")                      \
	X(API_NO_SERVICE, 305, "start the dataplane on this node, or use another node")            \
	X(API_NO_TRACE, 306, "run the trace again; a node keeps only its most recent trace")       \
	X(RESTART_LOCKED, 307,                                                                     \
	  "wait for it to finish; if it was killed, its lock expires within a minute")             \
	X(API_CROSS_SITE, 308, "open the status page at localhost, and use cairnctl for commands") \
	X(CONFIG_ROLLED_BACK, 309,                                                                 \
	  "correct the settings, or allow more time with --wait, and run the command again")       \
	X(CONFIG_PRIVILEGED, 310,                                                                  \
	  "run the command as root, or on an appliance load a new configuration at its console")   \
	X(COMMAND_NO_LEADER, 311,                                                                  \
	  "nothing was changed; retry when cairnctl status shows a quorum")                        \
	X(COMMAND_BUSY, 312, "nothing was changed; retry when the current change has finished")    \
	X(COMMAND_UNKNOWN, 313, "run cairnctl node list to see whether the change was applied")    \
	X(COMMAND_NO_SUCH_NODE, 314, "cairnctl node list shows the nodes")                         \
	X(COMMAND_EXISTS, 315,                                                                     \
	  "choose an unused ID, name and address (see cairnctl node list). If the existing "       \
	  "node is permanently lost, first run: cairnctl node remove NODE")                        \
	X(COMMAND_LAST_MEMBER, 316, "first add another member and wait for it to catch up")        \
	X(COMMAND_TOO_FEW, 317,                                                                    \
	  "add a member first, or use --force to accept that writes will stop")                    \
	X(COMMAND_QUORUM, 318, "start the unreachable voters first")                               \
	X(COMMAND_NOT_READY, 319,                                                                  \
	  "wait for the node to catch up; cairnctl status shows its progress")                     \
	X(COMMAND_BAD, 320, "choose a value within the allowed range")

enum problem_id {
	PROBLEM_NONE = 0,
#define PROBLEM_ENUM(name, number, cure) PROBLEM_##name = number,
	PROBLEMS(PROBLEM_ENUM)
#undef PROBLEM_ENUM
};

struct problem {
	enum problem_id id;
	char text[PROBLEM_TEXT_BYTES]; /* what failed, with the values involved; one line */
	char cure[PROBLEM_CURE_BYTES]; /* what to do about it; one line */
};

/* problem_set: fills *p with the table's cure. Returns -EINVAL, for "return problem_set(...)". */
int problem_set(struct problem *p, enum problem_id id, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* problem_cure: replaces the cure. Returns -EINVAL. */
int problem_cure(struct problem *p, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* problem_code: "CAIRN-0206" into out. problem_name: "ALREADY_RUNNING", static; "NONE". */
const char *problem_code(enum problem_id id, char out[16]);
const char *problem_name(enum problem_id id);

/* problem_default_cure: of the table; "" for none. */
const char *problem_default_cure(enum problem_id id);

/* problem_next: the id after this one in the table; PROBLEM_NONE starts and ends. */
enum problem_id problem_next(enum problem_id id);

#endif
