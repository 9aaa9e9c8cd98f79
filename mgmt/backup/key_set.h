/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_set.h: the keys of a backup, and which value each has, in 32 to 64 bytes a key. Both are
 * known by hashes alone, seeded anew in each process: 127 bits tell keys apart, 62 the values of
 * one key.
 */
#ifndef CAIRN_MGMT_BACKUP_KEY_SET_H
#define CAIRN_MGMT_BACKUP_KEY_SET_H

#include "mgmt/backup/format.h"

struct backup_set_place {
	uint64_t key[2]; /* key[0] 0: free */
	uint64_t mark;
};

struct backup_set {
	struct backup_set_place *places;
	uint64_t mask, count; /* places less 1; keys */
	uint64_t seed[2];
};

/* backup_set_init: *s from zero. backup_set_add: the mark of a key, made as 0. -ENOMEM, or 0. */
int backup_set_init(struct backup_set *s);
int backup_set_add(struct backup_set *s, const struct backup_record *r, uint64_t **ret_mark);
void backup_set_free(struct backup_set *s);

/* backup_set_find: the key's mark, which is the caller's to change; NULL: it has none. */
uint64_t *backup_set_find(const struct backup_set *s, const void *key, size_t key_bytes);

/* backup_set_value: a mark for this version and value; even, and more than 1. */
uint64_t backup_set_value(const struct backup_set *s, const struct backup_record *r);

#endif
