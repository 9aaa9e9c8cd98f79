/* SPDX-License-Identifier: Apache-2.0 */
/*
 * remote_frame.h: what two cairnctls say to each other over the two pipes of one ssh: the one that
 * the user has called, and the one that does the work on another machine. The far one begins with a
 * line, REMOTE_FRAME_GREETING and its version; whatever comes before that line is some login
 * script's. Then both send frames: u8 kind, u8 channel, u16 zero, u32 bytes, and so many bytes of
 * data; all numbers little-endian. So arguments and data are bytes that no shell ever sees, and an
 * input that breaks off is no input that ends.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_REMOTE_FRAME_H
#define CAIRN_MGMT_CAIRNCTL_REMOTE_FRAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define REMOTE_FRAME_GREETING "cairn-remote/1 "
#define REMOTE_FRAME_COMMAND  "cairnctl remote" /* what ssh is asked to run */

#define REMOTE_FRAME_HEAD      8u
#define REMOTE_FRAME_DATA_MAX  65536u
#define REMOTE_FRAME_WINDOW    (1u << 20) /* bytes of input that may be on their way */
#define REMOTE_FRAME_WORDS_MAX 262144u	  /* bytes of a command line */
#define REMOTE_FRAME_ANSWER    8u	  /* bytes of what OPENED and EXIT carry */

enum remote_frame_kind {
	/* from the user's side */
	FRAME_WORDS = 1, /* more of the command line: words, a zero behind each */
	FRAME_START,  /* its end; u32 bitmap of terminals by descriptor, u32 columns, u32 release */
	FRAME_OPENED, /* the answer to OPEN and CLOSE: u32 errno, u32 CTL_INPUT_* */
	FRAME_SIGNAL, /* u32 signal that the user sent */
	/* from both */
	FRAME_DATA,   /* of an input: none is its end */
	FRAME_FAILED, /* u32 errno: the input cannot be read, the file not be written */
	/* from the far side */
	FRAME_OPEN,  /* the path, as it stood in the command line */
	FRAME_MORE,  /* u32 bytes of input were taken: so many more may come */
	FRAME_CLOSE, /* the file is complete */
	FRAME_EXIT,  /* u32 exit code, u32 signal that ended the command, or 0 */
};

enum remote_frame_channel {
	CHANNEL_INPUT = 0, /* standard input, or the file that is read instead */
	CHANNEL_OUTPUT = 1,
	CHANNEL_ERROR = 2,
	CHANNEL_FILE = 3, /* one that is appended to */
};

struct remote_frame {
	uint8_t kind, channel;
	uint32_t bytes;
	const uint8_t *data; /* valid until the next one is read */
};

/* One owner. */
struct remote_frame_reader {
	int fd;
	size_t have, used; /* bytes in the buffer; those of the last frame */
	uint8_t buffer[2 * (REMOTE_FRAME_HEAD + REMOTE_FRAME_DATA_MAX)];
};

/*
 * remote_frame_next: the next frame of the buffer, and only when there is none and fill is set, one
 * read() first. 1: *ret_frame; 0: none yet; -1: the other side has ended, or speaks something else.
 */
int remote_frame_next(struct remote_frame_reader *r, bool fill, struct remote_frame *ret_frame);

/* remote_frame_head: of a frame with so many bytes. */
void remote_frame_head(uint8_t out[REMOTE_FRAME_HEAD], uint8_t kind, uint8_t channel,
		       uint32_t bytes);

/* remote_frame_number: the index-th u32 of the data; 0 when there are not so many. */
uint32_t remote_frame_number(const struct remote_frame *f, uint32_t index);

/* remote_frame_write: all of it, to a blocking descriptor; false: that takes no more. */
bool remote_frame_write(int fd, const void *data, size_t bytes);

#endif
