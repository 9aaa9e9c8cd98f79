/* SPDX-License-Identifier: Apache-2.0 */
/* The check that every command makes before it takes a node out of service. */
#ifndef CAIRN_MGMT_CLI_OUTAGE_H
#define CAIRN_MGMT_CLI_OUTAGE_H

#include "mgmt/cli/args.h"
#include "mgmt/common/problem.h"
#include "mgmt/status/status_set.h"

enum outage_action {
	OUTAGE_STOP,   /* the node neither serves nor votes, also during a restart */
	OUTAGE_DRAIN,  /* it keeps voting */
	OUTAGE_REMOVE, /* the cluster shrinks */
};

/*
 * Returns true, and describes the outage in *p, if the action would end the quorum or the writes
 * that the cluster has now. The status of one node is enough.
 */
bool outage_follows(const struct status_set *answers, uint64_t node, enum outage_action action,
		    struct problem *p);

/*
 * For a command handler: warns of such an outage. On a terminal and without --yes, it also asks
 * whether to continue. A script continues, because it may stop every node on purpose. It then waits
 * for a continuous backup. Returns an exit code, and has printed any error.
 */
int outage_confirm(const struct ctl_call *call, const struct status_set *answers, uint64_t node,
		   enum outage_action action);

#endif
