/* SPDX-License-Identifier: Apache-2.0 */
/*
 * existing_keys.h: the keys that a cluster had when a restore began, and the version of each: what
 * it may write over. A key that is found again, with a newer version, was written since: the first
 * one counts.
 */
#ifndef CAIRN_MGMT_KV_EXISTING_KEYS_H
#define CAIRN_MGMT_KV_EXISTING_KEYS_H

#include "dataplane/client/cairn.h"
#include "mgmt/backup/key_set.h"

struct existing_keys {
	struct backup_set keys; /* mark: 1 and more, the place of its version */
	struct cairn_version *version;
};

/* existing_keys_init: *t from zero. existing_keys_add: a key that was found. Each: 0 or a negative
 * errno. */
int existing_keys_init(struct existing_keys *t);
int existing_keys_add(struct existing_keys *t, const struct cairn_found *found);
void existing_keys_free(struct existing_keys *t);

/* existing_keys_version: {0,0,0}: it was not there. */
struct cairn_version existing_keys_version(const struct existing_keys *t, struct cairn_bytes key);

#endif
