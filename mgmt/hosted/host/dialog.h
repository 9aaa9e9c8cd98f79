/* SPDX-License-Identifier: Apache-2.0 */
/*
 * dialog.h: matches one connection's replies to its commands, for the commands that
 * the host does not relay blindly:
 *
 * - The reply to a blocking pop may leave before the pop is durable, so that a failover delivers
 *   the element twice instead of losing it.
 * - WAIT is changed to wait for no replica, and its reply to count the cluster's replicas. Like any
 *   other reply, it leaves only when the earlier writes are durable. WAITAOF is treated alike.
 * - INFO would show the maximum offset, which the host acknowledges so that no WAIT blocks. The
 *   true offset replaces it, padded with zeros.
 * - AUTH and HELLO get the name of the confined user whose password they contain (login.h).
 * - The refusal of CONFIG SET names the command that changes a hosted database's settings.
 *
 * Matching needs one reply per command. After a subscription, CLIENT REPLY, an inline command or a
 * protocol error, the dialog is opaque, and later commands get no special treatment.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_DIALOG_H
#define CAIRN_MGMT_HOSTED_HOST_DIALOG_H

#include "mgmt/hosted/host/gauge.h"
#include "mgmt/hosted/host/session.h"

#define DIALOG_SHORT_BYTES 64u	  /* an incomplete WAIT up to this size is not forwarded yet */
#define DIALOG_SPECIAL_MAX 65536u /* unanswered pops and WAITs that get special treatment */

/* Shared by all connections. */
struct dialog_shared {
	bool early_pops;
	const struct buffer *users; /* the stored value that the server has, or NULL */
	uint8_t replicas;	    /* the reply to WAIT, at most 9 */
	uint64_t offset;	/* of the replication stream, as far as the host has received it */
	uint64_t pops;		/* early pops whose reply is incomplete */
	uint64_t answered_pops; /* the total of those whose reply is complete */
	uint64_t commands, refused_writes;
};

/* Set `shared`, and zero the rest. */
struct dialog {
	struct dialog_shared *shared;
	struct framer command, reply;
	uint64_t commands, replies; /* complete ones, while the dialog was not opaque */
	bool is_opaque;
	bool may_flush; /* has sent FLUSHALL or FLUSHDB; the relay clears this after the reply */
	struct buffer special; /* a u64 per command: its number, shifted left by 2, and its kind */
	size_t special_at;
	struct session session;
	struct gauge gauge;
};

/*
 * Scan and possibly modify the client's bytes from `from` to the end of `input`. Returns the number
 * of bytes at the end that must not be forwarded yet, and must precede `from` in the next call.
 */
size_t dialog_input(struct dialog *d, struct buffer *input, size_t from);

/*
 * Scan and possibly modify the server's next bytes. Returns the number of bytes at their start that
 * need not be held, provided that no earlier output is still held.
 */
size_t dialog_output(struct dialog *d, uint8_t *data, size_t bytes);

/* Return true if every command has been answered, and no other output is expected. */
static inline bool dialog_is_complete(const struct dialog *d)
{
	return !d->is_opaque && d->replies >= d->commands && framer_is_between(&d->reply);
}

/* Return true if that many bytes of further input cannot complete a command. */
static inline bool dialog_is_within_argument(const struct dialog *d, size_t bytes)
{
	return !d->is_opaque && d->command.bulk_left > bytes;
}

/* Return the number of unanswered commands if another connection can execute them all, or 0. */
uint64_t dialog_shareable(const struct dialog *d);

/* Record that another connection has answered them. */
static inline void dialog_skip_replies(struct dialog *d)
{
	d->replies = d->commands;
	gauge_skip_replies(&d->gauge);
}

void dialog_free(struct dialog *d);

#endif
