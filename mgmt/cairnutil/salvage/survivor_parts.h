/* SPDX-License-Identifier: Apache-2.0 */
/*
 * survivor_parts.h: finds the orphans of a Hermes node, which are the logged parts of transactions
 * whose sequence record its disk has lost (Q-ORPHAN in docs/design/transactions.md). The other
 * parts of those transactions may be lost too, so an unsafe recovery rolls the orphans back.
 */
#ifndef CAIRN_MGMT_CAIRNUTIL_SALVAGE_SURVIVOR_PARTS_H
#define CAIRN_MGMT_CAIRNUTIL_SALVAGE_SURVIVOR_PARTS_H

#include "mgmt/cairnutil/salvage/salvage_table.h"
#include "mgmt/cairnutil/salvage/survivor.h"

struct survivor_orphan {
	uint16_t shard;
	struct op_ts ts;	 /* of the key's latest orphan; 0 if it is void or none was seen */
	bool is_seen;		 /* the scan has passed the key's first orphan */
	uint32_t previous_bytes; /* 0 if the key was absent before that */
	uint8_t previous[RECORD_BYTES_MAX]; /* the encoded update */
};

struct survivor_parts {
	struct salvage_table keys; /* key -> struct survivor_orphan */
	bool is_irreversible; /* an earlier value is gone, or a later write may depend on an orphan
			       */
};

/* Notes a record of the log in `s`, for survivor_add_record. */
void survivor_parts_note(struct survivor *s, uint16_t stream, const struct record *record);

/*
 * Reads the logs that have orphans again. Returns 0 or a negative errno. In both cases the caller
 * frees ret_parts->keys.
 */
int survivor_parts_find(const struct survivor *s, struct survivor_parts *ret_parts);

#endif
