/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key_set.h: maps each key of a backup to a 64-bit mark, in 32 to 64 bytes per key. Only randomly
 * seeded hashes are stored: 127 bits identify a key, and 62 bits distinguish the values of one key.
 */
#ifndef CAIRN_MGMT_BACKUP_KEY_SET_H
#define CAIRN_MGMT_BACKUP_KEY_SET_H

#include "mgmt/backup/file/format.h"

struct backup_set_slot {
	uint64_t key[2]; /* key[0] is 0 in a free slot */
	uint64_t mark;
};

struct backup_set {
	struct backup_set_slot *slots;
	uint64_t mask, count; /* number of slots minus 1, and number of keys */
	uint64_t seed[2];
};

/*
 * backup_set_init() takes a zeroed set. backup_set_add() finds or creates a key's mark, which
 * starts as 0. Both return 0 or a negative errno.
 */
int backup_set_init(struct backup_set *s);
int backup_set_add(struct backup_set *s, const struct backup_record *r, uint64_t **ret_mark);
void backup_set_free(struct backup_set *s);

/* Return the key's mark, which the caller may modify, or NULL if the key is absent. */
uint64_t *backup_set_find(const struct backup_set *s, const void *key, size_t key_bytes);

/* Hash a record's version and value into a nonzero mark. Bit 0 is clear for use as a flag. */
uint64_t backup_set_value(const struct backup_set *s, const struct backup_record *r);

#endif
