/* SPDX-License-Identifier: Apache-2.0 */
/* An IPv4 or IPv6 address and port on a kernel interface, as cairnd and the gateway use them. */
#ifndef CAIRN_MGMT_COMMON_CONFIG_ENDPOINT_H
#define CAIRN_MGMT_COMMON_CONFIG_ENDPOINT_H

#include <stdbool.h>
#include <stdint.h>

#define CONFIG_ENDPOINT_BYTES 56u /* of the text form */

struct sockaddr_storage;

/* Port 0 means none. An IPv4-mapped address is stored as IPv4, and the unused field is zero. */
struct config_endpoint {
	uint32_t ip; /* host byte order */
	uint16_t port;
	bool is_ipv6;
	uint8_t ipv6[16];
};

/* Parse an IPv4 address into host byte order. Unlike inet_pton(), this allows leading zeros. */
bool config_ip_parse(const char *text, uint32_t *ret_ip);

/* Parse "192.0.2.1:80", "[2001:db8::1]:80" or "". Link-local IPv6 addresses are rejected. */
bool config_endpoint_parse(const char *text, struct config_endpoint *ret);

/* Parse "192.0.2.1" or "2001:db8::1". The result has port 0. */
bool config_endpoint_parse_host(const char *text, struct config_endpoint *ret);

/* Format the endpoint as above, or only its address without brackets. Both return `out`. */
const char *config_endpoint_text(const struct config_endpoint *e, char out[CONFIG_ENDPOINT_BYTES]);
const char *config_endpoint_host(const struct config_endpoint *e, char out[CONFIG_ENDPOINT_BYTES]);

bool config_endpoint_equal(const struct config_endpoint *a, const struct config_endpoint *b);
bool config_endpoint_is_loopback(const struct config_endpoint *e);

/* Return whether two TCP listeners cannot both exist. A port of 0 overlaps with nothing. */
bool config_endpoint_overlap(const struct config_endpoint *a, const struct config_endpoint *b);

/* Return false for wildcard, multicast and reserved addresses. */
bool config_endpoint_is_host(const struct config_endpoint *e);

/* Return the length of the socket address. */
uint32_t config_endpoint_to_socket(const struct config_endpoint *e, struct sockaddr_storage *ret);

/* The result has port 0 for other address families. */
struct config_endpoint config_endpoint_from_socket(const struct sockaddr_storage *address);

/*
 * Return a bound, non-blocking socket of type SOCK_STREAM or SOCK_DGRAM, or -1 with errno set. The
 * address "::" also accepts IPv4. A datagram socket may bind an address that is not assigned yet.
 */
int config_endpoint_bind(const struct config_endpoint *e, int type);

#endif
