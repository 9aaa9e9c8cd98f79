/* SPDX-License-Identifier: Apache-2.0 */
/*
 * outcome.h: the results of cluster operations, and their Redis errors. Clients retry after
 * -TRYAGAIN, -CLUSTERDOWN and -LOADING, so those are used only if the command had no effect.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_OUTCOME_H
#define CAIRN_MGMT_REDIS_STORE_OUTCOME_H

#include "dataplane/client/include/cairn.h"
#include "mgmt/redis/resp/reply.h"

enum outcome {
	OUTCOME_OK,
	/* The command had no effect. */
	OUTCOME_BUSY,
	OUTCOME_DOWN,
	OUTCOME_UNDECIDED,	/* a read-only cluster cannot serve one of its keys */
	OUTCOME_UNDECIDED_LOCK, /* nor finish the commit that has locked one */
	OUTCOME_FULL,
	OUTCOME_FULL_FOR_BULK, /* smaller transactions may still fit */
	OUTCOME_TOO_LARGE,
	OUTCOME_OLD_RELEASE,
	OUTCOME_OVER_LIMIT, /* it does not fit in one transaction */
	OUTCOME_TOO_SLOW,   /* the commands of an EXEC have used up their CPU time */
	OUTCOME_SKIPPED,    /* an earlier command of its pipeline has timed out */
	/* The command may have had an effect. */
	OUTCOME_UNKNOWN,
	OUTCOME_PARTLY,
};

/* Map the status of a failed operation. */
enum outcome outcome_of(enum cairn_status status);

/* The same for an operation that has failed at an undecided key. */
static inline enum outcome outcome_of_undecided(enum cairn_status status)
{
	return status == CAIRN_BUSY ? OUTCOME_UNDECIDED_LOCK : OUTCOME_UNDECIDED;
}

/* Return true for a timeout that is no reason to fail the commands on other keys. */
static inline bool outcome_is_undecided(enum outcome o)
{
	return o == OUTCOME_UNDECIDED || o == OUTCOME_UNDECIDED_LOCK;
}

/* Return true if a retry is safe and may succeed. */
static inline bool outcome_is_retryable(enum outcome o)
{
	return o == OUTCOME_BUSY || o == OUTCOME_DOWN || outcome_is_undecided(o);
}

/* Return true for a failure that is not a definite refusal of this particular command. */
static inline bool outcome_is_timeout(enum outcome o)
{
	return outcome_is_retryable(o) || o == OUTCOME_SKIPPED || o >= OUTCOME_UNKNOWN;
}

/* A failure becomes OUTCOME_PARTLY if the command has already changed something. */
static inline enum outcome outcome_after(enum outcome o, bool changed)
{
	return o != OUTCOME_OK && changed ? OUTCOME_PARTLY : o;
}

/* Replace the reply with the outcome's error, unless the outcome is OUTCOME_OK. */
void outcome_reply(struct reply *r, enum outcome o);

#endif
