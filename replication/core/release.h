/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Release numbers, and the one table of which release introduced which feature. A release number
 * is one byte on the wire and on disk. It increases with every release that changes a protocol or
 * a format. The cluster version is a release number too: see membership/version.c.
 */
#ifndef CAIRN_REPLICATION_CORE_RELEASE_H
#define CAIRN_REPLICATION_CORE_RELEASE_H

#include <stdbool.h>
#include <stdint.h>

enum release {
	RELEASE_UNKNOWN = 0,
	RELEASE_0_1_0 = 1, /* and the builds before it */
	RELEASE_0_2_0 = 2,
	RELEASE_0_3_0 = 3,
	RELEASE_0_4_0 = 4,
};

#define RELEASE_CURRENT	    RELEASE_0_4_0
#define RELEASE_OLDEST_PEER RELEASE_0_3_0 /* a node refuses older nodes */

enum feature {
	FEATURE_CLUSTER_VERSION,    /* the long encoding of the cluster state */
	FEATURE_RECONCILED_RESTART, /* a restart view is read-only until its members reconcile */
	FEATURE_LOSS_EVIDENCE,	    /* nodes record and keep evidence of lost writes */
	FEATURE_COUNT
};

/* Returns whether a node, client or cluster of that release has the feature. */
static inline bool release_supports(uint8_t release, enum feature feature)
{
	static const uint8_t since[FEATURE_COUNT] = {
		[FEATURE_CLUSTER_VERSION] = RELEASE_0_4_0,
		[FEATURE_RECONCILED_RESTART] = RELEASE_0_4_0,
		[FEATURE_LOSS_EVIDENCE] = RELEASE_0_4_0,
	};

	return release >= since[feature];
}

#endif
