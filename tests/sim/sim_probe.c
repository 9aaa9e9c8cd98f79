/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_probe.h"

#include "replication/core/slot.h"
#include "tests/sim/sim.h"

#define RETRY_NS 500000ull

void sim_probe_reset(struct sim *s)
{
	s->probe = (struct sim_probe) { .due_ns = SIM_NEVER };
}

static void schedule(struct sim *s, sim_probe_callback *callback)
{
	struct sim_probe *p = &s->probe;

	must(p->callback == NULL);
	p->callback = callback;
	p->count++;
	p->op.key = p->key;
	p->op.tag = SIM_PROBE_TAG;
	p->due_ns = max_u64(s->now_ns, p->retry_ns);
	s->client[0].due_ns = min_u64(s->client[0].due_ns, p->due_ns);
}

void sim_probe_read(struct sim *s, uint8_t node, const uint8_t *key, uint32_t key_bytes,
		    sim_probe_callback *callback)
{
	memcpy(s->probe.key, key, key_bytes);
	s->probe.op = (struct client_op) {
		.type = WIRE_GET, .server = node, .key_bytes = key_bytes, .only_left = true
	};
	schedule(s, callback);
}

static uint8_t next_member(const struct sim *s, uint8_t node)
{
	for (uint8_t i = 0; i < s->plan.nodes; i++) {
		node = (uint8_t)((node + 1) % s->plan.nodes);
		if (sim_view_member(s, node))
			return node;
	}
	return sim_view_holds(s, node) ? node : (uint8_t)((node + 1) % s->plan.nodes);
}

static void prepare(struct sim *s, enum wire_type type, uint16_t shard, uint16_t number)
{
	struct sim_probe *p = &s->probe;
	uint8_t server = next_member(s, p->op.server);

	p->op = (struct client_op) { .type = type, .server = server, .any = true };
	p->op.key_bytes = (uint32_t)snprintf((char *)p->key, sizeof(p->key), "%c%uA",
					     SIM_CANARY_PREFIX, number);
	while (slot_shard_of_key(p->key, p->op.key_bytes, s->plan.shards) != shard)
		p->key[p->op.key_bytes - 1]++;
	if (type == WIRE_GET || type == WIRE_DEL)
		return;
	store_u64(p->value, p->count);
	p->op.value = p->value;
	p->op.value_bytes = sizeof(p->value);
}

void sim_probe_shard(struct sim *s, uint16_t shard, bool writes, sim_probe_callback *callback)
{
	enum wire_type write = sim_node_has_wall_clock(s) ? WIRE_EDIT : WIRE_PUT;

	prepare(s, writes ? write : WIRE_GET, shard, UINT16_MAX);
	s->probe.op.edit = (struct edit) { .change = EDIT_PUT,
					   .timing = EDIT_IN,
					   .deadline.due_ms = SIM_PROBE_TTL_MS };
	schedule(s, callback);
}

void sim_probe_create(struct sim *s, uint16_t shard, uint16_t number, sim_probe_callback *callback)
{
	prepare(s, WIRE_CAS, shard, number);
	schedule(s, callback);
}

void sim_probe_delete(struct sim *s, uint16_t shard, uint16_t number, sim_probe_callback *callback)
{
	prepare(s, WIRE_DEL, shard, number);
	schedule(s, callback);
}

uint64_t sim_probe_turn(struct sim *s)
{
	struct sim_probe *p = &s->probe;

	if (p->due_ns <= s->now_ns) {
		must(client_core_submit(s->client[0].core, &p->op, s->now_ns) == STATUS_OK);
		p->due_ns = SIM_NEVER;
	}
	return p->due_ns;
}

void sim_probe_completed(struct sim *s, const struct client_completion *done)
{
	struct sim_probe *p = &s->probe;
	sim_probe_callback *callback = p->callback;

	sim_event(s, done->tag ^ (uint64_t)done->status << 32 ^ done->ts.version);
	sim_trace_detail(s, "the probe of %.*s ends %s", (int)p->op.key_bytes, (const char *)p->key,
			 status_name(done->status));
	if (!sim_probe_succeeded(done))
		p->retry_ns = s->now_ns + RETRY_NS;
	p->callback = NULL;
	callback(s, done);
}
