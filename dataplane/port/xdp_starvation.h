/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Detects an AF_XDP socket whose buffers the kernel has discarded. In zero-copy mode, the socket's
 * queue then receives nothing for the host either. This module performs no I/O.
 *
 * The port returns a buffer to the fill ring for each frame that it takes. If both rings are empty,
 * all buffers must therefore be in the NIC's ring. If that ring is too small, they are lost.
 * Otherwise, the evidence is a NIC that misses frames while the whole port receives none.
 */
#ifndef CAIRN_DATAPLANE_PORT_XDP_STARVATION_H
#define CAIRN_DATAPLANE_PORT_XDP_STARVATION_H

#include "replication/core/base.h"
#include "replication/core/time_units.h"

#define XDP_STARVATION_INTERVAL_NS (500 * NSEC_PER_MSEC) /* between samples */
#define XDP_STARVATION_SAMPLES	   4u

struct xdp_starvation_sample {
	bool are_rings_empty;	  /* the fill ring and the receive ring */
	bool nic_can_hold_all;	  /* its ring has a descriptor for each of the socket's buffers */
	uint32_t socket_received; /* running totals of frames */
	uint64_t port_received, nic_missed;
};

/* Starts zeroed. */
struct xdp_starvation {
	struct xdp_starvation_sample last;
	uint32_t suspect_samples; /* in a row */
};

/* Takes the next sample, and returns whether the socket is starved. */
static inline bool xdp_starvation_update(struct xdp_starvation *s,
					 const struct xdp_starvation_sample *now)
{
	bool is_idle = now->are_rings_empty && now->socket_received == s->last.socket_received;
	bool port_receives = now->port_received != s->last.port_received;
	bool nic_misses = now->nic_missed != s->last.nic_missed;

	if (!is_idle || (now->nic_can_hold_all && port_receives))
		s->suspect_samples = 0;
	else if (!now->nic_can_hold_all || nic_misses)
		s->suspect_samples++;
	s->last = *now;
	return s->suspect_samples >= XDP_STARVATION_SAMPLES;
}

#endif
