/* SPDX-License-Identifier: Apache-2.0 */
/* session_rig.h: two session tables, fresh for each case, and short ways to fill them. */
#ifndef CAIRN_TESTS_UNIT_REPLICATION_SESSION_RIG_H
#define CAIRN_TESTS_UNIT_REPLICATION_SESSION_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "replication/core/session/session.h"

#define COUNT  4u
#define WINDOW 8u
#define HASH   99u /* of some key */

static struct session_table table, other;
static void *table_mem, *other_mem;

static inline void make_table(struct session_table *t, void **mem, uint32_t count, uint32_t window)
{
	uint64_t bytes = session_table_size(count, window);

	free(*mem);
	*mem = malloc(bytes);
	assert_non_null(*mem);
	memset(*mem, 0xee, bytes); /* it must not count on zeroed memory */
	session_table_init(t, *mem, count, window, 42);
}

static inline int fresh(void **state)
{
	(void)state;
	make_table(&table, &table_mem, COUNT, WINDOW);
	make_table(&other, &other_mem, COUNT, WINDOW);
	return 0;
}

static inline int done(void **state)
{
	(void)state;
	free(table_mem);
	free(other_mem);
	table_mem = other_mem = NULL;
	return 0;
}

static inline struct session *opened(uint64_t client, uint64_t first, uint64_t now_ns)
{
	bool evicted;
	struct session *s = session_open(&table, client, first, now_ns, &evicted);

	assert_non_null(s);
	assert_int_equal(s->client, client);
	assert_ptr_equal(session_of(&table, client), s);
	assert_ptr_equal(session_find(&table, s->id), s);
	return s;
}

static inline enum session_verdict verdict(struct session *s, uint64_t request)
{
	struct session_outcome *o = NULL;

	return session_check(&table, s, request, &o);
}

/* answer: the request runs here and is answered. */
static inline struct session_outcome *answer(struct session *s, uint64_t request,
					     enum status status, struct op_ts ts)
{
	struct session_outcome *o = session_begin(&table, s, request);

	o->fate = OUTCOME_DONE;
	o->status = (uint8_t)status;
	o->ts = ts;
	session_stop(s, o);
	return o;
}

static inline uint32_t seen(struct session_table *t, uint64_t client, uint64_t request,
			    struct op_ts ts, enum outcome_fate fate)
{
	struct request_id request_id = { client, request };
	struct session_outcome *o;
	uint32_t link = session_seen(t, &request_id, HASH, ts, fate, 1, &o);

	assert_int_equal(link == 0, o == NULL);
	return link;
}

static inline const struct session_outcome *copied(uint64_t client, uint64_t request)
{
	struct session *s = session_of(&other, client);
	struct session_outcome *o = NULL;

	assert_non_null(s);
	return session_check(&other, s, request, &o) == SESSION_KNOWN ? o : NULL;
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, fresh, done)

#endif
