/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/dialog.h"

/* '#' is a digit. A WAIT for ten or more replicas is left to time out. */
#define WAIT_START    "*3\r\n$4\r\nwait\r\n$1\r\n#\r\n$"
#define WAIT_DIGIT_AT (sizeof(WAIT_START) - sizeof("#\r\n$"))

enum special { SPECIAL_WAIT, SPECIAL_POP, SPECIAL_NONE };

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
static bool may_be_wait(const struct framer *f, const struct buffer *input, size_t end)
{
	const size_t start_bytes = strlen(WAIT_START);

	if (f->bytes > end || f->bytes + f->bulk_left > DIALOG_SHORT_BYTES)
		return false;
	for (size_t i = 0; i < min_u64(f->bytes, start_bytes); i++) {
		uint8_t c = text_lower(input->data[end - f->bytes + i]);

		if (WAIT_START[i] == '#' ? c < '0' || c > '9' : c != (uint8_t)WAIT_START[i])
			return false;
	}
	return true;
}

static bool add_special(struct dialog *d, enum special kind)
{
	if (d->special.bytes - d->special_at >= 8 * DIALOG_SPECIAL_MAX)
		return false;
	store_u64(buffer_reserve(&d->special, 8), d->commands << 1 | kind);
	d->special.bytes += 8;
	d->shared->pops += kind == SPECIAL_POP;
	return true;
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
	else if (initial == 'w' && may_be_wait(f, input, end) && add_special(d, SPECIAL_WAIT))
		input->data[end - f->bytes + WAIT_DIGIT_AT] = '0';
	d->commands++;
}

size_t dialog_input(struct dialog *d, struct buffer *input, size_t from)
{
	struct text rest = text_from(buffer_text(input), from);

	while (rest.bytes > 0 && !d->is_opaque) {
		enum framer_verdict verdict = framer_scan(&d->command, &rest);

		if (verdict == FRAMER_BAD || d->command.type != '*')
			d->is_opaque = true;
		else if (verdict == FRAMER_COMPLETE)
			take_command(d, input, input->bytes - rest.bytes);
	}
	if (d->is_opaque || framer_is_between(&d->command) ||
	    !may_be_wait(&d->command, input, input->bytes))
		return 0;
	return d->command.bytes;
}

static enum special next_special(const struct dialog *d)
{
	if (d->special_at == d->special.bytes)
		return SPECIAL_NONE;
	uint64_t entry = load_u64(d->special.data + d->special_at);

	return entry >> 1 == d->replies ? entry & 1 : SPECIAL_NONE;
}

static void drop_special(struct dialog *d)
{
	d->shared->pops -= load_u64(d->special.data + d->special_at) & 1;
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
		if (kind == SPECIAL_POP && early == start)
			early = end;
		if (kind == SPECIAL_WAIT && d->reply.type == ':' && before <= 1 &&
		    d->reply.bytes > 1)
			data[start + 1 - before] = '0' + d->shared->replicas;
		if (verdict == FRAMER_COMPLETE && kind != SPECIAL_NONE)
			drop_special(d);
		d->replies += verdict == FRAMER_COMPLETE;
	}
	return early;
}

void dialog_free(struct dialog *d)
{
	stop_matching(d);
	buffer_free(&d->special);
}
