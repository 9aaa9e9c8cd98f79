/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ctl_proto.h: what the programs of a node must agree on to work together: the names of a node's
 * files, the HTTP API of cairnd on its UNIX socket (paths, and fields of the JSON answers), the
 * states that it tells, and the exit codes of all programs. Includes nothing.
 *
 * Every answer is one JSON object with "schema" first. Ids (cluster, incarnation) are strings: JSON
 * numbers lose bits above 2^53. Counters and sizes are numbers up to 2^53 and strings beyond.
 * Every error answer has HTTP status >= 400 and is {"schema": CTL_SCHEMA_ERROR, "error": {"id",
 * "text", "cure"}}.
 */
#ifndef CAIRN_MGMT_COMMON_CTL_PROTO_H
#define CAIRN_MGMT_COMMON_CTL_PROTO_H

/* Socket of a node's daemon, unless [control] socket says otherwise: <runtime>/cairnd.sock */
#define CTL_SOCKET_NAME	    "cairnd.sock"
#define CTL_SOCKET_PATH_MAX 107	       /* bytes a UNIX socket path may have */
#define CTL_BODY_MAX	    (8u << 20) /* bytes of the largest answer */
#define CTL_RUNTIME_DEFAULT "/run/cairn"

/* Behind the path of the socket: a link to the file that cairnd logs to, if that is a file. */
#define CTL_LOG_LINK ".log"

/* What the service of the packages starts with. */
#define CTL_CONFIG_PACKAGED "/etc/cairn/node.toml"

/* Files of a node in its runtime folder, and in its data folder. */
#define CTL_FILE_LOCK	 "dataplane.lock" /* runtime and data folder: held by flock; pid in it */
#define CTL_FILE_STATS	 "stats" /* runtime: struct stats_region, see dataplane/telemetry/stats.h */
#define CTL_FILE_CONTROL "control" /* runtime: struct control_region, see telemetry/control.h */
#define CTL_FILE_LOCAL	 "local"   /* runtime: struct local_region, see dataplane/local/local.h */
#define CTL_FILE_LATENCY \
	"latency" /* runtime: struct latency_region, see dataplane/telemetry/latency.h */
#define CTL_FILE_GOSSIP	 "gossip" /* runtime: struct gossip_region, see telemetry/gossip.h */
#define CTL_FILE_PULSES	 "pulses" /* runtime: struct pulse_region, see telemetry/pulse.h */
#define CTL_FILE_TAP	 "tap"	  /* runtime: struct tap_region, see dataplane/telemetry/tap.h */
#define CTL_FILE_VERIFY	 "verify" /* runtime: struct verify_region */
#define CTL_FILE_RESTART "dataplane.restart" /* runtime: this incarnation must end; the floor */
#define CTL_FILE_LIFE	 "dataplane.life"    /* runtime: number of the last process, this boot */
#define CTL_FILE_EXTENTS "dataplane.extents" /* runtime: durable length of each log */
#define CTL_FILE_EVIDENCE "dataplane.evidence" /* runtime: exists while the node has evidence */
#define CTL_FILE_REJOIN "rejoin" /* data: an operator wants the logs set aside */
#define CTL_FILE_TIMERS	 "dataplane.timers"  /* runtime: lease_us and election_us of that process */
#define CTL_FILE_ERROR	 "dataplane.error" /* runtime: last start error: "CAIRN-0nnn\ttext\tcure" */
#define CTL_FILE_TRUSTED "trusted" /* data: see mgmt/dataplane/node_trust.c */
#define CTL_FILE_STREAM	 "stream-%u.wal"   /* data: log of worker %u */

#define CTL_FILE_CREDENTIAL "client.key" /* runtime: credential of the node's own clients */

#define CTL_FILE_REDIS_LOCK   "redis.lock"  /* runtime: as CTL_FILE_LOCK, of cairn-redis */
#define CTL_FILE_REDIS_ERROR  "redis.error" /* runtime: as CTL_FILE_ERROR; also while it runs */
#define CTL_FILE_REDIS_SOCKET "redis.sock"  /* runtime: for operators, without a password */

/*
 * GET  status    one node on one screen (fields below)
 * GET  health    {"schema", "healthy": bool, "state", "reasons": [{"id","text","cure"}]}
 *                healthy: the node serves (a witness: votes), and so does its Redis gateway;
 *                reasons: why not, or warnings
 * GET  counters  {"schema", "workers": n, "counters": {"<group>.<name>": number}}, summed
 * GET  latency   {"schema", "node": id, "stages": {"<stage>": {"<us>": writes}}, "core":
 *                {"waited_us", "times", "rounds"}}: sums that only grow; us: at most so many;
 *                stages: dataplane/telemetry/latency.h; core: how long, and how often,
 *                polling threads
 *                waited for a CPU, and how many poll iterations found work. null: not known
 * GET  config    {"schema", "file", "settings": {"<section>.<key>": value}, "peers": [..]}
 * GET  events?after=N        {"events": [..], "last": "N"}
 * POST command?verb=..       202, {"command": "N"}
 * GET  command?command=N     {"command", "done": bool, "index"}, or its error
 * POST audit?by=..&text=..   200, {"record": n}: the record has been logged
 * GET  audit?record=n        {"kept": bool}: the record is durable
 * GET  overview?after=N      {"state": the cluster status from this node alone, "status",
 *                "links": [{"a", "b", "up" (null if unknown), "rtt_us"}],
 *                "pages": [{"name", "url"}] of the other nodes, "samples": those
 *                after N (mgmt/telemetry/history.h), "events": the newest}
 * GET  top       {"node", "seen_permille": share of requests captured, "programs", "keys"} since
 *                the previous request; empty the first time (mgmt/telemetry/busiest.h)
 * GET  trace?for_ms=..&slower_us=..&key=HEX  {"trace": "N"}: the trace has started
 * GET  trace?end=N           {"node", "seen_permille", "restarted", ..} (mgmt/telemetry/spans.h)
 * POST stop, start, restart  202 immediately, {"schema", "action", "state"}; poll status
 * POST lock?owner=N, unlock?owner=N  200, or 409 if another owner holds the restart lock
 * GET  config/check          200, or 409 with the error in the configuration file
 * POST verify    202, {"pid", "run", "done", "keys"}: a comparison of the replicas has started
 * GET  verify    the same for the latest one and, once done, its result (cairnd/verification.c)
 * POST last-backup?cluster=HEX  200: the time has been recorded
 * GET  hosted    {"databases": as in the status, "nodes": what each data node can reserve}
 * GET  hosted/health?name=NAME  200 on the node that serves that database, otherwise 503
 */
#define CTL_PATH_EVENTS	  "/v1/events"
#define CTL_PATH_COMMAND  "/v1/command"
#define CTL_PATH_AUDIT	  "/v1/audit"
#define CTL_PATH_STATUS	  "/v1/status"
#define CTL_PATH_HEALTH	  "/v1/health"
#define CTL_PATH_COUNTERS "/v1/counters"
#define CTL_PATH_LATENCY  "/v1/latency"
#define CTL_PATH_CONFIG	  "/v1/config"
#define CTL_PATH_OVERVIEW "/v1/overview"
#define CTL_PATH_TOP	  "/v1/top"
#define CTL_PATH_TRACE	  "/v1/trace"
#define CTL_PATH_METRICS  "/metrics" /* no JSON: mgmt/telemetry/metrics.h */
#define CTL_PATH_PAGE	  "/"	     /* nor this */
#define CTL_PATH_STOP	  "/v1/dataplane/stop"
#define CTL_PATH_START	  "/v1/dataplane/start"
#define CTL_PATH_RESTART  "/v1/dataplane/restart"
#define CTL_PATH_LOCK	  "/v1/dataplane/lock"
#define CTL_PATH_UNLOCK	  "/v1/dataplane/unlock"
#define CTL_PATH_CHECK	  "/v1/config/check"
#define CTL_PATH_VERIFY	  "/v1/verify"
#define CTL_PATH_BACKUP	  "/v1/last-backup"
#define CTL_PATH_KEY_FILE "/v1/key-file"

#define CTL_PATH_HOSTED	       "/v1/hosted"
#define CTL_PATH_HOSTED_HEALTH "/v1/hosted/health"

#define CTL_RESTART_LOCK_MS 60000u /* the restart lock expires unless renewed within this time */

#define CTL_SCHEMA_STATUS   "cairn.status/1"
#define CTL_SCHEMA_HEALTH   "cairn.health/1"
#define CTL_SCHEMA_COUNTERS "cairn.counters/1"
#define CTL_SCHEMA_LATENCY  "cairn.latency/1"
#define CTL_SCHEMA_CONFIG   "cairn.config/1"
#define CTL_SCHEMA_ACTION   "cairn.action/1"
#define CTL_SCHEMA_EVENTS   "cairn.events/1"
#define CTL_SCHEMA_COMMAND  "cairn.command/1"
#define CTL_SCHEMA_OVERVIEW "cairn.overview/1"
#define CTL_SCHEMA_TOP	    "cairn.busiest/1"
#define CTL_SCHEMA_TRACE    "cairn.spans/1"
#define CTL_SCHEMA_VERIFY   "cairn.verify/1"
#define CTL_SCHEMA_ERROR    "cairn.error/1"

#define CTL_SCHEMA_HOSTED	 "cairn.hosted/1"
#define CTL_SCHEMA_HOSTED_HEALTH "cairn.hosted-health/1"

/*
 * States of a node, "state" in its answers. STOPPED: by request. FAILED: the dataplane could not
 * start, for a reason that waiting cannot cure, and is left alone until "start". The others are the
 * dataplane's own.
 */
#define CTL_STATE_STOPPED     "STOPPED"
#define CTL_STATE_STARTING    "STARTING"
#define CTL_STATE_RECOVERING  "RECOVERING"
#define CTL_STATE_WAITING     "WAITING"
#define CTL_STATE_SERVING     "SERVING"
#define CTL_STATE_STOPPING    "STOPPING"
#define CTL_STATE_DISK_FAILED "DISK_FAILED"
#define CTL_STATE_FAILED      "FAILED"
#define CTL_STATE_STALLED     "STALLED" /* it runs, and its workers do not go round */

/* Further states of a node, by the view service: alive, and not serving data. */
#define CTL_NODE_JOINING "JOINING"    /* a shadow: takes updates, copies what it lacks */
#define CTL_NODE_LEARNER "LEARNER"    /* the same, until an operator promotes it */
#define CTL_NODE_OUT	 "OUT"	      /* not in the view: left out, in hold-down, not yet let in */
#define CTL_NODE_DRAINED "DRAINED"    /* out by an operator's wish */
#define CTL_NODE_LEAVING "LEAVING"    /* on its way out for good */
#define CTL_NODE_REMOVED "REMOVED"    /* none of the cluster's any more (the node itself says so) */
#define CTL_NODE_OTHER	 "OTHER_DISK" /* the cluster knows this machine with another disk */
#define CTL_NODE_MOVED	 "OTHER_ADDRESS" /* than the cluster knows, and it hears no majority */
#define CTL_NODE_ENGINE	 "OTHER_ENGINE"	 /* it is formatted for another engine than the cluster's */
#define CTL_NODE_TWIN	 "TWIN"	  /* another process has the same disk: this one is refused */
#define CTL_NODE_EVIDENCE "EVIDENCE" /* its logs hold writes that the cluster has lost */
#define CTL_NODE_APART	 "APART"  /* another cluster has this id: somebody has to decide */
#define CTL_NODE_VOTING	 "VOTING" /* a witness at work */
#define CTL_NODE_SILENT	 "SILENT" /* in the view, not heard */
#define CTL_NODE_DEAD	 "DEAD"	  /* not in the view, not heard */

/*
 * The cluster status, as the node that is asked knows it. Reads and updates go on in the first
 * three of them.
 */
#define CTL_CLUSTER_HEALTHY    "HEALTHY"
#define CTL_CLUSTER_WARNINGS   "WARNINGS"   /* healthy; something wants attention */
#define CTL_CLUSTER_DEGRADED   "DEGRADED"   /* fewer members or voters than there are to be */
#define CTL_CLUSTER_READ_ONLY  "READ_ONLY"  /* fewer members than copies_min: no updates */
#define CTL_CLUSTER_RECOVERING "RECOVERING" /* starts from disks, or from a backup */
#define CTL_CLUSTER_NO_QUORUM  "NO_QUORUM"  /* no majority of voters: neither reads nor updates */
#define CTL_CLUSTER_UNKNOWN    "UNKNOWN"    /* this node does not run, or knows no cluster */

/* The cluster serves, but its replicas differ. Like WARNINGS, it is never a "cluster.state". */
#define CTL_CLUSTER_INCONSISTENT "INCONSISTENT"
#define CTL_CLUSTER_UNREACHABLE	 "UNREACHABLE" /* no node responded */

/*
 * Fields of the status answer. null: not known.
 *
 * "state"      of this node, CTL_STATE_* or CTL_NODE_*
 * "healthy"    bool: it does its part
 * "node"       {"id", "name", "address", "port", "incarnation": "3"}
 * "cluster"    {"id": "00c0ffee00c0ffee", "name", "state": CTL_CLUSTER_*, "engine", "durability",
 *              "nodes", "quorum": bool, "epoch", "revision": "N", "term", "leader": node or null,
 *              "leader_name", "voters", "voters_heard", "members", "members_wanted", "copies_min",
 *              "unsafe_recoveries", "changing": bool, "lease_ms", "commit": "N",
 *              "version": "0.8.0", "version_logged": "0.8.0", "version_held_by": [node]}
 * "members"    every node of the cluster, as this one knows it:
 *              [{"node", "name", "address", "role": "member"|"shadow"|"witness"|"out", "state",
 *              "heard": bool, "heard_ms", "rtt_us", "disk_us", "holddown_ms", "slow", "joined",
 *              "epoch", "lag", "incarnation": "N", "evictions", "drained", "leader": bool,
 *              "replaces", "keys", "space", "uptime_ms", "version", "load", "pending": bool,
 *              "changing": bool, "leaving": bool, "release": "0.8.0", "version_logged": "0.8.0",
 *              "voter": bool, "exited": bool}]
 *              exited: it has announced its end, although it may still count as heard;
 *              changing: like the cluster's, but ignores postponed changes of other nodes;
 *              pending: the state is DEAD or OUT only because the node has not joined yet;
 *              lag: of the view service's log; from keys on: as that node says; load: its last
 *              second, mgmt/telemetry/summary.h
 * "slow"       [{"node", "cause": "disk"|"link"|"processor", "other": node, "us", "text"}]:
 *              mgmt/telemetry/slow.h
 * "leaders"    engine raft: who leads each shard: [node or null]
 * "lag"        by node, what it lacks of the shards that this node leads: [updates or null]; only
 *              when it leads some
 * "local"      {"place", "ports": [UDP port on 127.0.0.1 that leads to node i]}: for programs in
 *              the same place (place.h); only where the kernel has no way to the data port
 * "redis"      {"pid": 0 while none runs, "restarts", "listen", "tls_listen", "socket",
 *              "operator_socket", "healthy": bool, "connections", "memory_bytes"}: only with
 * [redis] "dataplane"  {"pid", "uptime_ms", "restarts", "returns", "workers", "idle", "hugepages":
 * bool, "device", "disk": "io_uring"|"pwritev2", "direct": bool, "file_system", "next_start_ms",
 * "version"} pid: 0: it does not run; disk: how the logs are written, "" while it does not run;
 *              direct: past the page cache; next_start_ms: null: none is planned
 * "read_mode"  {"mode": "lease"|"confirmed", "reason", "text"}; null at a witness
 * "daemon"     {"pid", "version", "uptime_ms"}
 * "peers"      other nodes of the cluster: {"count", "linked"}; linked: heard lately
 * "shards"     {"count"}
 * "store"      {"keys", "tombstones" (of these, roughly), "keys_max", "bytes", "bytes_max",
 *              "space": "OK"|"LOW"|"FULL", "percent": in use at the fullest worker}
 * "log"        what is stored takes so much of it, and its size, over all streams: {"bytes",
 *              "bytes_max", "percent", "left_s", "waits_ms"}
 *              percent: of what fits the fullest one; left_s: until updates are refused, if it goes
 *              on growing as it does; null: not known, or not soon; waits_ms: for so long one of
 *              them has taken no new records; null: none waits longer than a moment
 * "hosted"     the hosted databases, if there are any (mgmt/cairnd/api_hosted.c)
 * "recovery"   {"records", "torn_bytes", "duration_us"}
 * "ops"        {"reads", "writes", "deletes", "cas", "incrs", "commits", "retransmits", "replays",
 *              "open"}
 * "warnings"   [{"id": "CAIRN-0101", "text", "cure"}]
 * "notices"    likewise: all is right now, and will not stay so by itself
 */
#define CTL_FIELD_SCHEMA    "schema"
#define CTL_FIELD_STATE	    "state"
#define CTL_FIELD_HEALTHY   "healthy"
#define CTL_FIELD_REASONS   "reasons"
#define CTL_FIELD_NODE	    "node"
#define CTL_FIELD_CLUSTER   "cluster"
#define CTL_FIELD_READ_MODE "read_mode"
#define CTL_FIELD_DATAPLANE "dataplane"
#define CTL_FIELD_DAEMON    "daemon"
#define CTL_FIELD_PEERS	    "peers"
#define CTL_FIELD_MEMBERS   "members"
#define CTL_FIELD_SHARDS    "shards"
#define CTL_FIELD_STORE	    "store"
#define CTL_FIELD_LOG	    "log"
#define CTL_FIELD_RECOVERY  "recovery"
#define CTL_FIELD_OPS	    "ops"
#define CTL_FIELD_AUTH	    "authentication"
#define CTL_FIELD_LOCAL	    "local"
#define CTL_FIELD_REDIS	    "redis"
#define CTL_FIELD_HOSTED    "hosted"
#define CTL_FIELD_WARNINGS  "warnings"
#define CTL_FIELD_NOTICES   "notices"
#define CTL_FIELD_SLOW	    "slow"
#define CTL_FIELD_COUNTERS  "counters"
#define CTL_FIELD_ACTION    "action"
#define CTL_FIELD_ERROR	    "error"
#define CTL_FIELD_ID	    "id"
#define CTL_FIELD_TEXT	    "text"
#define CTL_FIELD_CURE	    "cure"
#define CTL_FIELD_ABOUT "about" /* in a warning that is an observation of that node ID */
#define CTL_FIELD_BACKUP_AGE "backup_age_s"

/* Exit codes of every Cairn program. */
enum ctl_exit {
	CTL_EXIT_OK = 0,     /* done, healthy, predicate true */
	CTL_EXIT_FAILED = 1, /* failed, or predicate false */
	CTL_EXIT_USAGE = 2,  /* usage or configuration error; missing confirmation */
	CTL_EXIT_NOT_FOUND = 3,
	CTL_EXIT_DENIED = 4,	  /* not authorised */
	CTL_EXIT_CONFLICT = 5,	  /* conflict or precondition failed */
	CTL_EXIT_UNREACHABLE = 6, /* unreachable or timed out; nothing is known to have changed */
	CTL_EXIT_UNKNOWN = 7,	  /* the request may or may not have taken effect */
	CTL_EXIT_WARNINGS = 8,	  /* healthy with warnings (health only) */
	CTL_EXIT_RESTART = 9,	  /* cairn-dataplane, cairn-redis: start me again, at once */
};

#endif
