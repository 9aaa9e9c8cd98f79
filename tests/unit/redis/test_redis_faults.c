/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_redis_faults [SEEDS [FIRST]]: clients of three gateways disconnect, read slowly or stop
 * reading, while gateways reload or are cut off and the store fills. The test checks that:
 *   - each received command runs once or its failure is reported, and no other command runs;
 *   - every connection makes progress or is closed, and well-behaved clients are never evicted;
 *   - an EXEC takes effect completely or not at all;
 *   - memory stays within its limit.
 * Each write appends a unique mark to a key, so the final values show how often it ran.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "replication/core/time_units.h"
#include "tests/unit/redis/redis_rig.h"

#define CLIENTS	     12u
#define SESSIONS     60u
#define WRITES_MAX   12u /* per session */
#define LOGS	     4u
#define MEMORY_BYTES (256u << 10)
#define PROGRESS_NS  (15000 * NSEC_PER_MSEC)

enum style { PROMPT, SUBSCRIBER, LEAVES, SLOW, WRITES_FIRST, NEVER_READS, STYLES };
enum result { UNANSWERED, DONE, REFUSED, UNKNOWN, RESULTS };

struct write {
	uint32_t mark, log;
	bool is_exec;	/* appends to two logs */
	size_t end;	/* offset in the session's input */
	uint32_t reply; /* number of its last reply */
	enum result result;
};

/* One connection. */
struct session {
	struct rig_client client;
	enum style style;
	struct buffer input;
	size_t sent;
	uint32_t commands, replies, write_count;
	struct write write[WRITES_MAX];
	uint64_t progress_ns;
	bool was_killed, lost_output, saw_fault;
};

static uint64_t seeds = 12, first_seed = 1, seed;
static struct rig *rig;
static struct session session[SESSIONS];
static uint64_t fault_end_ns, calm_ns;
static struct {
	uint32_t results[RESULTS], reloads, evictions, cut_off_steps;
} total;

#define CHECK(x) ((x) ? (void)0 : violated(#x))

static void violated(const char *condition)
{
	fail_msg("seed %llu: %s", (unsigned long long)seed, condition);
}

static uint32_t below(uint32_t limit)
{
	return (uint32_t)rng_below(&rig->rng, limit);
}

static void add_commands(struct session *s, const char *command, uint32_t count)
{
	for (s->commands += count; count > 0; count--)
		buffer_add(&s->input, text_of(command));
}

static void add_write(struct session *s)
{
	struct write *w = &s->write[s->write_count++];

	w->mark = (uint32_t)(s - session) * WRITES_MAX + s->write_count;
	w->log = below(LOGS);
	w->is_exec = below(3) == 0;
	add_commands(s, "multi\n", w->is_exec);
	for (uint32_t i = 0; i <= w->is_exec; i++, s->commands++)
		buffer_printf(&s->input, "append log%u <%u>\n", w->log + i, w->mark);
	add_commands(s, "exec\n", w->is_exec);
	w->end = s->input.bytes;
	w->reply = s->commands;
}

static void open_session(struct session *s, uint32_t gateway)
{
	*s = (struct session) { .style = (enum style)below(STYLES), .progress_ns = rig->now_ns };
	rig_open(&s->client, rig, gateway, CONNECTION_TRUSTED);
	if (s->style == SUBSCRIBER || (s->style > LEAVES && below(3) == 0)) {
		add_commands(s, "hello 3\n", 1);
		add_commands(s, "subscribe c\n", 1);
	}
	for (uint32_t count = 1 + below(WRITES_MAX); count > 0; count--) {
		add_commands(s, "get big\n", below(s->style > LEAVES ? 40 : 2));
		add_commands(s, below(2) ? "ping\n" : "publish c message\n", below(2));
		add_write(s);
	}
	/* More input than the gateway buffers. */
	if (s->style == WRITES_FIRST && below(8) == 0)
		add_commands(s, "exists a-key-with-a-rather-long-name-that-fills-the-buffer\n",
			     3000);
}

static void take_replies(struct session *s)
{
	for (struct text reply; rig_reply(&s->client, &reply);) {
		if (text_begins(text_from(reply, 1), text_of("3\r\n$7\r\nmessage")))
			continue;
		s->progress_ns = rig->now_ns;
		s->replies++;
		CHECK(reply.data[0] != '-' || s->saw_fault);
		for (struct write *w = s->write; w < s->write + s->write_count; w++)
			if (w->reply == s->replies)
				w->result = reply.data[0] != '-'		      ? DONE
					    : text_begins(reply, text_of("-UNKNOWN")) ? UNKNOWN
										      : REFUSED;
	}
}

static size_t read_limit(const struct session *s)
{
	if (s->style == NEVER_READS || (s->style == WRITES_FIRST && s->sent < s->input.bytes))
		return 0;
	return s->style == SLOW ? below(200) : SIZE_MAX;
}

static void step_session(struct session *s)
{
	struct connection *c = s->client.connection;
	struct text rest = text_from(buffer_text(&s->input), s->sent);

	s->saw_fault |= rig->now_ns < calm_ns;
	if ((s->style == LEAVES && below(20) == 0) ||
	    (s->style == NEVER_READS && rig->now_ns - s->progress_ns > 1000 * NSEC_PER_MSEC))
		connection_discard_output(c);
	if (connection_wants_input(c) &&
	    (rest.bytes > 0 || c->output_closed || s->replies == s->commands)) {
		/* A client that has gone may have sent only a part of its pipeline. */
		rest.bytes = c->output_closed && below(4) == 0
				     ? 0
				     : min_u64(rest.bytes, 1 + below(1500));
		s->sent += rest.bytes;
		s->progress_ns = rig->now_ns;
		connection_input(c, rest);
	}
	s->was_killed = c->is_killed;
	s->lost_output = c->output_closed;
	rig_read(&s->client, read_limit(s));
	take_replies(s);
	CHECK(rig->now_ns - s->progress_ns < PROGRESS_NS);
	CHECK(!s->was_killed || s->style > LEAVES);
	CHECK(!s->lost_output || s->style > SUBSCRIBER);
}

static void end_faults(void)
{
	rig->is_full = false;
	rig->unknown_percent = 0;
	for (uint32_t g = 0; g < RIG_GATEWAYS; g++)
		rig->backend[g].is_cut_off = false;
}

static void inject_faults(void)
{
	if (below(2000) == 0)
		drain_gateway(&rig->gateway[below(RIG_GATEWAYS)]);
	if (rig->now_ns < fault_end_ns)
		return;
	end_faults();
	if (seed % 2 == 0 || below(calm_ns == 0 ? 100 : 2000) != 0)
		return;
	/* The seed selects the first fault, so that a few seeds cover every kind. */
	uint64_t kind = calm_ns == 0 ? seed % 3 : below(3);

	rig->is_full = kind == 0;
	rig->unknown_percent = kind == 1 ? 10 : 0;
	rig->backend[below(RIG_GATEWAYS)].is_cut_off = kind == 2;
	fault_end_ns = rig->now_ns + (kind == 2 ? 2000 + below(2000) : below(500)) * NSEC_PER_MSEC;
	calm_ns = fault_end_ns + 1000 * NSEC_PER_MSEC;
}

static void check_gateway(uint32_t number)
{
	struct gateway *g = &rig->gateway[number];

	CHECK(g->memory.bytes <= 2 * MEMORY_BYTES);
	gateway_evict(g);
	size_t bytes = g->memory.bytes;

	LIST_FOREACH (link, &g->connections) {
		const struct connection *c = CONTAINER(link, struct connection, link);

		bytes -= c->is_killed ? c->account.bytes : 0;
	}
	CHECK(bytes <= MEMORY_BYTES);
	CHECK(g->drain.stage == DRAIN_NONE || rig->now_ns - g->drain.began_ns < DRAIN_LIMIT_NS);
	total.cut_off_steps += g->cut_off;
	if (drain_is_complete(g) && gateway_is_idle(g)) {
		rig_restart(rig, number);
		total.reloads++;
	}
}

static uint32_t occurrences(uint32_t log, uint32_t mark)
{
	char name[16], text[16];
	size_t bytes = (size_t)snprintf(text, sizeof(text), "<%u>", mark);
	uint32_t count = 0;

	snprintf(name, sizeof(name), "log%u", log);
	const struct rig_key *k = rig_find(rig, text_of(name));

	for (size_t at = 0; k && at + bytes <= k->value.bytes; at++)
		count += memcmp(k->value.data + at, text, bytes) == 0;
	return count;
}

static void check_write(const struct session *s, const struct write *w)
{
	bool was_received = w->end <= s->sent;

	total.results[w->result] += was_received;
	CHECK(!was_received || w->result != UNANSWERED || s->lost_output);
	CHECK(occurrences(w->log, w->mark) == occurrences(w->log + w->is_exec, w->mark));
	for (uint32_t i = 0; i <= w->is_exec; i++) {
		uint32_t runs = occurrences(w->log + i, w->mark);

		CHECK(runs <= (was_received && w->result != REFUSED));
		if (w->result == DONE || (was_received && !s->was_killed && !s->saw_fault))
			CHECK(runs == 1);
	}
}

static void set_up(void)
{
	struct rig_client c;

	rig = rig_new(seed);
	fault_end_ns = calm_ns = 0;
	for (uint32_t g = 0; g < RIG_GATEWAYS; g++) {
		struct settings *s = &rig->gateway[g].settings;

		s->commands_max = 16;
		s->query_bytes = 64u << 10;
		s->output_bytes = 128u << 10;
		s->memory_bytes = MEMORY_BYTES;
		rig->backend[g].delay_ns = below(2) * NSEC_PER_MSEC;
		rig_restart(rig, g);
	}
	rig_open(&c, rig, 0, CONNECTION_TRUSTED);
	rig_send(&c, text_of("setrange big 1999 x\n"));
	rig_await(&c);
	rig_close(&c);
}

static void run_seed(void)
{
	set_up();
	for (uint32_t started = 0, open = 0; started < SESSIONS || open > 0;) {
		uint32_t gateway = below(RIG_GATEWAYS);

		if (started < SESSIONS && open < CLIENTS &&
		    gateway_is_listening(&rig->gateway[gateway]))
			open_session(&session[started++], gateway);
		inject_faults();
		rig_step(rig);
		open = 0;
		for (struct session *s = session; s < session + started; s++) {
			if (s->client.connection)
				step_session(s);
			open += s->client.connection != NULL;
		}
		for (uint32_t g = 0; g < RIG_GATEWAYS; g++)
			check_gateway(g);
	}
	end_faults();
	rig_run(rig, 1000);
	for (struct session *s = session; s < session + SESSIONS; s++) {
		for (uint32_t i = 0; i < s->write_count; i++)
			check_write(s, &s->write[i]);
		total.evictions += s->was_killed;
		rig_close(&s->client);
		buffer_free(&s->input);
	}
	rig_free(rig);
}

static void test_faults(void **state)
{
	(void)state;
	for (seed = first_seed; seed < first_seed + seeds; seed++)
		run_seed();
	printf("writes: %u done, %u refused, %u unknown, %u unanswered; %u reloads, %u evictions\n",
	       total.results[DONE], total.results[REFUSED], total.results[UNKNOWN],
	       total.results[UNANSWERED], total.reloads, total.evictions);
	if (seeds < 12)
		return;
	for (enum result r = 0; r < RESULTS; r++)
		assert_true(total.results[r] > 0);
	assert_true(total.reloads > 0 && total.evictions > 0 && total.cut_off_steps > 0);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_faults) };

	seeds = argc > 1 ? strtoull(argv[1], NULL, 10) : seeds;
	first_seed = argc > 2 ? strtoull(argv[2], NULL, 10) : first_seed;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
