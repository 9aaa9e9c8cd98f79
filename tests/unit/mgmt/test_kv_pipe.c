/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The pipeline of import, export, restore, backup and del --prefix: concurrent operations, and
 * retries during an outage. The client library and the clock are mocks.
 */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/backup/restore/existing_keys.h"
#include "mgmt/kv/kv_pipe.h"
#include "mgmt/kv/kv_record.h"
#include "mgmt/kv/kv_scan.h"
#include "mgmt/kv/kv_signal.h"
#include "replication/core/base.h"

#define RECORDS	    600u
#define NS_PER_S    1000000000ull
#define POLLS_MAX   1000000u
#define LARGE_BYTES 2000u

/* ---- the client library ---------------------------------------------------------------------- */

static uint64_t now_ns = 1000 * NS_PER_S;

struct cairn {
	struct cairn_result in_flight[KV_PIPE_WINDOW_MAX];
	uint32_t open;
	uint32_t attempts[RECORDS]; /* per record */
	uint32_t polls;
	uint64_t poll_ns;   /* duration of each */
	uint64_t stop_ns;   /* extra time for the first */
	bool silent;	    /* no request gets a response */
	uint64_t answer_ns; /* a shorter timeout gets no response */
	bool drawn;	    /* random outcomes */
	/* Otherwise, this decides the outcome of an attempt. */
	enum cairn_status (*end)(uint32_t record, uint32_t attempt);
};

static uint64_t state;

static uint32_t draw(uint32_t below)
{
	state = state * 6364136223846793005ull + 1442695040888963407ull;
	return (uint32_t)(state >> 33) % below;
}

static enum cairn_status drawn_end(const struct cairn_op *op)
{
	static const enum cairn_status ends[] = { CAIRN_OK,	   CAIRN_OK,	  CAIRN_OK,
						  CAIRN_OK,	   CAIRN_UNKNOWN, CAIRN_NOT_SERVING,
						  CAIRN_TOO_LARGE, CAIRN_BUSY,	  CAIRN_CONFLICT };
	enum cairn_status status = ends[draw(ARRAY_LEN(ends))];

	return op->kind == CAIRN_GET && status == CAIRN_UNKNOWN ? CAIRN_NOT_FOUND : status;
}

static enum cairn_status submit(struct cairn *c, const struct cairn_op *op, void *room)
{
	struct cairn_result *r = &c->in_flight[c->open++];
	uint32_t record = (uint32_t)strtoul(op->key.data, NULL, 10);

	assert_true(c->open <= KV_PIPE_WINDOW_MAX && record < RECORDS);
	assert_int_equal(op->server, CAIRN_SPREAD); /* the library knows the leaders */
	*r = (struct cairn_result) { .tag = op->tag, .kind = op->kind };
	r->status = c->drawn ? drawn_end(op) : c->end(record, c->attempts[record]);
	if (op->timeout_ns < c->answer_ns)
		r->status = CAIRN_UNKNOWN;
	c->attempts[record]++;
	if (op->kind == CAIRN_GET && r->status == CAIRN_TOO_LARGE)
		r->number = LARGE_BYTES;
	if (room && r->status == CAIRN_OK) {
		r->value_bytes = LARGE_BYTES;
		memset(room, 'x', LARGE_BYTES);
	}
	return CAIRN_OK;
}

enum cairn_status cairn_submit(struct cairn *c, const struct cairn_op *op)
{
	return submit(c, op, NULL);
}

enum cairn_status cairn_submit_read(struct cairn *c, const struct cairn_op *op, void *room,
				    size_t bytes)
{
	assert_int_equal(bytes, LARGE_BYTES);
	return submit(c, op, room);
}

uint32_t cairn_poll(struct cairn *c, struct cairn_result *results, uint32_t max)
{
	uint32_t count = 0;

	assert_true(c->polls++ < POLLS_MAX); /* detects an endless loop */
	now_ns += c->drawn && draw(50) == 0 ? draw(20) * NS_PER_S : c->poll_ns;
	now_ns += c->polls == 1 ? c->stop_ns : 0;
	while (!c->silent && count < max && c->open > 0 && !(c->drawn && draw(8) == 0)) {
		uint32_t i = c->drawn ? draw(c->open) : 0;

		results[count++] = c->in_flight[i];
		c->in_flight[i] = c->in_flight[--c->open];
	}
	return count;
}

const char *cairn_credential_error(const struct cairn *c)
{
	(void)c;
	return NULL;
}

int cairn_fd(const struct cairn *c)
{
	(void)c;
	return -1;
}

uint64_t cairn_sleep_ns(const struct cairn *c)
{
	(void)c;
	return 0;
}

uint64_t cairn_cluster(const struct cairn *c)
{
	(void)c;
	return 1;
}

/* The result and duration of each successive scan call. */
static struct answer {
	enum cairn_status status;
	uint64_t ns;
} answers[64];
static uint32_t answered;

static enum cairn_status answer(void)
{
	assert_true(answered < ARRAY_LEN(answers));
	now_ns += answers[answered].ns;
	return answers[answered++].status;
}

enum cairn_status cairn_scan_next(struct cairn_scan *scan, const struct cairn_found **ret_found)
{
	(void)scan;
	*ret_found = NULL;
	return answer();
}

int cairn_range_skip(struct cairn_scan *range, struct cairn_bytes *ret_key)
{
	(void)range;
	(void)ret_key;
	return 0;
}

bool direct_scan_is_complete(const struct cairn_scan *scan, uint64_t *ret_ttl_ms)
{
	(void)scan;
	*ret_ttl_ms = 0;
	return false;
}

enum client_undecided direct_on_undecided(struct cairn *c, enum client_undecided mode)
{
	(void)c;
	fail_msg("no key is undecided here");
	return mode;
}

bool direct_scan_is_undecided(const struct cairn_scan *scan)
{
	(void)scan;
	return false;
}

uint64_t direct_scan_skipped(const struct cairn_scan *scan)
{
	(void)scan;
	return 0;
}

void kv_pipe_name(uint64_t count, uint64_t line, struct cairn_bytes key, const char *what)
{
	(void)count;
	(void)line;
	(void)key;
	fail_msg("no key is undecided here: %s", what);
}

enum cairn_status cairn_count(struct cairn *c, struct cairn_bytes prefix, struct cairn_sum *ret)
{
	(void)c;
	assert_int_equal(prefix.bytes, 0);
	ret->keys = 7;
	return answer();
}

/* ---- the rest of cairnctl -------------------------------------------------------------------- */

uint64_t kv_record_now(void)
{
	return now_ns;
}

void kv_record_line(FILE *file, const struct cairn_op *op, const struct cairn_result *result,
		    uint64_t start_ns)
{
	assert_null(file);
	assert_true(op->key.bytes > 0 && result->tag < UINT32_MAX && start_ns <= now_ns);
}

int output_fail(enum ctl_exit code, const char *id, const char *cure, const char *format, ...)
{
	(void)id;
	(void)cure;
	(void)format;
	return code;
}

void output_note(const char *format, ...)
{
	(void)format;
}

/* ---- many operations ------------------------------------------------------------------------- */

struct feed {
	struct kv_pipe *pipe;
	uint32_t given, count, reported_count;
	uint64_t each_ns; /* interval between records */
	uint64_t next_ns;
	uint32_t keys;		/* the records repeat this many keys; 0 gives each its own */
	uint32_t known_percent; /* of the reads, whose value is their key */
	uint32_t reported[RECORDS];
	enum cairn_status status[RECORDS];
};

static bool next(void *user, struct kv_record *record)
{
	struct feed *f = user;
	char key[16] = "";

	if (f->given == f->count)
		return false;
	f->pipe->awaits = now_ns < f->next_ns;
	if (f->pipe->awaits)
		return false;
	f->next_ns = now_ns + f->each_ns;
	snprintf(key, sizeof(key), "%u", f->keys ? f->given % f->keys : f->given);
	if (draw(100) < f->known_percent) {
		const struct cairn_bytes text = { key, sizeof(key) };

		const struct cairn_found found = { .key = text,
						   .value = text,
						   .version.number = f->given };

		assert_true(kv_record_set_known(record, &found, f->given));
		record->line = ++f->given;
		return true;
	}
	assert_true(kv_record_set(record, ++f->given, (struct cairn_bytes) { key, sizeof(key) },
				  f->pipe->kind == CAIRN_GET ? cairn_text("") : cairn_text("v")));
	return true;
}

static bool done(void *user, const struct kv_record *record, const struct cairn_result *result)
{
	struct feed *f = user;
	uint32_t i = (uint32_t)record->line - 1;
	struct cairn_bytes value = kv_record_value(record, result);

	bool must_follow = f->keys && i >= f->keys && result->status == CAIRN_OK;

	assert_true(!must_follow || f->reported[i - f->keys]);
	f->reported[i]++;
	f->status[i] = result->status;
	assert_true(!f->pipe->ordered || i == f->reported_count);
	f->reported_count++;
	if (record->is_known) {
		assert_true(result->status == CAIRN_OK && result->number == i);
		assert_int_equal(result->version.number, i);
		assert_string_equal(value.data, record->key);
	} else if (f->pipe->kind == CAIRN_GET && result->status == CAIRN_OK && value.bytes > 0) {
		assert_int_equal(((const char *)value.data)[LARGE_BYTES - 1], 'x');
	}
	return true;
}

/* Runs the pipeline, and checks that each accepted record is reported exactly once. */
static void run_pipe(struct cairn *c, struct kv_pipe *p, struct feed *f, uint32_t count)
{
	*f = (struct feed) { .pipe = p,
			     .count = count,
			     .each_ns = f->each_ns,
			     .keys = f->keys,
			     .known_percent = f->known_percent };
	p->target = (struct kv_target) { .client = c, .server = CAIRN_ANY_SERVER };
	p->user = f;
	p->next = next;
	p->done = done;
	assert_int_equal(kv_pipe_run(p), 0);
	assert_int_equal(f->reported_count, f->given);
	for (uint32_t i = 0; i < f->given; i++)
		assert_int_equal(f->reported[i], 1);
}

/* For records 0, 4, 8 and so on, the first attempt's outcome is unknown, and an outage follows. */
static enum cairn_status lost(uint32_t record, uint32_t attempt)
{
	if (record % 4 == 3)
		return CAIRN_OK;
	if (record % 4 == 2)
		return attempt == 0 ? CAIRN_UNKNOWN : CAIRN_CONFLICT;
	return record % 4 == 0 && attempt == 0 ? CAIRN_UNKNOWN : CAIRN_NOT_SERVING;
}

/* A refusal of the last attempt does not settle the outcome of the first. */
static void test_unknown_outcome(void **unused)
{
	static const enum cairn_status wanted[] = { CAIRN_UNKNOWN, CAIRN_NOT_SERVING,
						    CAIRN_CONFLICT, CAIRN_OK };
	struct kv_pipe p = { .kind = CAIRN_CAS,
			     .window = 8,
			     .retry_unknown = true,
			     .attempt_ns = NS_PER_S,
			     .record_ns = 5 * NS_PER_S };
	struct cairn c = { .poll_ns = NS_PER_S / 20, .end = lost };
	struct feed f = { 0 };

	(void)unused;
	run_pipe(&c, &p, &f, 64);
	assert_int_equal(f.given, 64);
	for (uint32_t i = 0; i < f.given; i++)
		assert_int_equal(f.status[i], wanted[i % 4]);
}

static enum cairn_status never(uint32_t record, uint32_t attempt)
{
	(void)record;
	(void)attempt;
	return CAIRN_NOT_SERVING;
}

/* During an outage, the pipeline does not consume the whole input. */
static void test_gives_up(void **unused)
{
	struct kv_pipe p = {
		.kind = CAIRN_PUT, .window = 8, .attempt_ns = NS_PER_S, .record_ns = 30 * NS_PER_S
	};
	struct cairn c = { .poll_ns = NS_PER_S / 20, .end = never };
	uint64_t begun_ns = now_ns;
	struct feed f = { 0 };

	(void)unused;
	run_pipe(&c, &p, &f, RECORDS);
	assert_true(p.gave_up_ns >= 30 * NS_PER_S && f.given <= 16);
	assert_true(now_ns - begun_ns < 35 * NS_PER_S);
}

/*
 * A record that was always refused must not become unknown through a last attempt that has no time
 * for a response.
 */
static void test_refused_to_the_end(void **unused)
{
	struct kv_pipe p = {
		.kind = CAIRN_PUT, .window = 8, .attempt_ns = NS_PER_S, .record_ns = 5 * NS_PER_S
	};
	struct cairn c = { .poll_ns = NS_PER_S / 100, .answer_ns = NS_PER_S / 5, .end = never };
	struct feed f = { 0 };

	(void)unused;
	run_pipe(&c, &p, &f, 8);
	for (uint32_t i = 0; i < 8; i++)
		assert_int_equal(f.status[i], CAIRN_NOT_SERVING);
}

static enum cairn_status first_never(uint32_t record, uint32_t attempt)
{
	(void)attempt;
	return record == 0 ? CAIRN_NOT_SERVING : CAIRN_OK;
}

/* Pauses in the input do not count as an outage. */
static void test_slow_input(void **unused)
{
	struct kv_pipe p = { .kind = CAIRN_PUT,
			     .window = 8,
			     .input = -1,
			     .attempt_ns = NS_PER_S,
			     .record_ns = 5 * NS_PER_S };
	struct cairn c = { .poll_ns = NS_PER_S / 20, .end = first_never };
	struct feed f = { .each_ns = 90 * NS_PER_S };

	(void)unused;
	run_pipe(&c, &p, &f, 4);
	assert_int_equal(f.given, 4);
	assert_int_equal(f.status[0], CAIRN_NOT_SERVING);
	assert_int_equal(f.status[3], CAIRN_OK);
	assert_int_equal(p.gave_up_ns, 0);
}

static enum cairn_status second(uint32_t record, uint32_t attempt)
{
	(void)record;
	return attempt == 0 ? CAIRN_NOT_SERVING : CAIRN_OK;
}

/* A suspension of 100 seconds with Ctrl-Z does not count towards the timeout. */
static void test_stopped(void **unused)
{
	struct kv_pipe p = {
		.kind = CAIRN_PUT, .window = 8, .attempt_ns = NS_PER_S, .record_ns = 5 * NS_PER_S
	};
	struct cairn c = { .poll_ns = NS_PER_S / 20, .stop_ns = 100 * NS_PER_S, .end = second };
	struct feed f = { 0 };

	(void)unused;
	run_pipe(&c, &p, &f, 32);
	assert_int_equal(p.gave_up_ns, 0);
	for (uint32_t i = 0; i < 32; i++)
		assert_int_equal(f.status[i], CAIRN_OK);
}

/* Random outcomes and suspensions. */
static void test_random_outcomes(void **unused)
{
	static const enum cairn_kind kinds[] = { CAIRN_GET, CAIRN_PUT, CAIRN_CAS,
						 CAIRN_DEL_VERSION };

	(void)unused;
	for (uint32_t seed = 0; seed < 300; seed++) {
		struct cairn c = { .drawn = true };
		struct kv_pipe p;
		struct feed f = { 0 };

		state = seed;
		c.poll_ns = NS_PER_S / 1000 * (1 + draw(500));
		p = (struct kv_pipe) { .kind = kinds[draw(ARRAY_LEN(kinds))],
				       .window = 1 + draw(draw(2) ? 4 : 100),
				       .ordered = draw(2),
				       .retry_unknown = draw(2),
				       .attempt_ns = 1 + draw(NS_PER_S),
				       .record_ns = 1 + draw(40) * NS_PER_S };
		f.known_percent = p.kind == CAIRN_GET ? draw(3) * 50 : 0;
		run_pipe(&c, &p, &f, draw(RECORDS));
	}
}

/* A write ends after the earlier ones of its key, even if those are retried or the run gives up. */
static void test_repeated_keys(void **unused)
{
	(void)unused;
	for (uint32_t seed = 0; seed < 100; seed++) {
		struct cairn c = { .drawn = seed > 0, .poll_ns = NS_PER_S / 20, .end = never };
		struct kv_pipe p = { .kind = CAIRN_PUT,
				     .window = 64,
				     .retry_unknown = seed % 2,
				     .attempt_ns = NS_PER_S,
				     .record_ns = 30 * NS_PER_S };
		struct feed f = { .keys = 1 + seed % 20 };

		state = seed;
		run_pipe(&c, &p, &f, 200);
		assert_true(p.gave_up_ns != 0 || f.given == 200);
	}
}

/* ---- timeouts -------------------------------------------------------------------------------- */

/* Returns the scan's result and its number of attempts. */
static enum cairn_status run_scan(const struct answer *list, uint32_t count, uint32_t *ret_times)
{
	const struct cairn_found *found;
	enum cairn_status status;

	memcpy(answers, list, count * sizeof(*list));
	answered = 0;
	status = kv_scan_next(NULL, 30 * NS_PER_S, &found);
	*ret_times = answered;
	return status;
}

static void test_scan_timeout(void **unused)
{
	static const struct answer no = { CAIRN_NOT_SERVING, 5 * NS_PER_S };
	static const struct answer stopped = { CAIRN_NOT_SERVING, 9000 * NS_PER_S };
	static const struct answer yes = { CAIRN_OK, 0 }, old = { CAIRN_OLD_RELEASE, 0 };
	struct cairn_sum sum = { 0 };
	uint32_t times;

	(void)unused;
	assert_int_equal(run_scan((const struct answer[]) { no, no, no, yes }, 4, &times),
			 CAIRN_OK);
	assert_int_equal(times, 4);
	assert_int_equal(
		run_scan((const struct answer[]) { no, no, no, no, no, no, yes }, 7, &times),
		CAIRN_NOT_SERVING);
	assert_int_equal(times, 6);
	assert_int_equal(run_scan(&old, 1, &times), CAIRN_OLD_RELEASE);
	/* A suspension of 2.5 hours with Ctrl-Z is not an outage. */
	memcpy(answers, (const struct answer[]) { no, stopped, no, yes }, 4 * sizeof(no));
	answered = 0;
	assert_int_equal(kv_scan_count(NULL, 600 * NS_PER_S, &sum), CAIRN_OK);
	assert_int_equal(answered, 4);
	assert_int_equal(sum.keys, 7);
}

/* ---- existing keys --------------------------------------------------------------------------- */

/* If a scan returns a key again, a version written meanwhile does not count as preexisting. */
static void test_existing_keys(void **unused)
{
	struct existing_keys t = { 0 };
	char key[16];

	(void)unused;
	assert_int_equal(existing_keys_init(&t), 0);
	for (uint32_t i = 0; i < 10000; i++) {
		struct cairn_found found = { .version = { .number = i + 1 } };

		snprintf(key, sizeof(key), "%u", i % 5000);
		found.key = cairn_text(key);
		assert_int_equal(existing_keys_add(&t, &found), 0);
	}
	for (uint32_t i = 0; i < 5001; i++) {
		snprintf(key, sizeof(key), "%u", i);
		assert_int_equal(existing_keys_version(&t, cairn_text(key)).number,
				 i < 5000 ? i + 1 : 0);
	}
	existing_keys_free(&t);
}

/* ---- signals --------------------------------------------------------------------------------- */

/* This test runs last, because a caught signal cannot be reset. */
static void test_signals(void **unused)
{
	struct kv_pipe p = { .kind = CAIRN_PUT, .window = 8, .record_ns = 30 * NS_PER_S };
	struct cairn c = { .poll_ns = 1, .end = never };
	uint64_t begun_ns = now_ns;
	struct feed f = { 0 };

	(void)unused;
	signal(SIGINT, SIG_IGN);
	kv_signal_catch();
	raise(SIGINT);
	assert_int_equal(kv_signal_caught(), 0);
	raise(SIGTERM);
	assert_int_equal(kv_signal_caught(), SIGTERM);
	run_pipe(&c, &p, &f, RECORDS);
	assert_true(f.given <= 8 && now_ns - begun_ns <= 2 * NS_PER_S);
	/* A request without a response ends as unknown after one second. */
	c = (struct cairn) { .poll_ns = NS_PER_S / 20, .silent = true, .end = never };
	begun_ns = now_ns;
	run_pipe(&c, &p, &f, RECORDS);
	assert_in_range(now_ns - begun_ns, NS_PER_S, 2 * NS_PER_S);
	assert_int_equal(f.status[0], CAIRN_UNKNOWN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_unknown_outcome),
		cmocka_unit_test(test_gives_up),
		cmocka_unit_test(test_slow_input),
		cmocka_unit_test(test_stopped),
		cmocka_unit_test(test_random_outcomes),
		cmocka_unit_test(test_scan_timeout),
		cmocka_unit_test(test_existing_keys),
		cmocka_unit_test(test_refused_to_the_end),
		cmocka_unit_test(test_repeated_keys),
		cmocka_unit_test(test_signals), /* the last: a signal stays caught */
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
