/* SPDX-License-Identifier: Apache-2.0 */
/* The option lists of cairnctl's command table. Only main.c includes this file. */
#ifndef CAIRN_MGMT_CAIRNCTL_OPTIONS_H
#define CAIRN_MGMT_CAIRNCTL_OPTIONS_H

#include "mgmt/cli/args.h"

/* clang-format off */
#define OPTION_UNTIL \
	{"until", "TIME", "use the last backed-up state up to this time, such as 14:05", 0}
#define OPTION_DIR {"dir", "DIR", "lab directory (default /var/tmp/cairn-lab-UID)", 'd'}
#define OPTION_WAIT {"wait", "TIME", "time to wait for the nodes to serve (default 60s)", 'w'}
#define OPTIONS_NODES \
	{"endpoints", "LIST", "comma-separated [gw:]host:port (CAIRN_ENDPOINTS)", 'e'}, \
	{"node", "I", "send requests to this node (default: any)", 'n'}, \
	{"timeout", "TIME", "request timeout, e.g. 500ms (default 5s)", 't'}, \
	OPTION_DIR
#define OPTIONS_KV \
	OPTIONS_NODES, \
	{"record", "FILE", "append the operations to a history, for testing Cairn itself", 0}
#define OPTIONS_PIPE \
	{"window", "N", "operations in flight, 1 to 1024 (default 1024)", 0}, \
	{"patience", "TIME", "time limit per record, including retries (default 30s)", 0}

#define OPTION_SOCKET {"socket", "PATH", "control socket of one cairnd (CAIRN_SOCKET)", 's'}
#define OPTION_HOSTS {"hosts", "LIST", "query these machines over SSH: root@a,root@b,..", 0}
#define OPTIONS_CHANGE \
	{"wait", "TIME", "time to wait for the change to complete (default 10m)", 'w'}, \
	{"no-wait", NULL, "return as soon as the change is committed", 0}, \
	{"timeout", "TIME", "time to wait for the change to commit (default 10s)", 't'}
#define OPTIONS_DANGER \
	{"force", NULL, "proceed even if too few members remain to accept writes", 0}, \
	{"yes", NULL, "do not ask for confirmation", 'y'}

static const struct ctl_option options_lab_up[] = {
	OPTION_DIR, OPTION_WAIT,
	{"nodes", "N", "number of nodes, 1 to 7 (default 3)", 0},
	{"links", "TYPE", "memif (default), mesh, udp, veth or routed", 0},
	{"engine", "hermes|raft", "replication engine (default hermes)", 0},
	{"witnesses", "N", "make the last N nodes witnesses, which store no data", 0},
	{"witness", NULL, "short for --witnesses 1", 0},
	{"timers", "lab|production|..", "lab (default), production, auto or NAME=VALUE,..", 0},
	{"reads", "lease|confirmed|auto", "read mode (default lease: the nodes share a clock)", 0},
	{"spare", "N", "switch ports to reserve for lab add (default 2)", 0},
	{"shards", "N", "number of shards, 1 to 64 (default 1)", 0},
	{"workers", "N", "polling threads per node (default 1)", 0},
	{"idle", "wait|adaptive|spin|auto", "behaviour of idle workers (default wait)", 0},
	{"keys", "N", "key capacity of each node (default 400000)", 0},
	{"value-bytes", "SIZE", "memory for keys and values (default: follows --keys)", 0},
	{"wal-bytes", "SIZE", "log size per worker (default 256MiB)", 0},
	{"secure", NULL, "also require client credentials and encrypt all traffic", 0},
	{"no-auth", NULL, "do not authenticate the nodes", 0},
	{"hugepages", NULL, "use huge pages when enough are free (default: never)", 0},
	{"fault", "SPEC", "inject network faults; see cairnctl help lab fault", 0},
	{"gateway-port", "PORT", "UDP port of node 0 on 127.0.0.1 (default: any free port)", 0},
	{"port-base", "PORT", "UDP port of shard 0 on the nodes (default 7400)", 0},
	{"for-backup", "FILE", "prepare the cluster for restoring this backup", 0},
	{"from-backup", "SOURCE", "restore this file, directory or rclone REMOTE:PATH", 0},
	OPTION_UNTIL,
	{0},
};
static const struct ctl_option options_lab[] = {OPTION_DIR, {0}};
static const struct ctl_option options_lab_start[] = {OPTION_DIR, OPTION_WAIT, {0}};
static const struct ctl_option options_lab_kill[] = {
	OPTION_DIR,
	{"only", "PROCESS", "kill only the daemon, dataplane, redis or hosted processes", 0},
	{0},
};
static const struct ctl_option options_lab_add[] = {
	OPTION_DIR, OPTIONS_CHANGE,
	{"witness", NULL, "make the node a witness, which votes but stores no data", 0},
	{"learner", NULL, "keep the node a learner until node promote", 0},
	{"replaces", "ID", "remove this node once the new node is a member", 0},
	{0},
};
static const struct ctl_option options_status[] = {OPTION_DIR, OPTION_SOCKET, {0}};
static const struct ctl_option options_app_create[] = {
	{"hosted", "NAME", "confine the user to this hosted database", 0},
	{"db", "N", "use this database of the gateway, even if it has keys or users", 0},
	{"password-file", "FILE", "use this password, not a random one; - is standard input", 0},
	OPTION_DIR, OPTION_SOCKET, {0},
};
static const struct ctl_option options_redis[] = {
	{"password-file", "FILE", "password for acl setuser or --hosted; - is standard input", 0},
	{"db", "N", "select this Redis database first (default 0)", 0},
	{"hosted", "NAME", "use this hosted database instead of the gateway", 0},
	{"user", "NAME", "--hosted: log in as this user", 0},
	{"cacert", "PEM", "--hosted: use TLS, and trust these CA certificates", 0},
	{"server-name", "NAME", "--hosted: use TLS, and expect this name in the certificate", 0},
	{"cert", "PEM", "--hosted: TLS client certificate", 0},
	{"key", "PEM", "--hosted: private key of the client certificate", 0},
	OPTION_DIR, OPTION_SOCKET, {0},
};
static const struct ctl_option options_overview[] = {
	OPTION_DIR, OPTION_SOCKET, OPTION_HOSTS,
	{"wide", NULL, "show all columns of the table", 0},
	{0},
};
static const struct ctl_option options_health[] = {
	OPTION_DIR, OPTION_SOCKET, OPTION_HOSTS,
	{"wait", "TIME", "time to wait for the cluster to become healthy, e.g. 30s", 'w'},
	{"full", NULL, "treat DEGRADED (missing members) as a failure", 0},
	{0},
};
static const struct ctl_option options_latency[] = {
	OPTION_DIR, OPTION_SOCKET, OPTION_HOSTS,
	{"for", "TIME", "sampling period (default 1s); 0s covers the time since startup", 0},
	{0},
};
static const struct ctl_option options_top[] = {
	OPTION_DIR, OPTION_SOCKET, OPTION_HOSTS,
	{"count", "N", "exit after N updates (default: unlimited on a terminal, otherwise 1)", 0},
	{0},
};
static const struct ctl_option options_trace[] = {
	OPTION_DIR, OPTION_SOCKET, OPTION_HOSTS,
	{"key", "KEY", "trace only requests for this key", 0},
	{"db", "N", "KEY is a Redis key in this database of the gateway", 0},
	{"slower-than", "TIME", "trace only requests that take at least TIME, e.g. 5ms", 0},
	{"for", "TIME", "trace duration, at most 1h (default 10s)", 0},
	{"count", "N", "show the N slowest requests, 1 to 100 (default 3)", 0},
	{0},
};
static const struct ctl_option options_metrics[] = {
	OPTION_DIR, OPTION_SOCKET,
	{"list", NULL, "list the name, type and description of each metric", 0},
	{"alerts", NULL, "print Prometheus alert rules", 0},
	{"dashboard", NULL, "print a Grafana dashboard", 0},
	{0},
};
static const struct ctl_option options_support[] = {OPTION_DIR, OPTION_SOCKET, OPTION_HOSTS, {0}};
static const struct ctl_option options_rolling[] = {
	OPTION_DIR, OPTION_SOCKET, OPTION_HOSTS,
	{"wait", "TIME", "time to wait for each node to become healthy (default 10m)", 'w'},
	{"force", NULL, "proceed even if each restart interrupts service", 0},
	{"yes", NULL, "do not ask for confirmation", 'y'},
	{0},
};
static const struct ctl_option options_config_get[] = {
	OPTION_DIR, OPTION_SOCKET, OPTION_HOSTS,
	{"node", "NODE", "show only this node", 'n'},
	{0},
};
static const struct ctl_option options_config[] = {
	OPTION_DIR, OPTION_SOCKET, OPTION_HOSTS,
	{"node", "NODE", "change only this node", 'n'},
	{"dry-run", NULL, "validate and show the changes, but apply nothing", 0},
	{"wait", "TIME", "time for a node to return before it rolls back (default 10m)", 'w'},
	{"force", NULL, "restart nodes even if that interrupts service", 0},
	{"yes", NULL, "do not ask for confirmation", 'y'},
	{0},
};
static const struct ctl_option options_cluster_verify[] = {
	OPTION_DIR, OPTION_SOCKET,
	{"timeout", "TIME", "stop waiting for the result after this time (default: no limit)", 0},
	{0},
};
static const struct ctl_option options_events[] = {
	OPTION_DIR, OPTION_SOCKET, OPTION_HOSTS,
	{"follow", NULL, "keep printing new events", 'f'},
	{"since", "TIME", "start at this time or age, e.g. 03:00 or 10m", 0},
	{"until", "TIME", "end at this time or age", 0},
	{0},
};
#define OPTIONS_PROVISION \
	{"dry-run", NULL, "inspect and show the plan, but change nothing", 0}, \
	{"install", "DIRECTORY", "install this release on servers that lack Cairn", 0}, \
	{"device", "DEVICE", "[net] device, or bypass for any spare NIC", 0}, \
	{"set", "SETTING=VALUE", "override a setting, e.g. cpu.workers=2; repeatable", 0}, \
	{"wait", "TIME", "time to wait for the nodes to serve (default 10m)", 'w'}
#define OPTIONS_EXTEND \
	{"hosts", "LIST", "existing nodes (default: CAIRN_HOST, local node, context)", 0}, \
	{"certificate", "PEM", "its own TLS certificate and private key", 0}, \
	{"address", "ADDRESS", "[net] address of the new node (default: automatic)", 'a'}, \
	OPTIONS_PROVISION
static const struct ctl_option options_size[] = {
	{"keys", "N", "number of keys", 0},
	{"key-size", "SIZE", "average size of a key (default 32)", 0},
	{"value-size", "SIZE", "average size of a value", 0},
	{"hosted", "SIZE", "memory budget of a hosted database; repeatable", 0},
	{"redis", NULL, "include the Redis gateway", 0},
	{"engine", "hermes|raft", "replication engine (default hermes)", 0},
	{"set", "SETTING=VALUE", "assume a setting, e.g. cpu.workers=2; repeatable", 0},
	{0},
};
static const struct ctl_option options_create[] = {
	{"from-backup", "SOURCE", "restore this file, directory or rclone REMOTE:PATH", 0},
	OPTION_UNTIL,
	{"redis", NULL, "serve Redis clients on port 6379, with a password", 0},
	{"engine", "hermes|raft", "replication engine (default hermes)", 0},
	{"witnesses", "N", "make the last N hosts witnesses, which store no data", 0},
	{"encrypt", "yes|no", "whether traffic is encrypted (default yes)", 0},
	{"addresses", "LIST", "one [net] address per host (default: automatic)", 0},
	OPTIONS_PROVISION, {0},
};
static const struct ctl_option options_cluster_add[] = {
	OPTIONS_EXTEND,
	{"witness", NULL, "make the node a witness, which votes but stores no data", 0},
	{0},
};
static const struct ctl_option options_cluster_replace[] = {
	OPTIONS_EXTEND, {"yes", NULL, "do not ask for confirmation", 'y'}, {0},
};
static const struct ctl_option options_init[] = {
	{"config", "FILE", "configuration file of this node", 'c'},
	{"engine", "hermes|raft", "replication engine; must match on every node", 0},
	{"join", NULL, "format the node to join an existing cluster", 0},
	{"witness", NULL, "make the node a witness, which votes but stores no data", 0},
	{"device", "DEVICE", "put a log on this blank block device; repeat for each worker", 0},
	{"for-backup", "FILE", "prepare the cluster for restoring this backup", 0},
	OPTION_UNTIL,
	{0},
};
static const struct ctl_option options_change[] = {
	OPTION_DIR, OPTION_SOCKET, OPTIONS_CHANGE, OPTIONS_DANGER, {0},
};
static const struct ctl_option options_resume[] = {
	OPTION_DIR, OPTION_SOCKET,
	{"bootstrap", NULL, "start a new cluster without its missing initial members", 0},
	{"timeout", "TIME", "time to wait for the node's response (default 10s)", 't'},
	{"yes", NULL, "do not ask for confirmation", 'y'},
	{0},
};
static const struct ctl_option options_add[] = {
	OPTION_DIR, OPTION_SOCKET, OPTIONS_CHANGE,
	{"address", "ADDRESS", "IPv4 address of the new node ([net] address)", 'a'},
	{"id", "ID", "ID of the new node ([node] id; default: lowest unused ID)", 0},
	{"witness", NULL, "make the node a witness, which votes but stores no data", 0},
	{"learner", NULL, "keep the node a learner until node promote", 0},
	{"replaces", "NODE", "remove this node once the new node is a member", 0},
	{"yes", NULL, "do not ask for confirmation", 'y'},
	{0},
};
static const struct ctl_option options_node[] = {
	OPTION_DIR, OPTION_SOCKET,
	{"wait", "TIME", "time to wait for completion; 0s returns immediately (default 60s)", 'w'},
	{0},
};
static const struct ctl_option options_node_stop[] = {
	OPTION_DIR, OPTION_SOCKET,
	{"wait", "TIME", "time to wait for completion; 0s returns immediately (default 60s)", 'w'},
	{"yes", NULL, "do not ask, even if the cluster cannot spare the node", 'y'},
	{0},
};
static const struct ctl_option options_node_restart[] = {
	OPTION_DIR, OPTION_SOCKET,
	{"wait", "TIME", "time to wait for completion; 0s returns immediately (default 60s)", 'w'},
	{"owner", "N", "restart as the holder of the node lock", 0},
	{"yes", NULL, "do not ask, even if the cluster cannot spare the node", 'y'},
	{0},
};
static const struct ctl_option options_node_lock[] = {
	OPTION_DIR, OPTION_SOCKET,
	{"owner", "N", "a positive number that identifies the holder (required)", 0},
	{"release", NULL, "release the lock", 0},
	{0},
};
static const struct ctl_option options_restart[] = {
	OPTION_DIR, OPTION_SOCKET,
	{"force", NULL, "restart even if other nodes are unhealthy", 0},
	{"yes", NULL, "do not ask for confirmation", 'y'},
	{0},
};
static const struct ctl_option options_transfer[] = {
	OPTION_DIR, OPTION_SOCKET, OPTIONS_CHANGE,
	{"to", "NODE", "the new leader (default: chosen automatically)", 0},
	{0},
};
static const struct ctl_option options_kv[] = {OPTIONS_KV, {0}};
static const struct ctl_option options_nodes[] = {OPTIONS_NODES, {0}};
#define OPTIONS_DEADLINE \
	{"ttl", "TIME", "expire the key after this time, e.g. 30s or 7d", 0}, \
	{"at", "DATE", "expire the key at this time, e.g. 2031-05-01T12:00:00Z", 0}
static const struct ctl_option options_del[] = {
	OPTIONS_KV,
	{"version", "V", "delete the key only if it has this version", 'v'},
	{"value-is", "VALUE", "delete the key only if it has this value", 0},
	{"prefix", "P", "delete all keys with this prefix, after confirmation", 0},
	{"yes", NULL, "do not ask for confirmation", 'y'},
	{0},
};
#define OPTION_LOG_FORCE {"force", NULL, "fence a writer that is alive", 0}
static const struct ctl_option options_log_append[] = {OPTIONS_NODES, OPTION_LOG_FORCE, {0}};
static const struct ctl_option options_log_tail[] = {
	OPTIONS_NODES,
	{"from", "POSITION", "start here (default: at the latest snapshot)", 0},
	{"follow", NULL, "keep printing new records", 'f'},
	{"count", "N", "exit after N records", 0},
	{0},
};
static const struct ctl_option options_log_trim[] = {
	OPTIONS_NODES,
	{"before", "POSITION", "discard earlier records of a log without a snapshot", 0},
	{"ignore-pins", NULL, "trim even if that stops followers and backups", 0},
	OPTION_LOG_FORCE, {0},
};
static const struct ctl_option options_log_repair[] = {
	OPTIONS_NODES, {"yes", NULL, "do not ask for confirmation", 'y'}, {0},
};
static const struct ctl_option options_log_delete[] = {
	OPTIONS_NODES,
	{"yes", NULL, "do not ask for confirmation", 'y'},
	{"force", NULL, "delete it even if it has a live writer or is hosted", 0},
	{0},
};
static const struct ctl_option options_kv_watch[] = {
	OPTIONS_NODES,
	{"prefix", NULL, "watch all keys that start with KEY", 0},
	{"changes", NULL, "do not print the initial state", 0},
	{"deletions", NULL, "print no put lines", 0},
	{"new-values", NULL, "omit a put that leaves the value unchanged, such as a new TTL", 0},
	{"count", "N", "exit after this many put and del lines", 0},
	{0},
};
static const struct ctl_option options_get[] = {
	OPTIONS_KV,
	{"with-version", NULL, "print VALUE<TAB>VERSION", 0},
	{"raw", NULL, "print the exact bytes, without escaping or a newline", 0},
	{0},
};
static const struct ctl_option options_put[] = {
	OPTIONS_KV,
	{"if-absent", NULL, "write only if the key does not exist", 0},
	{"lease", "ID", "attach the key to this lease", 0},
	OPTIONS_DEADLINE,
	{0},
};
static const struct ctl_option options_expire[] = {
	OPTIONS_KV, OPTIONS_DEADLINE,
	{"value-is", "VALUE", "set the expiry only if the key has this value", 0},
	{0},
};
static const struct ctl_option options_incr[] = {
	OPTIONS_KV,
	{"ttl", "TIME", "set this TTL if the key has none", 0},
	{0},
};
static const struct ctl_option options_cas[] = {
	OPTIONS_KV,
	{"value-is", "OLD", "expected value (alternative to --version)", 0},
	{"version", "V", "expected version; 0 means that the key must not exist", 'v'},
	OPTIONS_DEADLINE,
	{0},
};
static const struct ctl_option options_import[] = {
	OPTIONS_KV, OPTIONS_PIPE,
	{"format", "tsv|md5sums|..", "input format, required if ambiguous (default tsv)", 'f'},
	{"acked", "FILE", "append KEY<TAB>VALUE<TAB>VERSION of acknowledged records", 0},
	{"retry", NULL, "retry records whose outcome is unknown", 0},
	{"skip-large", NULL, "do not fail because of oversized records", 0},
	{"dry-run", NULL, "report what would be skipped or fail later; write nothing", 0},
	{"drop-fields", NULL, "ignore further columns, JSON members and Consul's flags", 0},
	{"skip-leased", NULL, "etcd, Consul: omit keys that have a lease or session", 0},
	{"drop-ttl", NULL, "etcd, Consul: import such keys as permanent keys", 0},
	{"redis-users", NULL, "let the key .redis/users replace all Redis users", 0},
	{"keep-extra", NULL, "Redis: accept keys that exist only in the cluster", 0},
	{"data-only", NULL, "Redis: let --dry-run ignore the commands and settings in use", 0},
	{"skipped", "FILE", "Redis: append the skipped keys to FILE as JSON lines", 0},
	{"db", "N", "Redis: import only this database (default: all)", 0},
	{"into-db", "N", "Redis: store that database as database N, 0 to 15", 0},
	{"prune", "LIMIT", "Redis: delete keys that the source lacks, if at most LIMIT", 0},
	{"cluster-node", NULL, "Redis: accept one primary of a Redis Cluster", 0},
	{"cacert", "PEM", "Redis: trusted CA certificates (default: the system's)", 0},
	{"server-name", "NAME", "Redis: name in the server's certificate (default: the host)", 0},
	{"cert", "PEM", "Redis: TLS client certificate", 0},
	{"key", "PEM", "Redis: private key of the client certificate", 0},
	{0},
};
#define OPTIONS_HOSTED \
	{"port", "PORT", "TCP port for clients; 0 for none", 'p'}, \
	{"tls-port", "PORT", "TCP port for clients that use TLS; 0 for none", 0}, \
	{"memory", "SIZE", "memory budget of the server, at least 16MiB", 'm'}, \
	{"pops", "at-least-once|held", "when BLPOP and BRPOP reply (default at-least-once)", 0}, \
	{"eviction", "POLICY", "the server's maxmemory-policy (default noeviction)", 0}, \
	{"keyspace-events", "FLAGS|off", "the server's notify-keyspace-events (default off)", 0}, \
	{"log", "long|short", "short saves space, but doubles the snapshots (default long)", 0}, \
	{"force", NULL, "skip the check of RAM and of nodes that are down", 0}
#define OPTIONS_HOSTED_WAIT \
	{"wait", "TIME", "time to wait for an owner; 0s returns immediately (default 10m)", 'w'}, \
	OPTION_SOCKET, OPTION_DIR
static const struct ctl_option options_hosted_create[] = {
	OPTIONS_HOSTED,
	{"take-name", NULL, "the gateway's Sentinel clients of this name have been stopped", 0},
	{"from", "FILE|URL", "load this RDB file, or a copy of this running server", 0},
	{"follow", NULL, "--from: keep copying the server's writes until a line of input", 0},
	{"cacert", "PEM", "--from: trusted CA certificates (default: the system's)", 0},
	{"server-name", "NAME", "--from: name in the server's certificate (default: the host)", 0},
	{"cert", "PEM", "--from: TLS client certificate", 0},
	{"key", "PEM", "--from: private key of the client certificate", 0},
	OPTIONS_HOSTED_WAIT, {0},
};
static const struct ctl_option options_hosted_set[] = { OPTIONS_HOSTED, OPTIONS_HOSTED_WAIT, {0} };
static const struct ctl_option options_hosted_handover[] = {
	{"force", NULL, "proceed even if no standby is ready", 0}, OPTIONS_HOSTED_WAIT, {0},
};
static const struct ctl_option options_hosted_snapshot[] = {
	{"ignore-errors", NULL, "let servers skip the commands that they cannot apply", 0},
	OPTIONS_HOSTED_WAIT, {0},
};
static const struct ctl_option options_hosted_export[] = {
	{"backup", "FILE", "read the database from this backup instead of the cluster", 0},
	OPTION_UNTIL,
	OPTION_SOCKET, OPTION_DIR, {0},
};
static const struct ctl_option options_hosted_delete[] = {
	{"yes", NULL, "do not ask for confirmation", 'y'}, OPTION_SOCKET, OPTION_DIR, {0},
};
#define OPTIONS_RANGE \
	{"start", "KEY", "only this key and greater ones", 0}, \
	{"after", "KEY", "only keys greater than this one", 0}, \
	{"before", "KEY", "only keys less than this one", 0}, \
	{"limit", "N", "stop after N keys", 0}, \
	{"reverse", NULL, "use descending order", 0}
static const struct ctl_option options_kv_list[] = {OPTIONS_NODES, OPTIONS_RANGE, {0}};
static const struct ctl_option options_export[] = {
	OPTIONS_KV, OPTIONS_PIPE, OPTIONS_RANGE,
	{"keys", "FILE", "export only the keys in the first column of FILE (- for stdin)", 'k'},
	{"keys-format", "tsv|..", "format of the --keys file; see kv import --format", 0},
	{"with-version", NULL, "print KEY<TAB>VALUE<TAB>VERSION", 0},
	{"allow-missing", NULL, "do not fail if listed keys do not exist", 0},
	{"drop-ttl", NULL, "do not fail if keys have a TTL or lease", 0},
	{0},
};

static const struct ctl_option options_lease_show[] = {
	OPTIONS_NODES, {"keys", NULL, "print only the attached keys, one per line", 0}, {0},
};
static const struct ctl_option options_lock[] = {
	{"wait", "TIME", "give up after this time; 0s tries once (default: no limit)", 'w'},
	{"ttl", "TIME", "TTL of the lock's lease, at least 1s (default 10s)", 0},
	{"grace", "TIME", "time from SIGTERM to SIGKILL (default 10% of the TTL, at most 40%)", 0},
	{"min-hold", "TIME", "hold the lock at least this long, even if COMMAND ends sooner", 0},
	{"leave-running", NULL, "release the lock when COMMAND exits, despite its descendants", 0},
	OPTIONS_NODES, {0},
};
static const struct ctl_option options_elect_show[] = {
	OPTIONS_NODES, {"follow", NULL, "keep printing each new leader", 'f'}, {0},
};

#define OPTION_PATIENCE \
	{"patience", "TIME", "time to keep retrying while no node is serving (default 10m)", 0}
static const struct ctl_option options_backup[] = {
	OPTIONS_NODES,
	{"since", "FILE", "make an incremental backup based on FILE", 0},
	{"no-snapshot", NULL, "never pause single-key writes; keeps transactions whole", 0},
	{"numbered", NULL, "for backups run: let deltas continue from this backup", 0},
	{"rate", "SIZE", "bytes per second; 0 means unlimited (default 16MiB)", 0},
	{"window", "N", "operations in flight, 1 to 1024 (default 64)", 0},
	OPTION_PATIENCE,
	{0},
};
static const struct ctl_option options_restore[] = {
	OPTIONS_NODES,
	{"prefix", "PREFIX", "restore only the keys with this prefix; repeatable", 0},
	{"db", "N", "restore only this Redis database, 1 to 15, or --prefix in it", 0},
	{"hosted", "NAME", "restore only this hosted database; repeatable", 0},
	OPTION_UNTIL,
	{"dry-run", NULL, "list what would be added, overwritten or kept", 0},
	{"missing", NULL, "restore only keys that do not exist in the cluster", 0},
	{"force", NULL, "overwrite existing keys; keys not in the backup are kept", 0},
	{"spool", NULL, "copy a pipe to TMPDIR first, and restore it like a file", 0},
	{"window", "N", "operations in flight, 1 to 1024 (default 1024)", 0},
	OPTION_PATIENCE,
	{0},
};

#define OPTIONS_BENCH \
	OPTION_DIR, \
	{"op", "KIND", "get, put, del, cas, incr or casv (default put)", 0}, \
	{"mix", "KIND:N,..", "weighted mix of operations, such as get:50,put:50", 0}, \
	{"workload", "a|b|c|f", "YCSB workload", 0}, \
	{"zipf", "SKEW", "key popularity, from 0 (uniform) to 0.999", 0}, \
	{"keys", "N", "number of keys (default 10k)", 0}, \
	{"value", "BYTES", "value size (default 64)", 0}, \
	{"secs", "SECONDS", "duration of each measurement", 0}, \
	{"warmup", "SECONDS", "duration of the warm-up before each measurement", 0}, \
	{"client", "N", "distinguishes the keys of concurrent runs, 0 to 99", 0}, \
	{"label", "TEXT", "name of the result in charts", 0}, \
	{"cleanup", NULL, "delete the keys at the end", 0}
static const struct ctl_option options_bench_run[] = {
	{"rate", "R", "operations per second (default 10k)", 0},
	{"closed", NULL, "use a closed loop instead of a fixed rate", 0},
	{"inflight", "N", "operations in flight in a closed loop (default 64)", 0},
	{"interval", "SECONDS", "resolution of the time series (default 1)", 0},
	OPTIONS_BENCH, {0},
};
static const struct ctl_option options_bench_sweep[] = {
	{"from", "R", "first rate, in operations per second (default 1k)", 0},
	{"to", "R", "highest rate (default: no limit)", 0},
	{"factor", "F", "ratio between successive rates (default 1.5)", 0},
	{"max-p99", "MS", "also treat a p99 latency above this as saturation", 0},
	OPTIONS_BENCH, {0},
};

static const struct ctl_option options_remote[] = {
	{"role", "viewer|operator", "read-only (viewer) or read-write (operator) access", 0},
	{"name", "NAME", "name of the key's owner, for the audit log", 0},
	{0},
};
/* clang-format on */

#endif
