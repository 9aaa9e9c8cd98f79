/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Answers that rest on a look at a key, kept until a majority of the voters has
 * confirmed that the look was at the newest (reads = "confirmed", engine hermes). Two times are
 * never compared for that: what waits for long is given up, that is all a clock is good for here.
 */
#include "dataplane/tx/tx.h"

#include "replication/replica_inspect.h"

#define HELD_MAX 4096u /* a power of two; beyond it readers are told BUSY */

struct confirm_held {
	uint64_t number; /* of the question that speaks for it */
	uint64_t since_ns;
	uint64_t session;
	struct client_addr client;
	uint16_t shard;
	struct wire_message message; /* its value: below */
	uint8_t value[FIELD_BYTES_MAX];
};

uint64_t confirm_size(const struct worker_config *config, const struct superblock *sb)
{
	must(!config->confirm || config->service);
	return config->confirm && sb->engine == ENGINE_HERMES
		       ? HELD_MAX * sizeof(struct confirm_held)
		       : 0;
}

static struct confirm_held *held_at(const struct tx *tx, uint32_t position)
{
	return &tx->confirm.held[position & (HELD_MAX - 1)];
}

/* answer: it leaves as it is, or, status not OK, as a refusal. */
static void answer(struct tx *tx, const struct confirm_held *h, enum status status)
{
	struct action a = { .kind = ACTION_REPLY,
			    .message = h->message,
			    .session = h->session,
			    .client = h->client };

	a.message.value = h->value;
	if (status != STATUS_OK) {
		a.message.status = (uint8_t)status;
		a.message.ts = (struct op_ts) { 0, 0 };
		a.message.value_bytes = 0;
		a.message.flags = 0;
		tx->base->count.reads_voided++;
	}
	sampler_reply(&tx->base->sampler, tx->base->now_ns, a.session, &a.message);
	tx_client(tx, h->shard, &a);
}

void confirm_hold(struct tx *tx, uint16_t shard, const struct action *a)
{
	struct confirm *c = &tx->confirm;
	struct confirm_held *h = held_at(tx, c->tail), full;

	if (long_value_redirect(tx, shard, a, confirm_hold))
		return;
	if (c->tail - c->head == HELD_MAX)
		h = &full;
	h->since_ns = tx->base->now_ns;
	h->session = a->session;
	h->client = a->client;
	h->shard = shard;
	h->message = a->message;
	must(a->message.value_bytes <= sizeof(h->value));
	if (a->message.value_bytes != 0)
		memcpy(h->value, a->message.value, a->message.value_bytes);
	if (h == &full)
		answer(tx, h, STATUS_BUSY);
	else
		c->tail++;
}

/* number_new: one question for all that was read since the last one was thought of. */
static void number_new(struct tx *tx)
{
	struct confirm *c = &tx->confirm;
	uint64_t number;

	if (c->numbered == c->tail)
		return;
	number = confirm_next(tx->base->config.confirm);
	for (; c->numbered != c->tail; c->numbered++)
		held_at(tx, c->numbered)->number = number;
	confirm_want(tx->base->config.confirm, tx->base->config.worker_index, number);
	tx->base->news = true;
}

static uint64_t patience_ns(const struct tx *tx)
{
	return tx->base->config.membership.lease_ns;
}

/* hopeless: this node has left, or is cut off: its clients had better ask another one. */
static bool hopeless(const struct tx *tx, const struct confirm_held *h)
{
	return !replica_status(tx->base->replica[h->shard]).linked ||
	       tx->base->now_ns - h->since_ns >= patience_ns(tx);
}

uint32_t confirm_poll(struct tx *tx)
{
	struct confirm *c = &tx->confirm;
	uint64_t done;
	uint32_t did = 0;

	if (c->head == c->tail)
		return 0;
	number_new(tx);
	done = confirm_done(tx->base->config.confirm);
	for (; c->head != c->tail; c->head++, did++) {
		const struct confirm_held *h = held_at(tx, c->head);

		if (h->number <= done)
			answer(tx, h, STATUS_OK);
		else if (hopeless(tx, h))
			answer(tx, h, STATUS_NOT_SERVING);
		else
			break;
	}
	return did;
}

uint64_t confirm_deadline_ns(const struct tx *tx)
{
	const struct confirm *c = &tx->confirm;
	const struct confirm_held *h;

	if (c->head == c->tail)
		return UINT64_MAX;
	h = held_at(tx, c->head);
	if (c->numbered != c->tail || h->number <= confirm_done(tx->base->config.confirm))
		return 0;
	return h->since_ns + patience_ns(tx);
}
