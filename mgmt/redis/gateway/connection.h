/* SPDX-License-Identifier: Apache-2.0 */
/*
 * connection.h: one client, without its socket: bytes in, bytes out. Replies leave in the order of
 * their commands.
 *
 * Commands on keys are under way together, those on one key in order; so are PUBLISHes that follow
 * each other. Any other command waits for all before it, and all behind it wait for it.
 *
 * What it takes is bounded: it reads no more while too much is under way, or half of what may be
 * unread is; and it is ended when it has more than that all the same.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_CONNECTION_H
#define CAIRN_MGMT_REDIS_GATEWAY_CONNECTION_H

#include "mgmt/redis/gateway/pubsub.h"
#include "mgmt/redis/gateway/transaction.h"
#include "mgmt/redis/gateway/user.h"

#define CONNECTION_ADDRESS_BYTES 24u

enum connection_origin {
	CONNECTION_NEAR,     /* of this machine, or [redis] open says that all are trusted */
	CONNECTION_FAR,	     /* it needs a password, whatever the users' rules say */
	CONNECTION_OPERATOR, /* by the gateway's own socket: it needs none */
};

enum connection_order { CONNECTION_ALONE, CONNECTION_KEYS, CONNECTION_MESSAGES };
enum connection_label {
	CONNECTION_NAME,
	CONNECTION_LIBRARY,
	CONNECTION_VERSION,
	CONNECTION_LABELS
};

struct connection {
	/* Of whoever has the socket. */
	void *owner; /* NULL after connection_close */
	int fd;
	char address[CONNECTION_ADDRESS_BYTES], own_address[CONNECTION_ADDRESS_BYTES];

	struct gateway *gateway;
	struct list link;     /* all */
	struct list turn;     /* it may be able to go on; or it waits for the users */
	struct list news;     /* for its owner */
	struct list unproven; /* it has not logged in, or has sent no command yet */
	struct account account;
	uint64_t id, opened_ns, received_ns;

	struct buffer in, out;
	size_t in_at, out_at; /* what is before has been taken */
	struct query query;
	struct request *next; /* is read, and waits for its turn */
	struct request *first, *last;
	uint32_t under_way;
	size_t under_way_bytes;
	enum connection_order order; /* of those */
	bool input_ended;
	bool is_ending; /* it begins no more */
	bool is_deaf;	/* nothing more is sent */
	bool advances;

	enum connection_origin origin;
	const struct user *user; /* NULL: it has to log in */
	struct buffer login;	 /* the name that it has logged in with */
	uint8_t password[USER_HASH_BYTES];
	uint8_t wrong_passwords, strange_commands;
	uint8_t db;
	bool select_unchecked; /* SELECT was accepted before the ACL was loaded */
	bool resp3;
	bool replies_off, skips_reply;
	const struct command *command; /* the last one */
	uint64_t wrote_ns;	       /* when a change was confirmed last */
	struct buffer label[CONNECTION_LABELS];
	struct transaction transaction;
	struct table subscribed[PUBSUB_KINDS];
	struct alarm alarm;
	struct request *waits; /* for that */
};

/* ---- for its owner, who looks again when it is among the gateway's news ---- */

struct connection *connection_open(struct gateway *g, enum connection_origin origin, void *owner);

/* connection_close: the socket is gone. It is freed when nothing is under way any more. */
void connection_close(struct connection *c);

/* connection_input: the gateway's time was read after these bytes came. No bytes: that was all. */
bool connection_wants_input(const struct connection *c);
void connection_input(struct connection *c, struct text bytes);

/* connection_output: what is to be sent. connection_sent: so much of it was. */
struct text connection_output(const struct connection *c);
void connection_sent(struct connection *c, size_t bytes);

/* connection_is_over: its socket is to be closed. */
bool connection_is_over(const struct connection *c);

/* ---- for the gateway and its commands ---- */

/* connection_advance: begins what can be begun; frees one that is closed, and done. */
void connection_advance(struct connection *c);

/* connection_say: out of turn. */
void connection_say(struct connection *c, struct text bytes);

/* connection_end: after the replies to what is under way. connection_kill: without them. */
void connection_end(struct connection *c);
void connection_kill(struct connection *c);

/* connection_wait: `then` is called with its alarm, and finds r in `waits`. */
void connection_wait(struct request *r, uint64_t ns, void (*then)(struct alarm *t));

/* connection_user_name: "default" for one that has to log in. */
struct text connection_user_name(const struct connection *c);

#endif
