/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Connects a replica (replica.h) to the store and the log, both of which the caller owns. Call
 * these functions between steps.
 */
#ifndef CAIRN_REPLICATION_REPLICA_STORAGE_H
#define CAIRN_REPLICATION_REPLICA_STORAGE_H

#include "replication/core/checkpoint.h"
#include "replication/core/edit.h"
#include "replication/core/expiry/clocks.h"
#include "replication/core/replica_query.h"

struct replica;

/* ---- walks and scans ------------------------------------------------------------------------- */

/*
 * Returns the maximum number of store entries that this FETCH requests, up to WALK_STUBS_MAX, or 0
 * if it needs no walk. Only entries with a version above *ret_above qualify (store_walk).
 */
uint32_t replica_walk(const struct replica *r, const struct wire_message *fetch,
		      uint64_t *ret_above);

/*
 * If this FETCH is filtered, returns the store index at which its walk may stop, and otherwise 0.
 * A filtered walk omits the entries for which replica_skips is true.
 */
uint32_t replica_filter_end(const struct replica *r, const struct wire_message *fetch);
bool replica_skips(const struct replica *r, const struct entry *e);

/*
 * Finds the store index at which this SCAN continues. Returns false if its cursor does not belong
 * to this incarnation of the node (scan.h).
 */
bool replica_scan(const struct replica *r, const struct wire_message *scan, uint32_t *ret_place);

/* Returns the cursor that the replica would issue now. */
struct op_ts replica_scan_start(const struct replica *r);

/* Returns whether a range with a valid cursor may read the store. */
bool replica_serves_ranges(const struct replica *r);

/* ---- tombstones and expiry ------------------------------------------------------------------- */

enum tombstone replica_tombstone(const struct replica *r, const struct entry *e);
/* Call immediately before removing a tombstone. Returns the flags of its FORGET record. */
uint8_t replica_collect(struct replica *r, const struct entry *e);
/* Raft engine: whether the keys no longer correspond to the applied index. */
bool replica_is_void(const struct replica *r);

/* Returns the time until the value expires: 0 or less if it has, INT64_MAX if it has no TTL. */
int64_t replica_left_ms(struct replica *r, struct value v, uint64_t now_ns);

/* Returns whether the value's time has run out, so that no read may return it as current. */
bool replica_is_overdue(struct replica *r, struct value v, uint64_t now_ns);

/* Like replica_left_ms, but for clients: never more than the TTL that the key was given. */
int64_t replica_ttl_ms(struct replica *r, struct value v, uint64_t now_ns);

/*
 * Encodes the clock state that a restart needs, in at most CLOCKS_BYTES_MAX bytes. *ret_news grows
 * when the caller should log that state without delay.
 */
uint16_t replica_clocks(struct replica *r, uint64_t now_ns, uint8_t *out, uint32_t *ret_news);

/* Returns a number that grows when the node starts a clock, or learns of another node's new one. */
uint32_t replica_clock_generations(const struct replica *r);

/* Call regularly with the node's wall clock minus local time. */
void replica_set_wall(struct replica *r, int64_t offset_ms, uint64_t now_ns);

/* Returns what the clocks will read at at_ns, unless they jump. */
void replica_clocks_bound(const struct replica *r, uint64_t at_ns, uint64_t now_ns,
			  struct clocks_bound *ret);

/*
 * Returns the Unix time from which replica_left_ms counts to an expiry date. *ret_news grows
 * when a steady clock has jumped or is new.
 */
uint64_t replica_wall_ms(const struct replica *r, uint64_t now_ns, uint32_t *ret_news);

/* Returns the Unix time on which a majority of the nodes' clocks agree, or 0. */
uint64_t replica_agreed_ms(const struct replica *r, uint64_t now_ns);

/*
 * ---- large values (docs/design/large-values.md) ----
 *
 * The caller must not pass a message to the replica until the body that it refers to is complete.
 */

/* Decides whether a client's update needs its body. */
enum judgement replica_judge(struct replica *r, const struct wire_header *h,
			     const struct wire_message *m);

/* Returns whether the value of this INV or COPY would replace that of e, which may be NULL. */
bool replica_takes_value(const struct replica *r, const struct entry *e,
			 const struct wire_message *m);

/* Finds the reference of an update in a Raft message. Returns false if absent or applied. */
bool replica_reference(const struct replica *r, const struct raft_message *m,
		       struct reference *ret);

/* Like replica_reference, but also for an entry that has already been applied. */
bool replica_any_reference(const struct raft_message *m, struct reference *ret);

/* Returns whether a waiting operation may still write this reference into a key. */
bool replica_needs_body(const struct replica *r, struct op_ts name);

/* Visits every body that the replica needs. Returns true if the visitor ended the search. */
bool replica_visit_bodies(const struct replica *r, body_visitor *visit, void *context);

/* Call this when a body is freed. */
void replica_on_body_dropped(struct replica *r, struct op_ts name);

/* ---- recovery and compaction (core/checkpoint.h) --------------------------------------------- */

/* Takes one record that recovery has read. Call it before the first step. */
struct recover_result replica_recover(struct replica *r, const struct recovered *in);

/*
 * Iterates over the checkpoint that compaction must log before it frees the oldest segment. Start
 * with *cursor = 0, and write the first three parts together. Returns false after the last part.
 */
bool replica_restate(const struct replica *r, uint64_t *cursor, struct checkpoint_part *ret);

/*
 * Returns the maximum size of those parts, excluding entries. With `told`, returns the size of what
 * recovery found already logged.
 */
uint64_t replica_restate_bytes(const struct replica *r, bool told);

/*
 * Raft only: returns a record that must precede the checkpoint and any relocated key, or false if
 * there is none.
 */
bool replica_tell_effects(struct replica *r, struct checkpoint_part *ret);

/* Returns the request that wrote the key, or {0, 0} if it is unknown. */
struct request_id replica_request_id(const struct replica *r, const struct entry *e);

struct replica_log replica_log(const struct replica *r);
struct replica_copy replica_copy(const struct replica *r);
void replica_log_tell(struct replica *r, enum log_news news, uint64_t value);

#endif
