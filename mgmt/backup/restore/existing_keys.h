/* SPDX-License-Identifier: Apache-2.0 */
/*
 * existing_keys.h: the keys and versions that a cluster held when a forced restore started, which
 * are the only ones it may overwrite. If the scan returns a key twice, the first version is kept.
 */
#ifndef CAIRN_MGMT_KV_EXISTING_KEYS_H
#define CAIRN_MGMT_KV_EXISTING_KEYS_H

#include "dataplane/client/include/cairn.h"
#include "mgmt/backup/file/key_set.h"

struct existing_keys {
	struct backup_set keys; /* each mark is an index into `version`, plus 1 */
	struct cairn_version *version;
};

/* existing_keys_init() takes a zeroed structure. Both return 0 or a negative errno. */
int existing_keys_init(struct existing_keys *t);
int existing_keys_add(struct existing_keys *t, const struct cairn_found *found);
void existing_keys_free(struct existing_keys *t);

/* Returns zeros if the key did not exist. */
struct cairn_version existing_keys_version(const struct existing_keys *t, struct cairn_bytes key);

#endif
