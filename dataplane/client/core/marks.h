/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps a mark (replication/core/session/mark.h) that is older than all open updates of a shard,
 * but recent enough to follow the nodes' eviction horizons. The client's clock only decides when to
 * request a new mark.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_CORE_MARKS_H
#define CAIRN_DATAPLANE_CLIENT_CORE_MARKS_H

#include "replication/core/wire/wire.h"

struct client_core;
struct server_session;

struct client_mark {
	uint64_t mark;	   /* 0 if there is none */
	uint64_t first_id; /* requests from this ID on were first sent after the mark arrived */
	uint8_t node;
};

struct shard_marks {
	struct client_mark usable; /* precedes every open request */
	struct client_mark newest;
};

struct session_marks {
	uint64_t refresh_ns; /* from then on, a new update requests a mark */
	uint64_t stale_ns;   /* from then on, it also waits for the response */
	bool is_awaited;     /* updates that have not been sent yet are waiting for an OPENED */
};

/* Call this when an update starts to wait in a session, before session_wake. */
void marks_on_update(struct client_core *c, struct server_session *ss);

/* Call this when the timer of an open session expires. */
void marks_on_timer(struct client_core *c, struct server_session *ss);

/* Writes the shard's mark into the value of an OPEN. */
void marks_fill_open(struct client_core *c, const struct server_session *ss, uint8_t *value);

/*
 * Takes the mark from a successful OPENED of an open session. Returns whether the node has
 * forgotten none of the shard's open updates.
 */
bool marks_on_opened(struct client_core *c, struct server_session *ss,
		     const struct wire_message *m);

#endif
