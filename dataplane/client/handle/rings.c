/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/handle/rings.h"

#include <errno.h>
#include <stdlib.h>

#include "dataplane/client/handle/client_priv.h"
#include "dataplane/shm/handshake.h"
#include "replication/core/time_units.h"

#define RETRY_NS	 NSEC_PER_SEC
#define PAUSE_NS	 (5 * NSEC_PER_MSEC)
#define SILENT_NS	 (10 * NSEC_PER_MSEC) /* without a reply, check that the link is open */
#define SPIN_NS		 (10 * NSEC_PER_USEC) /* about the cost of sleeping and being woken */
#define SPIN_BACKOFF_MAX 255u

int rings_init(struct rings *r, char *error)
{
	const char *transport = getenv("CAIRN_TRANSPORT");

	if (!transport || *transport == '\0' || strcmp(transport, "auto") == 0)
		return 0;
	r->disabled = true;
	if (strcmp(transport, "udp") == 0)
		return 0;
	snprintf(error, CAIRN_ERROR_BYTES, "CAIRN_TRANSPORT '%.60s': expected auto or udp",
		 transport);
	return -EINVAL;
}

static uint8_t lowest(uint32_t servers)
{
	return (uint8_t)__builtin_ctz(servers);
}

void rings_close(struct rings *r, bool inherited)
{
	for (; r->open != 0; r->open &= r->open - 1)
		shm_link_close(&r->server[lowest(r->open)].link, inherited);
	r->active = 0;
	r->paused = false;
}

/* ---- choosing the transport ---- */

/* Returns the server's port if it is a relay on this machine, and otherwise 0. */
static uint16_t relay_port(const struct cairn *c, uint8_t server)
{
	const struct endpoint *e = &c->server[server];

	return e->gateway && e->ip == INADDR_LOOPBACK ? e->port : 0;
}

uint32_t rings_capacity(const struct cairn *c)
{
	for (uint8_t i = 0; i < c->server_count && !c->rings->disabled; i++)
		if (relay_port(c, i) != 0)
			return SHM_RING_BYTES / SHM_RECORD_MAX;
	return UINT32_MAX;
}

static uint16_t own_port(const struct cairn *c)
{
	struct sockaddr_in address = { 0 };
	socklen_t length = sizeof(address);

	(void)getsockname(c->fd, (struct sockaddr *)&address, &length);
	return ntohs(address.sin_port);
}

static void count_udp(struct cairn *c, uint8_t server)
{
	struct rings_server *s = &c->rings->server[server];

	if (s->link.port != 0 || ++s->udp_count < RINGS_AFTER_DATAGRAMS || c->now_ns < s->retry_ns)
		return;
	s->udp_count = 0;
	if (shm_link_open(&s->link, relay_port(c, server), own_port(c)))
		c->rings->open |= 1u << server;
	else
		s->retry_ns = c->now_ns + RETRY_NS;
}

static void fall_back(struct cairn *c, uint8_t server)
{
	struct rings *r = c->rings;

	if (r->active >> server & 1) {
		r->links_lost++;
		/* If requests are in flight, the node rejects the old session instead. */
		(void)client_core_end_sessions(c->core, server, c->now_ns);
	}
	shm_link_close(&r->server[server].link, false);
	r->server[server].retry_ns = c->now_ns + RETRY_NS;
	r->open &= ~(1u << server);
	r->active &= ~(1u << server);
}

/*
 * A session is tied to the client's address, which changes with the transport. Switch only when no
 * request is in flight, so that no outcome is in doubt. Returns false if the node refused.
 */
static bool activate(struct cairn *c, uint8_t server)
{
	struct rings *r = c->rings;
	struct rings_server *s = &r->server[server];
	int rc = s->link.pairs ? 0 : shm_link_accept(&s->link);

	if (rc < 0)
		return rc == -EAGAIN;
	if (c->out.count == 0 && client_core_end_sessions(c->core, server, c->now_ns)) {
		r->active |= 1u << server;
		s->alive_ns = c->now_ns;
		return shm_link_alive(&s->link);
	}
	if (c->now_ns >= s->retry_ns) {
		s->retry_ns = c->now_ns + RETRY_NS;
		r->pause_end_ns = c->now_ns + PAUSE_NS;
	}
	r->paused = c->now_ns < r->pause_end_ns;
	return true;
}

static bool is_alive(struct rings_server *s, uint64_t now_ns)
{
	if (now_ns - s->alive_ns < SILENT_NS)
		return true;
	s->alive_ns = now_ns;
	return shm_link_alive(&s->link);
}

void rings_maintain(struct cairn *c)
{
	struct rings *r = c->rings;
	uint32_t active = r->active;

	r->paused = false;
	for (uint32_t left = r->open; left != 0; left &= left - 1) {
		uint8_t i = lowest(left);

		if (r->server[i].link.port != relay_port(c, i) ||
		    !(active >> i & 1 ? is_alive(&r->server[i], c->now_ns) : activate(c, i)))
			fall_back(c, i);
	}
	if (r->watched && r->active != active)
		(void)rings_arm(r);
}

/* ---- datagrams ---- */

bool rings_put(struct cairn *c, uint8_t server, uint16_t shard, const uint8_t *payload,
	       uint32_t bytes)
{
	struct rings *r = c->rings;

	r->busy = r->active >> server & 1;
	if (!r->busy) {
		if (!r->disabled && server < c->server_count && relay_port(c, server) != 0)
			count_udp(c, server);
		return false;
	}
	if (shm_link_put(&r->server[server].link, shard, payload, bytes))
		r->sent++;
	else
		c->send_errors++;
	return true;
}

void rings_flush(struct rings *r)
{
	for (uint32_t left = r->active; left != 0; left &= left - 1) {
		uint32_t woken = shm_link_flush(&r->server[lowest(left)].link);

		r->wakeups += woken;
		r->busy = r->busy && woken == 0;
	}
}

static uint32_t receive_from(struct cairn *c, uint8_t server)
{
	struct rings_server *s = &c->rings->server[server];
	uint8_t *payload = c->in.data[0];
	uint32_t count = 0;
	int32_t bytes = 0;

	for (uint32_t w = 0; w < s->link.worker_count && bytes == 0; w++) {
		if (!shm_ring_poll(&s->link.replies[w]))
			continue;
		/* The core dates a node's memory of requests from a time after the reply arrived.
		 */
		s->alive_ns = c->now_ns = client_clock_ns();
		for (; (bytes = shm_ring_take(&s->link.replies[w], payload)) > 0; count++)
			client_core_input(c->core, server, payload, (uint32_t)bytes, c->now_ns);
	}
	if (bytes == SHM_RING_CORRUPT)
		fall_back(c, server);
	return count;
}

static void request_wakeups(struct rings *r, bool on)
{
	for (uint32_t left = r->active; left != 0; left &= left - 1) {
		struct shm_link *link = &r->server[lowest(left)].link;

		for (uint32_t w = 0; w < link->worker_count; w++)
			shm_ring_arm(&link->replies[w], on);
	}
	if (on && r->active != 0)
		atomic_thread_fence(memory_order_seq_cst);
}

uint32_t rings_receive(struct cairn *c)
{
	uint32_t count = 0;

	request_wakeups(c->rings, c->rings->watched);
	for (uint32_t left = c->rings->active; left != 0; left &= left - 1)
		count += receive_from(c, lowest(left));
	return count;
}

/* ---- waiting ---- */

static bool has_reply(struct rings *r)
{
	for (uint32_t left = r->active; left != 0; left &= left - 1) {
		struct shm_link *link = &r->server[lowest(left)].link;

		for (uint32_t w = 0; w < link->worker_count; w++)
			if (shm_ring_poll(&link->replies[w]))
				return true;
	}
	return false;
}

bool rings_arm(struct rings *r)
{
	request_wakeups(r, true);
	return has_reply(r);
}

/* Polling fails if the reply needs a disk write, or the worker needs this CPU. Back off then. */
bool rings_spin(struct cairn *c, uint64_t limit_ns)
{
	struct rings *r = c->rings;

	if (has_reply(r))
		return true;
	if (!r->busy)
		return false;
	if (r->spin_skips > 0) {
		r->spin_skips--;
		return false;
	}
	for (uint64_t end_ns = client_clock_ns() + min_u64(limit_ns, SPIN_NS);
	     client_clock_ns() < end_ns;) {
		if (has_reply(r)) {
			r->spin_backoff = 0;
			return true;
		}
	}
	r->spin_skips = r->spin_backoff;
	r->spin_backoff = min_u32(2 * r->spin_backoff + 1, SPIN_BACKOFF_MAX);
	return false;
}

void rings_watch(const struct cairn *c)
{
	if (c->rings->watched)
		return;
	c->rings->watched = true;
	if (!client_has_forked(c) && rings_arm(c->rings))
		shm_wake_client(c->fd, own_port(c));
}
