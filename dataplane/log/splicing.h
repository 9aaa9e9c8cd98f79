/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Logs a body as a splice of its base, and replays that record
 * (docs/design/large-values.md#splices).
 *
 * Recovery needs the base's records, so the new body belongs to the base's segment, at its whole
 * size. Compaction then relocates it like any other body before it frees that segment.
 */
#ifndef CAIRN_DATAPLANE_LOG_SPLICING_H
#define CAIRN_DATAPLANE_LOG_SPLICING_H

#include "dataplane/log/log.h"
#include "replication/core/transfer/splice.h"

/*
 * Builds and logs a loose body, whose name must be unused. If it is complete, its checksum has been
 * verified. Returns BODY_NONE if the body must be transferred and logged in fragments instead.
 */
uint32_t splicing_make(struct log *l, uint16_t shard, const struct reference *r, struct splice s);

/* Replays a RECORD_SPLICE. Returns 0, -ENOSPC or -EBADMSG. */
int splicing_recover(struct log *l, const struct record *record);

#endif
