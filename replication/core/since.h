/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Tracks how long a condition, such as a broken link or a slow disk, has held without interruption.
 * The caller keeps one timestamp per condition, which is 0 while the condition is false.
 */
#ifndef CAIRN_REPLICATION_CORE_SINCE_H
#define CAIRN_REPLICATION_CORE_SINCE_H

#include "replication/core/base.h"

/* Call whenever the condition has been evaluated. */
static inline void since_note(uint64_t *since_ns, bool holds, uint64_t now_ns)
{
	if (!holds)
		*since_ns = 0;
	else if (*since_ns == 0)
		*since_ns = now_ns;
}

static inline bool since_lasts(uint64_t since_ns, uint64_t duration_ns, uint64_t now_ns)
{
	return since_ns != 0 && now_ns - since_ns >= duration_ns;
}

#endif
