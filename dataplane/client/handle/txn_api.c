/* SPDX-License-Identifier: Apache-2.0 */
/* Runs transactions on a libcairn handle. txn_program.c evaluates those of the public API. */
#include <stdlib.h>
#include <time.h>

#include "dataplane/client/core/lease/lease.h"
#include "dataplane/client/core/txn/txn_program.h"
#include "dataplane/client/handle/client_priv.h"
#include "dataplane/client/handle/direct.h"
#include "replication/core/time_units.h"

static void on_done(void *context, struct txn *t, uint64_t tag)
{
	struct cairn *c = context;
	struct cairn_result result = { .tag = tag,
				       .kind = CAIRN_TXN,
				       .status = (enum cairn_status)t->status,
				       .node = t->node };

	if (lease_client_takes(t))
		return;
	if (t == c->awaited) {
		c->awaited = NULL;
		c->open--;
	} else {
		client_keep(c, &result);
	}
	if (txn_is_program(t))
		txn_program_finish(t);
}

static uint64_t unix_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	return (uint64_t)now.tv_sec * MSEC_PER_SEC + (uint64_t)now.tv_nsec / NSEC_PER_MSEC;
}

struct txn_client *client_coordinator(struct cairn *c)
{
	struct txn_client_config config = { .core = c->core,
					    .ops_max = client_reserved_ops(c->slot_count),
					    .sequenced = true,
					    .unix_ms = unix_ms,
					    .done = on_done,
					    .context = c };

	client_check_fork(c);
	if (!c->txns)
		c->txns = txn_client_create(&config);
	return c->txns;
}

bool direct_is_sequenced(const struct cairn *c)
{
	return c->txns && txn_client_is_sequenced(c->txns);
}

uint64_t direct_routed(const struct cairn *c, enum txn_reason reason)
{
	return txn_client_routed(c->txns, reason);
}

void direct_for_backup(struct cairn *c)
{
	locked_reads_of(c->core)->for_backup = true;
}

enum client_undecided direct_on_undecided(struct cairn *c, enum client_undecided mode)
{
	const enum client_undecided before = (enum client_undecided)c->undecided;

	c->undecided = (uint8_t)mode;
	return before;
}

void direct_prefer(struct cairn *c, uint32_t server)
{
	c->current = server;
}

enum cairn_status direct_txn(struct cairn *c, struct txn *t, uint64_t tag)
{
	enum status status;

	if (!client_has_slot(c) || !client_coordinator(c))
		return CAIRN_BUSY;
	c->now_ns = client_clock_ns();
	status = txn_start(c->txns, t, tag, (uint8_t)c->current, c->now_ns);
	c->open += status == STATUS_OK;
	c->unsent = true;
	return (enum cairn_status)status;
}

/* Starts the request. If `tag` is NULL, it also waits for the result. */
static enum cairn_status run(struct cairn *c, const struct cairn_txn_request *request,
			     const uint64_t *tag, struct cairn_txn_result *result)
{
	struct txn *t = txn_program_create(request, result);

	if (!t)
		return result->status;
	t->status = (enum status)direct_txn(c, t, tag ? *tag : 0);
	if (t->status != STATUS_OK) {
		txn_program_finish(t);
	} else if (!tag) {
		c->awaited = t;
		client_await_txn(c);
	}
	return result->status;
}

static enum cairn_status get_many(struct cairn *c, const struct cairn_bytes *keys, size_t count,
				  const uint64_t *tag, struct cairn_txn_result *result)
{
	struct cairn_txn_op *ops =
		count <= CAIRN_TXN_KEYS_MAX ? calloc(count + 1, sizeof(*ops)) : NULL;
	struct cairn_txn_request request = { .then_ops = ops, .then_count = count };
	enum cairn_status status = count <= CAIRN_TXN_KEYS_MAX ? CAIRN_BUSY : CAIRN_TOO_LARGE;

	if (!ops) {
		*result = (struct cairn_txn_result) { .status = status, .node = CAIRN_ANY_SERVER };
		return status;
	}
	for (size_t i = 0; i < count; i++)
		ops[i] = (struct cairn_txn_op) { .kind = CAIRN_TXN_GET, .key = keys[i] };
	status = run(c, &request, tag, result);
	free(ops);
	return status;
}

enum cairn_status cairn_txn(struct cairn *c, const struct cairn_txn_request *request,
			    struct cairn_txn_result *result)
{
	return run(c, request, NULL, result);
}

enum cairn_status cairn_submit_txn(struct cairn *c, const struct cairn_txn_request *request,
				   uint64_t tag, struct cairn_txn_result *result)
{
	return run(c, request, &tag, result);
}

enum cairn_status cairn_get_many(struct cairn *c, const struct cairn_bytes *keys, size_t count,
				 struct cairn_txn_result *result)
{
	return get_many(c, keys, count, NULL, result);
}

enum cairn_status cairn_submit_get_many(struct cairn *c, const struct cairn_bytes *keys,
					size_t count, uint64_t tag, struct cairn_txn_result *result)
{
	return get_many(c, keys, count, &tag, result);
}
