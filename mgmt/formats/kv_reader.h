/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_reader.h: the lines of a file that people or programs wrote. A UTF-8 byte order mark is
 * skipped, and all other bytes are returned unchanged. One thread; the memory is released by
 * kv_reader_close.
 *
 * A text that is no list of lines can be read in pieces that end behind another character, such as
 * '}': then `lines` still counts line ends.
 */
#ifndef CAIRN_MGMT_KV_KV_READER_H
#define CAIRN_MGMT_KV_KV_READER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define KV_READER_BYTES 65536u /* read at once, and looked at before anything is done */

/* Longer lines are returned in parts. An escaped byte of a 1 MiB value takes up to six. */
#define KV_READER_LINE_BYTES (8u << 20)

struct kv_reader {
	int fd;	      /* -1: all there is lies in the buffer */
	off_t start;  /* where the file began for us; -1: it cannot be read again */
	int error;    /* errno that ended reading, once all lines before it are out; 0: none */
	int stopped;  /* the same, met already; -1: the end */
	bool looking; /* nothing more is read: the buffer is only looked at */
	bool brisk;   /* set by the user: rather none than wait for a pipe */
	bool later;   /* so there was none yet; what has come of the line is kept */
	char line_end; /* '\n', or '\r' as on an old Mac */
	uint8_t *buffer;
	size_t at, bytes; /* next byte, filled */
	size_t first;	  /* bytes of the mark */
	uint64_t lines;	  /* handed out */
	char *line;	  /* the newest one, without its end; a zero follows */
	size_t line_bytes, line_size;
	bool line_ended; /* it had an end: it is no rest of the file */
	bool cut;	 /* it is part of a long line, and the next part follows */
	bool continued;	 /* it continues the part before */
};

/*
 * kv_reader_open: reads fd, which stays the caller's, or, when fd is -1, copies bytes of data. What
 * comes through a pipe is waited for until KV_READER_BYTES are there, it ends, pauses, or has taken
 * a second. 0 or -ENOMEM.
 */
int kv_reader_open(struct kv_reader *r, int fd, const void *data, size_t bytes);
void kv_reader_close(struct kv_reader *r);

/* Return true if the first lines end in a bare CR. If `quoted`, quoted cells are ignored. */
bool kv_reader_ends_in_cr(const struct kv_reader *r, bool quoted);

/* kv_reader_next: r->line is the next line; false: there is none, r->later and r->error say why. */
bool kv_reader_next(struct kv_reader *r);

/*
 * kv_reader_look: from now on lines are only looked at: those of the whole file, or of what a pipe
 * has given so far. kv_reader_back: begins again at the first line, for good.
 */
void kv_reader_look(struct kv_reader *r);
void kv_reader_back(struct kv_reader *r);

#endif
