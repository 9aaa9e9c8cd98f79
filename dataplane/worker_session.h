/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_session.h: session numbers, as clients are told them. Each is good for the address that it
 * was told to, so who uses it receives there: nobody can have answers sent to somebody else.
 * Replicas know nothing of that.
 */
#ifndef CAIRN_DATAPLANE_WORKER_SESSION_H
#define CAIRN_DATAPLANE_WORKER_SESSION_H

#include "dataplane/worker_burst.h"

#define SESSION_PLACES 256u /* clients' addresses that need no look at the secret; a power of 2 */

/* session_place: what session numbers told to that address differ in. */
struct session_place {
	uint64_t addr; /* 0: none */
	uint64_t bits;
};

/*
 * worker_session_number: of a replica's session, as the client at that address is told it, or the
 * other way round. _accepts: a client's frame: its header has the replica's number from here on;
 * false: that was told to somebody elsewhere, and the frame is dealt with.
 */
uint64_t worker_session_number(struct worker *w, uint64_t number, uint32_t ip, uint16_t port);
bool worker_session_accepts(struct worker *w, struct burst_frame *f);

#endif
