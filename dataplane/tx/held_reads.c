/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/tx/held_reads.h"

#include "dataplane/tx/confirm.h"
#include "dataplane/tx/tx.h"
#include "replication/replica_inspect.h"

struct held_frame {
	struct held_frame *next;
	struct leased_frame frame;
	uint64_t merged_shards; /* those of its merged responses; frame.shard has the single ones */
	uint64_t unconfirmed;	/* bitmap of shards */
	uint64_t timeout_ns;
	bool has_sample;	     /* of the read latency */
	uint64_t round;		     /* Hermes */
	uint64_t ticket[SHARDS_MAX]; /* Raft, by shard */
	uint8_t payload[FRAME_PAYLOAD_MAX];
};

uint64_t held_reads_size(const struct worker_config *config)
{
	must(!config->confirm || config->service);
	return config->confirm ? HELD_FRAMES_MAX * sizeof(struct held_frame) : 0;
}

void held_reads_init(struct held_reads *h, const struct worker_config *config, void *mem)
{
	if (!config->confirm)
		return;
	h->unused = mem;
	h->end = h->unused + HELD_FRAMES_MAX;
}

static bool is_raft(const struct tx *tx)
{
	return tx->base->sb.engine == ENGINE_RAFT;
}

static uint64_t shards_of(const struct tx *tx, const struct leased_frame *frame)
{
	return tx->merged_shards | 1ull << frame->shard;
}

bool held_reads_wants(const struct tx *tx, const struct leased_frame *frame)
{
	for (uint64_t left = shards_of(tx, frame); left != 0; left &= left - 1)
		if (replica_confirms_reads(tx->base->replica[__builtin_ctzll(left)]))
			return true;
	return false;
}

static struct held_frame *allocate(struct held_reads *h)
{
	struct held_frame *f = h->free;

	if (!f)
		return h->unused < h->end ? h->unused++ : NULL;
	h->free = f->next;
	return f;
}

static void request_confirmation(struct tx *tx, struct held_frame *f)
{
	const struct worker_config *config = &tx->base->config;

	if (!is_raft(tx)) {
		f->round = confirm_next(config->confirm);
		confirm_want(config->confirm, config->worker_index, f->round);
		tx->base->news |= config->worker_index != 0;
		return;
	}
	for (uint64_t left = f->unconfirmed; left != 0; left &= left - 1) {
		int shard = __builtin_ctzll(left);

		f->ticket[shard] = replica_request_confirmation(tx->base->replica[shard]);
	}
}

bool held_reads_add(struct tx *tx, const struct leased_frame *frame, const uint8_t *payload)
{
	struct held_reads *h = &tx->held;
	struct held_frame *f = allocate(h);

	if (!f)
		return false;
	f->frame = *frame;
	f->merged_shards = tx->merged_shards;
	f->unconfirmed = shards_of(tx, frame);
	f->timeout_ns = tx->base->now_ns + tx->base->config.membership.lease_ns;
	f->has_sample = sampler_hold_read(&tx->base->sampler);
	memcpy(f->payload, payload, frame->bytes);
	request_confirmation(tx, f);
	f->next = NULL;
	*(h->oldest ? &h->newest->next : &h->oldest) = f;
	h->newest = f;
	return true;
}

static enum confirmation_state state_of(const struct tx *tx, const struct held_frame *f, int shard)
{
	const struct replica *r = tx->base->replica[shard];

	if (is_raft(tx))
		return replica_confirmation(r, f->ticket[shard]);
	if (f->round <= confirm_done(tx->base->config.confirm))
		return CONFIRMATION_DONE;
	return replica_is_linked(r) ? CONFIRMATION_PENDING : CONFIRMATION_REFUSED;
}

/* Returns the shards in this state, among those that the frame is waiting for. */
static uint64_t shards_in(const struct tx *tx, const struct held_frame *f,
			  enum confirmation_state state)
{
	uint64_t shards = 0;

	for (uint64_t left = f->unconfirmed; left != 0; left &= left - 1)
		if (state_of(tx, f, __builtin_ctzll(left)) == state)
			shards |= left & -left;
	return shards;
}

uint32_t held_reads_release(struct tx *tx)
{
	struct held_reads *h = &tx->held;
	struct held_frame *f;
	uint32_t count = 0;

	for (; (f = h->oldest); count++) {
		/* In this order, because another thread may confirm the round in between. */
		bool is_pending = shards_in(tx, f, CONFIRMATION_PENDING) != 0;

		f->unconfirmed &= ~shards_in(tx, f, CONFIRMATION_DONE);
		if (is_pending && tx->base->now_ns < f->timeout_ns)
			break;
		tx_send_held(tx, &f->frame, f->payload, f->unconfirmed >> f->frame.shard & 1,
			     (f->unconfirmed & f->merged_shards) != 0);
		if (f->has_sample)
			sampler_release_read(&tx->base->sampler);
		h->oldest = f->next;
		f->next = h->free;
		h->free = f;
	}
	return count;
}

uint64_t held_reads_deadline_ns(const struct tx *tx)
{
	const struct held_frame *f = tx->held.oldest;

	if (!f)
		return UINT64_MAX;
	return shards_in(tx, f, CONFIRMATION_PENDING) != 0 ? f->timeout_ns : 0;
}
