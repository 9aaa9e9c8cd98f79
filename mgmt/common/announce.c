/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/announce.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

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
	if (names[strspn(names, " ")] == 0)
		return "contains no name";
	for (const char *c = names; *c; c++) {
		if (*c == ',' || (uint8_t)*c < ' ')
			return "contains a comma or a control character";
		if ((c == names || c[-1] == ' ') && strncmp(c, RESERVED, strlen(RESERVED)) == 0)
			return "uses the reserved prefix \"" RESERVED "\"";
	}
	return NULL;
}
