/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_there.h: the keys that a cluster had when a restore began, and the version of each: what it
 * may write over. A key that is found again, with a newer version, was written since: the first
 * one counts.
 */
#ifndef CAIRN_MGMT_KV_KV_THERE_H
#define CAIRN_MGMT_KV_KV_THERE_H

#include "dataplane/client/cairn.h"
#include "mgmt/common/backup_set.h"

struct kv_there {
	struct backup_set keys; /* mark: 1 and more, the place of its version */
	struct cairn_version *version;
};

/* kv_there_init: *t from zero. kv_there_add: a key that was found. Each: 0 or a negative errno. */
int kv_there_init(struct kv_there *t);
int kv_there_add(struct kv_there *t, const struct cairn_found *found);
void kv_there_free(struct kv_there *t);

/* kv_there_version: {0,0,0}: it was not there. */
struct cairn_version kv_there_version(const struct kv_there *t, struct cairn_bytes key);

#endif
