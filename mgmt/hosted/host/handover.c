/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/handover.h"

#include <stdio.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/hosted/host/host.h"
#include "replication/core/time_units.h"

/* From the start of the handover. */
#define FORWARD_NS (1500 * NSEC_PER_MSEC)
#define COMMIT_NS  (3500 * NSEC_PER_MSEC)
#define EXIT_NS	   (5500 * NSEC_PER_MSEC)
#define STANDBY_NS (300 * NSEC_PER_MSEC) /* for a standby to report that it is leaving */

void handover_start(struct host *h, uint8_t node, int exit_code)
{
	struct handover *o = &h->handover;

	if (handover_has_started(o)) {
		o->exit_code = exit_code == CTL_EXIT_OK ? exit_code : o->exit_code;
		return;
	}
	*o = (struct handover) {
		.stage = h->primary.is_attached ? HANDOVER_FORWARD : HANDOVER_RELEASE,
		.started_ns = h->now_ns,
		.successor = node == HOSTED_ANY_NODE ? peers_successor(h) : node,
		.exit_code = exit_code,
	};
	listeners_close(&h->listeners);
	relay_set_mode(&h->relay, RELAY_DRAINING);
	peers_tick(h);
}

bool handover_release_log(struct host *h, uint8_t node, uint64_t timeout_ns)
{
	char successor[16];

	snprintf(successor, sizeof(successor), STANDBY_INSTANCE, node);
	return !h->log || cairn_log_release(h->log, node == HOSTED_NO_NODE ? NULL : successor,
					    timeout_ns) != CAIRN_BUSY;
}

static void drain(struct host *h, uint64_t elapsed_ns)
{
	struct handover *o = &h->handover;

	if (o->stage == HANDOVER_FORWARD &&
	    (relay_has_forwarded_all(&h->relay) || elapsed_ns >= FORWARD_NS)) {
		h->admin.wants_freeze = true;
		admin_hurry(h);
		o->stage = HANDOVER_FREEZE;
	}
	if (o->stage == HANDOVER_FREEZE && h->admin.is_frozen) {
		o->round = hold_request(&h->primary.hold);
		o->stage = HANDOVER_COMMIT;
	}
	if (o->stage == HANDOVER_COMMIT && h->primary.hold.released_all >= o->round) {
		relay_set_mode(&h->relay, RELAY_CLOSING);
	} else if (elapsed_ns >= COMMIT_NS) {
		log_event(LOG_LEVEL_WARNING, "handover_forced", "connections=%llu",
			  (unsigned long long)h->relay.count);
		relay_drop_all(&h->relay);
	} else {
		return;
	}
	snapshot_abort(h);
	o->stage = HANDOVER_RELEASE;
}

void handover_step(struct host *h)
{
	struct handover *o = &h->handover;
	uint64_t elapsed_ns = h->now_ns - o->started_ns;

	if (!handover_has_started(o))
		return;
	if (o->stage != HANDOVER_RELEASE)
		drain(h, elapsed_ns);
	if (o->stage != HANDOVER_RELEASE)
		return;
	if (!o->is_released) {
		o->is_released = handover_release_log(h, o->successor, 0);
		if (o->is_released && h->primary.is_attached)
			log_event(LOG_LEVEL_INFO, "handed_over", "ms=%llu",
				  (unsigned long long)(elapsed_ns / NSEC_PER_MSEC));
	}
	if ((o->is_released && h->relay.count == 0 && peers_are_informed(h)) ||
	    elapsed_ns >= (h->primary.is_attached ? EXIT_NS : STANDBY_NS))
		host_exit(h, o->exit_code, o->exit_code == CTL_EXIT_OK ? "signal" : "handover");
}
