/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/session/mark.h"

void mark_history_add(struct mark_history *history, struct mark_echo echo)
{
	history->received = echo.theirs;
	history->count++;
	history->echoes[__builtin_ctz(history->count | 1u << (MARK_ECHOES - 1))] = echo;
}

bool mark_history_follows(const struct mark_history *history, uint64_t theirs, uint64_t ours)
{
	for (uint32_t i = 0; i < MARK_ECHOES; i++) {
		const struct mark_echo *echo = &history->echoes[i];

		if (mark_follows(theirs, echo->theirs) && mark_follows(echo->ours, ours))
			return true;
	}
	return false;
}
