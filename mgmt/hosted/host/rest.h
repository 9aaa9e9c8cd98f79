/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rest.h: suspends the disk writes of an idle database (docs/design/hosted.md, Idle databases).
 *
 * The owner sends pulses (telemetry/pulse.h), and each standby echoes them. While all do and the
 * clients are idle, the database rests: pulses replace the log's heartbeats and the beats of the
 * hosts' records. Safety does not depend on pulses. They only postpone a takeover, and do not renew
 * the writer's lease.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_REST_H
#define CAIRN_MGMT_HOSTED_HOST_REST_H

#include "dataplane/telemetry/pulse.h"

struct host;

struct rest {
	struct pulse_region *region; /* NULL if pulses are unavailable */
	uint32_t slot;		     /* the database's index in the catalog */
	uint64_t seen[NODES_MAX];    /* each node's last pulse */
	uint16_t beat;		     /* of the owner's last pulse */
	uint64_t beat_ns;	     /* when that was sent or received */
	uint64_t commands, position; /* the owner's command count and log position at that time */
	uint64_t active_ns;	     /* when the owner last had work */
	bool is_resting;
};

/* Call before the process drops its privileges. */
void rest_init(struct host *h);
void rest_tick(struct host *h);

#endif
