/* SPDX-License-Identifier: Apache-2.0 */
/* large_priv.h: what the sources of this folder are for one another. */
#ifndef CAIRN_DATAPLANE_LARGE_LARGE_PRIV_H
#define CAIRN_DATAPLANE_LARGE_LARGE_PRIV_H

#include "dataplane/large/large.h"

/* transfer_of, _of_request: of the body with that name; of a client's request; NULL: none. */
struct transfer *transfer_of(struct large *l, struct op_ts name);
struct transfer *transfer_of_request(struct large *l, const struct wire_header *h,
				     uint64_t request);

/*
 * transfer_has_place: one more may be under way for this reason. transfer_sends_enough: with so
 * many more bytes too much would be under way from there.
 */
bool transfer_has_place(const struct large *l, enum need need);
bool transfer_sends_enough(const struct large *l, const struct wire_header *h, uint32_t more);

/*
 * transfer_begin: a body is to come; NULL: there is no room for it now. transfer_drop: what has
 * come of it is of no use. transfer_move: into another state. transfer_room: more of the store must
 * be free for a body of so many bytes.
 */
struct transfer *transfer_begin(struct large *l, const struct frame_info *info,
				const struct wire_header *h, const struct reference *r,
				enum need need);
void transfer_drop(struct large *l, struct transfer *t);
void transfer_move(struct large *l, struct transfer *t, enum transfer_state to);
uint64_t transfer_room(const struct large *l, uint32_t bytes, enum need need);

/*
 * large_will_do: a message that refers to this body can go on; term: of who sends an entry of its
 * log, 0: it is another message. large_is_here: the same, and else the body is asked for.
 */
bool large_will_do(struct large *l, const struct wire_header *h, const struct reference *r,
		   uint32_t term);
bool large_is_here(struct large *l, const struct frame_info *info, const struct wire_header *h,
		   const struct reference *r, uint32_t term);

/*
 * large_ask: for pieces, as many as may be under way. large_keep_message: it goes on when the body
 * is here; the last one that names it. large_wanted: somebody asks for pieces.
 */
void large_ask(struct large *l, struct transfer *t);
void large_keep_message(struct transfer *t, const struct frame_info *info,
			const struct wire_header *h, const struct wire_message *m);
void large_wanted(struct large *l, const struct frame_info *info, const struct wire_header *h,
		  const struct wire_message *m);

/*
 * large_client_awaits: as large_awaits, a client's update. In each round: large_call: clients whose
 * turn has come. large_release: Raft messages that wait no longer.
 */
bool large_client_awaits(struct large *l, const struct frame_info *info,
			 const struct wire_header *h, const struct wire_message *m,
			 struct reference *r);
void large_call(struct large *l);
void large_release(struct large *l);

#endif
