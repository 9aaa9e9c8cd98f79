/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lets the hosts of a hosted database show each other that they are alive, without a disk write
 * (docs/design/hosted.md, Idle databases). The hosts and worker 0 map one file, which outlives
 * them. Worker 0 sends every change of its node's row to the peers, which store it in the same row.
 * Pulses can be lost, so they only ever postpone work.
 */
#ifndef CAIRN_DATAPLANE_TELEMETRY_PULSE_H
#define CAIRN_DATAPLANE_TELEMETRY_PULSE_H

#include <stdatomic.h>

#include "replication/core/raft_types.h"
#include "replication/core/space/hosted_space.h"

#define PULSE_TYPE	(RAFT_TYPE_USER + 29) /* message type in view service frames */
#define PULSE_WORDS	2u		      /* per database; each word is atomic by itself */
#define PULSE_ROW_WORDS (PULSE_WORDS * HOSTED_MAX)

struct pulse_region {
	_Atomic uint64_t row[NODES_MAX][PULSE_ROW_WORDS];
};

#endif
