/* SPDX-License-Identifier: Apache-2.0 */
/*
 * format.h: the backup file format (docs/design/storage-format.md). A file is written and read
 * sequentially, and is invalid without its trailer. Integers are little-endian.
 *
 * File header (96 bytes):
 *    0  u64 magic "CAIRNBAK"   8  u32 format (1)   12  u32 CRC32C of bytes 16..95
 *   16  u64 cluster ID   24  u64 random backup ID   32  u64 ID of the base; 0 for a full backup
 *   40  u64 start time, Unix ms   48  u64 ID of the preceding backup; 0 if unknown
 *   56  u64 flags: 1 if logs are stored as they were, with open heads   64  zeros
 *
 * A delta has the magic "CAIRNDLT", its span at offsets 32 and 48, and its instant
 * at 40.
 *
 * Chunks follow, each with a header (24 bytes):
 *    0  u32 magic "CHNK"   4  u32 kind: 1 records, 2 trailer   8  u32 payload length
 *   12  u32 checksum of the previous chunk, or of the file header
 *   16  u32 CRC32C of bytes 0..15 and the payload   20  u32 zero
 *
 * Record (32 bytes, followed by the key and the value):
 *    0  u8 enum backup_kind   1  u8 zero   2  u16 key length   4  u32 value length
 *    8  u64 version   16  u32 writer   20  u32 CRC32C of the value
 *   24  u64 expiry time of a BACKUP_VALUE, Unix ms; 0 if none
 *
 * The label is a DELETED record of BACKUP_LABEL_KEY in the last chunk of records. It has the cut at
 * offset 16, and the history at 24, whose top bit marks a snapshot.
 *
 * The trailer (64 bytes) is the start of struct backup_end, and must end the file.
 */
#ifndef CAIRN_MGMT_BACKUP_FORMAT_H
#define CAIRN_MGMT_BACKUP_FORMAT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define BACKUP_MAGIC	   "CAIRNBAK"
#define BACKUP_AGE_MAGIC   "age-encryption.org/" /* starts an encrypted backup (crypt.h) */
#define BACKUP_LABEL_KEY   ".redis/restore/label"
#define BACKUP_FORMAT	   1u
#define BACKUP_HEAD_BYTES  96u
#define BACKUP_CHUNK_HEAD  24u
#define BACKUP_RECORD_HEAD 32u
#define BACKUP_END_BYTES   64u
#define BACKUP_CHUNK_BYTES 65536u /* a chunk ends with the record that reaches this size */
#define BACKUP_VALUE_MAX   (1u << 20)
#define BACKUP_CHUNK_MAX   (BACKUP_CHUNK_BYTES + BACKUP_RECORD_HEAD + 512u + BACKUP_VALUE_MAX)

enum backup_kind {
	BACKUP_VALUE = 1,     /* a key and its value */
	BACKUP_UNCHANGED = 2, /* the value is in an earlier backup */
	BACKUP_DELETED = 3,   /* cancels all earlier records of the key; the version is 0 */
};

struct backup_head {
	uint64_t cluster, id, base, begun_ms, after;
	bool has_open_logs, is_delta;
};

struct backup_record {
	enum backup_kind kind;
	uint16_t key_bytes;
	uint32_t value_bytes; /* also set for BACKUP_UNCHANGED */
	uint64_t version;
	uint32_t writer;
	uint32_t value_crc;
	uint64_t expires_ms;
	const uint8_t *key, *value; /* value is set only for BACKUP_VALUE */
};

/* Which state a backup has (docs/design/backups.md). Readers do not return it as a record. */
struct backup_label {
	uint64_t history; /* of the continuous backup at that time, or 0 */
	uint64_t cut; /* of a snapshot with a history; otherwise the last cut before the backup */
	bool is_snapshot;
	bool exists; /* false for a delta, and in files written before release 0.6.0 */
};

struct backup_end {
	uint64_t values, unchanged, deleted; /* record counts */
	uint64_t key_bytes, value_bytes;     /* totals of the BACKUP_VALUE records */
	uint64_t version_max;		     /* the highest version in any record */
	uint64_t ended_ms;		     /* of a snapshot, its instant */
	uint64_t corrected; /* DELETED records that start a correction; counted by the caller */
	struct backup_label label; /* set by the caller */
};

/*
 * backup_begin() takes a zeroed writer and borrows `out`; backup_finish() flushes it. The functions
 * return 0, or a negative errno after which the file is invalid.
 */
struct backup_writer {
	FILE *out;
	uint32_t crc; /* checksum of the previous chunk */
	uint32_t bytes;
	uint64_t written;   /* file size so far */
	uint64_t keys;	    /* without those that expire, belong to a log or are disposable */
	uint64_t cancelled; /* identifies the last record's key, if that lowered the count */
	struct backup_end end;
	uint8_t *chunk; /* includes space for the chunk header */
};

int backup_begin(struct backup_writer *w, FILE *out, const struct backup_head *head);
int backup_add(struct backup_writer *w, const struct backup_record *record);
int backup_finish(struct backup_writer *w, uint64_t now_ms);
void backup_writer_free(struct backup_writer *w);

/*
 * backup_open() takes a zeroed reader. It returns 0, -EBADMSG if the file is not a backup or its
 * header is corrupt, -EPROTONOSUPPORT for a newer format, -EMEDIUMTYPE if it is encrypted, or
 * another negative errno.
 *
 * backup_next() verifies each chunk before it returns any record from it. Its results are:
 *   1          *ret_record is valid until the next call
 *   0          end of the backup; r->end holds the totals
 *   -EBADMSG   corruption at r->offset
 *   -ENODATA   the file is truncated at r->offset
 *   -EAGAIN    r->nonblocking is set and the pipe is empty; call again later
 */
struct backup_reader {
	int fd;
	uint32_t crc;
	uint32_t bytes, at; /* size of the current chunk, and position in it */
	uint32_t have;	    /* bytes of the next chunk read so far, including its header */
	bool wants_delta;   /* set by the caller; the other kind of file fails with -ENOMSG */
	bool nonblocking;   /* set by the caller */
	uint64_t offset;    /* file offset of the current chunk */
	struct backup_head head;
	struct backup_end end;
	struct backup_end seen; /* totals of the records read so far */
	uint8_t *chunk;
};

int backup_open(struct backup_reader *r, int fd);
int backup_next(struct backup_reader *r, struct backup_record *ret_record);
void backup_reader_free(struct backup_reader *r);

/* Read only the trailer. Returns false if the file has none, because it is truncated. */
bool backup_read_end(int fd, struct backup_end *ret_end);

/* Returns true if the backup is known to be no snapshot. */
bool backup_is_no_snapshot(const struct backup_head *head, const struct backup_end *end);

#define BACKUP_NO_SNAPSHOT "has complete transactions and logs, but is not a snapshot"

/* Format an error message for a result of the functions above or in crypt.h. */
#define BACKUP_REASON_BYTES 96u
void backup_reason(const struct backup_reader *r, int rc, char text[BACKUP_REASON_BYTES]);

#endif
