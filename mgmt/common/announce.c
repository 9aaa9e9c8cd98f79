/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/announce.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/common/host_routes.h"

#define DIGITS	   "0123456789"
#define HOST_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-_" DIGITS
#define RESERVED   "hosted:"

static bool is_host(const char *host, bool is_ipv6)
{
	struct in6_addr six;
	struct in_addr four;

	if (is_ipv6)
		return inet_pton(AF_INET6, host, &six) == 1 && !IN6_IS_ADDR_UNSPECIFIED(&six);
	if (host[strspn(host, DIGITS ".")] == 0)
		return inet_pton(AF_INET, host, &four) == 1 && four.s_addr != INADDR_ANY;
	return host[strspn(host, HOST_CHARS)] == 0;
}

bool announce_parse(const char *text, struct announce *ret_announce)
{
	struct announce a = { 0 };
	bool is_ipv6 = text[0] == '[';
	const char *host = text + is_ipv6;
	size_t bytes = strcspn(host, is_ipv6 ? "]" : ":");

	if (bytes >= sizeof(a.host) || (is_ipv6 && host[bytes] != ']'))
		return false;
	memcpy(a.host, host, bytes);
	if (text[0] != 0 && !is_host(a.host, is_ipv6))
		return false;
	const char *rest = host + bytes + is_ipv6;

	if (rest[0] != 0) {
		unsigned long port = strtoul(rest + 1, NULL, 10);

		if (rest[0] != ':' || rest[1 + strspn(rest + 1, DIGITS)] != 0 || port == 0 ||
		    port > UINT16_MAX)
			return false;
		a.port = (uint16_t)port;
	}
	*ret_announce = a;
	return true;
}

const char *announce_check_names(const char *names)
{
	for (const char *c = names; *c; c++) {
		if (*c == ',' || (uint8_t)*c < ' ')
			return "contains a comma or a control character";
		if ((c == names || c[-1] == ' ') && strncmp(c, RESERVED, strlen(RESERVED)) == 0)
			return "uses the reserved prefix \"" RESERVED "\"";
	}
	return NULL;
}

const char *announce_url(const char *host, uint16_t port, bool tls, char out[ANNOUNCE_URL_BYTES])
{
	snprintf(out, ANNOUNCE_URL_BYTES, strchr(host, ':') ? "%s://[%s]:%u" : "%s://%s:%u",
		 tls ? "rediss" : "redis", host, port);
	return out;
}

bool announce_add_host(char *field, size_t bytes, const char *host)
{
	size_t at = strlen(field) + 1, host_bytes = strlen(host) + 1;

	if (strcmp(field, host) == 0)
		return true;
	if (at + host_bytes > bytes)
		return false;
	memcpy(field + at, host, host_bytes);
	return true;
}

const char *announce_second_host(const char *field, size_t bytes)
{
	size_t at = strnlen(field, bytes) + 1;
	bool has_second = at < bytes && field[at] != 0 && memchr(field + at, 0, bytes - at);

	return has_second ? field + at : field;
}

/* ---- choosing ---- */

static bool is_remote(const struct config_endpoint *e)
{
	return config_endpoint_is_host(e) && !config_endpoint_is_loopback(e);
}

/* Prefers IPv4, which a listener on "::" also accepts. */
static struct config_endpoint find_interface_address(bool allow_ipv6)
{
	struct config_endpoint best = { .ip = INADDR_LOOPBACK };
	struct ifaddrs *all;

	if (getifaddrs(&all) < 0)
		return best;
	for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
		int family = i->ifa_addr && (i->ifa_flags & IFF_UP) ? i->ifa_addr->sa_family : 0;
		struct sockaddr_storage address = { 0 };

		if (family != AF_INET && (family != AF_INET6 || !allow_ipv6))
			continue;
		memcpy(&address, i->ifa_addr,
		       family == AF_INET ? sizeof(struct sockaddr_in)
					 : sizeof(struct sockaddr_in6));
		struct config_endpoint e = config_endpoint_from_socket(&address);
		bool is_link_local = e.is_ipv6 && e.ipv6[0] == 0xfe;

		if (!e.is_ipv6 && host_routes_is_service(e.ip))
			continue;
		bool is_better = !is_remote(&best) || (best.is_ipv6 && !e.is_ipv6);

		if (is_remote(&e) && !is_link_local && is_better)
			best = e;
	}
	freeifaddrs(all);
	return best;
}

static struct config_endpoint find_own_address(const struct config *c, struct config_endpoint at)
{
	const struct config_endpoint *control = &c->control_listen;
	const struct config_endpoint data = { .ip = c->net_address.ip };
	bool accepts_control_family = at.is_ipv6 || !control->is_ipv6;

	if (config_endpoint_is_host(&at))
		return at;
	if (control->port != 0 && is_remote(control) && accepts_control_family)
		return *control;
	if (config_is_udp(c) && is_remote(&data))
		return data;
	return find_interface_address(at.is_ipv6);
}

struct announce announce_choose(const struct config *c, struct config_endpoint at, bool tls)
{
	bool has_tls_setting = tls && c->redis_tls_announce[0] != 0;
	/* The port in announce belongs to listen, unless the gateway has only tls_listen. */
	bool describes_tls = has_tls_setting || c->redis_listen.port == 0;
	const struct config_endpoint *described =
		describes_tls ? &c->redis_tls_listen : &c->redis_listen;
	struct announce chosen = { 0 };

	(void)announce_parse(has_tls_setting ? c->redis_tls_announce : c->redis_announce, &chosen);
	if (chosen.port == 0 || at.port == 0 || !config_endpoint_equal(&at, described))
		chosen.port = at.port;
	if (chosen.host[0] == 0) {
		at = find_own_address(c, at);
		config_endpoint_host(&at, chosen.host);
		chosen.is_automatic = true;
	}
	return chosen;
}
