/* SPDX-License-Identifier: Apache-2.0 */
/*
 * handover.h: ends the process without losing a reply. An owner passes through all stages, and
 * disconnects its clients without their replies only if a stage takes too long.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_HANDOVER_H
#define CAIRN_MGMT_HOSTED_HOST_HANDOVER_H

#include <stdbool.h>
#include <stdint.h>

struct host;

enum handover_stage {
	HANDOVER_NONE,
	HANDOVER_FORWARD, /* no more commands are read; the server is reading the last ones */
	HANDOVER_FREEZE,  /* the server is being told to make no more changes */
	HANDOVER_COMMIT,  /* its changes are being committed */
	HANDOVER_RELEASE, /* the log is being released, and the last replies are being sent */
};

struct handover {
	enum handover_stage stage;
	uint64_t started_ns, round;
	uint8_t successor; /* or HOSTED_NO_NODE */
	int exit_code;
	bool is_released;
};

/*
 * Start to hand over to `node`, or to the best standby if that is HOSTED_ANY_NODE. If a handover is
 * in progress, only a change to CTL_EXIT_OK takes effect.
 */
void handover_start(struct host *h, uint8_t node, int exit_code);
void handover_step(struct host *h);

static inline bool handover_has_started(const struct handover *o)
{
	return o->stage != HANDOVER_NONE;
}

/* Call cairn_log_release() for `node`, which may be HOSTED_NO_NODE. Returns false while busy. */
bool handover_release_log(struct host *h, uint8_t node, uint64_t timeout_ns);

#endif
