/* SPDX-License-Identifier: Apache-2.0 */
/* Runs tasks, and their requests, transactions, watches and timers. */
#include <stdlib.h>

#include "dataplane/client/core/lease/lease_priv.h"
#include "replication/core/time_units.h"

struct lease_client *lease_client_create(const struct lease_client_config *config)
{
	struct lease_client *c = calloc(1, sizeof(*c));

	if (!c)
		return NULL;
	c->config = *config;
	LIST_INIT(&c->all);
	TAILQ_INIT(&c->ready);
	TAILQ_INIT(&c->sleeping);
	TAILQ_INIT(&c->unsent);
	return c;
}

void lease_client_destroy(struct lease_client *c)
{
	struct lease_task *next;

	if (!c)
		return;
	for (struct lease_task *t = LIST_FIRST(&c->all); t; t = next) {
		next = LIST_NEXT(t, all);
		lease_task_end(t);
	}
	free(c->new_list.data);
	free(c);
}

bool lease_buffer_reset(struct lease_buffer *b, uint32_t bytes)
{
	free(b->data);
	b->data = calloc(1, max_u32(bytes, 1));
	b->bytes = b->data ? bytes : 0;
	return b->data != NULL;
}

/* ---- tasks ----------------------------------------------------------------------------------- */

static void move(struct lease_task *t, struct lease_tasks *to)
{
	if (t->on)
		TAILQ_REMOVE(t->on, t, link);
	t->on = to;
	if (to)
		TAILQ_INSERT_TAIL(to, t, link);
	if (to == &t->client->ready)
		t->client->config.core->owner_due_ns[CLIENT_OWNER_LEASE] = 1;
}

void *lease_task_create(struct lease_client *c, size_t bytes, lease_step *first)
{
	struct lease_task *t = calloc(1, bytes);

	if (!t)
		return NULL;
	t->client = c;
	t->next = first;
	t->txn.node = CLIENT_NODE_UNKNOWN;
	LIST_INSERT_HEAD(&c->all, t, all);
	move(t, &c->ready);
	return t;
}

void lease_task_end(struct lease_task *t)
{
	if (t->cleanup)
		t->cleanup(t);
	move(t, NULL);
	LIST_REMOVE(t, all);
	lease_unwatch(t);
	free(t->keys.data);
	free(t->list.data);
	free(t);
}

void lease_sleep(struct lease_task *t, uint64_t due_ns, lease_step *next)
{
	t->next = next;
	t->due_ns = due_ns;
	if (due_ns > lease_now(t))
		t->client->due_ns = min_u64(t->client->due_ns, due_ns);
	move(t, due_ns <= lease_now(t) ? &t->client->ready : &t->client->sleeping);
}

void lease_wake(struct lease_task *t)
{
	if (t->on == &t->client->sleeping)
		move(t, &t->client->ready);
}

void lease_retry(struct lease_task *t, lease_step *next)
{
	lease_sleep(t, lease_now(t) + lease_timers(t)->retransmit_ns, next);
}

static void finish(struct lease_task *t, enum status status)
{
	t->status = status;
	move(t, &t->client->ready);
}

/* ---- servers --------------------------------------------------------------------------------- */

static void next_server(struct lease_client *c)
{
	const struct client_core_config *core = &c->config.core->config;

	for (uint32_t i = 0; i < core->server_count; i++) {
		c->config.server = (uint8_t)((c->config.server + 1u) % core->server_count);
		if (!(core->servers_unused & server_bit(c->config.server)))
			return;
	}
}

static uint8_t first_server(struct lease_client *c)
{
	if (c->config.core->config.servers_unused & server_bit(c->config.server))
		next_server(c);
	return c->config.server;
}

/* Another task may have left that server already, and a second step could lead back to it. */
static void leave_server(struct lease_client *c, uint8_t failed)
{
	if (failed == c->config.server)
		next_server(c);
}

/* Returns false if the task's deadline has passed. */
static bool get_timeout(const struct lease_task *t, uint64_t *ret_ns)
{
	*ret_ns = t->deadline_ns > lease_now(t) ? t->deadline_ns - lease_now(t) : 0;
	return t->deadline_ns == 0 || *ret_ns != 0;
}

/* ---- requests -------------------------------------------------------------------------------- */

void lease_op_key(struct lease_task *t, const uint8_t *key, uint32_t key_bytes)
{
	t->op = (struct client_op) { .type = WIRE_GET,
				     .any = true,
				     .key = key,
				     .key_bytes = key_bytes,
				     .owner = CLIENT_OWNER_LEASE,
				     .tag = (uintptr_t)t };
}

void lease_op_record(struct lease_task *t, enum lease_record kind, uint64_t id)
{
	lease_record_key(t->key, kind, id);
	lease_op_key(t, t->key, kind == LEASE_RECORD_EXPIRER ? LEASE_HEAD_BYTES : LEASE_KEY_BYTES);
}

void lease_op_edit(struct lease_task *t, enum edit_guard guard, enum edit_change change)
{
	t->op.type = WIRE_EDIT;
	t->op.edit = (struct edit) { .guard = (uint8_t)guard, .change = (uint8_t)change };
}

void lease_request(struct lease_task *t, lease_step *next)
{
	t->next = next;
	move(t, &t->client->unsent);
}

void lease_renew(struct lease_task *t, uint64_t id, lease_step *next)
{
	lease_op_record(t, LEASE_RECORD_TIMER, id);
	lease_op_edit(t, EDIT_IF_ANY, EDIT_NONE);
	t->op.edit.timing = EDIT_IN;
	t->op.edit.deadline.due_ms = LEASE_METER_MS;
	lease_request(t, next);
}

static void send_requests(struct lease_client *c)
{
	struct lease_task *t;

	while (c->requests < c->config.ops_max && (t = TAILQ_FIRST(&c->unsent)) != NULL) {
		enum status status = STATUS_NOT_SERVING;

		move(t, NULL);
		t->op.server = first_server(c);
		if (get_timeout(t, &t->op.timeout_ns))
			status = client_core_submit(c->config.core, &t->op, c->now_ns);
		if (status == STATUS_OK)
			c->requests++;
		else
			finish(t, status);
	}
}

bool lease_client_has_requests(const struct lease_client *c)
{
	return c->requests != 0;
}

static void on_completion(struct lease_client *c, const struct client_completion *done)
{
	struct lease_task *t = (struct lease_task *)(uintptr_t)done->tag;

	c->requests--;
	if (done->status != STATUS_NOT_SERVING && done->status != STATUS_UNKNOWN)
		c->config.server = done->server;
	else
		leave_server(c, done->server);
	t->version = done->ts;
	t->number = (uint64_t)done->number;
	t->head = done->value_bytes >= sizeof(t->head) ? load_u64(done->value) : 0;
	t->txn.node = done->node;
	finish(t, done->status);
}

/* ---- transactions ---------------------------------------------------------------------------- */

void lease_keys_begin(struct lease_task *t, uint32_t count, uint32_t name_bytes)
{
	t->names_at = count * (uint32_t)sizeof(struct txn_key);
	(void)lease_buffer_reset(&t->keys, t->names_at + name_bytes);
	t->txn = (struct txn) { .keys = (void *)t->keys.data,
				.has_lease = true,
				.uses_reserve = t->uses_reserve,
				.node = CLIENT_NODE_UNKNOWN };
}

void lease_keys_add(struct lease_task *t, const uint8_t *key, uint32_t key_bytes, uint8_t access)
{
	if (!t->keys.data)
		return;
	must(t->names_at + key_bytes <= t->keys.bytes);
	t->txn.keys[t->txn.key_count++] =
		(struct txn_key) { .key = memcpy(t->keys.data + t->names_at, key, key_bytes),
				   .key_bytes = (uint16_t)key_bytes,
				   .access = access };
	t->names_at += key_bytes;
}

void lease_keys_add_record(struct lease_task *t, enum lease_record kind, uint64_t id,
			   uint8_t access)
{
	uint8_t key[LEASE_KEY_BYTES];

	lease_record_key(key, kind, id);
	lease_keys_add(t, key, sizeof(key), access);
}

static enum status decide_for_task(struct txn *txn)
{
	struct lease_task *t = (struct lease_task *)txn;

	return t->decide(t);
}

void lease_transact(struct lease_task *t, lease_decide *decide, lease_step *next)
{
	struct lease_client *c = t->client;
	enum status status = STATUS_BUSY;

	t->next = next;
	t->decide = decide;
	t->txn.decide = decide_for_task;
	t->txn.earlier_aborts = t->aborts;
	t->txn_server = first_server(c);
	if (t->deadline_ns == 0)
		t->txn.timeout_ns = min_u64(lease_timers(t)->timeout_ns, UINT32_MAX * NSEC_PER_MSEC)
				    << t->doublings;
	if (t->deadline_ns != 0 && !get_timeout(t, &t->txn.timeout_ns))
		status = STATUS_NOT_SERVING;
	else if (t->keys.data)
		status = txn_start(c->config.txns, &t->txn, 0, t->txn_server, c->now_ns);
	if (status != STATUS_OK)
		finish(t, status);
}

bool lease_client_takes(struct txn *t)
{
	struct lease_task *task = (struct lease_task *)t;

	if (t->decide != decide_for_task)
		return false;
	if (t->status == STATUS_NOT_SERVING || t->status == STATUS_UNKNOWN)
		leave_server(task->client, task->txn_server);
	task->doublings += lease_may_retry(t->status) && task->doublings < LEASE_DOUBLINGS_MAX;
	if (lease_may_retry(t->status))
		task->aborts = t->aborts;
	finish(task, t->status);
	return true;
}

/* ---- watches --------------------------------------------------------------------------------- */

static void on_watch_ready(void *context)
{
	lease_wake(context);
}

void lease_watch(struct lease_task *t, const uint8_t *key, uint32_t key_bytes, uint8_t kind)
{
	const struct watch_config config = { .key = key,
					     .key_bytes = (uint16_t)key_bytes,
					     .kind = kind,
					     .server = first_server(t->client),
					     .ready = on_watch_ready,
					     .context = t };

	lease_unwatch(t);
	t->watch = watch_open(t->client->config.watches, &config);
}

void lease_unwatch(struct lease_task *t)
{
	if (t->watch)
		watch_close(t->watch);
	t->watch = NULL;
}

/* ---- the poll -------------------------------------------------------------------------------- */

static void wake_due(struct lease_client *c)
{
	struct lease_task *next;

	if (c->now_ns < c->due_ns)
		return;
	c->due_ns = LEASE_NEVER;
	for (struct lease_task *t = TAILQ_FIRST(&c->sleeping); t; t = next) {
		next = TAILQ_NEXT(t, link);
		if (t->due_ns <= c->now_ns)
			lease_wake(t);
		else
			c->due_ns = min_u64(c->due_ns, t->due_ns);
	}
}

static void run_ready(struct lease_client *c)
{
	struct lease_task *t;

	while ((t = TAILQ_FIRST(&c->ready)) != NULL) {
		move(t, NULL);
		t->next(t);
	}
}

void lease_client_poll(struct lease_client *c, uint64_t now_ns)
{
	struct client_core *core = c->config.core;
	struct client_completion done;

	c->now_ns = now_ns;
	while (core_complete(core, &core->owner_done[CLIENT_OWNER_LEASE], &done))
		on_completion(c, &done);
	do {
		run_ready(c);
		send_requests(c);
		txn_client_poll(c->config.txns, now_ns);
		if (c->config.watches)
			watch_client_poll(c->config.watches, now_ns);
		wake_due(c);
	} while (!TAILQ_EMPTY(&c->ready));
	core->owner_due_ns[CLIENT_OWNER_LEASE] = c->due_ns != LEASE_NEVER ? c->due_ns : 0;
}
