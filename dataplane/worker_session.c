/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The upper half of a session's number depends on the client's address, and on a secret.
 *
 * A client that speaks from elsewhere has moved, or is somebody else. It is told, in one short
 * answer, that its session is lost, in no incarnation: so it opens the session again, and asks what
 * became of its updates. The session itself goes on.
 */
#include "dataplane/worker_priv.h"
#include "replication/core/session_id.h"

_Static_assert((SESSION_PLACES & (SESSION_PLACES - 1)) == 0, "a mask");

uint64_t worker_session_number(struct worker *w, uint64_t number, uint32_t ip, uint16_t port)
{
	uint64_t addr = (uint64_t)port << 32 | ip;
	struct session_place *p = &w->session_places[(ip * 0x9e3779b1u ^ port * 0x85ebca6bu) >> 16 &
						     (SESSION_PLACES - 1)];

	if (p->addr != addr) {
		p->addr = addr;
		p->bits = session_id_of(w->config.secret, addr, 0) << 32;
	}
	return number ^ p->bits;
}

/* tell_moved: once for each frame, which is longer than that. */
static void tell_moved(struct worker *w, const struct burst_frame *f)
{
	struct burst_message *rx;
	bool told = false;

	while ((rx = burst_next(w, &w->burst)) != NULL) {
		struct wire_message lost = { .type = WIRE_RESULT,
					     .status = STATUS_NO_SESSION,
					     .id = rx->m.id };

		if (told || rx->m.type < WIRE_GET || rx->m.type > WIRE_SCAN)
			continue;
		worker_body_reply(w, f->header.shard, f->header.session, &f->info.source, &lost);
		told = true;
	}
	w->count.drop_unknown_peer++;
}

bool worker_session_accepts(struct worker *w, struct burst_frame *f)
{
	struct wire_header *h = &f->header;

	if (h->kind != WIRE_REQUEST || h->session == 0)
		return true;
	h->session = worker_session_number(w, h->session, f->info.source.ip, f->info.source.port);
	if (!replica_session_moved(w->replica[h->shard], h->session))
		return true;
	tell_moved(w, f);
	return false;
}
