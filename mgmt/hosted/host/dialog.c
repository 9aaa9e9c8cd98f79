/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/dialog.h"

#include "mgmt/hosted/host/login.h"

enum special { SPECIAL_WAIT, SPECIAL_WAITAOF, SPECIAL_POP, SPECIAL_INFO, SPECIAL_NONE };

/*
 * In a command, '#' is a digit that becomes 0, so a wait for ten or more replicas is not changed.
 * In a reply, the digit '#' becomes the number of replicas, and '!' becomes 1.
 */
static const struct {
	const char *start, *reply;
} waits[] = {
	[SPECIAL_WAIT] = { "*3\r\n$4\r\nwait\r\n$1\r\n#\r\n$", ":#" },
	[SPECIAL_WAITAOF] = { "*4\r\n$7\r\nwaitaof\r\n$1\r\n#\r\n$1\r\n#\r\n$", "*2\r\n:!\r\n:#" },
};

/* BLMOVE is missing on purpose: it leaves the element in another list, so nothing can be lost. */
static bool is_pop(struct text name)
{
	return text_is(name, "brpop") || text_is(name, "blpop") || text_is(name, "blmpop") ||
	       text_is(name, "bzpopmin") || text_is(name, "bzpopmax") || text_is(name, "bzmpop");
}

static bool breaks_matching(const struct framer *f)
{
	struct text name = framer_word(f, 0);

	if (name.bytes >= strlen("subscribe"))
		return text_is(text_from(name, name.bytes - strlen("subscribe")), "subscribe");
	return name.bytes == strlen("client") && text_is(name, "client") &&
	       text_is(framer_word(f, 1), "reply");
}

/*
 * Check whether the command so far, which ends at `end` in `input`, is or can become a short WAIT.
 * Any other incomplete command must be forwarded, because the server may reject it at once.
 */
static bool may_be(enum special wait, const struct framer *f, const struct buffer *input,
		   size_t end)
{
	const char *start = waits[wait].start;

	if (f->bytes > end || f->bytes + f->bulk_left > DIALOG_SHORT_BYTES)
		return false;
	for (size_t i = 0; i < f->bytes && start[i]; i++) {
		uint8_t c = text_lower(input->data[end - f->bytes + i]);

		if (start[i] == '#' ? c < '0' || c > '9' : c != (uint8_t)start[i])
			return false;
	}
	return true;
}

static enum special find_wait(const struct framer *f, const struct buffer *input, size_t end)
{
	return may_be(SPECIAL_WAIT, f, input, end)	? SPECIAL_WAIT
	       : may_be(SPECIAL_WAITAOF, f, input, end) ? SPECIAL_WAITAOF
							: SPECIAL_NONE;
}

static bool add_special(struct dialog *d, enum special kind)
{
	if (d->special.bytes - d->special_at >= 8 * DIALOG_SPECIAL_MAX)
		return false;
	store_u64(buffer_reserve(&d->special, 8), d->commands << 2 | kind);
	d->special.bytes += 8;
	d->shared->pops += kind == SPECIAL_POP;
	return true;
}

static void change_wait(struct dialog *d, struct buffer *input, size_t end)
{
	enum special wait = find_wait(&d->command, input, end);

	if (wait == SPECIAL_NONE || !add_special(d, wait))
		return;
	for (size_t i = 0; waits[wait].start[i]; i++)
		if (waits[wait].start[i] == '#')
			input->data[end - d->command.bytes + i] = '0';
}

/* Like may_be(), but for a login. */
static bool may_log_in(const struct framer *f, const struct buffer *input, size_t end)
{
	return f->bytes <= end && f->bytes + f->bulk_left <= LOGIN_BYTES_MAX &&
	       login_may_be((struct text) { input->data + end - f->bytes, f->bytes });
}

/* Rewrite the complete command that ends at `end`, if necessary. Returns its new end. */
static size_t change_login(struct dialog *d, struct buffer *input, size_t end)
{
	struct framer *f = &d->command;
	struct buffer changed = { 0 };

	if (!d->shared->users || !may_log_in(f, input, end))
		return end;
	size_t start = end - f->bytes;

	if (!login_rewrite((struct text) { input->data + start, f->bytes },
			   buffer_text(d->shared->users), &changed))
		return end;
	f->bytes = changed.bytes;
	buffer_add(&changed, text_from(buffer_text(input), end));
	input->bytes = start;
	buffer_add(input, buffer_text(&changed));
	buffer_free(&changed);
	return start + f->bytes;
}

/* The command ends at `end`. It is in `input` entirely if it is a short WAIT. */
static void take_command(struct dialog *d, struct buffer *input, size_t end)
{
	const struct framer *f = &d->command;
	struct text name = framer_word(f, 0);
	uint8_t initial = name.bytes > 0 ? text_lower(name.data[0]) : 0;

	if (f->count == 0) /* the server ignores it */
		return;
	d->shared->commands++;
	d->is_opaque = breaks_matching(f);
	if (d->is_opaque)
		return;
	if (initial == 'b' && d->shared->early_pops && is_pop(name))
		add_special(d, SPECIAL_POP);
	else if (initial == 'w')
		change_wait(d, input, end);
	else if (initial == 'i' && text_is(name, "info"))
		add_special(d, SPECIAL_INFO);
	else if (initial == 'f' && (text_is(name, "flushall") || text_is(name, "flushdb")))
		d->may_flush = true;
	gauge_take_command(&d->gauge, f, (struct text) { input->data, end });
	session_take_command(&d->session, d->commands++, f, (struct text) { input->data, end });
}

size_t dialog_input(struct dialog *d, struct buffer *input, size_t from)
{
	while (from < input->bytes && !d->is_opaque) {
		struct text rest = text_from(buffer_text(input), from);
		enum framer_verdict verdict = framer_scan(&d->command, &rest);

		from = input->bytes - rest.bytes;
		if (verdict == FRAMER_BAD || d->command.type != '*') {
			d->is_opaque = true;
		} else if (verdict == FRAMER_COMPLETE) {
			from = change_login(d, input, from);
			take_command(d, input, from);
		}
	}
	if (d->is_opaque || framer_is_between(&d->command))
		return 0;
	gauge_take_partial(&d->gauge, &d->command, buffer_text(input));
	bool may_change = find_wait(&d->command, input, input->bytes) != SPECIAL_NONE ||
			  may_log_in(&d->command, input, input->bytes);

	return may_change ? d->command.bytes : 0;
}

static enum special next_special(const struct dialog *d)
{
	if (d->special_at == d->special.bytes)
		return SPECIAL_NONE;
	uint64_t entry = load_u64(d->special.data + d->special_at);

	return entry >> 2 == d->replies ? entry & 3 : SPECIAL_NONE;
}

static void drop_special(struct dialog *d)
{
	bool was_pop = (load_u64(d->special.data + d->special_at) & 3) == SPECIAL_POP;

	d->shared->pops -= was_pop;
	d->shared->answered_pops += was_pop;
	d->special_at += 8;
	buffer_compact(&d->special, &d->special_at);
}

static void stop_matching(struct dialog *d)
{
	while (d->special_at < d->special.bytes)
		drop_special(d);
	d->is_opaque = true;
	d->replies = d->commands;
	d->reply = (struct framer) { 0 };
}

/* `part` is the reply from byte `from` to the framer's position. */
static void change_reply(const struct dialog *d, const char *form, uint8_t *part, uint64_t from)
{
	uint64_t end = min_u64(d->reply.bytes, strlen(form));

	for (uint64_t i = from; i < end && d->reply.type == (uint8_t)form[0]; i++)
		if (form[i] == '#' || form[i] == '!')
			part[i - from] = '0' + (form[i] == '#' ? d->shared->replicas : 1);
}

static void change_info(const struct dialog *d, uint8_t *part, size_t bytes)
{
	static const char maximum[] = ",offset=9223372036854775807";
	uint8_t *field = memmem(part, bytes, maximum, strlen(maximum));
	uint64_t offset = d->shared->offset;

	for (size_t i = strlen(maximum) - 1; field && maximum[i] != '='; i--, offset /= 10)
		field[i] = (uint8_t)('0' + offset % 10);
}

static void change_error(uint8_t *part, size_t bytes)
{
	static const char theirs[] = "has no permissions to run the 'config|set' command";
	static const char ours[] = "cannot run 'config|set'; use 'cairnctl hosted set'";
	uint8_t *found = memmem(part, bytes, theirs, strlen(theirs));

	_Static_assert(sizeof(theirs) == sizeof(ours), "a reply keeps its length");
	if (found)
		memcpy(found, ours, sizeof(ours) - 1);
}

size_t dialog_output(struct dialog *d, uint8_t *data, size_t bytes)
{
	struct text rest = { data, bytes };
	size_t early = 0;

	while (rest.bytes > 0 && !(d->is_opaque && d->replies >= d->commands)) {
		size_t start = bytes - rest.bytes;
		uint64_t before = framer_is_between(&d->reply) ? 0 : d->reply.bytes;
		bool is_oom = before == 0 && text_begins(rest, text_of("-OOM"));
		enum framer_verdict verdict = framer_scan(&d->reply, &rest);
		size_t end = bytes - rest.bytes;

		if (verdict == FRAMER_BAD) {
			stop_matching(d);
			break;
		}
		if (d->reply.type == '>') /* a push, such as an invalidation, answers no command */
			continue;
		enum special kind = next_special(d);

		d->shared->refused_writes += is_oom;
		if (framer_is_error(&d->reply))
			session_take_error(&d->session, d->replies);
		if (d->reply.type == '-')
			change_error(data + start, end - start);
		if (kind == SPECIAL_POP && early == start)
			early = end;
		if (kind == SPECIAL_INFO)
			change_info(d, data + start, end - start);
		if (kind < SPECIAL_POP)
			change_reply(d, waits[kind].reply, data + start, before);
		if (verdict == FRAMER_COMPLETE && kind != SPECIAL_NONE)
			drop_special(d);
		if (verdict == FRAMER_COMPLETE)
			gauge_take_reply(&d->gauge, &d->reply);
		d->replies += verdict == FRAMER_COMPLETE;
	}
	return early;
}

uint64_t dialog_shareable(const struct dialog *d)
{
	if (d->is_opaque || !framer_is_between(&d->command) || d->replies >= d->commands ||
	    !session_can_share(&d->session, d->replies))
		return 0;
	return d->commands - d->replies;
}

void dialog_free(struct dialog *d)
{
	stop_matching(d);
	buffer_free(&d->special);
	buffer_free(&d->session.setup);
	gauge_free(&d->gauge);
}
