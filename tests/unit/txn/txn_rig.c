/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/txn/txn_rig.h"

#include <stdlib.h>

#include "dataplane/client/core/txn/txn_priv.h"
#include "replication/core/space/reserve.h"

#define STEP_NS 100000ull
#define SLOW_NS (20 * STEP_NS)

struct txn_rig *txn_rig_create(uint64_t seed, txn_done *done)
{
	struct client_core_config config = { .retransmit_ns = 10 * STEP_NS,
					     .timeout_ns = 1000 * STEP_NS,
					     .ops_max = 16,
					     .server_count = 1,
					     .shard_count = 1 };
	struct txn_rig *r = calloc(1, sizeof(*r));

	must(r != NULL);
	r->rng = rng_make(seed, 0);
	for (uint32_t i = 0; i < TXN_RIG_KEYS; i++)
		r->entry[i].blob = r->blob[i];
	for (uint32_t i = 0; i < TXN_RIG_CLIENTS; i++) {
		config.seed = rng_next(&r->rng);
		r->core[i] = client_core_init(malloc(client_core_size(&config)), &config);
		r->txns[i] = txn_client_create(
			&(struct txn_client_config) { .core = r->core[i],
						      .ops_max = 10,
						      .split_bytes = i == 1 ? 30 : 0,
						      .done = done,
						      .context = r });
	}
	return r;
}

void txn_rig_destroy(struct txn_rig *r)
{
	for (uint32_t i = 0; i < TXN_RIG_CLIENTS; i++) {
		txn_client_destroy(r->txns[i]);
		free(r->core[i]);
	}
	free(r);
}

/* ---- the store ------------------------------------------------------------------------------- */

struct entry *txn_rig_find(struct txn_rig *r, const void *key, uint32_t key_bytes)
{
	for (struct entry *e = r->entry; e < r->entry + r->key_count; e++)
		if (e->key_bytes == key_bytes && memcmp(e->blob, key, key_bytes) == 0)
			return e;
	return NULL;
}

enum status txn_rig_edit(struct txn_rig *r, const void *key, uint32_t key_bytes,
			 const struct edit *edit)
{
	struct entry *e = txn_rig_find(r, key, key_bytes);
	struct edit_result result;
	enum status status;

	if (!e) {
		must(r->key_count < TXN_RIG_KEYS);
		e = &r->entry[r->key_count++];
		*e = (struct entry) { .blob = memcpy(e->blob, key, key_bytes),
				      .key_bytes = (uint16_t)key_bytes,
				      .blob_capacity = ENTRY_BYTES_MAX,
				      .writer = 1 };
	}
	status = edit_run(edit, e, &result);
	if (status == STATUS_OK) {
		entry_set_value(e, result.value.data, result.value.bytes, result.value.flags);
		must(!(e->flags & ENTRY_META) || value_meta_ok(entry_value(e), e->value_bytes));
		e->version = ++r->version;
	}
	if (!entry_exists(e)) {
		uint8_t *blob = e->blob;

		if (!lock_is_record(key, key_bytes))
			r->floor = max_u64(r->floor, e->version);
		*e = r->entry[--r->key_count];
		r->entry[r->key_count].blob = blob;
	}
	return status;
}

/* ---- the network ----------------------------------------------------------------------------- */

static struct txn_rig_message *post(struct txn_rig *r, uint32_t client,
				    const struct wire_message *m)
{
	const struct wire_header reply = { .kind = WIRE_REPLY,
					   .cluster = 1,
					   .session = 1,
					   .to_incarnation = 1,
					   .to = WIRE_NODE_CLIENT };
	struct txn_rig_message *out = &r->message[r->message_count];

	must(r->message_count++ < TXN_RIG_MESSAGES);
	out->due_ns = r->now_ns +
		      (rng_chance(&r->rng, r->slow_ppm) ? rng_exponential(&r->rng, SLOW_NS) : 0);
	out->client = client;
	out->is_reply = m->type >= WIRE_OPENED;
	out->silent = false;
	out->bytes = WIRE_HEADER_BYTES + wire_message_bytes(m);
	wire_header_encode(out->data, &reply);
	wire_message_encode(out->data + WIRE_HEADER_BYTES, m);
	wire_seal(out->data, out->bytes);
	return out;
}

static void serve_read(struct txn_rig *r, uint32_t client, const struct wire_message *m)
{
	const struct absence absence = { 1, r->version, r->floor };
	const struct entry *e = txn_rig_find(r, m->key, m->key_bytes);
	struct wire_message reply = { .type = WIRE_RESULT, .id = m->id };
	uint8_t room[FIELD_BYTES_MAX];
	struct value v = { 0 };
	struct deadline ttl;

	reply.status = m->ts.writer == WIRE_READ_HELD ? STATUS_CONFLICT : STATUS_NOT_FOUND;
	if (e) {
		reply.status = (uint8_t)lock_read_status(e, m->ts);
		reply.ts = entry_visible_ts(e);
	}
	if (r->after_read)
		reply.status = (uint8_t)r->after_read(m, reply.status);
	if (reply.status == STATUS_DENIED)
		reply.ts = (struct op_ts) { 0 };
	if (reply.status == STATUS_OK) {
		bool has_ttl = value_deadline(value_of_entry(e), &ttl);

		if (r->left_ms != 0)
			ttl = (struct deadline) { .due_ms = r->left_ms };
		v = value_with(value_of_entry(e), has_ttl ? &ttl : NULL, room);
	}
	if (reply.status == STATUS_NOT_FOUND && m->ts.writer == WIRE_READ_SNAPSHOT)
		v = (struct value) { (const uint8_t *)&absence, sizeof(absence), 0 };
	reply.value = v.data;
	reply.value_bytes = v.bytes;
	reply.flags = v.flags;
	if (r->term != 0)
		reply.prior = 1u << WIRE_LEADER_SHIFT | r->term << WIRE_TERM_SHIFT;
	post(r, client, &reply);
}

static void serve(struct txn_rig *r, const struct txn_rig_message *in)
{
	struct wire_message m, reply = { .type = WIRE_RESULT };
	uint32_t offset = WIRE_HEADER_BYTES;
	const struct entry *e;
	struct edit edit;

	must(wire_message_decode(in->data, in->bytes, WIRE_REQUEST, &offset, &m) == WIRE_OK);
	if (m.type == WIRE_GET) {
		serve_read(r, in->client, &m);
		return;
	}
	reply.id = m.id;
	if (m.type == WIRE_CHANGES || m.type == WIRE_SCAN) { /* the store has neither */
		reply.status = STATUS_OLD_RELEASE;
		post(r, in->client, &reply);
		return;
	}
	edit = edit_of(&m);
	reply.status = (uint8_t)txn_rig_edit(r, m.key, m.key_bytes, &edit);
	e = txn_rig_find(r, m.key, m.key_bytes);
	if (e)
		reply.ts = entry_visible_ts(e);
	if (!in->silent)
		post(r, in->client, &reply);
}

static void accept_session(struct txn_rig *r, uint32_t client, uint64_t id)
{
	/* Session 1, incarnation 1, one shard, one node, a window of 256. */
	static const uint8_t opened[WIRE_OPEN_BYTES] = {
		[0] = 1, [8] = 1, [12] = 1, [14] = 1, [17] = 1
	};

	post(r, client,
	     &(struct wire_message) { .type = WIRE_OPENED,
				      .id = id,
				      .prior = RELEASE_FLOOR,
				      .value = opened,
				      .value_bytes = sizeof(opened) });
}

static bool may_add_data(const struct wire_message *m)
{
	const struct edit edit = edit_of(m);
	const bool is_txn_step = edit_locks(&edit) || edit.change == EDIT_RECORD;

	return is_txn_step && edit.deadline.due_ms != RESERVE_NEUTRAL_MARK;
}

static void accept_update(struct txn_rig *r, uint32_t client, const struct wire_message *m)
{
	struct wire_message reply = { .type = WIRE_RESULT, .id = m->id, .status = STATUS_UNKNOWN };

	r->newest_update[client] = m->id;
	if (r->is_full && may_add_data(m)) {
		reply.status = STATUS_NO_SPACE;
		post(r, client, &reply);
	} else if (rng_chance(&r->rng, r->refuse_ppm)) {
		reply.status = (uint8_t)RNG_PICK(&r->rng, STATUS_NO_SPACE, STATUS_EVICTED);
		post(r, client, &reply);
	} else if (rng_chance(&r->rng, r->unknown_ppm)) {
		struct txn_rig_message *late = post(r, client, m);

		late->silent = true;
		late->due_ns +=
			rng_exponential(&r->rng, RNG_PICK(&r->rng, STEP_NS, SLOW_NS, 3 * SLOW_NS));
		post(r, client, &reply);
	} else {
		post(r, client, m)->due_ns += r->update_ns;
	}
}

static void run_client(struct txn_rig *r, uint32_t client)
{
	uint8_t payload[FRAME_PAYLOAD_MAX], server;
	struct wire_message m;
	uint16_t shard;
	uint32_t bytes;

	client_core_tick(r->core[client], r->now_ns);
	/* The store has no multi-gets. */
	r->txns[client]->many[0] =
		(struct txn_many_server) { .unreadable = 1, .retry_ns = UINT64_MAX };
	txn_client_poll(r->txns[client], r->now_ns);
	txn_client_check(r->txns[client]);
	while ((bytes = client_core_output(r->core[client], payload, &server, &shard, r->now_ns))) {
		for (uint32_t offset = WIRE_HEADER_BYTES; offset < bytes;) {
			must(wire_message_decode(payload, bytes, WIRE_REQUEST, &offset, &m) ==
			     WIRE_OK);
			if (m.type == WIRE_OPEN)
				accept_session(r, client, m.id);
			else if (m.type == WIRE_GET)
				post(r, client, &m);
			else if (m.id > r->newest_update[client])
				accept_update(r, client, &m);
		}
	}
}

static void report_locks(struct txn_rig *r)
{
	for (const struct entry *e = r->entry; e < r->entry + r->key_count; e++) {
		if (!entry_is_locked(e) ||
		    !rng_chance(&r->rng, lock_is_record(e->blob, e->key_bytes) ? 50000 : 500000))
			continue;
		struct abandoned_lock lock = { .holder = value_lock(value_of_entry(e)).holder,
					       .key_bytes = e->key_bytes };

		memcpy(lock.key, e->blob, e->key_bytes);
		txn_resolve(r->txns[rng_below(&r->rng, TXN_RIG_CLIENTS)], &lock, 0, r->now_ns);
	}
}

void txn_rig_step(struct txn_rig *r)
{
	r->now_ns += STEP_NS;
	if (rng_chance(&r->rng, r->resolve_ppm))
		report_locks(r);
	for (uint32_t i = 0; i < TXN_RIG_CLIENTS; i++)
		run_client(r, i);
	for (uint32_t i = r->message_count; i-- > 0;) {
		struct txn_rig_message *m = &r->message[i];

		if (m->due_ns > r->now_ns)
			continue;
		if (m->is_reply)
			client_core_input(r->core[m->client], 0, m->data, m->bytes, r->now_ns);
		else
			serve(r, m);
		r->message_count--;
		memmove(m, &r->message[r->message_count],
			offsetof(struct txn_rig_message, data) +
				r->message[r->message_count].bytes);
	}
}

bool txn_rig_is_settled(const struct txn_rig *r)
{
	bool settled = r->message_count == 0;

	for (uint32_t i = 0; i < TXN_RIG_CLIENTS; i++)
		settled &= txn_client_is_idle(r->txns[i]) && client_core_open(r->core[i]) == 0;
	for (uint32_t i = 0; i < r->key_count && settled; i++)
		settled = !entry_is_locked(&r->entry[i]);
	return settled;
}
