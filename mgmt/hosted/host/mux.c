/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/mux.h"

#include "replication/core/time_units.h"

#define CROWD	      4u   /* offers in one round, from which multiplexing is worthwhile */
#define READS_MAX     256u /* in flight per connection */
#define COMMAND_BYTES 4096u
#define REPLY_BYTES   32768u /* per read; for a larger one, system calls matter little */
#define KEEP_NS	      NSEC_PER_SEC

void mux_init(struct mux *m, const struct child *child,
	      void (*done)(struct mux_read *read, struct text replies))
{
	*m = (struct mux) { .child = child, .done = done };
	for (struct mux_link *l = m->link; l < m->link + MUX_LINKS_MAX; l++) {
		l->link.socket.fd = -1;
		list_init(&l->queue);
	}
}

static void enqueue(struct mux_link *l, struct mux_read *read, struct text commands, uint64_t count)
{
	*read = (struct mux_read) { .link = l, .missing = count };
	list_init(&read->queue);
	list_add(&l->queue, &read->queue);
	l->count++;
	buffer_add(&l->link.out, commands);
}

static void finish_oldest(struct mux *m, struct mux_link *l, struct text replies)
{
	struct mux_read *read = CONTAINER(list_take(&l->queue), struct mux_read, queue);

	read->link = NULL;
	l->count--;
	l->scanned = 0;
	if (read != &l->greeting)
		m->done(read, replies);
}

static void close_link(struct mux *m, struct mux_link *l)
{
	link_close(&l->link);
	l->framer = (struct framer) { 0 };
	while (l->count > 0)
		finish_oldest(m, l, text_of(""));
}

void mux_abandon(struct mux *m, struct mux_read *read)
{
	if (read->link)
		close_link(m, read->link);
}

/* ---- sending ---- */

static void open_link(struct mux *m, struct mux_link *l, const struct session *session)
{
	int fd = child_connect(m->child);

	l->end_ns = m->now_ns + KEEP_NS;
	buffer_free(&l->setup);
	if (session->setup_count > 0)
		buffer_add(&l->setup, buffer_text(&session->setup));
	if (fd < 0)
		return;
	link_open(&l->link, m->child->poll, fd);
	if (session->setup_count > 0)
		enqueue(l, &l->greeting, buffer_text(&l->setup), session->setup_count);
}

static struct mux_link *find_link(struct mux *m, const struct session *session)
{
	struct mux_link *unused = NULL;

	for (struct mux_link *l = m->link; l < m->link + MUX_LINKS_MAX; l++) {
		if (!link_is_open(&l->link) && m->now_ns >= l->end_ns)
			unused = unused ? unused : l;
		else if (text_equal(buffer_text(&l->setup), buffer_text(&session->setup)))
			return l;
	}
	if (unused)
		open_link(m, unused, session);
	return unused;
}

void mux_offer(struct mux *m, struct mux_read *read, const struct session *session,
	       struct text commands, uint64_t count)
{
	if (++m->offers == CROWD)
		m->crowd_end_ns = m->now_ns + KEEP_NS;
	if (m->now_ns >= m->crowd_end_ns || commands.bytes > COMMAND_BYTES)
		return;
	struct mux_link *l = find_link(m, session);

	if (!l || !link_is_open(&l->link) || l->count == READS_MAX)
		return;
	l->end_ns = m->now_ns + KEEP_NS;
	enqueue(l, read, commands, count);
}

void mux_flush(struct mux *m)
{
	for (struct mux_link *l = m->link; l < m->link + MUX_LINKS_MAX; l++)
		link_flush(&l->link);
}

/* ---- receiving ---- */

/* Returns false unless the input consists of small replies to the reads, without any error. */
static bool take_replies(struct mux *m, struct mux_link *l)
{
	struct text input = link_input(&l->link), rest = text_from(input, l->scanned);

	while (rest.bytes > 0) {
		enum framer_verdict verdict = framer_scan(&l->framer, &rest);

		l->scanned = input.bytes - rest.bytes;
		if (l->count == 0 || verdict == FRAMER_BAD || l->scanned >= REPLY_BYTES ||
		    framer_is_error(&l->framer) || l->framer.type == '>')
			return false;
		if (verdict == FRAMER_MORE ||
		    --CONTAINER(l->queue.next, struct mux_read, queue)->missing > 0)
			continue;
		link_skip(&l->link, l->scanned);
		finish_oldest(m, l, (struct text) { input.data, l->scanned });
		input = rest;
	}
	return true;
}

void mux_receive(struct mux *m, uint64_t now_ns)
{
	m->now_ns = now_ns;
	m->offers = 0;
	for (struct mux_link *l = m->link; l < m->link + MUX_LINKS_MAX; l++) {
		while (l->link.socket.readable && !l->link.is_broken) {
			link_receive(&l->link, REPLY_BYTES);
			l->link.is_broken |= !take_replies(m, l);
		}
		if (l->link.is_broken ||
		    (link_is_open(&l->link) && l->count == 0 && now_ns >= l->end_ns))
			close_link(m, l);
	}
}
