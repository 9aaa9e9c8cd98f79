/* SPDX-License-Identifier: Apache-2.0 */
/*
 * compare_script.h: the Lua scripts of compare.h.
 *
 * A server replicates only the effects of a script, so the step sends its digest with SPUBLISH to a
 * channel that no client knows. Before the log receives that command, the host replaces its start
 * with that of an EVAL of the same length, which keeps all offsets. A replica executes the EVAL
 * like any command of its primary, so it also sees keys that have expired by its own clock.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_COMPARE_SCRIPT_H
#define CAIRN_MGMT_HOSTED_HOST_COMPARE_SCRIPT_H

#include "mgmt/redis/resp/buffer.h"

/*
 * The step's arguments are the channel and a cursor, and it returns the next cursor. The first and
 * the last cursor are empty. On a replica that differs, the EVAL fails with the code DIVERGED.
 */
struct text compare_script_step(void);

/* Fill the empty buffers with the channel, and the two starts of a command for changes.h. */
void compare_script_prepare(uint64_t id, struct buffer *channel, struct buffer *marker,
			    struct buffer *replacement);

#endif
