/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/outcome.h"

enum outcome outcome_of(enum cairn_status status)
{
	switch ((int)status) {
	case CAIRN_BUSY:
	case CAIRN_CONFLICT:
	case CAIRN_NOT_FOUND:
		return OUTCOME_BUSY;
	case CAIRN_NOT_SERVING:
	case CAIRN_DENIED:
	case CAIRN_BAD_REQUEST:
		return OUTCOME_DOWN;
	case CAIRN_NO_SPACE:
		return OUTCOME_FULL;
	case CAIRN_TOO_LARGE:
		return OUTCOME_TOO_LARGE;
	case CAIRN_OLD_RELEASE:
		return OUTCOME_OLD_RELEASE;
	default:
		return OUTCOME_UNKNOWN;
	}
}

void outcome_reply(struct reply *r, enum outcome o)
{
	static const char *const texts[] = {
		[OUTCOME_BUSY] =
			"TRYAGAIN the cluster or this key is too busy; nothing was changed",
		[OUTCOME_DOWN] =
			"CLUSTERDOWN no node can serve the request; nothing was changed. See "
			"cairnctl status",
		[OUTCOME_UNDECIDED] =
			"CLUSTERDOWN a key is undecided until the cluster accepts writes; nothing "
			"was changed. See cairnctl health",
		[OUTCOME_UNDECIDED_LOCK] =
			"TRYAGAIN a key is locked until the cluster accepts writes; nothing was "
			"changed. See cairnctl health",
		[OUTCOME_FULL] =
			"OOM command not allowed when the cluster's memory or log is full."
			" Delete keys; see cairnctl status. Only a hosted database evicts keys",
		[OUTCOME_FULL_FOR_BULK] =
			"OOM the cluster lacks the space for a transaction of this size;"
			" nothing was changed. Send at most 1024 keys and 1 MiB at a time,"
			" and see cairnctl status",
		[OUTCOME_TOO_LARGE] =
			"ERR string exceeds maximum allowed size (1 MiB; less with a"
			" small store, log or MTU)" REPLY_USE_HOSTED,
		[OUTCOME_OLD_RELEASE] =
			"ERR a node of the cluster is too old for this command;"
			" nothing was changed. Upgrade all nodes",
		[OUTCOME_OVER_LIMIT] =
			"ERR the command exceeds the limits of a transaction; nothing was changed",
		[OUTCOME_TOO_SLOW] =
			"ERR the commands of this transaction together exceed [redis] script_ms; "
			"nothing was changed. Divide it",
		[OUTCOME_SKIPPED] =
			"TRYAGAIN an earlier command of this pipeline has failed; nothing was "
			"changed",
		[OUTCOME_UNKNOWN] =
			"UNKNOWN the cluster did not respond; the command may have taken effect or "
			"may take effect later",
		[OUTCOME_PARTLY] =
			"UNKNOWN a flush or a PUBLISH failed after the command had changed data. "
			"See cairnctl status",
	};

	if (o == OUTCOME_OK)
		return;
	reply_clear(r);
	reply_error(r, "%s", texts[o]);
}
