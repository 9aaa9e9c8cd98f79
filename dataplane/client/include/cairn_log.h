/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn_log.h: replicated logs, with which an application replicates its own state. Include
 * cairn.h, which includes this file.
 *
 * A log is a named sequence of records with one writer and any number of followers. A follower
 * rebuilds the state from the latest snapshot and the records after it, and can then take over. A
 * takeover fences the previous writer, which can commit nothing afterwards. A committed record is
 * as durable as any other write, and every follower receives the same records in the same order.
 *
 * A position counts the bytes of all records before it, starting at 0.
 *
 * A log advances, and its writer sends heartbeats, only during calls that perform I/O on its
 * handle. Every function with a timeout_ns parameter accepts 0 and CAIRN_NEVER, and returns early
 * if a signal handler runs. With a timeout of 0 it performs no I/O, which suits an event loop:
 *
 *   1. Wait for cairn_fd, for at most cairn_sleep_ns.
 *   2. Call cairn_poll, even if no operation is open.
 *   3. Examine cairn_log_status, and call the functions below with a timeout of 0.
 *
 * The library retries after node failures and in a full cluster, without a time limit. When a log
 * cannot continue, it stops. Its functions then return CAIRN_CONFLICT, or CAIRN_DENIED if a
 * permission is missing. Close the log, discard the state that was built from it and open it again.
 * After fork(), the child's copy of a log stops.
 */
#ifndef CAIRN_LOG_H
#define CAIRN_LOG_H

#include "cairn.h"

#ifdef __cplusplus
extern "C" {
#endif

#define CAIRN_LOG_NAME_BYTES_MAX   63u /* of a log, an instance or an application */
#define CAIRN_LOG_NOTE_BYTES_MAX   128u
#define CAIRN_LOG_RECORD_BYTES_MAX 2147483647u
#define CAIRN_LOG_PINS_MAX	   32u /* per log */

struct cairn_log;

/* Where reading starts. */
enum cairn_log_from {
	CAIRN_LOG_FROM_SNAPSHOT = 0, /* the latest snapshot, or position 0 if there is none */
	CAIRN_LOG_FROM_POSITION = 1, /* options.position */
	CAIRN_LOG_FROM_RECENT = 2,   /* the position that was committed at the last heartbeat */
	CAIRN_LOG_FROM_NOWHERE = 3,  /* no reading; for the status, trimming and deletion */
};

/* Zero-initialise before setting fields. The strings are copied. */
struct cairn_log_options {
	const char *name;     /* letters, digits and . _ - : */
	const char *instance; /* names this process as a writer or successor; may be NULL */
	/* Stored when the log is created. A claim with a different text fails. May be NULL. */
	const char *application;
	enum cairn_log_from from;
	uint32_t create; /* nonzero if a claim may create the log */
	uint64_t position;
	/*
	 * If nonzero, a follower pins what it has yet to read, which delays trimming. The pin
	 * expires this long after its last renewal. If no pin can be stored, reading continues
	 * without one.
	 */
	uint64_t pin_ns;
	uint64_t heartbeat_ns; /* of this process as the writer; default 100 ms */
	uint64_t batch_ns;     /* a follower's pause between reads of a busy log; default 2 ms */
	uint64_t buffer_bytes; /* for appended records and for read-ahead; default 4 MiB */
	uint64_t zeros[4];     /* reserved */
};

enum cairn_log_role {
	CAIRN_LOG_FOLLOWER = 0,
	CAIRN_LOG_CANDIDATE = 1, /* waits for the writer to leave or fall silent */
	CAIRN_LOG_CLAIMANT = 2,	 /* has fenced the writer, and must read the remaining records */
	CAIRN_LOG_WRITER = 3,
};

/* Why a log has stopped. */
enum cairn_log_stop {
	CAIRN_LOG_RUNNING = 0,
	CAIRN_LOG_FENCED = 1,	 /* another process took over; uncommitted records may be lost */
	CAIRN_LOG_TRIMMED = 2,	 /* records that were still to be read have been deleted */
	CAIRN_LOG_REPLACED = 3,	 /* deleted, reset or restored, or the cluster was recovered */
	CAIRN_LOG_DAMAGED = 4,	 /* a key is missing or invalid; restore or delete the log */
	CAIRN_LOG_FOREIGN = 5,	 /* the claimed log belongs to another application */
	CAIRN_LOG_FORBIDDEN = 6, /* the credential lacks a permission */
	CAIRN_LOG_NO_MEMORY = 7,
	CAIRN_LOG_TOO_LARGE = 8, /* the limit on values was lowered, or the path MTU is too small */
};

/* Fields may be appended. */
struct cairn_log_status {
	enum cairn_log_role role;
	enum cairn_log_stop stop;
	/* Why requests are being retried, such as NO_SPACE or NOT_SERVING, or CAIRN_OK. */
	enum cairn_status error;
	uint32_t known;	    /* nonzero once the cluster has responded */
	uint32_t exists;    /* nonzero if the log exists */
	uint32_t restoring; /* nonzero while a restore is writing the log; readers wait */
	uint32_t caught_up; /* nonzero if the last read reached the end and no event is waiting */
	uint32_t pinned;    /* nonzero while this follower has a pin */
	/* Nonzero if trimming can still advance. It may stop short of snapshot_position. */
	uint32_t trim_pending;

	uint64_t position;  /* after the last record that was delivered or appended */
	uint64_t committed; /* all records before this position are known to be committed */
	uint64_t confirmed; /* the highest completed ticket of cairn_log_confirm */
	uint64_t trimmed;   /* the oldest position that can be read */
	uint64_t entries;   /* keys that hold the records from `trimmed` to `committed` */
	uint32_t has_snapshot;
	uint32_t trimming; /* nonzero while this process is deleting keys */
	uint64_t snapshot_position, snapshot_bytes;

	uint64_t term;	     /* increases with every claim; a fencing token until a restore */
	uint32_t has_writer; /* nonzero if a process has claimed the log and not released it */
	uint32_t note_bytes;
	uint64_t heartbeats; /* changes with every heartbeat */
	uint64_t silent_ns;  /* how long this process has observed no heartbeat */
	uint64_t contact_ns; /* age of the latest information from the cluster */
	char writer[CAIRN_LOG_NAME_BYTES_MAX + 1]; /* the writer's instance, or the successor's */
	char application[CAIRN_LOG_NAME_BYTES_MAX + 1];
	uint8_t note[CAIRN_LOG_NOTE_BYTES_MAX]; /* see cairn_log_set_note */
};

enum cairn_log_event_kind {
	/* The first event. `snapshot_bytes` of SNAPSHOT data follow, then records from `position`.
	 */
	CAIRN_LOG_EVENT_START = 1,
	CAIRN_LOG_EVENT_SNAPSHOT = 2, /* the next part of the snapshot, of any size */
	/* A committed record. If reading started inside it, only the remainder is delivered. */
	CAIRN_LOG_EVENT_RECORD = 3,
	/* All records committed before cairn_log_open or the latest cairn_log_sync were delivered.
	 */
	CAIRN_LOG_EVENT_SYNCED = 4,
	CAIRN_LOG_EVENT_WRITER = 5, /* all records were delivered, and this process may append */
};

/* Fields may be appended. */
struct cairn_log_event {
	enum cairn_log_event_kind kind;
	struct cairn_bytes data; /* SNAPSHOT, RECORD */
	uint64_t position;	 /* RECORD: of its first byte; otherwise of the next record */
	uint64_t snapshot_bytes; /* START: the total; SNAPSHOT: what remains after this part */
};

/*
 * cairn_log_open starts following a log without waiting for the cluster. A log that does not exist
 * reads as empty. Returns CAIRN_OK, BAD_REQUEST for an invalid option, or BUSY without memory.
 *
 * cairn_log_close frees the log, which may be NULL, and removes its pin. It neither commits records
 * nor releases the log. Close all logs before their handle.
 *
 * cairn_log_status returns the current state, which is valid until the next call with this log.
 * cairn_log_stop_text returns a static description of a reason.
 */
enum cairn_status cairn_log_open(struct cairn *c, const struct cairn_log_options *options,
				 struct cairn_log **ret);
void cairn_log_close(struct cairn_log *log);
const struct cairn_log_status *cairn_log_status(struct cairn_log *log);
const char *cairn_log_stop_text(enum cairn_log_stop stop);

/*
 * cairn_log_read returns CAIRN_OK and the next event, or NOT_FOUND after the timeout. *ret_event is
 * valid until the next cairn_log_read. A writer receives no events, and can call this function to
 * keep sending heartbeats while it is idle.
 *
 * cairn_log_sync requests another SYNCED event, after which a follower's state is up to date. It
 * replaces a request that is still unanswered.
 */
enum cairn_status cairn_log_read(struct cairn_log *log, uint64_t timeout_ns,
				 const struct cairn_log_event **ret_event);
void cairn_log_sync(struct cairn_log *log);

/*
 * cairn_log_claim makes this process a candidate, and returns immediately. Keep reading until the
 * WRITER event. A candidate that has caught up takes over when the log has no writer, or when the
 * writer has sent no heartbeat for silence_ns. If it loses to another candidate, it keeps waiting.
 * With a silence_ns of 0, it fences even a live writer, and stops if it loses. Another call changes
 * silence_ns. Returns BAD_REQUEST with CAIRN_LOG_FROM_NOWHERE or during a release.
 *
 * cairn_log_release makes this process a follower again. A writer first commits its records and
 * abandons an unfinished snapshot. Candidates then take over without waiting. If `successor` is not
 * NULL, only the candidate with that instance name does, and the others wait for their silence_ns.
 * Returns CAIRN_OK, or BUSY after the timeout; the release then continues.
 */
enum cairn_status cairn_log_claim(struct cairn_log *log, uint64_t silence_ns);
enum cairn_status cairn_log_release(struct cairn_log *log, const char *successor,
				    uint64_t timeout_ns);

/* Sets the bytes that this process publishes with its claim and its heartbeats, or TOO_LARGE. */
enum cairn_status cairn_log_set_note(struct cairn_log *log, struct cairn_bytes note);

/*
 * Copies a record into the writer's buffer. The record commits entirely or not at all, and only
 * after all earlier ones. Records that are appended together are stored together. Unless it is
 * NULL, *ret_end receives the position after the record. These results append nothing:
 *
 *   BUSY         the buffer stayed full until the timeout; an empty buffer accepts any record
 *   BAD_REQUEST  the record is empty, or this process is not the writer or is releasing the log
 *   TOO_LARGE    the record exceeds CAIRN_LOG_RECORD_BYTES_MAX
 */
enum cairn_status cairn_log_append(struct cairn_log *log, struct cairn_bytes record,
				   uint64_t timeout_ns, uint64_t *ret_end);

/*
 * A writer may reveal its state only after the records behind it have committed, and after it has
 * confirmed that it is still the writer. Otherwise a fenced writer could serve a stale read.
 *
 * cairn_log_commit waits for both. It returns CAIRN_OK, BAD_REQUEST if this process is not the
 * writer, or UNKNOWN after the timeout. The records may then still commit.
 *
 * cairn_log_confirm is the asynchronous form, and returns a ticket. When status.confirmed reaches
 * the ticket, this process was the writer at some time after the call. Compare status.committed
 * with the position separately. Tickets never decrease, and concurrent ones share one request.
 */
enum cairn_status cairn_log_commit(struct cairn_log *log, uint64_t timeout_ns);
uint64_t cairn_log_confirm(struct cairn_log *log);

/* The snapshot does not result from the records, as after an import. All followers stop. */
#define CAIRN_LOG_RESET 1u

/*
 * The writer stores a snapshot of its state at `position`, one at a time, and may append meanwhile.
 * The snapshot may be empty or of any size. It passes through a buffer of 1 MiB.
 *
 * cairn_log_snapshot_begin takes 0 or CAIRN_LOG_RESET as `flags`. It returns BAD_REQUEST if this
 * process is not the writer, if a snapshot is in progress, or unless `position` is after that of
 * the latest snapshot. The records before `position` may be appended later.
 *
 * cairn_log_snapshot_write copies data and stores the number of bytes copied in *ret_bytes, unless
 * that is NULL. It returns CAIRN_OK if that was all, and BUSY after the timeout.
 *
 * cairn_log_snapshot_publish ends the data. Once the data is stored and `position` is committed, it
 * makes the snapshot the latest one and returns CAIRN_OK. It returns BUSY after the timeout; call
 * it again to keep waiting. The writer then trims the log in the background.
 *
 * If either function returns NO_SPACE or TOO_LARGE, the snapshot has been abandoned.
 * cairn_log_snapshot_abort also abandons it, unless it is already being published. The writer
 * deletes the data of abandoned snapshots, including those of earlier writers.
 */
enum cairn_status cairn_log_snapshot_begin(struct cairn_log *log, uint64_t position,
					   uint32_t flags);
enum cairn_status cairn_log_snapshot_write(struct cairn_log *log, struct cairn_bytes data,
					   uint64_t timeout_ns, size_t *ret_bytes);
enum cairn_status cairn_log_snapshot_publish(struct cairn_log *log, uint64_t timeout_ns);
void cairn_log_snapshot_abort(struct cairn_log *log);

/* Trim up to the latest snapshot even if that stops pinned followers and backups. */
#define CAIRN_LOG_IGNORE_PINS 1u

/*
 * cairn_log_trim deletes the keys that neither the latest snapshot nor a pin needs. The writer does
 * this automatically, and any process may. `flags` is 0 or CAIRN_LOG_IGNORE_PINS.
 *
 * cairn_log_delete deletes the log and all its keys, which stops its writer and followers. It needs
 * a log opened with CAIRN_LOG_FROM_NOWHERE, and also finishes an interrupted deletion. It
 * deletes only the log that this handle last saw. If it finds one that was created or restored
 * since then, it leaves that log intact and returns CAIRN_CONFLICT. Another call deletes that log.
 * Only the pins remain, until their followers remove them or they expire.
 *
 * Both work in a full cluster, but a trim waits while even its reserve is exhausted. They return
 * CAIRN_OK, or BUSY after the timeout. The work then continues, and the next call waits for it.
 */
enum cairn_status cairn_log_trim(struct cairn_log *log, uint32_t flags, uint64_t timeout_ns);
enum cairn_status cairn_log_delete(struct cairn_log *log, uint64_t timeout_ns);

#ifdef __cplusplus
}
#endif

#endif
