/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_priv.h: a handle of libcairn from inside, shared by client.c (operations),
 * datagrams.c (the socket) and scan.c.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_CLIENT_PRIV_H
#define CAIRN_DATAPLANE_CLIENT_CLIENT_PRIV_H

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/types.h>
#include <time.h>
#include <unistd.h>

#include "dataplane/client/cairn.h"
#include "dataplane/client/core.h"
#include "dataplane/client/endpoint.h"
#include "dataplane/client/lookup.h"

#define BATCH	       32u   /* datagrams of one system call */
#define DATAGRAM_BYTES 1536u /* one more than the largest shows that it was larger */
#define NONE	       UINT32_MAX

/* What the core does not need to know about an operation. Index = its tag in the core. */
struct slot {
	uint64_t tag;
	uint32_t next; /* free slots */
	uint8_t kind;
	uint8_t place; /* where it began */
	bool any;      /* CAIRN_ANY_SERVER: its outcome says where later ones begin */
	void *copy;    /* of a large value that is written; NULL: none */
	void *room;    /* for the value that is read; NULL: the result */
	size_t room_bytes;
};

/* A result taken from the core while waiting for another one. */
struct kept {
	struct kept *next;
	struct cairn_result result;
};

struct batch {
	struct mmsghdr header[BATCH];
	struct iovec part[BATCH];
	struct sockaddr_in address[BATCH];
	uint8_t data[BATCH][DATAGRAM_BYTES];
	uint32_t count; /* filled */
	uint32_t done;	/* of those, sent */
};

struct cairn {
	struct client_core *core;
	struct endpoint server[CLIENT_SERVERS_MAX];
	uint32_t server_count; /* in the list */
	uint32_t place_count;  /* with those of nodes that others tell of, by number, behind them */
	uint8_t told_by[CLIENT_SERVERS_MAX]; /* of those: the place in the list that led there */
	uint16_t used;	       /* bitmap: places where operations for any server may go */
	uint16_t unwanted;     /* bitmap: places of the list that direct_places has given up */
	bool at_home;	       /* a node is where it says that it is: so are the others */
	bool named;	       /* by names, some servers of the list */
	struct lookup *lookup; /* under way; NULL: none */
	uint64_t looked_up_ns; /* when one began last */
	char endpoints[ENDPOINTS_BYTES];
	uint64_t asked_ns;  /* which nodes there are */
	uint64_t asked_for; /* requests that had been sent then */
	uint32_t current;   /* where CAIRN_ANY_SERVER begins */
	uint32_t spread;    /* where CAIRN_SPREAD began last */
	/* Of each server: operations that began there, and until when CAIRN_SPREAD avoids it. */
	uint32_t begun[CLIENT_SERVERS_MAX];
	uint64_t poor_ns[CLIENT_SERVERS_MAX];
	int fd; /* -1: none could be had */
	uint64_t fd_device, fd_inode;
	uint32_t *own; /* 0: this process is a copy of the one that wrote it; NULL: ask pid */
	pid_t pid;
	uint64_t now_ns;  /* when it was looked at last */
	uint64_t tick_ns; /* the kernel's clock when an operation looked at the time last */
	uint64_t nap_ns;  /* receiving may sleep if there is more time than this */
	bool quiet;	  /* nothing came while it slept last */
	bool waited;	  /* cairn_wait has just received */
	uint32_t open;
	bool unsent; /* something was submitted since */
	uint32_t slot_count;
	uint32_t slot_free;
	struct slot *slots;
	struct kept *kept_free, *kept_head, **kept_tail;
	struct kept *kept;
	uint64_t timeout_ns;
	bool brisk; /* its servers have less than some ticks of the kernel's clock to answer */
	uint64_t looked_ns; /* at the MTU to the servers */
	int64_t asleep_ns;  /* the machine was suspended for so long since it started */
	uint64_t versions_above;
	uint64_t oversized, foreign_source, send_errors;
	struct client_completion completion; /* the last one taken */
	struct batch out, in;
};

uint64_t client_clock_ns(void);

/*
 * client_clocks_differ: so much more does the first clock show; less than that for who loses the
 * core between the two.
 */
int64_t client_clocks_differ(clockid_t first, clockid_t second);

/*
 * client_anew: with numbers of its own (client_core_anew), and, for a copy of the process, a socket
 * of its own. client_own: that, if this process has got the handle by fork(); before anything is
 * begun, sent or received.
 */
void client_anew(struct cairn *c, bool copied);

static inline bool client_is_copy(const struct cairn *c)
{
	return c->own ? *c->own == 0 : c->pid != getpid();
}

static inline void client_own(struct cairn *c)
{
	if (client_is_copy(c))
		client_anew(c, true);
}

/*
 * places_look: takes what nodes have told of others, and asks again. While nobody answers: looks up
 * names, and goes over to a cluster that goes on with the data of this one.
 */
void places_look(struct cairn *c);

/*
 * datagrams_open: the socket, into c->fd. 0, or a negative errno; then there may be one all the
 * same. _again: another one under the same number, for programs wait for that. _close: unless the
 * program has closed it, and the number is somebody else's.
 */
int datagrams_open(struct cairn *c);
void datagrams_open_again(struct cairn *c);
void datagrams_close(struct cairn *c);

/* datagrams_send: what the core has to say; what the socket has no room for stays. */
void datagrams_send(struct cairn *c);

/*
 * datagrams_receive: gives the core what has arrived, and sets c->now_ns. Never sleeps. all: until
 * nothing is left.
 */
void datagrams_receive(struct cairn *c, bool all);

/*
 * datagrams_wait: the same, but sleeps until something arrives, the core's next timer, or
 * timeout_ns from c->now_ns. 0, or -EINTR: a signal handler ran.
 */
int datagrams_wait(struct cairn *c, uint64_t timeout_ns);

/* client_has_room: an operation can be begun. */
static inline bool client_has_room(const struct cairn *c)
{
	return c->open < c->slot_count;
}

/*
 * client_begin: hands an operation to the core; there is room. Returns its slot. tag, kind: for its
 * result.
 */
uint32_t client_begin(struct cairn *c, struct client_op *op, uint64_t tag, enum cairn_kind kind);

/*
 * client_collect: waits until the operations of these slots (NONE: none) have ended, and stores
 * their results in the same order. Those of others are kept for cairn_poll.
 */
void client_collect(struct cairn *c, const uint32_t *slots, uint32_t count,
		    struct cairn_result *results);

/* client_rest: waits so long, while everything under way goes on. */
void client_rest(struct cairn *c, uint64_t ns);

#endif
