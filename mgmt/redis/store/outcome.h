/* SPDX-License-Identifier: Apache-2.0 */
/*
 * outcome.h: how work in the cluster ended, and what a client is told of it. Clients send a command
 * again after -TRYAGAIN, -CLUSTERDOWN and -LOADING: these are only for what did not happen.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_OUTCOME_H
#define CAIRN_MGMT_REDIS_STORE_OUTCOME_H

#include "dataplane/client/cairn.h"
#include "mgmt/redis/resp/reply.h"

enum outcome {
	OUTCOME_OK,
	/* Nothing was changed. */
	OUTCOME_BUSY,
	OUTCOME_DOWN,
	OUTCOME_FULL,
	OUTCOME_TOO_LARGE,
	OUTCOME_OLD_RELEASE,
	/* Something may have been. */
	OUTCOME_UNKNOWN,
	OUTCOME_PARTLY,
};

/* outcome_of: an operation that has failed. */
enum outcome outcome_of(enum cairn_status status);

/* outcome_passes: asking again in a moment may help, and does no harm. */
static inline bool outcome_passes(enum outcome o)
{
	return o == OUTCOME_BUSY || o == OUTCOME_DOWN;
}

/* outcome_after: of a command that failed so; changed: it had changed something before. */
static inline enum outcome outcome_after(enum outcome o, bool changed)
{
	return o != OUTCOME_OK && changed ? OUTCOME_PARTLY : o;
}

/* outcome_reply: takes the place of what r has; with OUTCOME_OK that stays. */
void outcome_reply(struct reply *r, enum outcome o);

#endif
