/* SPDX-License-Identifier: Apache-2.0 */
/* link.h: one of the host's own buffered connections to its server. */
#ifndef CAIRN_MGMT_HOSTED_HOST_LINK_H
#define CAIRN_MGMT_HOSTED_HOST_LINK_H

#include "mgmt/hosted/host/framer.h"
#include "mgmt/redis/net/socket.h"
#include "mgmt/redis/resp/buffer.h"

struct link {
	struct socket socket;
	struct buffer in, out; /* the caller appends to `out` */
	size_t in_at, out_at;
	struct framer framer; /* of the value that link_take() returned */
	size_t scanned;
	uint32_t greetings; /* the number of +OK replies that precede all other input */
	bool is_broken;	    /* closed by the server, or invalid input; earlier input remains */
};

void link_open(struct link *l, int poll, int fd);
void link_close(struct link *l);

static inline bool link_is_open(const struct link *l)
{
	return l->socket.fd >= 0;
}

static inline size_t link_unsent(const struct link *l)
{
	return l->out.bytes - l->out_at;
}

/* Send as much as the socket accepts. */
void link_flush(struct link *l);

/* Read until the socket is empty or bytes_max are buffered. This invalidates returned texts. */
void link_receive(struct link *l, size_t bytes_max);

/* Return the buffered input, or remove some of it. */
struct text link_input(const struct link *l);
void link_skip(struct link *l, size_t bytes);

/* Remove the next RESP value, or the next line that is not empty. Return false if there is none. */
bool link_take(struct link *l, struct text *ret_value);
bool link_take_line(struct link *l, struct text *ret_line);

#endif
