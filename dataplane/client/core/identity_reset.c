/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Gives the client core a new identity. This is needed after fork(), when another process shares
 * its IDs, and when the cluster is replaced by one that does not know them.
 */
#include "dataplane/client/core/core_priv.h"

/* Restarts a read, or an update that no node can have executed. */
static void restart_op(struct client_core *c, struct op *op)
{
	uint32_t server = op->session / c->shards_max;
	uint32_t shard = c->shard_count ? op_shard_index(c, op) : 0;

	op->id = 0;
	op->merge = 0;
	op->prior = 0;
	op->home = op->retrier = SERVER_NONE;
	op->asked = op->unknown_at = op->refused = 0;
	op->copies = op->answers = 0;
	op->turns = 0;
	op->told = op->rejected = op->scattered = op->denied = op->forgotten = false;
	if (op->type == WIRE_GET)
		op->ts = (struct op_ts) { 0 };
	op->to_leader = op->was_sent = false;
	op_start(c, op, server * c->shards_max + shard);
}

static void end(struct client_core *c, struct op *op, enum status status)
{
	op->id = 0;
	op->ts = (struct op_ts) { 0 };
	op->number = 0;
	op->value_bytes = 0;
	op_finish(c, op, status);
}

static void forget_cluster(struct client_core *c)
{
	c->cluster = c->config.cluster;
	c->shard_count = c->config.shard_count;
	c->answered = c->heirs = 0;
	c->origin = 0;
	c->unrestored = false;
	c->clusters++;
	c->stranger = 0;
	c->silence_ns = 0;
	for (uint32_t i = 0; i < c->session_count; i++) {
		c->sessions[i].newest_incarnation = 0;
		c->sessions[i].avoid_ns = 0;
	}
}

void client_core_reset_identity(struct client_core *c, uint64_t seed, bool copied, uint64_t now_ns)
{
	c->now_ns = now_ns;
	c->nonce_state += seed;
	c->identity++;
	if (c->secure)
		secure_reset(c, seed);
	for (uint32_t i = 0; i < c->session_count; i++) {
		if (c->sessions[i].state != SESSION_CLOSED)
			session_move(c, &c->sessions[i], SESSION_CLOSED);
	}
	if (!copied)
		forget_cluster(c);
	c->search = (struct peer_search) { 0 };
	c->peers_new = 0;
	body_init(c);
	if (c->merges)
		merge_reset(c);
	client_shards_init(c);
	for (uint32_t i = 0; i < c->config.ops_max; i++) {
		struct op *op = &c->ops[i];

		if (op->state == OP_FREE || op->state == OP_DONE)
			continue;
		if (op_is_update(op) && (copied || op->id != 0))
			end(c, op, STATUS_UNKNOWN);
		else if (op->type == WIRE_SCAN && !copied)
			end(c, op, STATUS_NOT_SERVING); /* its cursor is for the old cluster */
		else
			restart_op(c, op);
	}
}

void client_core_restores(struct client_core *c)
{
	c->restores = true;
}

bool client_core_unrestored(const struct client_core *c)
{
	return c->unrestored;
}

uint64_t client_core_silence_ns(const struct client_core *c)
{
	return c->silence_ns;
}

uint64_t client_core_foreign_cluster(const struct client_core *c)
{
	return c->stranger;
}

uint16_t client_core_successors(const struct client_core *c)
{
	return c->heirs;
}

void client_core_moved(struct client_core *c, uint8_t server)
{
	c->heirs &= (uint16_t)~server_bit(server);
}
