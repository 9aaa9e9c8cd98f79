/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Distinguishes a narrow link from a brief delay. Heartbeats and bundle probes are sent per unit of
 * time, so they would take much of such a link. Their senders therefore hold back.
 */
#ifndef CAIRN_REPLICATION_CORE_TRANSFER_NARROW_H
#define CAIRN_REPLICATION_CORE_TRANSFER_NARROW_H

#include "replication/core/base.h"

#define NARROW_WINDOW_MAX 96u /* one pause of a process does not shrink a window this far */

/* Takes the window of a struct congestion. */
static inline bool congestion_is_narrow(uint32_t window)
{
	return window != 0 && window <= NARROW_WINDOW_MAX;
}

#endif
