/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/gauge.h"

#include "mgmt/hosted/host/command_head.h"

#define BATCHES_MAX	64u /* further commands join the newest batch */
#define CHANGES_MAX	16u /* further ones are ignored */
#define HELLO_WORDS_MAX 7u

struct batch {
	uint64_t count, end; /* `end` is the number after its last command */
	uint64_t began_ns;
	uint64_t position; /* after its last reply */
	bool blocks, has_arguments;
	struct gauge_head head; /* of its first command with arguments */
};

struct change {
	uint64_t number;
	bool sets_user, sets_name, sets_db;
	uint8_t db;
	char user[ACTIVITY_NAME_BYTES], name[ACTIVITY_NAME_BYTES];
};

static struct text user_of(const struct gauge *u)
{
	return text_of(u->user[0] ? u->user : "default");
}

static struct activity_user *row_of(struct gauge *u)
{
	if (!u->row)
		u->row = activity_find_user(u->activity, user_of(u).data, user_of(u).bytes);
	return u->row;
}

static struct activity_record describe(const struct gauge *u, struct text head)
{
	struct activity_record r = { .db = u->db };

	activity_set_text(r.user, user_of(u).data, user_of(u).bytes);
	memcpy(r.name, u->name, sizeof(r.name));
	memcpy(r.address, u->address, sizeof(r.address));
	command_head_describe(head, &r);
	return r;
}

static void add_traffic(struct gauge *u, size_t bytes)
{
	u->unsampled_bytes = bytes + (u->watch == u->activity->watch ? u->unsampled_bytes : 0);
	u->watch = u->activity->watch;
}

/* ---- changes of the user, name and database ---- */

static void set_text(char out[ACTIVITY_NAME_BYTES], bool *ret_is_set, struct text t)
{
	memset(out, 0, ACTIVITY_NAME_BYTES);
	activity_set_text(out, t.data, t.bytes);
	*ret_is_set = true;
}

static void read_hello(struct change *c, uint64_t words, struct text head)
{
	for (uint32_t i = 2; i < min_u64(words, HELLO_WORDS_MAX); i += 2) {
		if (text_is(command_head_word(head, i), "auth"))
			set_text(c->user, &c->sets_user, command_head_word(head, ++i));
		else
			set_text(c->name, &c->sets_name, command_head_word(head, i + 1));
	}
}

static bool may_change(struct text name)
{
	if (name.bytes == 4)
		return text_lower(name.data[0]) == 'a' && text_is(name, "auth");
	if (name.bytes == 5)
		return text_is(name, "hello") || text_is(name, "reset");
	return name.bytes == 6 && (text_is(name, "select") || text_is(name, "client"));
}

static void add_change(struct gauge *u, const struct framer *f, struct text head)
{
	struct text name = framer_word(f, 0);
	struct change c = { .number = u->commands };
	int64_t db = 0;

	if (text_is(name, "auth")) {
		set_text(c.user, &c.sets_user,
			 f->count == 3 ? command_head_word(head, 1) : text_of(""));
	} else if (text_is(name, "hello")) {
		read_hello(&c, f->count, head);
	} else if (text_is(name, "reset")) {
		c.sets_user = c.sets_name = c.sets_db = true;
	} else if (text_is(name, "select")) {
		c.sets_db = text_integer(framer_word(f, 1), &db);
		c.db = (uint8_t)min_u64((uint64_t)db, ACTIVITY_NO_DB);
	} else if (text_is(framer_word(f, 1), "setname")) {
		set_text(c.name, &c.sets_name, command_head_word(head, 2));
	}
	bool is_change = c.sets_user || c.sets_name || c.sets_db;

	if (is_change && u->changes.bytes < CHANGES_MAX * sizeof(c))
		buffer_add(&u->changes, (struct text) { (const uint8_t *)&c, sizeof(c) });
}

/* The server has not checked the user of a login that MULTI has queued. */
static void end_change(struct gauge *u, const struct framer *reply)
{
	const struct change *c = (const struct change *)u->changes.data;
	bool is_queued = reply->type == '+' && reply->bytes == strlen("+QUEUED\r\n");
	bool is_accepted = !framer_is_error(reply) && !is_queued;

	if (c->number != u->replies)
		return;
	if (is_accepted && c->sets_user) {
		memcpy(u->user, c->user, sizeof(u->user));
		u->row = NULL;
	}
	if (is_accepted && c->sets_name)
		memcpy(u->name, c->name, sizeof(u->name));
	if (is_accepted && c->sets_db)
		u->db = c->db;
	u->changes.bytes -= sizeof(*c);
	memmove(u->changes.data, c + 1, u->changes.bytes);
	if (u->changes.bytes == 0)
		buffer_free(&u->changes);
}

/* ---- commands ---- */

static struct batch *batch_at(const struct gauge *u, size_t offset)
{
	return offset < u->batches.bytes ? (struct batch *)(u->batches.data + offset) : NULL;
}

static void keep_head(struct gauge_head *to, struct text head)
{
	to->bytes = (uint32_t)min_u64(head.bytes, sizeof(to->data));
	memcpy(to->data, head.data, to->bytes);
}

/* These are BLPOP, BRPOP, BZPOPMIN and their relatives, XREAD and XREADGROUP. */
static bool may_block(struct text name)
{
	if (name.bytes < strlen("blpop"))
		return false;
	uint8_t first = text_lower(name.data[0]), second = text_lower(name.data[1]);

	if (first == 'b')
		return second == 'l' || second == 'r' || second == 'z';
	return first == 'x' && (text_is(name, "xread") || text_is(name, "xreadgroup"));
}

static void add_to_batch(struct gauge *u, const struct framer *f, struct text head)
{
	bool blocks = may_block(framer_word(f, 0));
	struct batch *b =
		u->answered < u->batches.bytes ? batch_at(u, u->batches.bytes - sizeof(*b)) : NULL;
	bool is_full = u->batches.bytes - u->released >= BATCHES_MAX * sizeof(*b);
	bool fits_last = b && b->began_ns == u->arrived_ns && b->blocks == blocks;

	if (!b || (!fits_last && !is_full)) {
		b = (struct batch *)buffer_reserve(&u->batches, sizeof(*b));
		u->batches.bytes += sizeof(*b);
		memset(b, 0, offsetof(struct batch, head));
		b->began_ns = u->arrived_ns;
	}
	if (!b->has_arguments)
		keep_head(&b->head, head);
	b->has_arguments |= f->count > 1;
	b->blocks |= blocks;
	b->count++;
	b->end = ++u->commands;
}

void gauge_take_input(struct gauge *u, size_t bytes, uint64_t arrived_ns)
{
	if (!u->activity)
		return;
	u->arrived_ns = arrived_ns;
	u->uncounted_in += bytes;
	add_traffic(u, bytes);
}

void gauge_take_partial(struct gauge *u, const struct framer *f, struct text input)
{
	if (f->bytes <= input.bytes)
		keep_head(&u->partial, text_from(input, input.bytes - f->bytes));
}

void gauge_take_command(struct gauge *u, const struct framer *f, struct text input)
{
	if (!u->activity)
		return;
	struct text head = f->bytes <= input.bytes
				   ? text_from(input, input.bytes - f->bytes)
				   : (struct text) { u->partial.data, u->partial.bytes };

	if (may_change(framer_word(f, 0)))
		add_change(u, f, head);
	add_to_batch(u, f, head);
	if (!activity_wants_sample(u->activity))
		return;
	struct activity_record r = describe(u, head);

	r.bytes = u->unsampled_bytes;
	u->unsampled_bytes = 0;
	activity_add_sample(u->activity, &r);
}

/* ---- replies ---- */

void gauge_take_reply(struct gauge *u, const struct framer *f)
{
	if (u->replies == u->commands) /* such as the reply to a protocol error */
		return;
	if (u->changes.bytes > 0)
		end_change(u, f);
	u->replies++;
	row_of(u)->count.commands++;
	u->row->count.errors += framer_is_error(f);
}

void gauge_skip_replies(struct gauge *u)
{
	if (u->activity)
		row_of(u)->count.commands += u->commands - u->replies;
	u->replies = u->commands;
}

void gauge_take_output(struct gauge *u, size_t bytes, uint64_t end, uint64_t now_ns)
{
	if (!u->activity)
		return;
	row_of(u)->count.bytes_out += bytes;
	u->row->count.bytes_in += u->uncounted_in;
	u->uncounted_in = 0;
	add_traffic(u, bytes);
	for (struct batch *b; (b = batch_at(u, u->answered)) && b->end <= u->replies;
	     u->answered += sizeof(*b)) {
		u->unblocked_ns = b->blocks ? now_ns : u->unblocked_ns;
		b->began_ns = max_u64(b->began_ns, u->unblocked_ns);
		b->position = end;
	}
}

static void count_time(struct gauge *u, const struct batch *b, uint64_t now_ns)
{
	uint64_t lasted_ns = saturating_sub(now_ns, b->began_ns);
	struct activity_user *row = row_of(u);

	latency_add(&row->count.latency, lasted_ns / NSEC_PER_USEC, b->count);
	for (uint64_t i = 0; lasted_ns >= ACTIVITY_SLOW_NS && i < b->count; i++) {
		if (!activity_count_slow(row, lasted_ns))
			continue;
		struct activity_record r =
			describe(u, (struct text) { b->head.data, b->head.bytes });

		r.ended_ns = now_ns;
		r.lasted_ns = lasted_ns;
		activity_set_slowest(row, &r);
	}
}

void gauge_release(struct gauge *u, uint64_t ready, uint64_t now_ns)
{
	for (; u->released < u->answered; u->released += sizeof(struct batch)) {
		const struct batch *b = batch_at(u, u->released);

		if (b->position > ready)
			break;
		if (!b->blocks)
			count_time(u, b, now_ns);
	}
	if (u->released == 0 || u->released < u->batches.bytes / 2)
		return;
	u->batches.bytes -= u->released;
	memmove(u->batches.data, u->batches.data + u->released, u->batches.bytes);
	u->answered -= u->released;
	u->released = 0;
}

void gauge_free(struct gauge *u)
{
	buffer_free(&u->batches);
	buffer_free(&u->changes);
	*u = (struct gauge) { 0 };
}
