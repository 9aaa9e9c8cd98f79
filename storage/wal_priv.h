/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wal_priv.h: what wal.c (append, group commit), wal_segment.c (the ring), wal_read.c (the device,
 * read in a window), wal_recover.c (scan and classify) and wal_scrub.c (reading in the background)
 * share.
 *
 * Batch sequences, seen from the writer:  durable <= submitted < open
 *   (.., durable]           on disk
 *   (durable, submitted]    being written, at most batches_in_flight_max
 *   (submitted, open)       closed: full, their place on the device is fixed, not yet written
 *   open                    records are appended to this one
 * Buffers are a ring of batches_in_flight_max + 1, so open - durable <= batches_in_flight_max + 1.
 */
#ifndef CAIRN_STORAGE_WAL_PRIV_H
#define CAIRN_STORAGE_WAL_PRIV_H

#include "storage/pace.h"
#include "storage/wal.h"

#define WAL_READ_STEP  (128u << 10)		   /* others' writes wait behind no longer read */
#define WAL_READ_BYTES (3 * BLOCKDEV_TRANSFER_MAX) /* a batch, read-ahead, and room to move it */

enum wal_mode {
	WAL_RECOVERING, /* only wal_recover_next may be called */
	WAL_WRITABLE,
	WAL_CLOSED, /* an old format: it has been read, and stays as it is */
};

struct wal_batch {
	uint8_t *data;
	uint64_t offset;      /* on the device, once closed */
	uint64_t last_record; /* record sequence of its last record, or of the one before it */
	uint32_t used;	      /* head and records */
	uint32_t write_bytes; /* used, padded to blocks, once closed */
	uint32_t record_count;
	uint32_t again_count; /* of them, those that the log had already */
	uint32_t body_crc;    /* of the records, not inverted yet */
	bool first;	      /* of its segment: it is written when all before it is durable */
	uint64_t written_ns;  /* when its write was started */
	bool done;	      /* its write has completed, perhaps ahead of an earlier one */
};

/* A window of the device in memory: [base, base + have), growing by one read ahead, up to end. */
struct wal_reader {
	uint8_t *data;
	uint64_t base;
	uint64_t end;
	uint32_t have;
	uint32_t pending_bytes; /* of the read in flight, 0: none */
	uint64_t singly;	/* below it a read failed: one block at a time there */
};

/* An accepted batch, as it must still be read. */
struct wal_place {
	uint64_t offset;
	uint32_t bytes;
	uint32_t crc; /* of the head */
};

/* The ring of segments: which one lies where. */
struct wal_ring {
	uint32_t count;		       /* of places; 0: the log is of SUPERBLOCK_FORMAT_GROW */
	uint32_t first;		       /* segment numbers: the oldest one needed */
	uint32_t last;		       /* the newest one; 0: none yet */
	uint32_t place;		       /* of that one; recovery: of the one that is read */
	uint32_t next_place;	       /* where the next one will lie */
	uint32_t number[SEGMENTS_MAX]; /* by place: of the segment there; below first: it is free */
	uint64_t record[SEGMENTS_MAX]; /* by place: sequence of its first record; 0: recovered */
	uint64_t began;		       /* the newest one's first batch; 0: recovered */
};

/* How far wal_scrub is: at a batch of a segment. */
struct wal_scrub {
	uint64_t due_ns;  /* of the next read; 0: none yet */
	uint64_t next;	  /* where it begins */
	uint32_t reading; /* bytes of the one under way; 0: none */
	uint32_t segment; /* 0: a round begins */
	uint32_t place;	  /* of that one */
	uint32_t damaged; /* the newest segment that must be given up; 0: none */
	bool newest;	  /* of the newest segment only the first head is looked at */
	bool starts;	  /* the segment's first batch is still to come, or at hand */
	bool chained;	  /* the batch before is known: */
	uint32_t chain_crc;
	uint64_t seq;
	uint64_t ended; /* where the segment before this one did */

	struct batch_head head; /* at hand: */
	uint64_t offset;
	uint32_t left;	    /* bytes of it still to come; 0: none is at hand */
	uint32_t body_left; /* of its body */
	uint32_t body_crc;  /* of what came */
};

struct wal_recovery {
	struct wal_reader reader;
	bool begun;
	uint32_t segment; /* that is read; 0: none yet */
	uint32_t first;	  /* the oldest live segment when that one was written */
	uint64_t proof;	  /* the first batches of segments say that all up to this was durable */
	struct wal_place last[WAL_DEPTH_MAX]; /* by sequence */
	uint64_t proven;     /* every batch up to it was durable, says the last head */
	const uint8_t *body; /* the accepted batch, records still to hand out */
	uint64_t batch_offset;
	uint64_t torn_bytes;
	uint64_t doubt; /* wal_recovered_doubt */
	uint32_t body_bytes;
	uint32_t body_offset;
	uint32_t ahead_offset; /* wal_recover_ahead */
	uint32_t records_left;
	uint32_t incarnation; /* of the last accepted batch */
};

struct wal {
	struct wal_front front;
	struct blockdev *dev;
	struct wal_config config;
	struct superblock sb; /* as last written, or being written */
	struct wal_ring ring;
	uint64_t marking_ns; /* when the write of the superblock began */
	bool marking;	  /* the superblock is being written */
	bool renew;	  /* it is to be written as it is in sb */
	bool renew_twice; /* both copies of the superblock must be written */
	bool clearing;	  /* sb.forgot is false, but not yet on the disk */
	bool announcing;  /* it must name features first: until then no batch is written */
	uint32_t wrote;	  /* as wal_last_incarnation */
	uint32_t writer;  /* incarnation that its batches are of */
	enum wal_mode mode;
	int failed;
	uint32_t chain_crc; /* of the last batch head sent (or recovered) */
	bool seals_paused;
	bool tail_sealed;   /* nothing durable lacks a later head that says so */
	uint64_t durable_batch;
	uint64_t submitted;
	uint64_t open;
	uint64_t offset_next;	  /* where the open batch will go; recovery: where it reads */
	uint64_t offset_end;	  /* of the segment */
	struct wal_batch *batch;  /* the open one */
	uint64_t durable_seq;	  /* of records */
	uint64_t latency_ns;	  /* of durable writes: mean of the last ones */
	uint64_t latency_at_ns;	  /* when it last changed */
	uint64_t done_written_ns; /* since wal_submit last looked, a write of then became durable */
	uint32_t done_records;	  /* new ones in that write */
	uint64_t active_ns;	  /* the last time the log was seen busy */
	struct pace pace;
	uint64_t interval_end_ns; /* config.interval_ns after the start of the last write, or 0 */
	uint64_t hold_ns;	  /* see wal_hold */
	struct wal_counters counters;
	struct wal_batch batches[WAL_DEPTH_MAX + 1];
	struct wal_recovery recovery;
	struct wal_scrub scrub;
};

_Static_assert(offsetof(struct wal, front) == 0, "wal_seq_next finds it there");

static inline struct wal_batch *wal_priv_batch(struct wal *w, uint64_t seq)
{
	return &w->batches[seq % (w->config.batches_in_flight_max + 1)];
}

/* wal_priv_span: bytes of a batch on the device. */
static inline uint64_t wal_priv_span(const struct batch_head *head)
{
	return round_up(BATCH_HEAD_BYTES + head->body_bytes, BLOCK_BYTES);
}

/* wal_priv_fits: the head belongs to this device and place, and its batch ends before `end`. */
static inline bool wal_priv_fits(const struct wal *w, const struct batch_head *head,
				 uint64_t offset, uint64_t end)
{
	if (head->disk_id != w->sb.disk_id)
		return false;
	if (head->offset != offset)
		return false;
	return wal_priv_span(head) <= end - offset;
}

/* ---- wal.c ----------------------------------------------------------------------------------- */

/* wal_priv_open: makes the log writable after recovery; durable and offset_next are set. */
void wal_priv_open(struct wal *w);

/* wal_priv_close: the open batch is one without records: whatever it had stays in one before it. */
void wal_priv_close(struct wal *w);
bool wal_priv_can_close(const struct wal *w);

/* ---- wal_segment.c --------------------------------------------------------------------------- */

/* wal_priv_ring: of a log whose superblock is *sb; nothing is begun. */
void wal_priv_ring(struct wal *w);

/* wal_priv_offset: where a place begins. */
uint64_t wal_priv_offset(const struct wal *w, uint32_t place);

/* wal_priv_enter: offset_next and _end are those of this place. */
void wal_priv_enter(struct wal *w, uint32_t place);

/* wal_priv_segment: the record that begins the newest segment; _segment_read: the way back. */
struct record wal_priv_segment(const struct wal *w);

struct wal_segment_info {
	uint32_t number, first, first_place, next_place;
};

bool wal_priv_segment_read(const struct wal *w, const uint8_t *body, uint32_t bytes,
			   struct wal_segment_info *ret_info);

/* ---- wal_read.c ------------------------------------------------------------------------------ */

/*
 * wal_priv_need: points *ret at device bytes [offset, offset + bytes), at most one transfer, below
 * reader.end; they stay in place until the next call. What lies before offset may be forgotten.
 * -EIO: one of these very blocks cannot be read; what lies behind may still be.
 * _seek: the next one is at `offset`, wherever that is; reading ahead ends at `end`. _settle: takes
 * in the read in flight.
 */
int wal_priv_need(struct wal *w, uint64_t offset, uint32_t bytes, const uint8_t **ret);
void wal_priv_seek(struct wal *w, uint64_t offset, uint64_t end);
int wal_priv_settle(struct wal *w);

/* wal_priv_transfer: one transfer through the reader's memory, to its end; the window is lost. */
int wal_priv_transfer(struct wal *w, uint64_t offset, uint32_t bytes, bool write);

/* ---- wal_scrub.c ----------------------------------------------------------------------------- */

#define WAL_SCRUB_TOKEN UINT64_MAX /* of its reads; no batch is numbered so */

/* wal_priv_scrubbed: the read under way has ended. */
void wal_priv_scrubbed(struct wal *w, int32_t result);

#endif
