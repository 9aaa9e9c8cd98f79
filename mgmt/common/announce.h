/* SPDX-License-Identifier: Apache-2.0 */
/* announce.h: the syntax of the [redis] settings that a gateway reports to Sentinel clients. */
#ifndef CAIRN_MGMT_COMMON_ANNOUNCE_H
#define CAIRN_MGMT_COMMON_ANNOUNCE_H

#include <stdbool.h>
#include <stdint.h>

#define ANNOUNCE_HOST_BYTES 254u

struct announce {
	char host[ANNOUNCE_HOST_BYTES]; /* without brackets; empty if not given */
	uint16_t port;			/* 0 if not given */
};

/*
 * Parse "", "HOST" or "HOST:PORT". HOST is a host name, an IPv4 address or an IPv6 address in
 * brackets. Returns false for anything else, including a wildcard address.
 */
bool announce_parse(const char *text, struct announce *ret_announce);

/* Check a list of service names, separated by spaces. Returns NULL, or the reason for refusal. */
const char *announce_check_names(const char *names);

#endif
