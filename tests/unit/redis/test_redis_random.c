/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_redis_random.c [SEEDS [FROM]]: clients of three gateways fight over a few keys, while the
 * store refuses, reorders, and does late what it has called UNKNOWN. Each command leaves a mark of
 * its own, so that the end tells what was done, how often, and in which order.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/unit/redis/redis_rig.h"

#define CLIENTS	   6u
#define DEEDS	   600u
#define MARK_BYTES 6u
#define STAIR_KEYS 5u
#define WINDOW	   5u

enum kind {
	APPEND,
	APPEND_TWICE,
	READ,
	COUNT,
	LOOK,
	CLAIM,
	THERE,
	BACK,
	PUBLISH,
	TRANSFER,
	AUDIT,
	STAIRS,
	KINDS
};

struct deed {
	enum kind kind;
	uint32_t client;
	uint32_t replies_left;
	uint64_t began, ended; /* in steps */
	bool is_ok, is_unknown;
	int64_t number;	     /* of its reply; READ: the length */
	struct buffer value; /* READ */
};

static uint64_t seeds = 30, first_seed = 1, seed;
static struct rig *rig;
static struct rig_client client[CLIENTS], listener[2];
static struct deed deed[DEEDS];
static uint32_t deed_count;
static uint64_t total_ok, total_unknown, total_refused;

#define holds(x) ((x) ? (void)0 : broken(#x))

static void broken(const char *promise)
{
	fail_msg("seed %llu: %s", (unsigned long long)seed, promise);
}

static void begin(uint32_t who, uint64_t step)
{
	static const char *const forms[KINDS] = {
		[APPEND] = "append log <%04u>\n",
		[APPEND_TWICE] = "multi\nappend log <%04u>\nappend log +\nexec\n",
		[READ] = "get log\n",
		[COUNT] = "incr n\n",
		[LOOK] = "incrby n 0\n",
		[CLAIM] = "msetnx left <%04u> right <%04u>\n",
		[THERE] = "rename here there\n",
		[BACK] = "rename there here\n",
		[PUBLISH] = "publish c <%04u>\n",
		[TRANSFER] = "multi\nincr credit\nincr debit\nexec\n",
		[AUDIT] = "mget credit debit\n",
		[STAIRS] = "",
	};
	enum kind kind = (enum kind)rng_below(&rig->rng, KINDS);
	struct buffer words = { 0 };

	deed[deed_count] =
		(struct deed) { kind, who, kind == APPEND_TWICE || kind == TRANSFER ? 4 : 1,
				.began = step };
	buffer_printf(&words, forms[kind], deed_count, deed_count);
	if (kind == STAIRS) { /* extends the client's first few keys to a new length */
		deed[deed_count].replies_left = 1 + (uint32_t)rng_below(&rig->rng, STAIR_KEYS);
		for (uint32_t i = 0; i < deed[deed_count].replies_left; i++)
			buffer_printf(&words, "setrange stair%u.%u %u x\n", who, i, deed_count);
	}
	deed_count++;
	connection_input(client[who].connection, buffer_text(&words));
	buffer_free(&words);
}

static void end(struct deed *d, struct text reply, uint64_t step)
{
	struct text line = text_split(&reply, '\r');

	d->ended = step;
	if (text_is(line, "+ok") || text_is(line, "-err no such key"))
		line = text_of(":0");
	d->is_ok = line.data[0] != '-';
	d->is_unknown = text_begins(line, text_of("-UNKNOWN"));
	holds(d->is_ok || d->is_unknown || text_begins(line, text_of("-TRYAGAIN")) ||
	      text_begins(line, text_of("-CLUSTERDOWN")) ||
	      text_begins(line, text_of("-EXECABORT")));
	if (d->is_ok && (d->kind == TRANSFER || d->kind == AUDIT))
		holds(text_begins(text_from(reply, 1), text_from(reply, 1 + reply.bytes / 2)));
	if (d->is_ok && d->kind == APPEND_TWICE) {
		reply = text_from(reply, 1);
		line = text_split(&reply, '\r');
	}
	if (d->is_ok)
		holds(text_integer(text_from(line, 1), &d->number));
	if (d->is_ok && d->kind == READ && d->number > 0)
		buffer_add(&d->value, (struct text) { reply.data + 1, (size_t)d->number });
	total_ok += d->is_ok;
	total_unknown += d->is_unknown;
	total_refused += !d->is_ok && !d->is_unknown;
}

/* take_replies: returns how many of its deeds are open. */
static uint32_t take_replies(uint32_t who, uint64_t step)
{
	uint32_t open = 0;
	struct text reply;

	rig_listen(&client[who]);
	for (struct deed *d = deed; d < deed + deed_count; d++) {
		while (d->client == who && d->replies_left > 0 && rig_reply(&client[who], &reply))
			if (--d->replies_left == 0)
				end(d, reply, step);
		open += d->client == who && d->replies_left > 0;
	}
	return open;
}

static struct text value_of(const char *name)
{
	const struct rig_key *k = rig_find(rig, text_of(name));

	return k ? buffer_text(&k->value) : text_of("");
}

/* Check that the store shows no partial command, and no write before an earlier one. */
static void check_store(uint32_t who)
{
	size_t previous = SIZE_MAX;
	char name[32];

	for (uint32_t i = 0; i < STAIR_KEYS; i++) {
		snprintf(name, sizeof(name), "stair%u.%u", who, i);
		holds(value_of(name).bytes <= previous);
		previous = value_of(name).bytes;
	}
	holds(text_equal(value_of("credit"), value_of("debit")));
	holds(text_equal(value_of("left"), value_of("right")));
	holds((value_of("here").bytes == 0) != (value_of("there").bytes == 0));
}

static void play(void)
{
	uint32_t open = 1;

	for (uint64_t step = 1; open > 0 || deed_count < DEEDS; step++) {
		holds(step < 200000);
		rig_step(rig);
		check_store((uint32_t)(step % CLIENTS));
		open = 0;
		for (uint32_t who = 0; who < CLIENTS; who++) {
			uint32_t own = take_replies(who, step);

			for (; own < WINDOW && deed_count < DEEDS && rng_below(&rig->rng, 2) &&
			       connection_wants_input(client[who].connection);
			     own++)
				begin(who, step);
			open += own;
		}
	}
}

/* place: where the mark of a deed ends in t; 0: it is not there. Never twice. */
static size_t place(struct text t, const struct deed *d)
{
	char mark[16];

	snprintf(mark, sizeof(mark), "<%04u>", (unsigned)(d - deed));
	const uint8_t *at = memmem(t.data, t.bytes, mark, MARK_BYTES);

	if (!at)
		return 0;
	size_t end = (size_t)(at - t.data) + MARK_BYTES;

	holds(!memmem(t.data + end, t.bytes - end, mark, MARK_BYTES));
	holds(d->is_ok || d->is_unknown);
	return end;
}

/* precedes: in real time, or in one connection. */
static bool precedes(const struct deed *a, const struct deed *b)
{
	return a->is_ok && b->is_ok && (a->ended < b->began || (a < b && a->client == b->client));
}

static void judge_log(void)
{
	struct text log = value_of("log");

	for (const struct deed *d = deed; d < deed + DEEDS; d++) {
		size_t end = d->kind < READ ? place(log, d) : 0;

		if (d->kind < READ && d->is_ok)
			holds(end == (size_t)d->number);
		if (d->kind == APPEND_TWICE && end != 0)
			holds(end < log.bytes && log.data[end] == '+');
		if (d->kind == READ && d->value.bytes > 0)
			holds(text_begins(log, buffer_text(&d->value)) &&
			      (d->value.bytes == log.bytes || log.data[d->value.bytes] == '<'));
		for (const struct deed *e = deed; e < deed + DEEDS && d->kind <= READ; e++)
			if (e->kind <= READ && precedes(d, e))
				holds(max_i64(d->number, 0) + (e->kind != READ) <=
				      max_i64(e->number, 0));
	}
}

static void judge_counter(void)
{
	int64_t sum = 0, least = 0, most = 0;

	text_integer(value_of("n"), &sum);
	for (const struct deed *d = deed; d < deed + DEEDS; d++) {
		least += d->kind == COUNT && d->is_ok;
		most += d->kind == COUNT && (d->is_ok || d->is_unknown);
		for (const struct deed *e = deed; e < deed + DEEDS; e++) {
			if ((d->kind != COUNT && d->kind != LOOK) ||
			    (e->kind != COUNT && e->kind != LOOK))
				continue;
			holds(!precedes(d, e) || d->number + (e->kind == COUNT) <= e->number);
			holds(d == e || d->kind != COUNT || e->kind != COUNT || !d->is_ok ||
			      !e->is_ok || d->number != e->number);
		}
	}
	holds(sum >= least && sum <= most);
}

static void judge_claims(void)
{
	holds(text_is(value_of("here"), "token") || text_is(value_of("there"), "token"));
	for (const struct deed *d = deed; d < deed + DEEDS; d++) {
		bool has_left = d->kind == CLAIM && place(value_of("left"), d);
		bool has_right = d->kind == CLAIM && place(value_of("right"), d);

		if (d->kind == CLAIM && d->is_ok)
			holds(has_left == (d->number == 1) && has_right == has_left);
	}
}

static void judge_messages(void)
{
	struct text heard = buffer_text(&listener[0].heard);

	holds(text_equal(heard, buffer_text(&listener[1].heard)));
	for (struct deed *d = deed; d < deed + DEEDS; d++) {
		if (d->kind != PUBLISH)
			continue;
		d->number = (int64_t)place(heard, d);
		holds(d->number != 0 || !d->is_ok);
		for (const struct deed *e = deed; e < d; e++)
			holds(e->kind != PUBLISH || !precedes(e, d) || e->number < d->number);
	}
}

static void run_seed(void)
{
	rig = rig_new(seed);
	for (uint32_t i = 0; i < CLIENTS + 2; i++) {
		struct rig_client *c = i < CLIENTS ? &client[i] : &listener[i - CLIENTS];

		rig_open(c, rig, i % RIG_GATEWAYS, CONNECTION_TRUSTED);
		rig_send(c, text_of(i < CLIENTS ? "set here token\n" : "subscribe c\n"));
		rig_await(c);
	}
	rig->refused_percent = seed % 2 ? 0 : (uint32_t)rng_below(&rig->rng, 30);
	rig->lacks_sequencer = seed % 2;
	rig->unknown_percent = seed % 3 ? (uint32_t)rng_below(&rig->rng, 6) : 0;
	rig->direct_percent = seed % 4 < 2 ? 70 : 0;
	deed_count = 0;
	play();
	rig->refused_percent = rig->unknown_percent = 0;
	rig_run(rig, 1000);
	rig_listen(&listener[0]);
	rig_listen(&listener[1]);
	judge_log();
	judge_counter();
	judge_claims();
	judge_messages();
	for (uint32_t i = 0; i < CLIENTS + 2; i++)
		rig_close(i < CLIENTS ? &client[i] : &listener[i - CLIENTS]);
	for (struct deed *d = deed; d < deed + DEEDS; d++)
		buffer_free(&d->value);
	rig_free(rig);
}

static void test_random(void **state)
{
	(void)state;
	for (seed = first_seed; seed < first_seed + seeds; seed++)
		run_seed();
	printf("%llu seeds: %llu OK, %llu UNKNOWN, %llu refused\n", (unsigned long long)seeds,
	       (unsigned long long)total_ok, (unsigned long long)total_unknown,
	       (unsigned long long)total_refused);
	assert_true(seeds < 6 ||
		    (total_unknown > 0 && total_refused > 0 && total_ok > 4 * total_refused));
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_random) };

	seeds = argc > 1 ? strtoull(argv[1], NULL, 10) : seeds;
	first_seed = argc > 2 ? strtoull(argv[2], NULL, 10) : first_seed;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
