/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Batches updates in the client. A node whose disk needs pacing starts updates in rounds
 * (dataplane/rx/gather.h), and announces the interval in its responses. A busy client then sends
 * its updates once per interval. They wait here instead of at the node, which saves both sides a
 * datagram and a wakeup for each. A client with no update in flight never starts to wait.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_CORE_PACING_H
#define CAIRN_DATAPLANE_CLIENT_CORE_PACING_H

#include "replication/core/base.h"

#define PACING_UPDATES_MAX 32u /* a round starts early if one session has this many */

/* The initial state is all zeros. */
struct client_pacing {
	uint64_t interval_ns;
	uint64_t expiry_ns;  /* the announcement holds until then */
	uint64_t round_ns;   /* the start of the last round */
	uint64_t release_ns; /* when the waiting updates are sent; 0 if none waits */
	uint32_t last;	     /* the last operation of that round */
	bool is_sending;     /* a round has started, and the output has not yet run dry */
	bool is_allowed;
};

struct client_core;
struct server_session;

/* Takes the announcement, if any, from the `prior` field of a RESULT. */
void pacing_on_hint(struct client_core *c, uint32_t prior);

/* Returns whether a session that has something to send must wait for pacing_release. */
bool pacing_holds(struct client_core *c, const struct server_session *ss);

/* Starts a round, and wakes the sessions that have waited. */
void pacing_release(struct client_core *c);

/*
 * Updates wait only while the caller allows it, which implies that it runs the core's timers on
 * time. Otherwise the node batches them. Returns true if this call has released waiting updates.
 */
bool pacing_allow(struct client_core *c, bool is_allowed);

#endif
