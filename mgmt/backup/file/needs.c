/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/file/needs.h"

#include "replication/core/hidden.h"
#include "replication/core/space/hosted_space.h"

#define MIB	       (1ull << 20)
#define OVERHEAD_BYTES 32u /* per key, for a TTL and for rounding */
#define SPARE_KEYS     16384u
#define SPARE_BYTES    (16 * MIB) /* a large value needs several times its size to be free */

void backup_needs_add(void *context, const struct backup_record *r)
{
	struct backup_needs *n = context;

	if (!hosted_owns_key(r->key, r->key_bytes)) {
		n->keys++;
		n->bytes += r->key_bytes + r->value_bytes;
	} else if (hidden_match(r->key, r->key_bytes, HOSTED_CATALOG_KEY) == r->key_bytes) {
		for (uint32_t at = 0; at + HOSTED_RECORD_BYTES <= r->value_bytes;
		     at += HOSTED_RECORD_BYTES) {
			n->bytes += load_u64(r->value + at);
			n->snapshot_bytes +=
				hosted_snapshot_bytes(load_u64(r->value + at),
						      load_u64(r->value + at + HOSTED_BUDGET_AT));
			n->keys += load_u64(r->value + at + 8);
		}
	}
}

uint64_t backup_needs_keys_max(const struct backup_needs *n)
{
	return n->keys + n->keys / 2 + SPARE_KEYS;
}

uint64_t backup_needs_value_bytes(const struct backup_needs *n)
{
	return round_up(n->bytes + n->bytes / 2 + n->keys * OVERHEAD_BYTES + SPARE_BYTES, MIB);
}
