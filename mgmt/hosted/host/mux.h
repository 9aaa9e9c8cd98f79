/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mux.h: multiplexes the concurrent reads of clients with equal sessions (session.h) on one
 * connection to the server, which then needs two system calls for all of them instead of for each.
 *
 * After anything unusual, such as an error or a large reply, the connection is closed for a while,
 * and its reads are abandoned. Their clients repeat them on their own connections.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_MUX_H
#define CAIRN_MGMT_HOSTED_HOST_MUX_H

#include "mgmt/hosted/host/child.h"
#include "mgmt/hosted/host/session.h"

#define MUX_LINKS_MAX 8u

/* One client's pipeline of reads. */
struct mux_read {
	struct mux_link *link; /* NULL unless it is in flight */
	struct list queue;
	uint64_t missing; /* replies */
};

struct mux_link {
	struct link link;
	struct buffer setup;
	struct mux_read greeting; /* stands for the setup commands */
	struct list queue;	  /* the reads in flight, oldest first */
	uint32_t count;		  /* of those */
	struct framer framer;
	size_t scanned;	 /* bytes of the oldest read's replies */
	uint64_t end_ns; /* until which it belongs to `setup`, even if it is closed */
};

struct mux {
	const struct child *child;
	/* `replies` is empty if the read was abandoned. It must not call the functions below. */
	void (*done)(struct mux_read *read, struct text replies);
	uint64_t now_ns;
	uint32_t offers;       /* since the last mux_receive() */
	uint64_t crowd_end_ns; /* until which reads count as concurrent */
	struct mux_link link[MUX_LINKS_MAX];
};

void mux_init(struct mux *m, const struct child *child,
	      void (*done)(struct mux_read *read, struct text replies));

/* Offer `count` complete commands. If they are accepted, read->link is set until m->done(). */
void mux_offer(struct mux *m, struct mux_read *read, const struct session *session,
	       struct text commands, uint64_t count);

/* If the read is in flight, abandon it together with the others on its connection. */
void mux_abandon(struct mux *m, struct mux_read *read);

/* Call these before and after each round of offers. */
void mux_receive(struct mux *m, uint64_t now_ns);
void mux_flush(struct mux *m);

#endif
