/* SPDX-License-Identifier: Apache-2.0 */
/*
 * core.h: the client protocol without I/O: operations and datagrams in, datagrams and completions
 * out. libcairn puts UDP sockets around it (client.c, datagrams.c), cairn-bench a polled port, the
 * simulator virtual time. One thread owns a core. No clock, no system call, no allocation after
 * init.
 *
 * One session per (server, shard), opened on first use and again when a server says NO_SESSION or
 * shows another incarnation. Operations waiting to go to one (server, shard) share datagrams. For
 * every shard the core has one number of its own and one sequence of request ids, the same at all
 * servers. Which node a server is it finds out: what is addressed to another one nodes drop.
 *
 * Every update takes effect at most once (S-ONCE). A server remembers request ids, so that
 * resending is safe; and with failover_ns an update without an answer, or whose server restarted,
 * is asked for again, elsewhere or there, as the same request: retry.c has the rules.
 *
 * A node that has too much to do says BUSY at once. Its client asks again, some times, each time
 * after about twice as long; then BUSY is the outcome. A request for a locked key is retried at
 * short intervals until its timeout.
 *
 * Outcomes are honest: an update that may have reached a server and whose fate is open at its
 * deadline ends as STATUS_UNKNOWN; one that was sent before and that the servers have forgotten as
 * STATUS_EVICTED: it may or may not have been applied. Without failover_ns an update also ends as
 * UNKNOWN when its session is lost. A read without an answer, and an update that certainly was not
 * executed, end at their deadline as STATUS_NOT_SERVING: nothing changed. STATUS_NO_SESSION and
 * STATUS_WAIT are never outcomes.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_CORE_H
#define CAIRN_DATAPLANE_CLIENT_CORE_H

#include "replication/core/edit.h"

#define CLIENT_SERVERS_MAX  (2 * NODES_MAX) /* those of a list, and all that nodes tell of */
#define CLIENT_POOLS	    5u /* for transactions, watches' polls and reads, logs and leases */
#define CLIENT_POOL_OPS_MAX 1024u
#define CLIENT_OPS_MAX	    (65536u + CLIENT_POOLS * CLIENT_POOL_OPS_MAX)
#define CLIENT_NODE_UNKNOWN 0xffu

/*
 * As the server of an operation with `any`: the operations submitted between two calls of
 * client_core_output start at one server, and the servers take turns. A read-modify-write
 * starts at a node that depends on its key, because updates from different nodes abort each other.
 */
#define CLIENT_SPREAD 0xfeu

struct client_core;

/*
 * What happened; the drop_ ones say why a received datagram, or a message of one, was ignored.
 * Names are the counter names users see. drop_wire counts by enum wire_verdict.
 */
/* clang-format off */
#define CLIENT_COUNTERS(X)                                                                         \
	X(datagrams_sent) X(datagrams_received) X(requests_sent) X(replies_received)               \
	X(retransmits) X(opens_sent) X(sessions_opened) X(sessions_lost) X(opens_refused)          \
	X(timeouts) X(outcomes_unknown) X(outcomes_evicted)                                        \
	X(retries)	  /* updates asked for again, elsewhere or after a restart */              \
	X(pauses)	  /* requests refused as BUSY, to be asked again after a pause */          \
	X(drop_kind)	  /* not a reply */                                                        \
	X(drop_server)	  /* the sender is not the node this server number stands for */           \
	X(drop_cluster)	  /* another cluster id */                                                 \
	X(drop_shard)	  /* no such shard in this cluster */                                      \
	X(drop_open)	  /* OPENED that answers no OPEN of ours (late, or doubled) */             \
	X(drop_shape)	  /* OPENED with a field out of range or another number of shards */       \
	X(drop_session)	  /* a result for a session that is not the current one */                 \
	X(drop_unmatched) /* a result for no open request (late, or doubled) */                    \
	X(drop_result)	  /* a result that no such request can have */
/* clang-format on */

struct client_counters {
#define CLIENT_COUNTER(name) uint64_t name;
	CLIENT_COUNTERS(CLIENT_COUNTER)
#undef CLIENT_COUNTER
	uint64_t drop_wire[WIRE_VERDICT_COUNT];
	uint64_t drop_unauthentic; /* unsealed, forged or replayed, if the core has a credential */
	uint64_t reads_merged;	   /* GETs that a merged request has completed */
};

struct client_core_config {
	uint64_t seed;		 /* of the client's numbers: must differ between clients */
	uint64_t cluster;	 /* cluster id; 0: learn it from the first OPENED */
	uint64_t retransmit_ns;	 /* first resend of a request; doubles, up to 16 times it */
	uint64_t timeout_ns;	 /* default deadline of an operation */
	uint64_t failover_ns;	 /* a server silent for this long: ask another one; 0: never */
	uint32_t ops_max;	 /* operations open at once, 1..CLIENT_OPS_MAX */
	uint32_t server_count;	 /* 1..CLIENT_SERVERS_MAX; server i is node i, or another one */
	uint32_t shard_count;	 /* of the cluster; 0: learn it from the first OPENED */
	uint16_t servers_unused; /* bitmap: servers that no operation may go to by itself */
	uint8_t release;	 /* to announce, if not RELEASE_UNKNOWN */
	uint8_t role;		 /* enum wire_role */
	bool find_peers;	 /* ask the nodes for each other's addresses: client_core_peer */
	bool merge_reads;	 /* send the GETs of a batch as one request (merge.h) */
	bool follow_leaders;	 /* start operations with `any` at their shard's Raft leader */
	/*
	 * A timer that runs out so late shows that the program was stopped, or the machine asleep:
	 * an operation whose time ended meanwhile gets what was left of it, once. 0: it does not.
	 */
	uint64_t away_ns;
	uint64_t queue_ns; /* target of congestion control (paths.h); 0 keeps windows fixed */
	bool find_nearest; /* measure the servers for client_core_nearer; needs queue_ns */
};

/* What a node has told of one: of itself first. */
struct client_peer {
	uint32_t ip;   /* host byte order; 0: there is no such node */
	uint16_t port; /* of shard 0 */
	uint8_t node;
	uint8_t server; /* that told it */
	bool self;	/* it is that one */
};

/* Receives the response to a multi-get (get_many.h). The caller sets data and bytes_max. */
struct client_many {
	uint8_t *data;
	uint32_t bytes_max;
	uint32_t bytes;	    /* received so far; after STATUS_OK, the whole response */
	uint32_t session;   /* where those bytes came from */
	uint64_t execution; /* and from which execution there */
};

/* A state machine that collects its own completions (owners.h). Each has one pool. */
enum client_owner { CLIENT_OWNER_NONE, CLIENT_OWNER_LOG, CLIENT_OWNER_LEASE, CLIENT_OWNERS };

/* What a GET does if its key is undecided (replication/core/undecided.h). */
enum client_undecided {
	UNDECIDED_WAIT,	  /* retries until its timeout, then ends like UNDECIDED_REPORT */
	UNDECIDED_REPORT, /* fails at once; see client_is_undecided */
	UNDECIDED_ACCEPT, /* returns the update in flight, and so is not linearizable */
};

#define CLIENT_UNDECIDED 1

/*
 * Takes the status and number of a GET's result. An undecided key makes it NOT_SERVING, or BUSY if
 * the commit of the key's lock is undecided. Neither says anything about the node's other keys.
 */
static inline bool client_is_undecided(enum status status, int64_t number)
{
	return (status == STATUS_NOT_SERVING || status == STATUS_BUSY) &&
	       number == CLIENT_UNDECIDED;
}

/* One operation. key and value are copied by submit. */
struct client_op {
	enum wire_type type; /* WIRE_GET .. WIRE_EDIT, or WIRE_UNLOCK */
	uint8_t server;	     /* which server coordinates it */
	bool any;	     /* or another one, if failover_ns allows */
	bool starts_there;   /* even if another server is the shard's leader */
	const uint8_t *key;
	uint32_t key_bytes;
	const uint8_t *value;
	uint32_t value_bytes;
	/*
	 * CAS; {0,0}: the key must not exist. DELV: the one to delete. SCAN: the cursor; that of
	 * the completion is the next one.
	 */
	struct op_ts expected;
	const uint8_t *compare; /* CASV: the value the key must have */
	uint32_t compare_bytes;
	int64_t delta; /* INCR */
	/* EDIT: guard, change, timing, number, deadline.due_ms; the rest is in the fields above. */
	struct edit edit;
	bool only_left;	     /* GET: no value is wanted, only the time left */
	uint8_t undecided;   /* GET: enum client_undecided */
	uint16_t shard;	     /* SCAN; 0 while client_core_shard_count is 0 */
	uint8_t flags;	     /* SCAN: WIRE_COUNT, WIRE_SUMS */
	uint64_t timeout_ns; /* 0: the default */
	uint64_t tag;	     /* the caller's, comes back in the completion */
	/*
	 * A value over VALUE_BYTES_MAX, not copied: PUT, CAS, CASV, EDIT: instead of `value`, which
	 * is empty then. GET: room for it; without it such a value is TOO_LARGE. It belongs to the
	 * core until the completion.
	 */
	uint8_t *body;
	uint32_t body_bytes;
	uint16_t splice_bytes; /* an update's splice (splice.h), which follows its body, or 0 */
	/*
	 * For the coordinator (txn.h), which collects these completions itself. A locked key
	 * results in BUSY immediately. In a GET, `expected` is { transaction ID, enum wire_read }.
	 */
	bool txn;
	uint64_t delay_ns; /* before the request is sent; part of the timeout */
	/*
	 * For watches (watch.h), which also collect their completions. `poll` sends a SCAN as
	 * CHANGES, which the node may hold for hold_ms. A shard may have SESSION_WINDOW polls.
	 */
	bool watch, poll;
	bool renews; /* sends a SCAN as CHANGES too, but with the ID of a read */
	uint8_t hold_ms; /* without `poll`: is added to each wait before the request is repeated */
	uint8_t owner;	 /* enum client_owner */
	/*
	 * Makes a GET a multi-get of the keys in `value`, or receives the page of a SCAN with
	 * WIRE_RANGE. The core owns it until the completion.
	 */
	struct client_many *many;
};

struct client_completion {
	uint64_t tag;
	enum status status;
	enum durability durability;
	uint8_t server; /* that answered, or was asked last */
	bool to_leader; /* it started at its shard's leader, whatever client_op.server said */
	/* which node that is; CLIENT_NODE_UNKNOWN: it never answered */
	uint8_t node;
	struct op_ts ts; /* the key's version; {0,0} when nothing is known */
	int64_t number;	 /* INCR, EDIT: edit.h; GET: OK: ms left, 0: no deadline; TOO_LARGE: bytes,
			    if known; TXN: OK: the WIRE_KNOWS_* bits of the responding node */
	uint32_t value_bytes; /* GET; SCAN: scan.h */
	bool is_body;	      /* GET: the value is where the operation had room for it */
	uint8_t value[VALUE_BYTES_MAX];
};

/*
 * client_core_size, client_core_init: bytes needed, and a core built in mem (16-byte aligned),
 * which the caller owns and frees. A configuration out of range is a programmer error.
 */
uint64_t client_core_size(const struct client_core_config *config);
struct client_core *client_core_init(void *mem, const struct client_core_config *config);

/*
 * client_core_submit: takes an operation. STATUS_OK: accepted, a completion will come;
 * STATUS_BUSY: ops_max are open; STATUS_TOO_LARGE; STATUS_BAD_REQUEST (empty key, no such server or
 * shard, not an operation). value is looked at for PUT, CAS and CASV only; TOO_LARGE is also a CASV
 * whose two values together are over the limit of one.
 */
enum status client_core_submit(struct client_core *c, const struct client_op *op, uint64_t now_ns);

/* client_core_restores, _unrestored: see cairn.h. */
void client_core_restores(struct client_core *c);
bool client_core_unrestored(const struct client_core *c);

/*
 * client_core_output: the next datagram to send, into payload (FRAME_PAYLOAD_MAX bytes). Returns
 * its length, 0 when there is nothing to send. *ret_server, *ret_shard say where it goes.
 */
uint32_t client_core_output(struct client_core *c, uint8_t *payload, uint8_t *ret_server,
			    uint16_t *ret_shard, uint64_t now_ns);

/* client_core_input: a datagram that came from a server. Anything malformed is ignored, counted. */
void client_core_input(struct client_core *c, uint8_t server, const uint8_t *payload,
		       uint32_t bytes, uint64_t now_ns);

/*
 * client_core_tick: timers: resends, deadlines. client_core_deadline_ns: no tick is useful before
 * (it may be early by a little); UINT64_MAX: never.
 */
void client_core_tick(struct client_core *c, uint64_t now_ns);
uint64_t client_core_deadline_ns(const struct client_core *c);

/*
 * client_core_rest: the same moment, less early, for who is about to sleep: operations that have
 * ended no longer count.
 */
uint64_t client_core_rest(struct client_core *c, uint64_t now_ns);

/* client_core_complete: takes the next finished operation; false when there is none. */
bool client_core_complete(struct client_core *c, struct client_completion *ret_completion);

/* client_core_finished: there is one. */
bool client_core_finished(const struct client_core *c);

/*
 * client_core_reset_identity: continues with new client IDs, derived from seed, and new sessions.
 * If copied is set, the process has forked and the parent may still complete the open updates, so
 * they all end as UNKNOWN. Otherwise the cluster has been recreated: the client rediscovers it, and
 * only updates that were already sent end as UNKNOWN. Reads are retried in both cases.
 */
void client_core_reset_identity(struct client_core *c, uint64_t seed, bool copied, uint64_t now_ns);

/*
 * client_core_silence_ns: for so long it has asked, without times when it was idle, and nobody of
 * this cluster had a session for it. client_core_foreign_cluster: another one that has meanwhile;
 * 0: none. client_core_successors: bitmap of servers that have opened a session all the same: their
 * cluster goes on with the data of this one. client_core_moved: this server has another address
 * now.
 */
uint64_t client_core_silence_ns(const struct client_core *c);
uint64_t client_core_foreign_cluster(const struct client_core *c);
uint16_t client_core_successors(const struct client_core *c);
void client_core_moved(struct client_core *c, uint8_t server);

/*
 * client_core_peer: the next thing a node has told of a node; false: nothing new.
 * client_core_ask_peers: asks once more, as nodes come and go. client_core_peers_end: no more of it
 * is wanted. client_core_use: from now on operations may go to this server, which is that node;
 * _leave: no longer, if there is another one; _used: bitmap of those. client_core_is: that node was
 * the last to answer there.
 */
bool client_core_peer(struct client_core *c, struct client_peer *ret_peer);
void client_core_peers_end(struct client_core *c);
void client_core_ask_peers(struct client_core *c);
void client_core_use(struct client_core *c, uint8_t server, uint8_t node);
void client_core_leave(struct client_core *c, uint8_t server);
uint16_t client_core_used(const struct client_core *c);

/*
 * Like client_core_ask_peers, for a client without operations, which therefore does not fail over.
 * If no server responds to the search, it probes all of them.
 */
void client_core_follow_peers(struct client_core *c);

/* Until the client knows its cluster, it accepts only this one from the servers in the bitmap. */
void client_core_hint(struct client_core *c, uint16_t servers, uint64_t cluster);

/* Makes a new client behave as if this cluster had responded first. 0 has no effect. */
void client_core_assume_cluster(struct client_core *c, uint64_t cluster);

/* Takes the server in use, and returns it or a clearly nearer one. It may queue probes. */
uint8_t client_core_nearer(struct client_core *c, uint8_t server);
bool client_core_is(const struct client_core *c, uint8_t server, uint8_t node);

/*
 * client_core_carries: datagrams to and from that server may have so many bytes, as far as this
 * machine knows (at first FRAME_PAYLOAD_MAX); what its node can take it tells itself.
 */
void client_core_carries(struct client_core *c, uint8_t server, uint32_t bytes);

/* Sets whether the transport sends larger datagrams as IP fragments, which is the default. */
void client_core_fragments(struct client_core *c, bool enabled);

/*
 * Ends the sessions with a server because the client's address is about to change. They reopen on
 * demand. Returns false and changes nothing while a request to that server is in flight.
 */
bool client_core_end_sessions(struct client_core *c, uint8_t server, uint64_t now_ns);

/* Sets how many full datagrams the transport can buffer, which limits the values pushed to it. */
void client_core_buffers(struct client_core *c, uint32_t datagrams);

/* client_core_open: operations open (submitted, completion not yet taken). */
uint32_t client_core_open(const struct client_core *c);

/* client_core_cluster, client_core_shard_count: as configured or learned; 0: not known yet. */
uint64_t client_core_cluster(const struct client_core *c);
uint32_t client_core_shard_count(const struct client_core *c);

/* Returns the number of the core's credential (secure.h), or 0 if it is unrestricted. */
uint16_t client_core_principal(const struct client_core *c);

const struct client_counters *client_core_counters(const struct client_core *c);

#endif
