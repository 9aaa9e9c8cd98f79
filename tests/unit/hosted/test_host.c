/* SPDX-License-Identifier: Apache-2.0 */
/* test_host.c: the parsers, the holding logic and the users of cairn-host. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "mgmt/hosted/host/admission.h"
#include "mgmt/hosted/host/changes.h"
#include "mgmt/hosted/host/compare_script.h"
#include "mgmt/hosted/host/dialog.h"
#include "mgmt/hosted/host/hold.h"
#include "mgmt/hosted/host/users.h"
#include "mgmt/hosted/host/writers.h"
#include "mgmt/hosted/owner.h"
#include "mgmt/redis/gateway/acl/user_line.h"
#include "replication/core/time_units.h"

#define POPPED "*2\r\n$1\r\nq\r\n$3\r\njob\r\n"

/* Append commands, which are separated by semicolons and consist of words. */
static void encode(struct buffer *out, const char *commands)
{
	for (struct text rest = text_of(commands); rest.bytes > 0;) {
		struct text command = text_split(&rest, ';');
		size_t count = 0;

		for (struct text words = command; words.bytes > 0; count++)
			text_split(&words, ' ');
		buffer_printf(out, "*%zu\r\n", count);
		while (command.bytes > 0) {
			struct text word = text_split(&command, ' ');

			buffer_printf(out, "$%zu\r\n%.*s\r\n", word.bytes, (int)word.bytes,
				      word.data);
		}
	}
}

static void expect_text(struct text got, struct text wanted)
{
	if (!text_equal(got, wanted))
		fail_msg("got '%.*s', wanted '%.*s'", (int)got.bytes, got.data, (int)wanted.bytes,
			 wanted.data);
}

static void expect_commands(struct text got, const char *commands)
{
	struct buffer wanted = { 0 };

	encode(&wanted, commands);
	expect_text(got, buffer_text(&wanted));
	buffer_free(&wanted);
}

/* ---- framer ---- */

static void values_end_exactly_however_they_are_split(void **state)
{
	static const char *const values[] = {
		"+OK\r\n",
		"-ERR $5\r\n",
		":-7\r\n",
		"_\r\n",
		"#t\r\n",
		",1.5\r\n",
		"(12\r\n",
		"$-1\r\n",
		"*-1\r\n",
		"*0\r\n",
		"$0\r\n\r\n",
		"$6\r\n\r\n*1\r\n\r\n",
		"=5\r\ntxt:a\r\n",
		"*3\r\n*0\r\n*2\r\n$-1\r\n*1\r\n:1\r\n+x\r\n",
		"%2\r\n+a\r\n:1\r\n+b\r\n~1\r\n:2\r\n",
		">2\r\n$10\r\ninvalidate\r\n_\r\n",
	};
	struct framer f = { 0 };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(values); i++) {
		for (size_t cut = 0; cut < strlen(values[i]); cut++) {
			char both[128];

			snprintf(both, sizeof(both), "%s+next", values[i]);
			struct text rest = text_from(text_of(both), cut);

			assert_int_equal(framer_scan(&f, &(struct text) { (uint8_t *)both, cut }),
					 FRAMER_MORE);
			assert_int_equal(framer_scan(&f, &rest), FRAMER_COMPLETE);
			expect_text(rest, text_of("+next"));
			assert_int_equal(f.bytes, strlen(values[i]));
			assert_int_equal(f.type, values[i][0]);
		}
	}
}

static void words_are_collected_byte_by_byte(void **state)
{
	struct buffer data = { 0 };
	struct framer f = { 0 };

	(void)state;
	encode(&data, "Client 123456789012345678901234567890123 x");
	for (size_t i = 0; i < data.bytes; i++)
		assert_int_equal(framer_scan(&f, &(struct text) { data.data + i, 1 }),
				 i + 1 < data.bytes ? FRAMER_MORE : FRAMER_COMPLETE);
	assert_int_equal(f.count, 3);
	expect_text(framer_word(&f, 0), text_of("Client"));
	expect_text(framer_word(&f, 1), text_of(""));
	buffer_free(&data);
}

static void invalid_values_are_rejected(void **state)
{
	static const char *const values[] = {
		"PING\r\n", "*\r\n",	"$1x\r\n",
		"*1\n",	    "*1\rx",	"*--1\r\n",
		"*1\r\n?",  "*1-1\r\n", "$9999999999999999999999\r\n"
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(values); i++) {
		struct text input = text_of(values[i]);

		assert_int_equal(framer_scan(&(struct framer) { 0 }, &input), FRAMER_BAD);
	}
}

/* ---- dialog ---- */

static void client_sends(struct dialog *d, const char *commands)
{
	struct buffer input = { 0 };

	encode(&input, commands);
	assert_int_equal(dialog_input(d, &input, 0), 0);
	buffer_free(&input);
}

static size_t early_bytes(struct dialog *d, const char *output)
{
	uint8_t data[128];

	memcpy(data, output, strlen(output) + 1);
	return dialog_output(d, data, strlen(output));
}

static void only_replies_to_blocking_pops_are_early(void **state)
{
	static const struct {
		const char *commands, *output, *early;
	} cases[] = {
		{ "BRPOP q 0", POPPED, POPPED },
		{ "blpop q 0;BZPOPMIN z 1;LPUSH q x", POPPED "*-1\r\n:1\r\n", POPPED "*-1\r\n" },
		{ "LPUSH q x;BRPOP q 0", ":1\r\n" POPPED, "" },
		{ "RPOP q", "$3\r\njob\r\n", "" },
		{ "BLMOVE a b LEFT RIGHT 0", "$3\r\njob\r\n", "" },
		{ "BRPOP q 0", ">2\r\n+invalidate\r\n_\r\n" POPPED, "" },
		{ "MULTI;BRPOP q 0;EXEC", "+OK\r\n+QUEUED\r\n*1\r\n" POPPED, "" },
		{ "BRPOP q 0;SUBSCRIBE c", POPPED "*3\r\n+subscribe\r\n+c\r\n:1\r\n", POPPED },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct dialog_shared shared = { .early_pops = true };
		struct dialog d = { .shared = &shared };

		client_sends(&d, cases[i].commands);
		assert_int_equal(early_bytes(&d, cases[i].output), strlen(cases[i].early));
		assert_int_equal(shared.pops, 0);
		dialog_free(&d);
	}
}

static void only_reads_of_a_known_session_are_shareable(void **state)
{
	static const struct {
		const char *before, *replies, *commands, *setup; /* NULL if nothing is shareable */
	} cases[] = {
		{ "SET a 1", "-OOM\r\n", "GET a;hgetall h", "" },
		{ "AUTH u p;CLIENT SETNAME n;SELECT 1", "+OK\r\n+OK\r\n+OK\r\n", "GET a;TTL a",
		  "AUTH u p;SELECT 1" },
		{ "MULTI;EXEC", "+OK\r\n*0\r\n", "GET a;GET b", "" },
		{ "PING", "+PONG\r\n", "GET a;GETDEL a", NULL },
		{ "SET a 1", "", "GET a", NULL },
		{ "AUTH u p", "-WRONGPASS\r\n", "GET a", NULL },
		{ "SELECT 1", "-BUSY\r\n", "GET a", NULL },
		{ "MULTI", "+OK\r\n", "GET a", NULL },
		{ "MULTI;DISCARD", "+OK\r\n-NOPERM\r\n", "GET a", NULL },
		{ "MULTI;SELECT 1;DISCARD", "+OK\r\n+QUEUED\r\n+OK\r\n", "GET a", NULL },
		{ "CLIENT TRACKING on;SELECT 1", "+OK\r\n+OK\r\n", "GET a", NULL },
		{ "CLIENT SETINFO a b;CLIENT MAINT_NOTIFICATIONS on;SELECT 1",
		  "-ERR\r\n-ERR\r\n+OK\r\n", "GET a;GET b", "SELECT 1" },
		{ "CLIENT TRACKING on;CLIENT NEW", "+OK\r\n-ERR\r\n", "GET a", NULL },
		{ "AUTH u p;PING;SELECT 1", "-WRONGPASS\r\n+PONG\r\n+OK\r\n", "GET a", NULL },
		{ "RESET", "+RESET\r\n", "GET a", NULL },
		{ "PING", "+PONG\r\n", "GET a;SUBSCRIBE c", NULL },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct dialog_shared shared = { 0 };
		struct dialog d = { .shared = &shared };
		struct buffer setup = { 0 };

		client_sends(&d, cases[i].before);
		early_bytes(&d, cases[i].replies);
		client_sends(&d, cases[i].commands);
		assert_int_equal(dialog_shareable(&d), cases[i].setup ? 2 : 0);
		if (cases[i].setup) {
			encode(&setup, cases[i].setup);
			assert_true(text_equal(buffer_text(&setup), buffer_text(&d.session.setup)));
		}
		buffer_free(&setup);
		dialog_free(&d);
	}
}

static void held_pops_are_not_early(void **state)
{
	struct dialog_shared shared = { 0 };
	struct dialog d = { .shared = &shared };

	(void)state;
	client_sends(&d, "BRPOP q 0");
	assert_false(dialog_is_complete(&d));
	assert_int_equal(early_bytes(&d, POPPED), 0);
	assert_true(dialog_is_complete(&d));
}

/* Each prefix yields a number of replies other than its number of commands. */
static void a_write_is_not_mistaken_for_a_pop(void **state)
{
	static const struct {
		const char *commands, *output;
	} cases[] = {
		{ "SUBSCRIBE a b;RESET", "*1\r\n+a\r\n*1\r\n+b\r\n+RESET\r\n" },
		{ "punsubscribe a b", "*1\r\n+a\r\n*1\r\n+b\r\n" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct dialog_shared shared = { .early_pops = true };
		struct dialog d = { .shared = &shared };

		client_sends(&d, cases[i].commands);
		client_sends(&d, "LPUSH q x;BRPOP r 0");
		early_bytes(&d, cases[i].output);
		assert_int_equal(early_bytes(&d, ":1\r\n"), 0);
		dialog_free(&d);
	}
	struct dialog_shared shared = { .early_pops = true };
	struct dialog d = { .shared = &shared };

	client_sends(&d, "CLIENT REPLY SKIP;PING;PING;BRPOP r 0;LPUSH q x;LPUSH q y");
	early_bytes(&d, "+PONG\r\n*-1\r\n:1\r\n");
	assert_int_equal(early_bytes(&d, ":2\r\n"), 0);
	dialog_free(&d);
}

static void inline_and_empty_commands_are_counted_safely(void **state)
{
	struct dialog_shared shared = { .early_pops = true };
	struct dialog d = { .shared = &shared };
	struct buffer input = { 0 };

	(void)state;
	buffer_add(&input, text_of("*0\r\n*-1\r\n"));
	encode(&input, "BRPOP q 0;BRPOP q 0");
	buffer_add(&input, text_of("LPUSH q x\r\n"));
	encode(&input, "BRPOP q 0");
	assert_int_equal(dialog_input(&d, &input, 0), 0);
	assert_int_equal(shared.pops, 2);
	assert_int_equal(early_bytes(&d, POPPED), strlen(POPPED));
	assert_int_equal(early_bytes(&d, "*2\r\n$1"), 6);
	assert_int_equal(shared.pops, 1);
	dialog_free(&d);
	assert_int_equal(shared.pops, 0);
	buffer_free(&input);
}

static void wait_is_rewritten_however_it_is_split(void **state)
{
	struct buffer whole = { 0 };

	(void)state;
	encode(&whole, "INCR a;wait 2 1000;WAIT 12 0;WaitAof 1 2 0;WAITAOF 1 1 0");
	for (size_t cut = 0; cut < whole.bytes; cut++) {
		struct dialog_shared shared = { .replicas = 2 };
		struct dialog d = { .shared = &shared };
		struct buffer input = { 0 }, forwarded = { 0 };
		uint8_t output[] = ":1\r\n:1\r\n:1\r\n*2\r\n:0\r\n:0\r\n-ERR unknown\r\n";
		size_t first = cut % sizeof(output);

		buffer_add(&input, (struct text) { whole.data, cut });
		size_t kept = dialog_input(&d, &input, 0);

		buffer_add(&forwarded, (struct text) { input.data, cut - kept });
		input.bytes = 0;
		buffer_add(&input, text_from(buffer_text(&whole), cut - kept));
		assert_int_equal(dialog_input(&d, &input, kept), 0);
		buffer_add(&forwarded, buffer_text(&input));
		expect_commands(buffer_text(&forwarded),
				"INCR a;wait 0 1000;WAIT 12 0;WaitAof 0 0 0;WAITAOF 0 0 0");
		assert_int_equal(dialog_output(&d, output, first), 0);
		assert_int_equal(dialog_output(&d, output + first, sizeof(output) - 1 - first), 0);
		assert_string_equal((const char *)output,
				    ":1\r\n:2\r\n:1\r\n*2\r\n:1\r\n:2\r\n-ERR unknown\r\n");
		dialog_free(&d);
		buffer_free(&input);
		buffer_free(&forwarded);
	}
	buffer_free(&whole);
}

static void a_password_gets_its_user_however_it_is_split(void **state)
{
	struct buffer whole = { 0 }, users = { 0 };
	uint8_t hash[USER_HASH_BYTES];

	(void)state;
	buffer_printf(&users, "user app on %.*s hosted=jobs\n",
		      TEXT_SHOWN(user_line_hash(text_of("p"), hash)));
	buffer_printf(&users, "user free on %.*s\n",
		      TEXT_SHOWN(user_line_hash(text_of("q"), hash)));
	encode(&whole,
	       "auth q;AUTH free p;HELLO 3 AUTH default p;GET p;hello 3 setname auth auth default "
	       "p;"
	       "AUTH default p;Auth p;PING");
	for (size_t cut = 0; cut < whole.bytes; cut++) {
		struct dialog_shared shared = { .users = &users };
		struct dialog d = { .shared = &shared };
		struct buffer input = { 0 }, forwarded = { 0 };

		buffer_add(&input, (struct text) { whole.data, cut });
		size_t kept = dialog_input(&d, &input, 0);

		buffer_add(&forwarded, (struct text) { input.data, input.bytes - kept });
		input.bytes = 0;
		buffer_add(&input, text_from(buffer_text(&whole), cut - kept));
		assert_int_equal(dialog_input(&d, &input, kept), 0);
		buffer_add(&forwarded, buffer_text(&input));
		expect_commands(buffer_text(&forwarded),
				"auth q;AUTH free p;HELLO 3 AUTH app p;GET p;"
				"hello 3 setname auth auth app p;AUTH app p;Auth app p;PING");
		assert_true(text_equal(session_user(&d.session), text_of("app")));
		dialog_free(&d);
		buffer_free(&input);
		buffer_free(&forwarded);
	}
	buffer_free(&whole);
	buffer_free(&users);
}

static void an_invalid_length_reaches_the_server(void **state)
{
	static const char *const starts[] = {
		"*3000000000\r\n",
		"*3\r\n$3\r\nSET\r\n$1\r\nx\r\n$2000000000\r\n",
		"*3\r\n$4\r\nWAIT\r\n$1\r\n2\r\n$2000000000\r\n",
		"*2\r\n$4\r\nAUTH\r\n$2000000000\r\n",
		"*3\r\n$-1\r\n",
		"*3\r\n+WAIT\r\n",
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(starts); i++) {
		struct dialog_shared shared = { 0 };
		struct dialog d = { .shared = &shared };
		struct buffer input = { 0 };

		buffer_add(&input, text_of(starts[i]));
		assert_int_equal(dialog_input(&d, &input, 0), 0);
		dialog_free(&d);
		buffer_free(&input);
	}
}

/* ---- hold ---- */

static uint64_t ready_after(struct hold *h, struct hold_queue *q, uint64_t committed,
			    uint64_t confirmed)
{
	hold_advance(h, committed, confirmed);
	hold_release(h, q, false);
	return q->ready;
}

static void output_waits_for_a_later_barrier_the_commit_and_the_ticket(void **state)
{
	struct hold_queue q = { 0 };
	struct hold h = { 0 };

	(void)state;
	assert_false(hold_start_round(&h));
	hold_add(&h, &q, 5, 0);
	assert_int_equal(ready_after(&h, &q, 1000, 1000), 0);
	assert_true(hold_start_round(&h));
	hold_add(&h, &q, 7, 0);
	assert_false(hold_start_round(&h));
	hold_answered(&h, 100, 3, false);
	assert_int_equal(ready_after(&h, &q, 99, 3), 0);
	assert_int_equal(ready_after(&h, &q, 100, 2), 0);
	assert_int_equal(ready_after(&h, &q, 100, 3), 5);
	assert_true(hold_start_round(&h));
	hold_answered(&h, 100, 4, false);
	assert_int_equal(ready_after(&h, &q, 100, 3), 5);
	assert_int_equal(ready_after(&h, &q, 100, 4), 12);
	assert_false(hold_start_round(&h));
}

static void input_waits_for_users_from_a_later_read(void **state)
{
	struct admission a = { .clock_may_stop = true };

	(void)state;
	admission_start_read(&a, 1);
	uint64_t read = admission_request(&a, 1);

	admission_end_read(&a);
	assert_true(admission_install(&a));
	assert_false(admission_allows(&a, read));
	assert_int_equal(admission_request(&a, 1), read);
	admission_start_read(&a, 1); /* it fails */
	assert_false(admission_install(&a));
	assert_true(admission_wants_read(&a));
	admission_start_read(&a, 1);
	admission_end_read(&a);
	assert_false(admission_wants_read(&a));
	assert_false(admission_allows(&a, read));
	assert_true(admission_install(&a));
	assert_true(admission_allows(&a, read));
}

static void the_lease_of_the_users_starts_with_their_read(void **state)
{
	struct admission a = { 0 };

	(void)state;
	assert_int_equal(admission_request(&a, 1), 1);
	admission_start_read(&a, 1000 * NSEC_PER_MSEC);
	admission_end_read(&a);
	admission_install(&a);
	admission_start_read(&a, 1100 * NSEC_PER_MSEC);
	admission_end_read(&a);
	assert_int_equal(admission_request(&a, 1199 * NSEC_PER_MSEC), 0);
	assert_int_equal(admission_request(&a, 1200 * NSEC_PER_MSEC), 3);
}

static void early_output_does_not_pass_held_output(void **state)
{
	struct hold_queue q = { 0 };
	struct hold h = { 0 };

	(void)state;
	hold_add(&h, &q, 4, 4);
	assert_int_equal(q.ready, 4);
	assert_false(hold_start_round(&h));
	hold_add(&h, &q, 10, 3);
	hold_add(&h, &q, 6, 6);
	assert_int_equal(q.ready, 7);
}

static void merged_rounds_are_late_but_never_early(void **state)
{
	enum { ROUNDS = 3 * HOLD_ROUNDS_MAX };
	struct hold_queue q = { 0 };
	struct hold h = { 0 };

	(void)state;
	for (uint64_t i = 1; i <= ROUNDS; i++) {
		hold_add(&h, &q, 1, 0);
		assert_true(hold_start_round(&h));
		hold_answered(&h, i, i, false);
	}
	for (uint64_t i = 1; i <= ROUNDS; i++)
		assert_in_range(ready_after(&h, &q, i, i), 1, i);
	assert_int_equal(q.ready, ROUNDS);
}

static void a_busy_server_releases_only_replies_after_a_quiet_stream(void **state)
{
	struct hold_queue client = { 0 }, subscriber = { 0 };
	struct hold h = { 0 };

	(void)state;
	hold_add(&h, &client, 5, 0);
	hold_add(&h, &subscriber, 5, 0);
	assert_true(hold_start_round(&h));
	assert_false(hold_busy(&h, 10));
	assert_false(hold_busy(&h, 10));
	assert_false(hold_busy(&h, 20));
	assert_false(hold_busy(&h, 20));
	assert_true(hold_busy(&h, 20));
	hold_answered(&h, 20, 1, true);
	assert_int_equal(ready_after(&h, &client, 20, 1), 5);
	hold_release(&h, &subscriber, true);
	assert_int_equal(subscriber.ready, 0);
	hold_request(&h);
	assert_true(hold_start_round(&h));
	assert_false(hold_busy(&h, 20));
	hold_answered(&h, 30, 2, false);
	hold_advance(&h, 30, 2);
	hold_release(&h, &subscriber, true);
	assert_int_equal(subscriber.ready, 5);
}

/* ---- changes ---- */

static void server_streams(struct changes *c, const char *commands)
{
	struct buffer data = { 0 };

	encode(&data, commands);
	assert_true(changes_add(c, buffer_text(&data)));
	buffer_free(&data);
}

static void expect_record(struct changes *c, const char *commands)
{
	struct text record = changes_peek(c);

	expect_commands(record, commands);
	if (record.bytes > 0)
		changes_take(c, record.bytes);
}

static void records_end_outside_commands_and_transactions(void **state)
{
	struct changes c;

	(void)state;
	changes_init(&c, 1000);
	server_streams(&c, "SET multi exec;MULTI;DEL exec");
	assert_true(changes_add(&c, text_of("*1\r\n$4\r\nEXE")));
	changes_gate(&c, false);
	expect_record(&c, "SET multi exec");
	expect_record(&c, "");
	assert_true(changes_add(&c, text_of("C\r\n*2\r\n$3\r\nDEL\r\n")));
	changes_gate(&c, false);
	expect_record(&c, "MULTI;DEL exec;EXEC");
	assert_int_equal(c.received - c.taken, strlen("*2\r\n$3\r\nDEL\r\n"));
	assert_false(changes_add(&c, text_of("PING\r\n")));
	changes_free(&c);

	changes_init(&c, 0);
	server_streams(&c, "SELECT 16;DEL 99;SELECT 3");
	assert_int_equal(c.database_max, 16);
	changes_free(&c);
}

static void only_a_marker_becomes_a_check_however_it_is_split(void **state)
{
	struct buffer channel = { 0 }, stream = { 0 };
	struct changes c;

	(void)state;
	changes_init(&c, 100);
	compare_script_prepare(7, &channel, &c.marker, &c.replacement);
	buffer_printf(&stream, "*2\r\n$4\r\nECHO\r\n$%zu\r\n", c.marker.bytes);
	buffer_add(&stream, buffer_text(&c.marker));
	buffer_add(&stream, text_of("\r\n"));
	size_t at = stream.bytes;

	buffer_add(&stream, buffer_text(&c.marker));
	buffer_add(&stream, text_of("$1\r\nx\r\n*1\r\n$4\r\nPING\r\n"));
	for (size_t i = 0; i < stream.bytes; i += 7)
		assert_true(changes_add(
			&c, (struct text) { stream.data + i, min_u64(7, stream.bytes - i) }));
	memcpy(stream.data + at, c.replacement.data, c.replacement.bytes);
	changes_gate(&c, false);
	expect_text(changes_peek(&c), buffer_text(&stream));
	changes_free(&c);
	buffer_free(&channel);
	buffer_free(&stream);
}

static void a_backlog_becomes_records_of_bounded_size(void **state)
{
	const size_t command = strlen("*2\r\n$4\r\nINCR\r\n$1\r\na\r\n");
	struct changes c;

	(void)state;
	changes_init(&c, 7);
	while (c.received < 3 * CHANGES_RECORD_BYTES)
		server_streams(&c, "INCR a");
	changes_gate(&c, false);
	for (struct text record; (record = changes_peek(&c)).bytes > 0;
	     changes_take(&c, record.bytes)) {
		assert_int_equal(record.bytes % command, 0);
		assert_true(record.bytes < CHANGES_RECORD_BYTES + command);
	}
	assert_int_equal(c.taken, c.received);
	changes_free(&c);
}

static void changes_wait_for_the_replies_to_pops(void **state)
{
	struct changes c;

	(void)state;
	changes_init(&c, 0);
	server_streams(&c, "RPOP a");
	assert_true(changes_gate(&c, true));
	changes_barrier_sent(&c);
	assert_false(changes_gate(&c, true));
	expect_record(&c, "");
	server_streams(&c, "RPOP b");
	changes_barrier_answered(&c);
	assert_true(changes_gate(&c, true));
	expect_record(&c, "RPOP a");
	assert_true(changes_gate(&c, false));
	changes_barrier_sent(&c);
	changes_barrier_answered(&c);
	expect_record(&c, "RPOP b");
	server_streams(&c, "DEL c");
	assert_false(changes_gate(&c, false));
	expect_record(&c, "DEL c");
	changes_free(&c);
}

/* The server answers a barrier, streams a pop and dies, which closes the pop's connection. */
static void a_pop_whose_server_died_is_not_appended(void **state)
{
	struct changes c;

	(void)state;
	changes_init(&c, 0);
	changes_gate(&c, true);
	changes_barrier_sent(&c);
	server_streams(&c, "RPOP a");
	changes_gate(&c, false);
	changes_barrier_answered(&c);
	assert_true(changes_gate(&c, false));
	changes_barrier_sent(&c);
	changes_gate(&c, false);
	expect_record(&c, "");
	changes_free(&c);
}

/* ---- users ---- */

#define DENIALS	    " -config|set -future -migrate"
#define KEYLESS	    " -flushdb -scan" DENIALS
#define DEFAULT_OFF "user default off\n"

static void expect_transition(struct users u, const char *before, const char *after,
			      const char *commands)
{
	struct buffer known = { 0 }, administrative = { 0 }, out = { 0 }, names = { 0 };
	struct text old = text_of(before ? before : ""), field;
	size_t count = *commands != 0;

	u.database = "jobs";
	encode(&known, "get config config|get config|set future migrate slowlog|get flushdb scan");
	encode(&administrative, "config|get config|set slowlog|get future");
	assert_true(users_init(&u, buffer_text(&known), buffer_text(&administrative)));
	assert_true(users_set_categories(&u, text_of("*1\r\n$4\r\nread\r\n")));
	users_change(&u, before ? &old : NULL, text_of(after), &out, &names);
	expect_commands(buffer_text(&out), commands);
	for (const char *at = commands; *at; at++)
		count += *at == ';';
	for (struct text rest = buffer_text(&names); buffer_take_field(&rest, &field);)
		count--;
	assert_int_equal(count, 0);
	users_free(&u);
	buffer_free(&known);
	buffer_free(&administrative);
	buffer_free(&out);
	buffer_free(&names);
}

static void expect_change(bool needs_password, const char *before, const char *after,
			  const char *commands)
{
	struct users u = { .needs_password = needs_password, .needed_password = needs_password };

	expect_transition(u, before, after, commands);
}

static void a_new_need_for_passwords_ends_connections(void **state)
{
	const char *users = "user a on #1 ~*\nuser b on nopass ~*";

	(void)state;
	expect_transition((struct users) { .needs_password = true }, users, users,
			  "ACL SETUSER default reset;CLIENT KILL USER default;"
			  "ACL SETUSER b reset;CLIENT KILL USER b");
	expect_transition((struct users) { .needed_password = true }, users, users,
			  "ACL SETUSER default reset on nopass ~* &* +@all" DENIALS
			  ";ACL SETUSER b reset on nopass ~*" DENIALS);
}

static void users_lose_dangerous_commands(void **state)
{
	(void)state;
	expect_change(false, NULL, "", "ACL SETUSER default reset on nopass ~* &* +@all" DENIALS);
	expect_change(true, NULL, "", "ACL SETUSER default reset");
	expect_change(true, DEFAULT_OFF,
		      DEFAULT_OFF "user a on #1 ~* %R~x &c &* -@all +GET +hexpire -@array +@READ",
		      "ACL SETUSER a reset on #1 ~* &* -@all +GET +@READ" DENIALS);
	expect_change(false, "",
		      "user a on #1 (+@all)\nuser a on #2\nuser cairn-host off\nnonsense",
		      "ACL SETUSER a reset");
	assert_false(
		users_init(&(struct users) { 0 }, text_of("-ERR unknown\r\n"), text_of("*0\r\n")));
}

static void limited_users_reach_only_their_keys_and_databases(void **state)
{
	(void)state;
	expect_change(false, "", "user a on #1 ~a:* +@all",
		      "ACL SETUSER a reset on #1 ~a:* +@all" KEYLESS);
	expect_change(false, "", "user a on #1 %R~* +@all",
		      "ACL SETUSER a reset on #1 %R~* +@all -flushdb" DENIALS);
	expect_change(false, "", "user a on #1 hosted=job hosted=jobs ~*",
		      "ACL SETUSER a reset on #1 ~*" DENIALS);
	expect_change(false, "user a on #1 ~*", "user a on #1 hosted=job ~*",
		      "ACL SETUSER a reset;CLIENT KILL USER a");
	expect_change(false, "", "user a on #1 db=1 ~*\nuser b on #1 resetdbs ~*",
		      "ACL SETUSER a reset;ACL SETUSER b reset");
}

static void revoked_credentials_end_connections(void **state)
{
	(void)state;
	expect_change(false, "user a on #1", "user a on #1", "");
	expect_change(false, "user a on #1", "user a on #1 #2",
		      "ACL SETUSER a reset on #1 #2" KEYLESS);
	expect_change(false, "user a on #1 #2", "user a on #2",
		      "ACL SETUSER a reset on #2" KEYLESS ";CLIENT KILL USER a");
	expect_change(false, "user a on #1", "user a off #1",
		      "ACL SETUSER a reset;CLIENT KILL USER a");
	expect_change(false, "user a on #1", "", "ACL DELUSER a");
	expect_change(false, "", "user default on #1",
		      "ACL SETUSER default reset on #1" KEYLESS ";CLIENT KILL USER default");
	assert_true(users_have_password(text_of(DEFAULT_OFF "user a on #1")));
	assert_false(users_have_password(text_of("user a off #1\nuser b on nopass")));
}

/* ---- the owner record ---- */

#define REDIS(series)  ((series) << 8 | 3u)
#define VALKEY(series) (WRITERS_VALKEY | (series) << 8)

static void take_over(struct writers *w, uint32_t release, uint64_t position)
{
	uint8_t note[WRITERS_NOTE_BYTES];

	writers_open(w, release, position);
	writers_close_others(w, release, position);
	*w = writers_decode((struct text) { note, writers_encode(w, note) });
}

static void only_the_writer_of_a_position_makes_it_unknown(void **state)
{
	struct writers w = { 0 };

	(void)state;
	take_over(&w, REDIS(0x0700), 0);
	take_over(&w, REDIS(0x0800), 100);
	take_over(&w, VALKEY(0x0901), 200);
	assert_true(writers_are_known(&w, VALKEY(0x0800), 0, 99));
	assert_false(writers_are_known(&w, VALKEY(0x0901), 0, 100));
	assert_false(writers_are_known(&w, VALKEY(0x0901), 199, 300));
	assert_true(writers_are_known(&w, VALKEY(0x0901), 200, 300));
	assert_false(writers_are_known(&w, VALKEY(0x0900), 200, 300));
	assert_false(writers_are_known(&w, REDIS(0x0a00), 200, 300));
	assert_false(writers_own_snapshot(&w, VALKEY(0x0901), 150));
	assert_false(writers_own_snapshot(&w, VALKEY(0x0901), 200));
	assert_true(writers_own_snapshot(&w, VALKEY(0x0901), 201));
	assert_false(writers_own_snapshot(&(struct writers) { 0 }, VALKEY(0x0901), 201));
	for (uint32_t i = 0; i < WRITERS_MAX; i++)
		take_over(&w, VALKEY(0x0a00) + i, 300 + i);
	assert_false(writers_are_known(&w, VALKEY(0x0a00), 150, 150));
	assert_true(writers_are_known(&w, VALKEY(0x0a00), 302, 400));
	assert_true(w.newest[0] == REDIS(0x0800) && w.newest[1] == 0x0a0005);
}

static void a_note_of_release_0_3_covers_all_positions(void **state)
{
	static const uint8_t note[8] = { 15, 0, 7, 0, 0, 1, 9, 0 };
	struct writers w = writers_decode((struct text) { note, sizeof(note) });

	(void)state;
	assert_true(writers_are_known(&w, VALKEY(0x0901), 0, 1000));
	assert_false(writers_are_known(&w, REDIS(0x0700), 1000, 1000));
}

static void releases_are_ordered_by_their_format(void **state)
{
	static const uint64_t published[] = {
		0x07000f00000000, 0x07020900000000, 0x07020400080100,
		0x07040000000000, 0x08080000000000, 0x07020400090100
	};

	(void)state;
	for (size_t i = 1; i < ARRAY_LEN(published); i++)
		assert_true(writers_rank(writers_release_of(published[i - 1])) <
			    writers_rank(writers_release_of(published[i])));
}

static void owner_records_survive_encoding(void **state)
{
	struct hosted_owner decoded, owner = { 1,
					       2,
					       3,
					       4,
					       5,
					       HOSTED_ROLE_OWNER,
					       6,
					       7,
					       8,
					       6390,
					       6391,
					       "valkey 9.1.0",
					       "node0.example.com",
					       "tls.example.com",
					       9,
					       true,
					       13,
					       { true, 10, 11, 12 },
					       true };
	uint8_t value[HOSTED_OWNER_BYTES], again[HOSTED_OWNER_BYTES];

	(void)state;
	hosted_owner_encode(&owner, value);
	assert_true(hosted_owner_decode(value, sizeof(value), &decoded));
	assert_string_equal(decoded.host, owner.host);
	assert_string_equal(decoded.tls_host, owner.tls_host);
	assert_int_equal(decoded.tls_port, 6391);
	assert_true(decoded.lacks_link);
	hosted_owner_encode(&decoded, again);
	assert_memory_equal(value, again, sizeof(value));
	assert_false(hosted_owner_decode(value, sizeof(value) - 1, &decoded));
	memset(value + 80 + strlen(owner.host), 0, 32); /* as before 0.8.0 */
	assert_true(hosted_owner_decode(value, sizeof(value), &decoded));
	assert_string_equal(decoded.tls_host, owner.host);
	memset(value + 48, 'x', sizeof(value) - 48);
	assert_false(hosted_owner_decode(value, sizeof(value), &decoded));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(values_end_exactly_however_they_are_split),
		cmocka_unit_test(words_are_collected_byte_by_byte),
		cmocka_unit_test(invalid_values_are_rejected),
		cmocka_unit_test(only_replies_to_blocking_pops_are_early),
		cmocka_unit_test(only_reads_of_a_known_session_are_shareable),
		cmocka_unit_test(held_pops_are_not_early),
		cmocka_unit_test(a_write_is_not_mistaken_for_a_pop),
		cmocka_unit_test(inline_and_empty_commands_are_counted_safely),
		cmocka_unit_test(wait_is_rewritten_however_it_is_split),
		cmocka_unit_test(a_password_gets_its_user_however_it_is_split),
		cmocka_unit_test(an_invalid_length_reaches_the_server),
		cmocka_unit_test(output_waits_for_a_later_barrier_the_commit_and_the_ticket),
		cmocka_unit_test(input_waits_for_users_from_a_later_read),
		cmocka_unit_test(the_lease_of_the_users_starts_with_their_read),
		cmocka_unit_test(early_output_does_not_pass_held_output),
		cmocka_unit_test(merged_rounds_are_late_but_never_early),
		cmocka_unit_test(a_busy_server_releases_only_replies_after_a_quiet_stream),
		cmocka_unit_test(records_end_outside_commands_and_transactions),
		cmocka_unit_test(only_a_marker_becomes_a_check_however_it_is_split),
		cmocka_unit_test(a_backlog_becomes_records_of_bounded_size),
		cmocka_unit_test(changes_wait_for_the_replies_to_pops),
		cmocka_unit_test(a_pop_whose_server_died_is_not_appended),
		cmocka_unit_test(users_lose_dangerous_commands),
		cmocka_unit_test(a_new_need_for_passwords_ends_connections),
		cmocka_unit_test(limited_users_reach_only_their_keys_and_databases),
		cmocka_unit_test(revoked_credentials_end_connections),
		cmocka_unit_test(only_the_writer_of_a_position_makes_it_unknown),
		cmocka_unit_test(a_note_of_release_0_3_covers_all_positions),
		cmocka_unit_test(releases_are_ordered_by_their_format),
		cmocka_unit_test(owner_records_survive_encoding),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
