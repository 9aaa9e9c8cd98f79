/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_acked.h"

#include <stdlib.h>

#include "replication/core/slot.h"
#include "tests/sim/sim.h"

/* An element of a key's list, which is sorted newest first. Element 0 ends every list. */
struct version {
	struct op_ts ts;
	uint32_t older;
	bool is_delete;
	uint8_t write_set; /* of the latest view when the client got the response */
};

struct sim_acked {
	struct sim_acked_key key[SIM_ACKED_KEYS];
	uint32_t head[SIM_ACKED_KEYS];
	char ballast_name[SIM_BALLAST_MAX][SIM_BALLAST_NAME_BYTES];
	struct version *version;
	uint32_t count, capacity;
};

struct sim_acked *sim_acked_create(void)
{
	struct sim_acked *acked = calloc(1, sizeof(*acked));

	must(acked != NULL);
	acked->capacity = SIM_OPS_MAX;
	acked->version = calloc(acked->capacity, sizeof(*acked->version));
	must(acked->version != NULL);
	return acked;
}

void sim_acked_destroy(struct sim_acked *acked)
{
	free(acked->version);
	free(acked);
}

uint32_t sim_acked_keys(const struct sim *s)
{
	return s->plan.keys + s->plan.ballast;
}

const struct sim_acked_key *sim_acked_key(const struct sim *s, uint32_t key)
{
	return &s->acked->key[key];
}

static void reset_key(struct sim *s, uint32_t key, const void *text, uint32_t bytes)
{
	s->acked->head[key] = 0;
	s->acked->key[key] = (struct sim_acked_key) {
		.text = text,
		.bytes = bytes,
		.shard = slot_shard_of_key(text, bytes, s->plan.shards),
	};
}

void sim_acked_reset(struct sim *s)
{
	s->acked->count = 1;
	for (uint32_t key = 0; key < s->plan.keys; key++)
		reset_key(s, key, s->key[key].text, s->key[key].bytes);
	for (uint32_t i = 0; i < s->plan.ballast; i++) {
		char *name = s->acked->ballast_name[i];

		reset_key(s, s->plan.keys + i, name, sim_ballast_name(&s->plan, i, name));
	}
}

/* Return the link to the key's newest version that is not above ts. */
static uint32_t *seek(struct sim_acked *acked, uint32_t key, struct op_ts ts)
{
	uint32_t *link = &acked->head[key];

	while (*link != 0 && op_ts_compare(acked->version[*link].ts, ts) > 0)
		link = &acked->version[*link].older;
	return link;
}

static void insert(struct sim_acked *acked, uint32_t key, struct op_ts ts, bool is_delete,
		   uint8_t write_set)
{
	struct sim_acked_key *k = &acked->key[key];
	uint32_t *link;

	if (acked->count == acked->capacity) {
		acked->capacity *= 2;
		acked->version = realloc(acked->version, acked->capacity * sizeof(*acked->version));
		must(acked->version != NULL);
	}
	link = seek(acked, key, ts);
	if (op_ts_compare(acked->version[*link].ts, ts) == 0)
		return;
	acked->version[acked->count] = (struct version) { ts, *link, is_delete, write_set };
	*link = acked->count++;
	k->newest = acked->version[acked->head[key]].ts;
	if (is_delete && op_ts_compare(ts, k->deleted) > 0)
		k->deleted = ts;
}

void sim_acked_delete_sent(struct sim *s, uint32_t key)
{
	s->acked->key[key].open_deletes++;
}

void sim_acked_completed(struct sim *s, uint32_t key, bool is_delete,
			 const struct client_completion *done)
{
	const struct view *view = sim_view_latest(s);

	if (is_delete && done->status != STATUS_UNKNOWN && done->status != STATUS_EVICTED)
		s->acked->key[key].open_deletes--;
	if (done->status == STATUS_OK)
		insert(s->acked, key, done->ts, is_delete, view ? view_write_set(view) : 0);
}

struct op_ts sim_acked_up_to(const struct sim *s, uint32_t key, struct op_ts ts)
{
	return s->acked->version[*seek(s->acked, key, ts)].ts;
}

struct op_ts sim_acked_with_node(const struct sim *s, uint32_t key, struct op_ts ts, uint8_t node)
{
	const struct version *version = s->acked->version;
	uint32_t i = *seek(s->acked, key, ts);

	while (i != 0 && !(version[i].write_set & sim_bit(node)))
		i = version[i].older;
	return version[i].ts;
}

struct op_ts sim_acked_deleted_up_to(const struct sim *s, uint32_t key, uint64_t floor)
{
	const struct version *version = s->acked->version;
	uint32_t i = s->acked->head[key];

	while (version[i].ts.version > floor)
		i = version[i].older;
	while (i != 0 && !version[i].is_delete && s->acked->key[key].open_deletes == 0)
		i = version[i].older;
	return version[i].ts;
}
