/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup.h: the files that cairnctl backup makes (docs/internals/storage-format.md, Backups):
 * written from beginning to end, and read in the same order. A file without its end is void.
 * Numbers are little-endian.
 *
 * Head (96 bytes)
 *   0  u64 magic "CAIRNBAK"   8  u32 format (1)   12  u32 CRC32C of bytes 16..95
 *  16  u64 cluster   24  u64 id, random   32  u64 id of the backup that this one builds on; 0: none
 *  40  u64 begun, ms since 1970
 *  48  u64 id of the backup that was there before, if the maker knew one; 0: none   56  zeros
 * Then chunks, each with a head (24 bytes)
 *   0  u32 magic "CHNK"   4  u32 kind: 1 records, 2 end   8  u32 bytes behind the head
 *  12  u32 checksum of the chunk before; of the first one: of the head
 *  16  u32 CRC32C of bytes 0..15 and of what is behind the head   20  u32 zero
 * Record (32 bytes, key, value)
 *   0  u8 enum backup_kind   1  u8 zero   2  u16 key bytes   4  u32 value bytes
 *   8  u64 version   16  u32 writer   20  u32 CRC32C of the value
 *  24  u64 expires, ms since 1970; 0: never; in VALUE records
 * End (64 bytes): struct backup_end, in its order; nothing comes behind it.
 */
#ifndef CAIRN_MGMT_BACKUP_FORMAT_H
#define CAIRN_MGMT_BACKUP_FORMAT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define BACKUP_MAGIC	   "CAIRNBAK"
#define BACKUP_FORMAT	   1u
#define BACKUP_HEAD_BYTES  96u
#define BACKUP_CHUNK_HEAD  24u
#define BACKUP_RECORD_HEAD 32u
#define BACKUP_END_BYTES   64u
#define BACKUP_CHUNK_BYTES 65536u /* a chunk ends with the record that reaches it */
#define BACKUP_VALUE_MAX   (1u << 20)
#define BACKUP_CHUNK_MAX   (BACKUP_CHUNK_BYTES + BACKUP_RECORD_HEAD + 512u + BACKUP_VALUE_MAX)

enum backup_kind {
	BACKUP_VALUE = 1,     /* the key with its value */
	BACKUP_UNCHANGED = 2, /* the value is in an earlier backup */
	BACKUP_DELETED = 3,   /* the earlier backup has this key, the cluster has not: version 0 */
};

struct backup_head {
	uint64_t cluster, id, base, begun_ms, after;
};

struct backup_record {
	enum backup_kind kind;
	uint16_t key_bytes;
	uint32_t value_bytes; /* UNCHANGED: of the value that is elsewhere */
	uint64_t version;
	uint32_t writer;
	uint32_t value_crc;
	uint64_t expires_ms;
	const uint8_t *key, *value; /* value: VALUE only */
};

struct backup_end {
	uint64_t values, unchanged, deleted; /* records */
	uint64_t key_bytes, value_bytes;     /* of VALUE records */
	uint64_t version_max;		     /* of all records */
	uint64_t ended_ms;
	uint64_t zero;
};

/*
 * Writing. backup_begin: *w from zero; out stays the caller's. Each returns 0, or a negative errno:
 * then the file is void. backup_finish leaves nothing in the buffer of out.
 */
struct backup_writer {
	FILE *out;
	uint32_t crc; /* of the chunk before */
	uint32_t bytes;
	uint64_t written; /* bytes of the file */
	struct backup_end end;
	uint8_t *chunk; /* with room for the head */
};

int backup_begin(struct backup_writer *w, FILE *out, const struct backup_head *head);
int backup_add(struct backup_writer *w, const struct backup_record *record);
int backup_finish(struct backup_writer *w, uint64_t now_ms);
void backup_writer_free(struct backup_writer *w);

/*
 * Reading. backup_open: *r from zero. 0, or a negative errno: -EBADMSG this is no backup, or its
 * head is damaged; -EPROTONOSUPPORT a newer release wrote it.
 *
 * backup_next: 1: *ret_record, which is good until the next call; 0: the end, r->end tells what was
 * there; -EBADMSG: damage at r->offset; -ENODATA: the file ends there, too early: it was cut, or
 * the backup was interrupted. Every byte has been checked before it is handed out. -EAGAIN:
 * r->brisk is set, and the pipe has no more at the moment; what has come is kept.
 */
struct backup_reader {
	int fd;
	uint32_t crc;
	uint32_t bytes, at; /* of the chunk */
	uint32_t have;	    /* of the next one, with its head */
	bool brisk;	    /* set by the user: rather none than wait for a pipe */
	uint64_t offset;    /* where this chunk begins */
	struct backup_head head;
	struct backup_end end;
	struct backup_end seen; /* counted so far */
	uint8_t *chunk;
};

int backup_open(struct backup_reader *r, int fd);
int backup_next(struct backup_reader *r, struct backup_record *ret_record);
void backup_reader_free(struct backup_reader *r);

/* Read only the trailer. Returns false if the file has none, because it is truncated. */
bool backup_read_end(int fd, struct backup_end *ret_end);

/* backup_reason: why it cannot be read, for people: of a result of the functions above. */
#define BACKUP_REASON_BYTES 96u
void backup_reason(const struct backup_reader *r, int rc, char text[BACKUP_REASON_BYTES]);

#endif
