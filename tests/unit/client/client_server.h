/* SPDX-License-Identifier: Apache-2.0 */
/* client_server.h: a small server on loopback UDP, for tests of libcairn with its sockets. */
#ifndef CAIRN_TESTS_UNIT_CLIENT_CLIENT_SERVER_H
#define CAIRN_TESTS_UNIT_CLIENT_CLIENT_SERVER_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <netinet/in.h>

#include "dataplane/client/include/cairn.h"
#include "replication/core/wire/wire.h"

#define KEYS_MAX 32u
#define NS_PER_S 1000000000ull

struct record {
	char key[64];
	uint32_t key_bytes;
	uint8_t value[VALUE_BYTES_MAX];
	uint32_t value_bytes;
	bool exists;
	bool deleting; /* somebody tries to */
	uint64_t version;
};

/* server: one node of one shard. Enough of one to answer; replies of a datagram go out singly. */
struct server {
	int fd;
	uint16_t port;
	uint8_t node;
	bool mute; /* hears, does not answer */
	bool not_serving;
	bool old;    /* of a release below the floor */
	bool closed; /* takes part, and opens no sessions: a witness, or it still copies */
	uint32_t incarnation;
	uint32_t origin; /* its cluster was made for that backup, and knows sessions since */
	uint64_t cluster;
	uint64_t before; /* whose data it goes on with, too; 0: nobody's */
	uint64_t number; /* of the client that opened a session last */
	uint8_t asked;	 /* bitmap of nodes whose address was asked for */
	uint32_t requests;
	uint32_t datagrams;
	uint16_t tells[NODES_MAX]; /* ports of the nodes it tells of; 0: it knows none there */
	uint32_t unanswered;	   /* requests heard while mute */
	struct record records[KEYS_MAX];
	struct sockaddr_in client;
};

void server_open(struct server *s, uint8_t node);

/* server_step: one datagram, if there is one; waits for it when block. false: none, or "quit". */
bool server_step(struct server *s, bool block);

/* connect_to: a handle for these servers, at `prefix` 127.0.0.1. */
struct cairn *connect_to(struct server *s, uint32_t count, const char *prefix, uint64_t timeout_ns);

/* run: steps client and servers until `want` results are there. Loopback loses nothing. */
void run(struct cairn *c, struct server *s, uint32_t count, struct cairn_result *results,
	 uint32_t want);

#endif
