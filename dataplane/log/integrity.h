/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Detects stored data that has changed in memory since it was logged. Call these functions before
 * a stored value is logged again, sent to a peer or used to compute another value. They return only
 * if the data is intact. Otherwise the process stops (worker_config.on_memory_damage), and its next
 * start recovers the data from the log.
 *
 * An entry has no valid checksum from a replica step that changes it until the worker has logged
 * or applied that change.
 */
#ifndef CAIRN_DATAPLANE_LOG_INTEGRITY_H
#define CAIRN_DATAPLANE_LOG_INTEGRITY_H

#include "dataplane/log/log.h"

/* Checks the key, value, flags and timestamp. For a large value, that covers only its reference. */
void integrity_check(const struct log *l, const struct entry *e);

/* The same for the entry whose blob starts at `key`. */
void integrity_check_key(const struct log *l, const uint8_t *key, uint32_t key_bytes);

/*
 * Reads and checks the whole payload of a large value. Ignores BODY_NONE, an incomplete body, and
 * one that the log itself holds in corrupt form (body.is_corrupt).
 */
void integrity_check_body(const struct log *l, uint32_t body);

/* The same for one fragment. It reads the other fragments only when `body` changes. */
void integrity_check_piece(struct log *l, uint32_t body, uint32_t piece);

#endif
