/* SPDX-License-Identifier: Apache-2.0 */
/* announce.h: the addresses and service names that a node reports to Redis clients. */
#ifndef CAIRN_MGMT_COMMON_ANNOUNCE_H
#define CAIRN_MGMT_COMMON_ANNOUNCE_H

#include "mgmt/common/config.h"

#define ANNOUNCE_HOST_BYTES 254u
#define ANNOUNCE_URL_BYTES  (ANNOUNCE_HOST_BYTES + 32u)

struct announce {
	char host[ANNOUNCE_HOST_BYTES]; /* without brackets; empty if not given */
	uint16_t port;			/* 0 if not given */
	bool is_automatic;		/* announce_choose() found no setting for the host */
};

/*
 * Parse "", "HOST" or "HOST:PORT". HOST is a host name, an IPv4 address or an IPv6 address in
 * brackets. Returns false for anything else, including a wildcard address.
 */
bool announce_parse(const char *text, struct announce *ret_announce);

/*
 * Choose the address that Sentinel and cluster clients receive for the listener at `at`.
 *
 * The host comes from [redis] tls_announce or announce, or else from `at`. A wildcard is replaced
 * with the first non-loopback address among [control] listen, a udp: device and the interfaces that
 * are up. A port in those settings applies only to [redis] listen or tls_listen.
 */
struct announce announce_choose(const struct config *c, struct config_endpoint at, bool tls);

/* Returns `out`, filled with a URL such as "rediss://[fd00::1]:6380". */
const char *announce_url(const char *host, uint16_t port, bool tls, char out[ANNOUNCE_URL_BYTES]);

/*
 * A field of a message or record can hold a second host after the terminator of the first, where
 * releases before 0.8.0 ignore it. announce_add_host() appends it to a zero-padded field unless the
 * two are equal, and returns false if it does not fit. Without a second host, the first is
 * returned.
 */
bool announce_add_host(char *field, size_t bytes, const char *host);
const char *announce_second_host(const char *field, size_t bytes);

/* Check a list of service names, separated by spaces. Returns NULL, or the reason for refusal. */
const char *announce_check_names(const char *names);

#endif
