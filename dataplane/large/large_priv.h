/* SPDX-License-Identifier: Apache-2.0 */
/* Interfaces shared by the sources in dataplane/large. */
#ifndef CAIRN_DATAPLANE_LARGE_LARGE_PRIV_H
#define CAIRN_DATAPLANE_LARGE_LARGE_PRIV_H

#include "dataplane/large/large.h"

#define STAGED_NS 200000000ull /* minimum time that a body is kept for its update */

/* Look up a transfer by body name or by client request. Return NULL if there is none. */
struct transfer *transfer_of(struct large *l, struct op_ts name);
struct transfer *transfer_of_request(struct large *l, const struct wire_header *h,
				     uint64_t request);

/* Returns whether a transfer slot is available at this priority. */
bool transfer_has_slot(const struct large *l, enum need need);

/* Returns whether `more` bytes would exceed the sender's limit on bytes in flight. */
bool transfer_over_limit(const struct large *l, const struct wire_header *h, uint32_t more);

/* Starts receiving a body. Returns NULL without capacity. The caller checks the slot quota. */
struct transfer *transfer_begin(struct large *l, const struct frame_info *info,
				const struct wire_header *h, const struct reference *r,
				enum need need);

/* Like transfer_begin, but only the allocation itself can fail. */
struct transfer *transfer_open(struct large *l, const struct frame_info *info,
			       const struct wire_header *h, const struct reference *r);

/*
 * Returns whether a client's value is within the quota if no other value is written concurrently.
 * `replaces` means that its update keeps the key's charge.
 */
bool exclusive_may_fit(const struct large *l, uint16_t shard, uint32_t bytes, bool replaces);

/* Starts the exclusive upload of such a value. Returns NULL if it has to wait. */
struct transfer *exclusive_begin(struct large *l, const struct frame_info *info,
				 const struct wire_header *h, const struct reference *r);

enum exclusive_verdict {
	EXCLUSIVE_USUAL,     /* the limits of transfer_begin apply */
	EXCLUSIVE_TAKES,     /* the body fits, as the only unreferenced one */
	EXCLUSIVE_POSTPONES, /* the offered body does not fit now */
};

/* Makes space for a peer's body, which may end this worker's exclusive upload. */
enum exclusive_verdict exclusive_judge(struct large *l, const struct wire_header *h,
				       const struct reference *r, enum need need);

/* Returns what is known about the path from the sender, which for a client is nothing. */
struct congestion_path transfer_path(const struct large *l, const struct transfer *t);

/* Aborts a transfer and discards the received data. */
void transfer_drop(struct large *l, struct transfer *t);

/* Changes the state of a transfer. */
void transfer_move(struct large *l, struct transfer *t, enum transfer_state to);

/* Returns the amount that the store's free memory must exceed to accept a body of `bytes`. */
uint64_t transfer_memory_needed(const struct large *l, uint32_t bytes, enum need need);

/*
 * Return whether a message that refers to this body can be delivered. If not, large_ensure also
 * requests the body. `term` is the leader's term for a Raft entry or snapshot key, otherwise 0.
 */
bool large_is_available(struct large *l, const struct wire_header *h, const struct reference *r,
			uint32_t term);
bool large_ensure(struct large *l, const struct frame_info *info, const struct wire_header *h,
		  const struct reference *r, uint32_t term);

/*
 * Makes space for the missing body of a COPY, and returns whether to request that body. Otherwise
 * the COPY has been dropped or its key deferred, or the worker has failed. `e` is the key, or NULL.
 */
bool copy_space_admits(struct large *l, const struct frame_info *info, const struct wire_header *h,
		       const struct entry *e, const struct wire_message *m,
		       const struct reference *r);

/* Makes space for the missing body of a Raft entry, or fails the worker if it can never fit. */
void copy_space_for_entry(struct large *l, uint16_t shard, const struct reference *r);

/* Logs a fragment that has been copied into the body. */
void large_log_piece(struct large *l, const struct transfer *t, uint32_t piece);

/* Continues a transfer whose body is complete, verified and logged. */
void large_complete(struct large *l, struct transfer *t);

/*
 * pushed_add stages an unrequested fragment, and pushed_take looks for a complete value from the
 * same sender. `name` is the timestamp field of the PIECE messages.
 */
void pushed_add(struct large *l, const struct wire_header *h, const struct wire_message *m);
bool pushed_take(struct large *l, const struct wire_header *h, struct op_ts name,
		 const struct reference *r, struct staged_value *ret);

/* Stores and logs the body of a new transfer. Returns false, doing nothing, if the log is busy. */
bool pushed_store(struct large *l, const struct transfer *t, const struct staged_value *v);

/* Returns the peers to which a client's body can be pushed without offering it first. */
uint8_t pushed_peers(const struct large *l, const struct transfer *t);

/* Stages a PIECE message with SPLICE_PIECE_ID. */
void spliced_add(struct large *l, const struct wire_header *h, const struct wire_message *m);

/* Assigns any splice of a client's request to the body `name`. `e` is the key, or NULL. */
void spliced_name(struct large *l, const struct wire_header *h, uint64_t request,
		  const struct entry *e, struct op_ts name);

/* Returns whether the body has a staged splice that no transfer has tried. */
bool spliced_is_staged(const struct large *l, uint16_t shard, struct op_ts name);

/*
 * spliced_make builds and logs a body from its staged splice, or returns BODY_NONE. spliced_begin
 * then marks the fragments that the body's new transfer need not request.
 */
uint32_t spliced_make(struct large *l, const struct wire_header *h, const struct reference *r);
void spliced_begin(const struct large *l, struct transfer *t);

/* Requests as many fragments as the window allows. */
void large_request(struct large *l, struct transfer *t);

/* Saves a message for delivery when the body is complete, replacing any saved earlier. */
void large_save_message(struct transfer *t, const struct frame_info *info,
			const struct wire_header *h, const struct wire_message *m);

/* Queues a request for fragments. */
void large_on_want(struct large *l, const struct frame_info *info, const struct wire_header *h,
		   const struct wire_message *m);

/* Like large_awaits, for a client's update. */
bool large_client_awaits(struct large *l, const struct frame_info *info,
			 const struct wire_header *h, const struct wire_message *m,
			 struct reference *r);

/* Called in each poll iteration to start queued client updates and deliver held Raft messages. */
void large_start_queued(struct large *l);
void large_release(struct large *l);

#endif
