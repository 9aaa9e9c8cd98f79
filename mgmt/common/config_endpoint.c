/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/config_endpoint.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

bool config_ip_parse(const char *text, uint32_t *ret_ip)
{
	unsigned part[4];
	int end = 0;

	if (sscanf(text, "%3u.%3u.%3u.%3u%n", &part[0], &part[1], &part[2], &part[3], &end) != 4 ||
	    text[end] != 0 || strspn(text, "0123456789.") != strlen(text))
		return false;
	for (int i = 0; i < 4; i++)
		if (part[i] > 255)
			return false;
	*ret_ip = part[0] << 24 | part[1] << 16 | part[2] << 8 | part[3];
	return true;
}

static struct config_endpoint of_ipv6(const struct in6_addr *address, uint16_t port)
{
	struct config_endpoint e = { .port = port, .is_ipv6 = !IN6_IS_ADDR_V4MAPPED(address) };

	if (e.is_ipv6)
		memcpy(e.ipv6, address, sizeof(e.ipv6));
	else
		e.ip = ntohl(address->s6_addr32[3]);
	return e;
}

bool config_endpoint_parse(const char *text, struct config_endpoint *ret)
{
	char host[CONFIG_ENDPOINT_BYTES], digits[6], surplus;
	struct in6_addr v6;
	uint32_t v4;

	if (*text == '\0') {
		*ret = (struct config_endpoint) { 0 };
		return true;
	}
	bool is_ipv6 = sscanf(text, "[%45[^]]]:%5[0-9]%c", host, digits, &surplus) == 2;

	if (!is_ipv6 && sscanf(text, "%15[^:]:%5[0-9]%c", host, digits, &surplus) != 2)
		return false;
	unsigned long port = strtoul(digits, NULL, 10);

	if (port == 0 || port > UINT16_MAX)
		return false;
	if (is_ipv6 && inet_pton(AF_INET6, host, &v6) == 1 && !IN6_IS_ADDR_LINKLOCAL(&v6))
		*ret = of_ipv6(&v6, (uint16_t)port);
	else if (!is_ipv6 && config_ip_parse(host, &v4))
		*ret = (struct config_endpoint) { .ip = v4, .port = (uint16_t)port };
	else
		return false;
	return true;
}

bool config_endpoint_parse_host(const char *text, struct config_endpoint *ret)
{
	char with_port[CONFIG_ENDPOINT_BYTES + 8];
	int bytes =
		snprintf(with_port, sizeof(with_port), strchr(text, ':') ? "[%s]:1" : "%s:1", text);

	if (bytes >= (int)sizeof(with_port) || !config_endpoint_parse(with_port, ret))
		return false;
	ret->port = 0;
	return true;
}

const char *config_endpoint_host(const struct config_endpoint *e, char out[CONFIG_ENDPOINT_BYTES])
{
	uint32_t ip = htonl(e->ip);

	if (e->is_ipv6)
		inet_ntop(AF_INET6, e->ipv6, out, CONFIG_ENDPOINT_BYTES);
	else
		inet_ntop(AF_INET, &ip, out, CONFIG_ENDPOINT_BYTES);
	return out;
}

const char *config_endpoint_text(const struct config_endpoint *e, char out[CONFIG_ENDPOINT_BYTES])
{
	char host[CONFIG_ENDPOINT_BYTES];

	out[0] = '\0';
	if (e->port != 0)
		snprintf(out, CONFIG_ENDPOINT_BYTES, e->is_ipv6 ? "[%.45s]:%u" : "%.45s:%u",
			 config_endpoint_host(e, host), e->port);
	return out;
}

static bool has_ipv6(const struct config_endpoint *e, const void *address)
{
	return memcmp(e->ipv6, address, sizeof(e->ipv6)) == 0;
}

bool config_endpoint_equal(const struct config_endpoint *a, const struct config_endpoint *b)
{
	return a->port == b->port && a->is_ipv6 == b->is_ipv6 && a->ip == b->ip &&
	       has_ipv6(a, b->ipv6);
}

/* The address "::" also accepts IPv4. */
static bool covers(const struct config_endpoint *wide, const struct config_endpoint *other)
{
	static const uint8_t any[sizeof(wide->ipv6)];

	if (wide->is_ipv6)
		return memcmp(wide->ipv6, any, sizeof(any)) == 0;
	return wide->ip == 0 && !other->is_ipv6;
}

bool config_endpoint_overlap(const struct config_endpoint *a, const struct config_endpoint *b)
{
	if (a->port == 0 || a->port != b->port)
		return false;
	return config_endpoint_equal(a, b) || covers(a, b) || covers(b, a);
}

bool config_endpoint_is_loopback(const struct config_endpoint *e)
{
	return e->is_ipv6 ? has_ipv6(e, &in6addr_loopback) : e->ip >> 24 == 127;
}

bool config_endpoint_is_host(const struct config_endpoint *e)
{
	if (e->is_ipv6)
		return !has_ipv6(e, &in6addr_any) && e->ipv6[0] != 0xff;
	return e->ip >> 24 != 0 && e->ip >> 28 < 14;
}

uint32_t config_endpoint_to_socket(const struct config_endpoint *e, struct sockaddr_storage *ret)
{
	struct sockaddr_in6 v6 = { .sin6_family = AF_INET6, .sin6_port = htons(e->port) };
	struct sockaddr_in v4 = { .sin_family = AF_INET,
				  .sin_port = htons(e->port),
				  .sin_addr.s_addr = htonl(e->ip) };

	if (!e->is_ipv6) {
		memcpy(ret, &v4, sizeof(v4));
		return sizeof(v4);
	}
	memcpy(&v6.sin6_addr, e->ipv6, sizeof(e->ipv6));
	memcpy(ret, &v6, sizeof(v6));
	return sizeof(v6);
}

struct config_endpoint config_endpoint_from_socket(const struct sockaddr_storage *address)
{
	struct sockaddr_in6 v6;
	struct sockaddr_in v4;

	if (address->ss_family == AF_INET6) {
		memcpy(&v6, address, sizeof(v6));
		return of_ipv6(&v6.sin6_addr, ntohs(v6.sin6_port));
	}
	if (address->ss_family != AF_INET)
		return (struct config_endpoint) { 0 };
	memcpy(&v4, address, sizeof(v4));
	return (struct config_endpoint) { .ip = ntohl(v4.sin_addr.s_addr),
					  .port = ntohs(v4.sin_port) };
}

int config_endpoint_bind(const struct config_endpoint *e, int type)
{
	struct sockaddr_storage address;
	socklen_t bytes = config_endpoint_to_socket(e, &address);
	int fd = socket(address.ss_family, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), on = 1, off = 0;

	if (fd < 0)
		return -1;
	if (e->is_ipv6)
		(void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
	if (type == SOCK_STREAM)
		(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	else /* this option also applies to IPv6 */
		(void)setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &on, sizeof(on));
	if (bind(fd, (const struct sockaddr *)&address, bytes) == 0)
		return fd;
	int error = errno;

	close(fd);
	errno = error;
	return -1;
}
