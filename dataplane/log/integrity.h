/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Detects stored data that has changed in memory since it was logged. Call these functions before
 * a stored value is logged again, sent to a client or a peer, or used to compute another value.
 * They return only if the data is intact. Otherwise the process stops
 * (worker_config.on_memory_damage), and its next start recovers the data from the log.
 *
 * An entry has no valid checksum from a replica step that changes it until the worker has logged
 * or applied that change.
 */
#ifndef CAIRN_DATAPLANE_LOG_INTEGRITY_H
#define CAIRN_DATAPLANE_LOG_INTEGRITY_H

#include "dataplane/log/log.h"

/* The cold path of integrity_check. */
void integrity_fail(const struct log *l, const struct entry *e);

/* Reports damage that the caller has found at this address. */
void integrity_fail_at(const struct log *l, const void *address);

/* Checks the key, value, flags and timestamp. For a large value, that covers only its reference. */
static inline void integrity_check(const struct log *l, const struct entry *e)
{
	if (!store_is_intact(l->store, e))
		integrity_fail(l, e);
}

/* Checks that a lookup of the key with this hash has not failed because that key is damaged. */
void integrity_check_absent(const struct log *l, uint64_t hash);

/* Checks the result of a lookup, which may be NULL, and returns it. */
static inline struct entry *integrity_check_found(const struct log *l, uint64_t hash,
						  struct entry *found)
{
	if (found)
		integrity_check(l, found);
	else
		integrity_check_absent(l, hash);
	return found;
}

/* Checks only the key, against its hash. This reads neither the value nor the checksum. */
void integrity_check_name(const struct log *l, const struct entry *e);

/*
 * Call this when a client reads the large value of `e`; other entries are ignored. The client
 * verifies the payload itself and repeats a read that fails. This checks as many payloads as about
 * 1% of the worker's time allows, so that the node also finds the damage.
 */
void integrity_sample_body(struct log *l, const struct entry *e);

/* Like integrity_check, for the entry whose blob starts at `key`. */
void integrity_check_key(const struct log *l, const uint8_t *key, uint32_t key_bytes);

/*
 * Reads and checks the whole payload of a large value. Ignores BODY_NONE, an incomplete body, and
 * one that the log itself holds in corrupt form (body.is_corrupt).
 */
void integrity_check_body(const struct log *l, uint32_t body);

/* The same for one fragment. It reads the other fragments only when `body` changes. */
void integrity_check_piece(struct log *l, uint32_t body, uint32_t piece);

#endif
