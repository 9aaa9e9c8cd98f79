/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn_bridge.h: a message interface to libcairn, for bindings to other languages. C applications
 * use cairn.h instead.
 *
 * A bridge is a handle with a thread of its own. Any thread may submit requests, and one thread at
 * a time collects the responses. Both calls transfer a batch of messages as plain bytes, and
 * neither waits for the cluster. The bridge queues requests beyond the handle's capacity, fails
 * over, and reads and compares values of any size. It renews leases even while the application's
 * runtime is busy.
 *
 * Every request has exactly one response, with the request's tag and kind. Responses arrive in any
 * order. A failed response has no parts. If it has a value, that is a message which explains a
 * local cause, such as the limit on open files.
 *
 * Locks, leases and observers need no threads or descriptors of their own.
 */
#ifndef CAIRN_BRIDGE_H
#define CAIRN_BRIDGE_H

#include "cairn_lease.h"

#ifdef __cplusplus
extern "C" {
#endif

struct cairn_bridge;

/*
 * A message is this header in the machine's byte order, then the key, the value and any number of
 * parts. A part has the same form as a message. There is no padding, and unused fields are 0.
 */
struct cairn_message {
	uint64_t tag;	/* chosen by the caller; unique among its open requests and streams */
	uint32_t bytes; /* of the header, key, value and parts together */
	uint16_t kind;	/* enum cairn_message_kind */
	uint16_t code;	/* responses: enum cairn_status; otherwise as the kind describes */
	uint32_t key_bytes, value_bytes;
	struct cairn_version version;
	int64_t number;
	uint64_t ttl_ns;
	uint64_t lease;
	uint64_t stream;     /* the tag of the request that opened the stream */
	uint64_t timeout_ns; /* 0 or a longer time than the bridge's selects the bridge's */
};

/* The bits of `code` in requests that open a stream. */
#define CAIRN_MESSAGE_PREFIX	1u /* WATCH */
#define CAIRN_MESSAGE_KEYS_ONLY 2u /* WATCH, SCAN, RANGE */
#define CAIRN_MESSAGE_TRY	4u /* LOCK; see CAIRN_LOCK_TRY */
#define CAIRN_MESSAGE_REVERSE	8u /* RANGE */

/* Each comment lists the fields of the request and, after the arrow, those of the response. */
enum cairn_message_kind {
	CAIRN_MESSAGE_GET = 1, /* key -> value, version, ttl_ns */
	/* PUT and DELETE take one optional part: IF_VERSION or IF_VALUE, with CAIRN_EQUAL. */
	CAIRN_MESSAGE_PUT = 2,	  /* key, value, ttl_ns or lease -> version */
	CAIRN_MESSAGE_DELETE = 3, /* key -> version */
	CAIRN_MESSAGE_INCR = 4,	  /* key, number -> number, version */
	CAIRN_MESSAGE_EXPIRE = 5, /* key, ttl_ns or 0 to remove the TTL -> version */
	CAIRN_MESSAGE_TTL = 6,	  /* key -> ttl_ns, version */
	/*
	 * The parts are comparisons, then-operations, and optionally ELSE and else-operations. An
	 * operation has one of the first five kinds, without parts. All operations with a lease
	 * must have the same one. The response has number 1 if the comparisons held, and one part,
	 * with a status, for each operation that was executed.
	 */
	CAIRN_MESSAGE_TXN = 7,
	CAIRN_MESSAGE_COUNT = 8,    /* key (a prefix) -> number */
	CAIRN_MESSAGE_GRANT = 9,    /* ttl_ns -> lease */
	CAIRN_MESSAGE_RENEW = 10,   /* lease */
	CAIRN_MESSAGE_REVOKE = 11,  /* lease */
	CAIRN_MESSAGE_INSPECT = 12, /* lease -> ttl_ns, number (remaining ns), parts with a key */
	CAIRN_MESSAGE_LEASES = 13,  /* -> parts with a lease */
	CAIRN_MESSAGE_LEADER = 14,  /* key (a name) -> value, number (the token), lease */

	/* Parts of requests. `code` is an enum cairn_relation. */
	CAIRN_MESSAGE_IF_VERSION = 16, /* key, version */
	CAIRN_MESSAGE_IF_VALUE = 17,   /* key, value */
	CAIRN_MESSAGE_IF_NUMBER = 18,  /* key, number */
	CAIRN_MESSAGE_ELSE = 19,

	/*
	 * NEXT waits for the stream's next items, and returns them as parts. It fails with
	 * NOT_FOUND at the end, and with BUSY if another NEXT is waiting. CLOSE ends the stream and
	 * its open requests. It succeeds if there is no such stream, and may directly follow the
	 * request that opens one.
	 */
	CAIRN_MESSAGE_NEXT = 32,  /* stream */
	CAIRN_MESSAGE_CLOSE = 33, /* stream */
	CAIRN_MESSAGE_SYNC = 34,  /* stream; see cairn_watch_sync, and LOCK below */

	/* These open a stream. */
	CAIRN_MESSAGE_SCAN = 48,    /* key (a prefix), code. Items are PUT. */
	CAIRN_MESSAGE_WATCH = 49,   /* key, code. Items are PUT, DELETE, SYNCED and STALLED. */
	CAIRN_MESSAGE_OBSERVE = 50, /* key (a name). Items are LEADER; number 0 means none. */
	/*
	 * These streams have no items. The first NEXT returns the lock's token in `number`, or the
	 * session's lease, and waits for that without a timeout. The second fails with NOT_FOUND
	 * when the lock is lost or the lease has ended. CLOSE releases or revokes it, and for a
	 * lock fails with UNKNOWN if the cluster does not confirm that in time.
	 *
	 * Up to 512 locks with equal TTLs share a lease. If it ends, waiting locks queue again with
	 * a new one.
	 *
	 * SYNC reports why a lock's first NEXT is still waiting: BUSY or NOT_SERVING, as from
	 * cairn_lock_wait. It succeeds if the wait is over. Within a second of LOCK, it waits for
	 * the cluster instead of failing with NOT_SERVING.
	 */
	CAIRN_MESSAGE_LOCK = 51,    /* key (a name), value, code, ttl_ns */
	CAIRN_MESSAGE_SESSION = 52, /* ttl_ns */
	/*
	 * key (a prefix), code, number (the limit, or 0). The keys of up to three parts are the
	 * bounds start, after and before of cairn_range_open. Items are PUT.
	 */
	CAIRN_MESSAGE_RANGE = 53,

	/* Items. A PUT has key, value and version, and in a watch ttl_ns. A DELETE has a key. */
	CAIRN_MESSAGE_SYNCED = 64,
	CAIRN_MESSAGE_STALLED = 65, /* no node has served the watch for the bridge's timeout */
};

/* Options for cairn_bridge_open. Zero-initialise them. */
struct cairn_bridge_options {
	const char *endpoints;	/* as in struct cairn_options */
	const char *credential; /* the path of a credential file; NULL or "" uses CAIRN_KEY */
	/* NULL, "", or the field of that name from `cairnctl kv endpoints`. It precedes CAIRN_KEY.
	 */
	const char *local_credential;
	uint64_t timeout_ns; /* from submitting a request to its response; default 5 s */
	char *error;	     /* NULL, or CAIRN_ERROR_BYTES bytes for an error message */
	uint64_t zeros[4];   /* reserved */
};

/* Creates a bridge. Returns 0, or fails like cairn_connect. */
int cairn_bridge_open(const struct cairn_bridge_options *options, struct cairn_bridge **ret);

/*
 * Closes all streams, waits until their locks and leases have ended or the timeout passes, and
 * frees the bridge. Other requests are abandoned, and an abandoned update may still take effect. No
 * other call may be using the bridge. After fork(), this is the only function that the child may
 * call on an inherited bridge, and it does not affect the parent.
 */
void cairn_bridge_close(struct cairn_bridge *bridge);

/*
 * Copies a batch of requests. Returns 0, or accepts none of them and returns -ENOMEM, -EBADF if the
 * bridge is NULL, or -EINVAL if the lengths in a message are inconsistent.
 */
int cairn_bridge_submit(struct cairn_bridge *bridge, const void *requests, size_t bytes);

/*
 * Moves as many complete responses as fit into `buffer`, and returns their total size, or 0 if none
 * is ready. If the first one does not fit, it stays queued, and the result is its size.
 */
size_t cairn_bridge_collect(struct cairn_bridge *bridge, void *buffer, size_t bytes);

/* Returns a non-blocking descriptor that is readable while a response is ready. Do not read it. */
int cairn_bridge_fd(const struct cairn_bridge *bridge);

/*
 * Returns cairn_lock_remaining_ns for an open LOCK stream, cairn_session_remaining_ns for an open
 * SESSION stream, and otherwise, or for NULL, 0.
 */
uint64_t cairn_bridge_held_ns(struct cairn_bridge *bridge, uint64_t stream);

#ifdef __cplusplus
}
#endif

#endif
