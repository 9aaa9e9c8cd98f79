/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reconstructs the segments of a replicated log from its keys, for a repair that cannot follow the
 * links from the head (docs/design/logs.md). It performs no I/O.
 */
#ifndef CAIRN_MGMT_KV_LOG_LOG_SEGMENTS_H
#define CAIRN_MGMT_KV_LOG_LOG_SEGMENTS_H

#include "dataplane/client/core/log/clog_format.h"

/* Set the first three fields, and zero the rest. */
struct log_segments {
	struct clog_snapshot snapshot; /* of the head */
	/* Returns an entry's value, which is valid until the next call and empty if it is absent.
	 */
	struct cairn_bytes (*read)(void *context, struct clog_key key);
	void *context;

	struct log_candidate *candidates;
	size_t candidate_count;
	/* Oldest first, from the snapshot. The last one has no entries and marks the end. */
	struct clog_segment *found;
	uint32_t count;
};

/* Add each key of the log, and then find the segments. Both return false without memory. */
bool log_segments_add(struct log_segments *s, struct clog_key key);
bool log_segments_find(struct log_segments *s);
void log_segments_free(struct log_segments *s);

#endif
