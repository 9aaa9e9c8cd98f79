/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/execution/scope.h"

#include "mgmt/redis/gateway/gateway.h"

#define UNUSED_STARTS_MAX 4u /* after which an undeclared key leaves the task */

struct scope_key {
	struct scope_key *next; /* in scope.used */
	struct item *item;	/* NULL unless the current script has used the key */
	bool is_declared;
	bool is_prefetched;  /* and not used since */
	bool is_listed;	     /* during scope_keys() */
	bool may_write;	     /* when the task started */
	uint32_t used_start; /* the last start in which a script used the key */
	struct item before_run, before_script, stand_in;
};

struct scope_listing {
	struct scope_listing *next;
	uint8_t db;
	struct buffer pattern;
	struct buffer reply; /* of KEYS; empty until it has run */
};

static struct scope_key *attach(struct scope *s, struct task_key *k)
{
	struct scope_key *own = buffer_alloc(s->task->account, sizeof(*own));

	*own = (struct scope_key) { .may_write = k->use.writes };
	k->context = own;
	k->use.needs = ITEM_VALUE;
	return own;
}

void scope_init(struct scope *s, struct task *t, uint64_t random)
{
	*s = (struct scope) { .task = t, .random = random, .messages.account = t->account };
	s->keys_max = min_u32(task_key_count(t) + SCOPE_UNDECLARED_MAX, TASK_KEYS_MAX);
	for (struct task_key *k = t->keys; k; k = k->next)
		attach(s, k)->is_declared = true;
}

void scope_free(struct scope *s)
{
	for (struct task_key *k = s->task->keys; k; k = k->next)
		buffer_release(s->task->account, k->context, sizeof(struct scope_key));
	for (struct scope_listing *l = s->listings, *next; l; l = next) {
		next = l->next;
		buffer_free(&l->pattern);
		buffer_free(&l->reply);
		buffer_release(s->task->account, l, sizeof(*l));
	}
	buffer_free(&s->messages);
	*s = (struct scope) { 0 };
}

/* Remove the undeclared keys that were last used more than unused_max starts ago. */
static void prepare_keys(struct scope *s, uint32_t unused_max)
{
	for (struct task_key **link = &s->task->keys; *link;) {
		struct scope_key *own = (*link)->context;

		own->may_write = (*link)->use.writes;
		if (own->is_declared || s->starts - own->used_start <= unused_max) {
			link = &(*link)->next;
			continue;
		}
		buffer_release(s->task->account, own, sizeof(*own));
		task_remove(s->task, link);
	}
}

void scope_restart(struct scope *s)
{
	if (scope_has_stale_key(s))
		s->is_time_frozen |= s->uses_time;
	s->starts++;
	prepare_keys(s, s->is_overfull ? 1 : UNUSED_STARTS_MAX);
}

void scope_reset(struct scope *s)
{
	struct scope_key *first = s->task->keys->context;

	first->used_start = ++s->starts;
	prepare_keys(s, 0);
	first->used_start = s->starts = 0;
	s->is_time_frozen = false;
}

/* ---- runs ---- */

static void init_stand_in(struct scope *s, struct scope_key *own)
{
	task_init_item(s->task->executor, &own->stand_in);
	own->stand_in.known = ITEM_VALUE;
}

bool scope_begin_run(struct scope *s)
{
	struct item *first = s->task->keys ? s->task->keys->item : NULL;

	if (first && first->known != ITEM_VALUE) { /* a queue's trial run on a guess */
		first->relied = ITEM_VALUE;
		return false;
	}
	if (!s->is_time_frozen)
		s->now_us = s->task->executor->queues->alarms->unix_us;
	s->is_incomplete = s->is_overfull = false;
	s->messages.bytes = s->work = 0;
	s->failure = OUTCOME_OK;
	s->missed = NULL;
	for (struct task_key *k = s->task->keys; k; k = k->next) {
		struct scope_key *own = k->context;

		if (k->item)
			item_save(k->item, &own->before_run);
		else
			init_stand_in(s, own);
	}
	return true;
}

void scope_end_run(struct scope *s)
{
	for (struct task_key *k = s->task->keys; k; k = k->next) {
		struct scope_key *own = k->context;

		if (!k->item)
			item_free(&own->stand_in);
		else if (s->is_incomplete || s->is_overfull || s->failure != OUTCOME_OK ||
			 s->task->is_oversized)
			item_restore(k->item, &own->before_run);
		else
			item_keep(k->item, &own->before_run);
	}
	if (s->task->keys && s->task->keys->item)
		s->task->keys->item->work += s->work;
}

static void prefetch(struct scope *s);

void scope_call(struct scope *s, struct request *r, struct user *user, struct call *call)
{
	buffer_add_field(&s->messages, text_of(""));
	s->messages_at = s->messages.bytes;
	s->request = r;
	s->user = user;
	call->scope = s;
	call->random = s->random + s->messages_at;
	const struct task_key *missed = s->missed;

	r->command->run(call);
	if (s->missed != missed && reply_is_error(call->reply))
		prefetch(s);
	store_u32(s->messages.data + s->messages_at - sizeof(uint32_t),
		  (uint32_t)(s->messages.bytes - s->messages_at));
	for (; s->used; s->used = s->used->next) {
		item_keep(s->used->item, &s->used->before_script);
		s->used->item = NULL;
	}
}

static bool has_unused_key(const struct scope *s, bool counts_prefetched)
{
	for (const struct task_key *k = s->task->keys; k; k = k->next) {
		const struct scope_key *own = k->context;

		if (!own->is_declared && own->used_start != s->starts &&
		    (counts_prefetched || !own->is_prefetched))
			return true;
	}
	return false;
}

bool scope_has_stale_key(const struct scope *s)
{
	return has_unused_key(s, false);
}

struct item *scope_item(struct scope *s, struct key key, bool writes)
{
	struct task_key *k = task_find(s->task, key);

	if (!task_has_memory(s->task) || (!k && task_key_count(s->task) == s->keys_max)) {
		s->is_overfull = true;
		s->is_incomplete |=
			!k && has_unused_key(s, true); /* a false guess filled the task */
		return NULL;
	}
	if (!k) {
		k = task_add(s->task, key, (struct task_use) { 0 });
		init_stand_in(s, attach(s, k));
	}
	struct scope_key *own = k->context;

	if (!k->item)
		s->missed = k;
	k->use.writes |= writes;
	s->is_incomplete |= !k->item || (writes && !own->may_write);
	own->used_start = s->starts;
	own->is_prefetched = false;
	if (!own->item) {
		own->item = k->item ? k->item : &own->stand_in;
		own->next = s->used;
		s->used = own;
		item_save(own->item, &own->before_script);
	}
	return own->item;
}

void scope_discard(struct scope *s)
{
	for (struct scope_key *own = s->used; own; own = own->next) {
		item_restore(own->item, &own->before_script);
		item_save(own->item, &own->before_script);
	}
	s->messages.bytes = s->messages_at;
}

size_t scope_publish(struct scope *s, const struct request *publish)
{
	if (s->messages.bytes > REPLY_BYTES_MAX) {
		s->is_overfull = true;
		return 0;
	}
	s->needs_census = true;
	s->is_incomplete |= !s->has_census;
	for (uint32_t i = 0; i < publish->argc; i++)
		buffer_add_field(&s->messages, publish->argv[i]);
	return pubsub_receivers(publish);
}

int64_t scope_time_us(struct scope *s)
{
	s->uses_time = true;
	return s->now_us;
}

void scope_add_work(struct scope *s, size_t ns)
{
	s->work += ns;
}

/* ---- key listings ---- */

static struct scope_listing *listing_of(struct scope *s, uint8_t db, struct text pattern)
{
	struct account *account = s->task->account;
	struct scope_listing *l = s->listings;

	while (l && (l->db != db || !text_equal(buffer_text(&l->pattern), pattern)))
		l = l->next;
	if (l)
		return l;
	l = buffer_alloc(account, sizeof(*l));
	*l = (struct scope_listing) { .next = s->listings, .db = db, .pattern.account = account };
	buffer_add(&l->pattern, pattern);
	s->listings = l;
	return l;
}

static struct scope_listing *first_missing(const struct scope *s)
{
	struct scope_listing *l = s->listings;

	while (l && l->reply.data)
		l = l->next;
	return l;
}

struct request *scope_missing_listing(const struct scope *s, struct connection *c)
{
	const struct scope_listing *l = first_missing(s);

	if (!l)
		return NULL;
	struct text argv[] = { text_of("keys"), buffer_text(&l->pattern) };
	struct request *keys = request_from_argv(c, l->db, argv, ARRAY_LEN(argv));

	keys->user = user_retain(s->user);
	return keys;
}

void scope_add_listing(struct scope *s, struct request *keys)
{
	first_missing(s)->reply = keys->reply.out;
	keys->reply = reply_temporary(&keys->reply);
}

/* Remove one bulk string from a reply that the gateway has encoded. */
static struct text take_bulk(struct text *rest)
{
	struct text head = text_split(rest, '\n');
	int64_t bytes = 0;

	text_integer((struct text) { head.data + 1, head.bytes - 2 }, &bytes);
	struct text bulk = { rest->data, (size_t)bytes };

	*rest = text_from(*rest, bulk.bytes + 2);
	return bulk;
}

static bool is_visible(const struct scope *s, struct text key)
{
	return share_has_key(&s->request->connection->share, key) &&
	       user_may_use(s->user, key, false);
}

bool scope_keys(struct scope *s, uint8_t db, struct text pattern, struct buffer *out)
{
	struct text rest = buffer_text(&listing_of(s, db, pattern)->reply);

	if (rest.bytes == 0) {
		s->is_incomplete = true;
		return false;
	}
	for (text_split(&rest, '\n'); rest.bytes > 0;) {
		struct key key = { take_bulk(&rest), db };
		const struct task_key *k = task_find(s->task, key);
		struct scope_key *own = k && k->item ? k->context : NULL;

		if (own)
			own->is_listed = true;
		if (!own || item_exists(k->item, true))
			buffer_add_field(out, key.text);
		else
			own->used_start = s->starts; /* the next run needs this correction too */
	}
	for (struct task_key *k = s->task->keys; k && k->item; k = k->next) {
		struct scope_key *own = k->context;
		bool is_unlisted_match =
			!own->is_listed && k->key.db == db && text_matches(pattern, k->key.text);

		if (is_unlisted_match && is_visible(s, k->key.text) && item_exists(k->item, true)) {
			own->used_start = s->starts;
			buffer_add_field(out, k->key.text);
		}
		own->is_listed = false;
	}
	return true;
}

/* ---- prefetching ---- */

/* Add the names, given as fields, until the task has `count` keys. */
static void prefetch_names(struct scope *s, struct text names, uint32_t count)
{
	struct key key = s->missed->key;

	while (task_key_count(s->task) < count && buffer_take_field(&names, &key.text)) {
		if (key.text.bytes > LAYOUT_KEY_BYTES_MAX || task_find(s->task, key) ||
		    !user_may_use(s->user, key.text, false))
			continue;
		struct scope_key *own = attach(s, task_add(s->task, key, (struct task_use) { 0 }));

		init_stand_in(s, own);
		own->is_prefetched = true;
		own->used_start = s->starts;
	}
}

/* If the missed key is among the names, add those after it, then the others. Frees the names. */
static void prefetch_around(struct scope *s, struct buffer *names, uint32_t count)
{
	for (struct text rest = buffer_text(names), name; buffer_take_field(&rest, &name);) {
		if (text_equal(name, s->missed->key.text)) {
			prefetch_names(s, rest, count);
			prefetch_names(s, buffer_text(names), count);
			break;
		}
	}
	buffer_free(names);
}

/*
 * A loop that computes with each value fails at its first missing key, and would need one start per
 * key. If that key came from a listing or from ARGV, nearly double the task with its neighbors.
 */
static void prefetch(struct scope *s)
{
	const struct request *r = s->request;
	uint32_t count = min_u32(2 * task_key_count(s->task) - 1, s->keys_max);
	struct buffer names = { 0 };

	for (uint32_t i = command_key_at(r->command, r->key_count); i < r->argc; i++)
		buffer_add_field(&names, r->argv[i]);
	prefetch_around(s, &names, count);
	for (const struct scope_listing *l = s->listings; l; l = l->next) {
		struct text rest = buffer_text(&l->reply);

		for (text_split(&rest, '\n'); rest.bytes > 0 && l->db == s->missed->key.db;)
			buffer_add_field(&names, take_bulk(&rest));
		prefetch_around(s, &names, count);
	}
}
