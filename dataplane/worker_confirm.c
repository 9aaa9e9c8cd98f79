/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_confirm.c: answers that rest on a look at a key, kept until a majority of the voters has
 * confirmed that the look was at the newest (reads = "confirmed", engine hermes). Two times are
 * never compared for that: what waits for long is given up, that is all a clock is good for here.
 */
#include "dataplane/worker_priv.h"

#define HELD_MAX 4096u /* a power of two; beyond it readers are told BUSY */

struct worker_held {
	uint64_t number; /* of the question that speaks for it */
	uint64_t since_ns;
	uint64_t session;
	struct client_addr client;
	uint16_t shard;
	struct wire_message message; /* its value: below */
	uint8_t value[VALUE_BYTES_MAX];
};

static bool used(const struct worker_config *config, const struct superblock *sb)
{
	return config->confirm && sb->engine == ENGINE_HERMES;
}

uint64_t worker_confirm_size(const struct worker_config *config, const struct superblock *sb)
{
	return used(config, sb) ? HELD_MAX * sizeof(struct worker_held) : 0;
}

void worker_confirm_init(struct worker *w, void *mem)
{
	must(!w->config.confirm || w->config.service);
	w->confirm.held = used(&w->config, &w->sb) ? mem : NULL;
}

static struct worker_held *held_at(const struct worker *w, uint32_t position)
{
	return &w->confirm.held[position & (HELD_MAX - 1)];
}

/* answer: it leaves as it is, or, status not OK, as a refusal. */
static void answer(struct worker *w, const struct worker_held *h, enum status status)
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
		w->count.reads_voided++;
	}
	follow_answer(&w->follow, w->now_ns, a.session, &a.message);
	worker_tx_client(w, h->shard, &a);
}

void worker_confirm_hold(struct worker *w, uint16_t shard, const struct action *a)
{
	struct worker_confirm *c = &w->confirm;
	struct worker_held *h = held_at(w, c->tail), full;

	if (c->tail - c->head == HELD_MAX)
		h = &full;
	h->since_ns = w->now_ns;
	h->session = a->session;
	h->client = a->client;
	h->shard = shard;
	h->message = a->message;
	must(a->message.value_bytes <= sizeof(h->value));
	if (a->message.value_bytes != 0)
		memcpy(h->value, a->message.value, a->message.value_bytes);
	if (h == &full)
		answer(w, h, STATUS_BUSY);
	else
		c->tail++;
}

/* number_new: one question for all that was read since the last one was thought of. */
static void number_new(struct worker *w)
{
	struct worker_confirm *c = &w->confirm;
	uint64_t number;

	if (c->numbered == c->tail)
		return;
	number = confirm_next(w->config.confirm);
	for (; c->numbered != c->tail; c->numbered++)
		held_at(w, c->numbered)->number = number;
	confirm_want(w->config.confirm, w->config.worker_index, number);
	w->news = true;
}

static uint64_t patience_ns(const struct worker *w)
{
	return w->config.membership.lease_ns;
}

/* hopeless: this node has left, or is cut off: its clients had better ask another one. */
static bool hopeless(const struct worker *w, const struct worker_held *h)
{
	return !replica_linked(w->replica[h->shard]) || w->now_ns - h->since_ns >= patience_ns(w);
}

uint32_t worker_confirm_turn(struct worker *w)
{
	struct worker_confirm *c = &w->confirm;
	uint64_t done;
	uint32_t did = 0;

	if (c->head == c->tail)
		return 0;
	number_new(w);
	done = confirm_done(w->config.confirm);
	for (; c->head != c->tail; c->head++, did++) {
		const struct worker_held *h = held_at(w, c->head);

		if (h->number <= done)
			answer(w, h, STATUS_OK);
		else if (hopeless(w, h))
			answer(w, h, STATUS_NOT_SERVING);
		else
			break;
	}
	return did;
}

uint64_t worker_confirm_deadline_ns(const struct worker *w)
{
	const struct worker_confirm *c = &w->confirm;
	const struct worker_held *h;

	if (c->head == c->tail)
		return UINT64_MAX;
	h = held_at(w, c->head);
	if (c->numbered != c->tail || h->number <= confirm_done(w->config.confirm))
		return 0;
	return h->since_ns + patience_ns(w);
}
