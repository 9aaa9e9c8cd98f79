/* SPDX-License-Identifier: Apache-2.0 */
/*
 * changes.h: cuts the server's replication stream into log records. A record never ends inside a
 * command or a transaction, because a successor could neither finish nor undo it. Offsets in the
 * stream equal positions in the log.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_CHANGES_H
#define CAIRN_MGMT_HOSTED_HOST_CHANGES_H

#include "mgmt/hosted/host/framer.h"
#include "mgmt/redis/resp/buffer.h"

/* A record ends at the first boundary after this size, which bounds a follower's buffers. */
#define CHANGES_RECORD_BYTES (256u << 10)

#define CHANGES_FLUSHALL 1u
#define CHANGES_FLUSHDB	 2u

enum changes_gate {
	CHANGES_OPEN,
	CHANGES_POPS,	    /* an early pop is unanswered */
	CHANGES_POPS_ENDED, /* none is, but the server may have died instead of replying */
	CHANGES_PROBING,    /* a barrier has been sent since */
};

/* taken <= admitted <= complete <= received */
struct changes {
	uint64_t taken;	     /* the end of the last record */
	uint64_t admitted;   /* the last boundary that may be appended */
	uint64_t at_barrier; /* `complete` when the latest barrier was sent */
	uint64_t complete;   /* the last boundary */
	uint64_t received;
	struct buffer data; /* ends at `received` */
	size_t data_at;	    /* the index of `taken` */
	struct buffer cuts; /* a u64 per boundary at which a record must end */
	size_t cuts_at;
	uint64_t last_cut;
	/* A command that starts with `marker` gets this other start, which has the same length. */
	struct buffer marker, replacement;
	struct framer framer;
	enum changes_gate gate;
	bool in_transaction;
	uint8_t flushes; /* CHANGES_FLUSH* bits of received commands; the caller clears them */
	int64_t database, flushed_database; /* selected now, and at the last FLUSHDB */
	int64_t database_max;		    /* the highest number that a SELECT has named */
};

void changes_init(struct changes *c, uint64_t position);
void changes_free(struct changes *c);

/* Add the next bytes of the stream. Returns false if they are not commands. */
bool changes_add(struct changes *c, struct text bytes);

/*
 * The reply to an early pop (dialog.h) must leave before its change is appended. While such a pop
 * is unanswered, and until the server has answered a barrier sent after that, each change waits for
 * the answer to a later barrier. Otherwise changes_gate() admits all complete changes. It returns
 * true if another barrier is needed.
 */
bool changes_gate(struct changes *c, bool has_pops);
void changes_barrier_sent(struct changes *c);
void changes_barrier_answered(struct changes *c);

/* Return the next record, which is empty if there is none. changes_take() removes it. */
struct text changes_peek(const struct changes *c);
void changes_take(struct changes *c, size_t bytes);

#endif
