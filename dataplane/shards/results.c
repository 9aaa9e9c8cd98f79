/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/shards/shards.h"
#include "replication/replica_inspect.h"

#define AVERAGE_BYTES 64u

static uint64_t ring_bytes(uint32_t capacity)
{
	return (uint64_t)capacity * AVERAGE_BYTES + SEQUENCE_REQUESTS_MAX * VALUE_BYTES_MAX;
}

/* Details do not wrap around, but continue in the slack after the ring. */
uint64_t results_size(uint32_t capacity)
{
	return capacity * sizeof(struct stored_result) + ring_bytes(capacity) + VALUE_BYTES_MAX;
}

void results_init(struct results *r, void *mem, uint32_t capacity)
{
	*r = (struct results) { .list = mem, .capacity = capacity };
	r->ring = (uint8_t *)(r->list + capacity);
}

void results_add(struct results *r, const struct sequence_result *result)
{
	r->list[r->count++ % r->capacity] =
		(struct stored_result) { result->request_id, result->summary, r->position,
					 result->bytes };
	memcpy(r->ring + r->position % ring_bytes(r->capacity), result->details, result->bytes);
	r->position += result->bytes;
}

static const struct stored_result *find(const struct results *r, struct request_id id,
					uint64_t summary)
{
	for (uint64_t age = 1; age <= min_u64(r->count, r->capacity); age++) {
		const struct stored_result *at = &r->list[(r->count - age) % r->capacity];

		if (r->position - at->position > ring_bytes(r->capacity))
			break;
		if (at->summary == summary && at->request_id.client == id.client &&
		    at->request_id.request == id.request)
			return at;
	}
	return NULL;
}

bool results_reply(struct shards *s, uint16_t shard, const struct action *a)
{
	uint64_t summary = load_u64(a->message.value);
	const struct stored_result *result;
	uint8_t value[VALUE_BYTES_MAX];
	struct request_id id;
	struct action reply;

	if (shard != 0 || !program_is_detailed(summary))
		return false;
	id = (struct request_id) { replica_client(s->base->replica[0], a->session).id,
				   a->message.id };
	result = find(&s->results, id, summary);
	if (!result || WIRE_HEADER_BYTES + wire_message_bytes(&a->message) + result->bytes >
			       routes_client_bytes(s->tx, a->client.ip))
		return false;
	store_u64(value, summary);
	memcpy(value + 8, s->results.ring + result->position % ring_bytes(s->results.capacity),
	       result->bytes);
	reply = *a;
	reply.message.value = value;
	reply.message.value_bytes += result->bytes;
	tx_client(s->tx, shard, &reply);
	return true;
}
