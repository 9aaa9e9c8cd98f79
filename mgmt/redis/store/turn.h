/* SPDX-License-Identifier: Apache-2.0 */
/*
 * turn.h: fairness between gateways that read, modify and write the same key. With optimistic
 * writes alone, the gateway nearest to the leader would win every race.
 *
 * The key .redis/turns/HASH holds one u64 ticket per gateway, as in Lamport's bakery algorithm. A
 * gateway that keeps losing takes a ticket above all others, writes when it has the lowest, and
 * then resets it to 0. Tickets are written with splices, which cannot conflict. A gateway that
 * keeps winning sees no conflicts, so it reads the tickets in the background and queues up if any
 * exist.
 *
 * Turns are advisory. Writes remain conditional, so a lost or ignored ticket only affects fairness.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_TURN_H
#define CAIRN_MGMT_REDIS_STORE_TURN_H

#include "mgmt/redis/resp/list.h"

#define TURN_SLOTS 1024u

struct queues;

struct turns {
	struct table by_name; /* keys that are contended, or are being checked for that */
	uint32_t own;	      /* this gateway's position among the tickets */
	struct turn_slot {    /* recent writes by hash; a collision only causes an extra read */
		uint64_t hash, written_ns, checked_ns;
	} slot[TURN_SLOTS];
};

/* Report that a version-guarded write has succeeded, or that several in a row have conflicted. */
void turn_note_success(struct queues *all, const struct table_entry *key);
void turn_note_conflicts(struct queues *all, struct text name);

/*
 * Return NULL if the key may be written now. Otherwise return a list for the caller to wait
 * in, which is moved to `ready` when the turn comes. Call turn_end() after each batch.
 */
struct list *turn_request(struct queues *all, struct text name, struct list *ready);
void turn_end(struct queues *all, struct text name);

#endif
