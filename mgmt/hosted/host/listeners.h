/* SPDX-License-Identifier: Apache-2.0 */
/*
 * listeners.h: the database's ports. They are bound only while this host can serve, so that a TCP
 * health check finds the owner, and clients of a former owner try the next address.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_LISTENERS_H
#define CAIRN_MGMT_HOSTED_HOST_LISTENERS_H

#include "mgmt/redis/net/socket.h"
#include "mgmt/redis/net/tls.h"

struct host;

enum listeners_kind { LISTENERS_PLAIN, LISTENERS_TLS, LISTENERS_KINDS };

struct listeners {
	struct socket socket[LISTENERS_KINDS];
	uint16_t port[LISTENERS_KINDS];	  /* of the open socket */
	bool is_refused[LISTENERS_KINDS]; /* the last attempt to listen has failed */
	bool is_complete;		  /* every port in the definition is open */
	struct problem problem;
	uint64_t failing_ns; /* since when no port could be opened, or 0 */
	uint64_t reload_ns;
	uint64_t address_check_ns;
	bool had_address; /* the node has held the service address since the ports opened */
	bool lacks_link;  /* no interface in that address's subnet has a carrier */
	struct tls tls;
};

void listeners_init(struct listeners *l, const struct config *config);

/* Open and close ports as the host's role and the definition require. */
void listeners_tick(struct host *h);

/* Accept connections. */
void listeners_step(struct host *h);
/* Return true if the database has a TLS port that this host cannot open. */
bool listeners_lack_certificate(const struct host *h);

void listeners_close(struct listeners *l);

/*
 * Return true if other machines can reach the ports or the cluster requires client credentials,
 * unless [redis] open is set.
 */
bool listeners_need_password(const struct host *h);

#endif
