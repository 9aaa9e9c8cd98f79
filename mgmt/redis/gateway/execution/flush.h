/* SPDX-License-Identifier: Apache-2.0 */
/*
 * FLUSHDB and FLUSHALL, which delete the keys that the user may write. A flush never deletes a
 * write that follows its first visible effect, and no edit carries a key's old contents past it.
 *
 * A flush stops all edits (store/flush_lease.h), records the version of every key, and deletes the
 * keys that still have those versions. It succeeds only if the nodes confirm that no edit has run
 * meanwhile (store/flush_probe.h), or if it then finds no key.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_FLUSH_H
#define CAIRN_MGMT_REDIS_GATEWAY_FLUSH_H

#include "mgmt/redis/gateway/request.h"

request_function flush_serve;

/* Returns the bitmap of the databases that the command covers. */
uint16_t flush_databases(const struct request *r);

/* Reports an event. Call it before the first key is deleted. */
void flush_report(const struct request *r, const struct user *user);

/* Checks the arguments. Returns false with an error reply. */
bool flush_parse(struct request *r);

#endif
