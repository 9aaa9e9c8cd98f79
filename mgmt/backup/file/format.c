/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/file/format.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/backup/file/disposable_keys.h"
#include "replication/core/crc.h"

#define HEAD_MAGIC   0x4b41424e52494143ull /* BACKUP_MAGIC */
#define DELTA_MAGIC  0x544c444e52494143ull /* CAIRNDLT */
#define CHUNK_MAGIC  0x4b4e4843u	   /* CHNK */
#define KEY_BYTES    512u
#define KIND_RECORDS 1u
#define KIND_END     2u
#define LABEL_BYTES  (BACKUP_RECORD_HEAD + sizeof(BACKUP_LABEL_KEY) - 1)
#define SNAPSHOT_BIT (1ull << 63)

_Static_assert(offsetof(struct backup_end, label) == BACKUP_END_BYTES, "written as it is");

static uint32_t chunk_crc(const uint8_t *chunk, uint32_t bytes)
{
	uint32_t crc = crc32c_update(~0u, chunk, 16);

	return ~crc32c_update(crc, chunk + BACKUP_CHUNK_HEAD, bytes);
}

/* ---- writing --------------------------------------------------------------------------------- */

static int write_all(struct backup_writer *w, const uint8_t *data, size_t bytes)
{
	w->written += bytes;
	errno = 0;
	if (fwrite(data, 1, bytes, w->out) == bytes)
		return 0;
	return errno ? -errno : -EIO;
}

int backup_begin(struct backup_writer *w, FILE *out, const struct backup_head *head)
{
	uint8_t bytes[BACKUP_HEAD_BYTES] = { 0 };

	w->out = out;
	w->chunk = malloc(BACKUP_CHUNK_HEAD + BACKUP_CHUNK_MAX);
	if (!w->chunk)
		return -ENOMEM;
	store_u64(bytes, head->is_delta ? DELTA_MAGIC : HEAD_MAGIC);
	store_u32(bytes + 8, BACKUP_FORMAT);
	store_u64(bytes + 16, head->cluster);
	store_u64(bytes + 24, head->id);
	store_u64(bytes + 32, head->base);
	store_u64(bytes + 40, head->begun_ms);
	store_u64(bytes + 48, head->after);
	store_u64(bytes + 56, head->has_open_logs);
	w->crc = crc32c(bytes + 16, BACKUP_HEAD_BYTES - 16);
	store_u32(bytes + 12, w->crc);
	return write_all(w, bytes, sizeof(bytes));
}

static int chunk_write(struct backup_writer *w, uint32_t kind)
{
	uint32_t bytes = w->bytes;

	store_u32(w->chunk, CHUNK_MAGIC);
	store_u32(w->chunk + 4, kind);
	store_u32(w->chunk + 8, bytes);
	store_u32(w->chunk + 12, w->crc);
	w->crc = chunk_crc(w->chunk, bytes);
	store_u32(w->chunk + 16, w->crc);
	store_u32(w->chunk + 20, 0);
	w->bytes = 0;
	return write_all(w, w->chunk, BACKUP_CHUNK_HEAD + bytes);
}

static void count(struct backup_end *end, const struct backup_record *r)
{
	if (r->version > end->version_max)
		end->version_max = r->version;
	end->unchanged += r->kind == BACKUP_UNCHANGED;
	end->deleted += r->kind == BACKUP_DELETED;
	if (r->kind != BACKUP_VALUE)
		return;
	end->values++;
	end->key_bytes += r->key_bytes;
	end->value_bytes += r->value_bytes;
}

/* A correction that has a value leaves the count as it is. */
static void count_key(struct backup_writer *w, const struct backup_record *r)
{
	const struct cairn_bytes name = { r->key, r->key_bytes };
	uint64_t key =
		r->kind == BACKUP_DELETED || w->cancelled ? crc32c(r->key, r->key_bytes) + 1ull : 1;

	if (key_is_of_log(name) || key_is_disposable(name))
		return;
	w->keys += r->kind == BACKUP_VALUE && (r->expires_ms == 0 || key == w->cancelled);
	w->cancelled = r->kind == BACKUP_DELETED && w->keys != 0 ? key : 0;
	w->keys -= w->cancelled != 0;
}

int backup_add(struct backup_writer *w, const struct backup_record *r)
{
	uint8_t *out = w->chunk + BACKUP_CHUNK_HEAD + w->bytes;
	uint32_t value_bytes = r->kind == BACKUP_VALUE ? r->value_bytes : 0;

	must(r->key_bytes >= 1 && r->key_bytes <= KEY_BYTES && value_bytes <= BACKUP_VALUE_MAX);
	out[0] = (uint8_t)r->kind;
	out[1] = 0;
	store_u16(out + 2, r->key_bytes);
	store_u32(out + 4, r->value_bytes);
	store_u64(out + 8, r->version);
	store_u32(out + 16, r->writer);
	store_u32(out + 20, r->value_crc);
	store_u64(out + 24, r->expires_ms);
	memcpy(out + BACKUP_RECORD_HEAD, r->key, r->key_bytes);
	if (value_bytes)
		memcpy(out + BACKUP_RECORD_HEAD + r->key_bytes, r->value, value_bytes);
	w->bytes += BACKUP_RECORD_HEAD + r->key_bytes + value_bytes;
	count(&w->end, r);
	count_key(w, r);
	return w->bytes >= BACKUP_CHUNK_BYTES ? chunk_write(w, KIND_RECORDS) : 0;
}

static int write_label(struct backup_writer *w, struct backup_label l)
{
	must(l.history < SNAPSHOT_BIT);
	int rc = backup_add(w,
			    &(struct backup_record) {
				    BACKUP_DELETED, strlen(BACKUP_LABEL_KEY),
				    .writer = (uint32_t)l.cut, .value_crc = (uint32_t)(l.cut >> 32),
				    .expires_ms = l.history | (l.is_snapshot ? SNAPSHOT_BIT : 0),
				    .key = (const uint8_t *)BACKUP_LABEL_KEY });

	return rc ? rc : chunk_write(w, KIND_RECORDS);
}

int backup_finish(struct backup_writer *w, uint64_t now_ms)
{
	int rc = w->bytes ? chunk_write(w, KIND_RECORDS) : 0;

	if (!rc && w->end.label.exists)
		rc = write_label(w, w->end.label);
	if (rc)
		return rc;
	w->end.ended_ms = now_ms;
	memcpy(w->chunk + BACKUP_CHUNK_HEAD, &w->end, BACKUP_END_BYTES);
	w->bytes = BACKUP_END_BYTES;
	rc = chunk_write(w, KIND_END);
	if (rc)
		return rc;
	return fflush(w->out) == 0 ? 0 : -errno;
}

void backup_writer_free(struct backup_writer *w)
{
	free(w->chunk);
	w->chunk = NULL;
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Read until r->have reaches `bytes`. Returns 1, 0 at end of file, or a negative errno. */
static int fill(struct backup_reader *r, uint8_t *data, uint32_t bytes)
{
	struct pollfd p = { .fd = r->fd, .events = POLLIN };

	while (r->have < bytes) {
		ssize_t n;

		if (r->nonblocking && poll(&p, 1, 0) <= 0)
			return -EAGAIN;
		n = read(r->fd, data + r->have, bytes - r->have);
		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return n < 0 ? -errno : 0;
		r->have += (uint32_t)n;
	}
	return 1;
}

int backup_open(struct backup_reader *r, int fd)
{
	uint8_t in[BACKUP_HEAD_BYTES];
	int rc;

	r->fd = fd;
	r->have = 0;
	rc = fill(r, in, sizeof(in));
	if (rc < 0)
		return rc;
	if (rc == 1 && memcmp(in, BACKUP_AGE_MAGIC, strlen(BACKUP_AGE_MAGIC)) == 0)
		return -EMEDIUMTYPE;
	if (rc == 0 || (load_u64(in) != HEAD_MAGIC && load_u64(in) != DELTA_MAGIC))
		return -EBADMSG;
	if ((load_u64(in) == DELTA_MAGIC) != r->wants_delta)
		return -ENOMSG;
	if (load_u32(in + 8) > BACKUP_FORMAT)
		return -EPROTONOSUPPORT;
	r->crc = crc32c(in + 16, BACKUP_HEAD_BYTES - 16);
	if (load_u32(in + 8) != BACKUP_FORMAT || load_u32(in + 12) != r->crc)
		return -EBADMSG;
	r->chunk = malloc(BACKUP_CHUNK_HEAD + BACKUP_CHUNK_MAX);
	if (!r->chunk)
		return -ENOMEM;
	r->offset = BACKUP_HEAD_BYTES;
	r->bytes = r->at = r->have = 0;
	r->head = (struct backup_head) { load_u64(in + 16), load_u64(in + 24), load_u64(in + 32),
					 load_u64(in + 40), load_u64(in + 48), in[56] & 1,
					 r->wants_delta };
	return 0;
}

/* Returns 1 for a chunk of records, 0 for the trailer, or an error of backup_next(). */
static int chunk_read(struct backup_reader *r)
{
	uint8_t *chunk = r->chunk;
	uint32_t kind, bytes;
	int rc;

	r->offset += r->bytes ? BACKUP_CHUNK_HEAD + r->bytes : 0;
	r->bytes = r->at = 0;
	rc = fill(r, chunk, BACKUP_CHUNK_HEAD);
	if (rc <= 0)
		return rc < 0 ? rc : -ENODATA;
	kind = load_u32(chunk + 4);
	bytes = load_u32(chunk + 8);
	if (load_u32(chunk) != CHUNK_MAGIC || load_u32(chunk + 12) != r->crc || bytes == 0 ||
	    bytes > BACKUP_CHUNK_MAX || load_u32(chunk + 20) != 0)
		return -EBADMSG;
	rc = fill(r, chunk, BACKUP_CHUNK_HEAD + bytes);
	if (rc <= 0)
		return rc < 0 ? rc : -ENODATA;
	if (kind == KIND_END && bytes == BACKUP_END_BYTES) /* check that the file ends here */
		rc = fill(r, chunk, BACKUP_CHUNK_HEAD + bytes + 1);
	if (rc < 0)
		return rc;
	r->have = 0;
	r->crc = chunk_crc(chunk, bytes);
	if (load_u32(chunk + 16) != r->crc)
		return -EBADMSG;
	if (kind == KIND_RECORDS) {
		r->bytes = bytes;
		return 1;
	}
	if (kind != KIND_END || bytes != BACKUP_END_BYTES)
		return -EBADMSG;
	memcpy(&r->end, chunk + BACKUP_CHUNK_HEAD, BACKUP_END_BYTES);
	r->end.label = r->seen.label;
	r->end.deleted -= r->end.label.exists;
	r->seen.ended_ms = r->end.ended_ms;
	r->seen.corrected = min_u64(r->end.corrected, r->seen.deleted);
	if (memcmp(&r->end, &r->seen, BACKUP_END_BYTES) != 0 || rc != 0)
		return -EBADMSG;
	return 0;
}

/* Decode the chunk's next record. Returns false if it is malformed. */
static bool record_read(struct backup_reader *r, struct backup_record *record)
{
	const uint8_t *in = r->chunk + BACKUP_CHUNK_HEAD + r->at;
	uint32_t left = r->bytes - r->at, body;

	if (left < BACKUP_RECORD_HEAD || in[0] < BACKUP_VALUE || in[0] > BACKUP_DELETED)
		return false;
	*record = (struct backup_record) {
		.kind = (enum backup_kind)in[0],
		.key_bytes = load_u16(in + 2),
		.value_bytes = load_u32(in + 4),
		.version = load_u64(in + 8),
		.writer = load_u32(in + 16),
		.value_crc = load_u32(in + 20),
		.expires_ms = load_u64(in + 24),
		.key = in + BACKUP_RECORD_HEAD,
	};
	if (record->key_bytes == 0 || record->key_bytes > KEY_BYTES ||
	    record->value_bytes > BACKUP_VALUE_MAX)
		return false;
	record->value = record->key + record->key_bytes;
	body = record->key_bytes + (record->kind == BACKUP_VALUE ? record->value_bytes : 0);
	if (left - BACKUP_RECORD_HEAD < body)
		return false;
	r->at += BACKUP_RECORD_HEAD + body;
	return true;
}

/* Returns false unless the record at `in`, which is complete, is the label. */
static bool label_read(const uint8_t *in, struct backup_label *ret)
{
	if (in[0] != BACKUP_DELETED || load_u16(in + 2) != strlen(BACKUP_LABEL_KEY) ||
	    memcmp(in + BACKUP_RECORD_HEAD, BACKUP_LABEL_KEY, strlen(BACKUP_LABEL_KEY)) != 0)
		return false;
	*ret = (struct backup_label) { load_u64(in + 24) & ~SNAPSHOT_BIT, load_u64(in + 16),
				       load_u64(in + 24) >= SNAPSHOT_BIT, true };
	return true;
}

int backup_next(struct backup_reader *r, struct backup_record *ret_record)
{
	do {
		int rc = r->at < r->bytes ? 1 : chunk_read(r);

		if (rc <= 0)
			return rc;
		if (!record_read(r, ret_record))
			return -EBADMSG;
	} while (label_read(ret_record->key - BACKUP_RECORD_HEAD, &r->seen.label));
	count(&r->seen, ret_record);
	return 1;
}

/* Reads a chunk of this kind and size, which ends at offset `end`. */
static bool read_before(int fd, off_t end, uint32_t kind, uint32_t bytes, uint8_t *chunk)
{
	off_t all = BACKUP_CHUNK_HEAD + bytes;

	return end >= BACKUP_HEAD_BYTES + all && pread(fd, chunk, (size_t)all, end - all) == all &&
	       load_u32(chunk) == CHUNK_MAGIC && load_u32(chunk + 4) == kind &&
	       load_u32(chunk + 16) == chunk_crc(chunk, bytes);
}

bool backup_read_end(int fd, struct backup_end *ret_end)
{
	uint8_t chunk[BACKUP_CHUNK_HEAD + BACKUP_END_BYTES];
	off_t bytes = lseek(fd, 0, SEEK_END);

	if (!read_before(fd, bytes, KIND_END, BACKUP_END_BYTES, chunk))
		return false;
	*ret_end = (struct backup_end) { 0 };
	memcpy(ret_end, chunk + BACKUP_CHUNK_HEAD, BACKUP_END_BYTES);
	if (read_before(fd, bytes - (off_t)sizeof(chunk), KIND_RECORDS, LABEL_BYTES, chunk))
		ret_end->deleted -= label_read(chunk + BACKUP_CHUNK_HEAD, &ret_end->label);
	return true;
}

bool backup_is_no_snapshot(const struct backup_head *head, const struct backup_end *end)
{
	return end->label.exists ? !end->label.is_snapshot : !head->has_open_logs;
}

static const char *describe(int rc)
{
	switch (-rc) {
	case EPROTONOSUPPORT:
		return "written by a newer release";
	case EOVERFLOW:
		return "its versions exceed the supported range";
	case EBADMSG:
		return "not a Cairn backup";
	case ENOMSG:
		return "a delta is no backup by itself; specify its destination and --until";
	case EMEDIUMTYPE:
		return "an encrypted backup cannot come from a pipe or serve as a base";
	case ENOKEY:
		return "encrypted, but the backup key is missing or unreadable; set "
		       "CAIRN_BACKUP_KEY";
	case EILSEQ:
		return "encrypted, but the backup key is in UTF-16; save it as UTF-8";
	case ENOPKG:
		return "encrypted, but the package age is not installed";
	case EKEYREJECTED:
		return "the backup key does not decrypt it";
	case EUCLEAN:
		return "the encrypted file is damaged or truncated";
	default:
		return strerror(-rc);
	}
}

void backup_reason(const struct backup_reader *r, int rc, char text[BACKUP_REASON_BYTES])
{
	if (rc == -ENODATA)
		snprintf(text, BACKUP_REASON_BYTES, "truncated at offset %" PRIu64, r->offset);
	else if (rc == -EBADMSG && r->offset)
		snprintf(text, BACKUP_REASON_BYTES, "damaged at offset %" PRIu64, r->offset);
	else
		snprintf(text, BACKUP_REASON_BYTES, "%s", describe(rc));
}

void backup_reader_free(struct backup_reader *r)
{
	free(r->chunk);
	r->chunk = NULL;
}
