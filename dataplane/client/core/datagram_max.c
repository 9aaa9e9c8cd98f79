/* SPDX-License-Identifier: Apache-2.0 */
/* datagram_max.c: how large a datagram to a server may be: what both ends can take. */
#include "dataplane/client/core/core_priv.h"

#define NARROW_NS	  (600 * 1000000000ull) /* as the raise timer of RFC 8899 */
#define SMALL_ANSWERS_MIN 5u

static uint16_t own_limit(const struct datagram_max *limits)
{
	uint32_t bytes = limits->relay != 0 ? min_u32(limits->relay, limits->ours) : limits->ours;

	return (uint16_t)(limits->narrow_ns != 0 ? min_u32(bytes, DATAGRAM_NARROW_BYTES) : bytes);
}

static uint32_t datagram_max(const struct client_core *c, uint8_t server)
{
	const struct datagram_max *datagram_max = &c->datagram_max[server];
	uint32_t bytes = own_limit(datagram_max);

	if (datagram_max->theirs != 0)
		bytes = min_u32(bytes, datagram_max->theirs);
	return bytes - c->trailer_bytes;
}

uint32_t datagram_max_bytes(const struct client_core *c, uint8_t server)
{
	return datagram_max(c, server);
}

/*
 * gets_there: alone in a datagram. What is too large for this end the kernel cuts into pieces, and
 * nodes on an interface of the kernel's take them; but no whole one passes a port that is too
 * small.
 */
static bool gets_there(const struct client_core *c, uint8_t server, uint32_t bytes)
{
	const struct datagram_max *datagram_max = &c->datagram_max[server];

	bytes += c->trailer_bytes;
	if (bytes > datagram_max->ours)
		return !datagram_max->unfragmented;
	return datagram_max->theirs == 0 || bytes <= datagram_max->theirs;
}

static uint32_t request_bytes(const struct op *op)
{
	return WIRE_MESSAGE_BYTES + op->key_bytes + op->value_bytes +
	       (op->type == WIRE_DELV ? WIRE_DELV_BYTES : 0u);
}

void datagram_max_init(struct client_core *c)
{
	for (uint32_t i = 0; i < CLIENT_SERVERS_MAX; i++)
		c->datagram_max[i] = (struct datagram_max) { .ours = FRAME_PAYLOAD_MAX };
}

void client_core_carries(struct client_core *c, uint8_t server, uint32_t bytes)
{
	must(server < CLIENT_SERVERS_MAX);
	c->datagram_max[server].ours =
		(uint16_t)max_u64(min_u64(bytes, FRAME_PAYLOAD_MAX), WIRE_HEADER_BYTES * 4);
	if (c->now_ns >= c->datagram_max[server].narrow_ns)
		c->datagram_max[server].narrow_ns = 0;
}

void client_core_fragments(struct client_core *c, bool enabled)
{
	for (uint32_t i = 0; i < CLIENT_SERVERS_MAX; i++)
		c->datagram_max[i].unfragmented = !enabled;
}

void datagram_max_on_timeout(struct client_core *c, const struct op *op)
{
	struct server_session *ss = op_session(c, op);
	struct datagram_max *limits = &c->datagram_max[ss->server];

	if (op->state != OP_SENT || op->poll || ss->state != SESSION_OPEN)
		return;
	if (limits->narrow_ns != 0) {
		session_ping(c, ss); /* the node may not know the limit yet */
	} else if ((op->attempts > 1 || op->body) &&
		   c->now_ns >= limits->probed_ns + c->config.retransmit_ns &&
		   datagram_max(c, ss->server) + c->trailer_bytes > DATAGRAM_NARROW_BYTES) {
		limits->probed_ns = c->now_ns;
		limits->probe_shard = (uint8_t)ss->shard;
		c->size_probes_due |= server_bit(ss->server);
	}
}

void datagram_max_on_probe_answer(struct client_core *c, uint8_t server, uint32_t bytes)
{
	struct datagram_max *limits = &c->datagram_max[server];

	if (bytes > DATAGRAM_NARROW_BYTES) {
		limits->small_answers = 0;
	} else if (++limits->small_answers == SMALL_ANSWERS_MIN) {
		limits->small_answers = 0;
		limits->narrow_ns = c->now_ns + NARROW_NS;
	}
}

void datagram_max_tell(const struct client_core *c, const struct server_session *ss, uint8_t *value)
{
	store_u16(value + WIRE_OPEN_PAYLOAD, own_limit(&c->datagram_max[ss->server]));
}

void datagram_max_told(struct client_core *c, const struct server_session *ss, const uint8_t *value)
{
	uint16_t bytes = load_u16(value + WIRE_OPENED_PAYLOAD);

	c->datagram_max[ss->server].theirs = bytes >= WIRE_HEADER_BYTES * 4 ? bytes : 0;
}

bool datagram_max_fits(const struct client_core *c, const struct server_session *ss,
		       const struct op *op, uint32_t used)
{
	return used + request_bytes(op) <= datagram_max(c, ss->server) || used == WIRE_HEADER_BYTES;
}

/* server_for: another server that the request gets to, and that has not refused it; SERVER_NONE. */
static uint8_t server_for(const struct client_core *c, const struct op *op)
{
	uint16_t without = c->config.servers_unused | op->refused;

	for (uint8_t i = 0; op->any && i < c->config.server_count; i++)
		if ((without & server_bit(i)) == 0 &&
		    gets_there(c, i, WIRE_HEADER_BYTES + request_bytes(op)))
			return i;
	return SERVER_NONE;
}

void datagram_max_refuse(struct client_core *c, struct server_session *ss)
{
	/* What was sent before may have been done: its fate is told, or its time runs out. */
	while (ss->state == SESSION_OPEN && session_has_waiting(ss)) {
		struct op *op = session_next_waiting(c, ss);
		uint16_t here = server_bit(ss->server);
		uint8_t server;

		if (gets_there(c, ss->server, WIRE_HEADER_BYTES + request_bytes(op)))
			return;
		op->refused |= here;
		server = server_for(c, op);
		if (server == SERVER_NONE && !op->told) {
			op->refused = here; /* who was silent may answer yet */
			server = server_for(c, op);
		}
		if (server == SERVER_NONE) {
			op_finish(c, op, op->told ? STATUS_NOT_SERVING : STATUS_TOO_LARGE);
			continue;
		}
		op_move(c, op, OP_WAITING, op_session_at(c, op, server));
		session_wake(c, op_session(c, op));
	}
}
