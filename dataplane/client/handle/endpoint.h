/* SPDX-License-Identifier: Apache-2.0 */
/*
 * endpoint.h: the endpoint list of libcairn: text to IPv4 addresses. Grammar in cairn.h
 * (struct cairn_options). Blocks in the resolver: for cairn_connect, and lookup.h.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_ENDPOINT_H
#define CAIRN_DATAPLANE_CLIENT_ENDPOINT_H

#include <stdbool.h>
#include <stdint.h>

#include "dataplane/client/include/cairn.h"

#define ENDPOINTS_BYTES (CAIRN_SERVERS_MAX * 300u) /* a longer list has needless blanks */

struct endpoint {
	uint32_t ip;   /* host byte order; 0: this node is not used */
	uint16_t port; /* of shard 0, or of the gateway */
	bool gateway;  /* every shard at the same port */
	bool named;    /* by a name, which may get another address, or currently has none */
	uint8_t entry; /* index of the entry in the text from which it comes */
};

/* Returns `text` or, if that is NULL, CAIRN_ENDPOINTS. Returns NULL if that is unset or empty. */
const char *endpoint_list_or_default(const char *text);

/*
 * Fills all of list[CAIRN_SERVERS_MAX], and returns the number of entries in the text. Each entry
 * has its first address at its own index. Further addresses of names follow, as far as they fit.
 *
 * Returns -ENOENT or -EAGAIN only if no entry has an address, and otherwise -EINVAL for a wrong
 * text. It writes the reason to error[CAIRN_ERROR_BYTES], also for a name that it has skipped. If
 * the only fault is an address that occurs twice, the list has all other addresses.
 */
int endpoint_parse(const char *text, struct endpoint *list, char *error);

/*
 * Moves each address of a newly parsed list to the index that it has in `known`, because name
 * servers rotate a name's addresses. If a name has lost an address, that index gets ip 0.
 */
void endpoint_keep_order(const struct endpoint *known, uint32_t count, struct endpoint *list);

/*
 * endpoint_is_near: a node that one at `first` has told of may be at this address: no group of
 * machines, and this machine, or those of a link, only if the first is there, too.
 */
bool endpoint_is_near(uint32_t first, uint32_t ip, uint16_t port);

/* endpoint_carries: bytes of the largest datagram to there, as the kernel knows the way now. */
uint32_t endpoint_carries(const struct endpoint *e);

#endif
