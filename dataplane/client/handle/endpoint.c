/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/handle/endpoint.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "replication/core/types.h"

#define IP_AND_UDP_BYTES 28u
#define ITEM_BYTES_MAX	 280u /* "gw:", a host name of 253 characters, ":65535" */

static int wrong(char *error, const char *entry, const char *what, int status)
{
	snprintf(error, CAIRN_ERROR_BYTES, "endpoint '%.60s': %s", entry, what);
	return status;
}

/* port_parse: 1..max in decimal; 0 when it is anything else. */
static uint16_t port_parse(const char *text, uint32_t max)
{
	uint32_t port = 0;

	if (*text == '\0')
		return 0;
	for (; *text != '\0'; text++) {
		if (*text < '0' || *text > '9')
			return 0;
		port = port * 10 + (uint32_t)(*text - '0');
		if (port > max)
			return 0;
	}
	return (uint16_t)port;
}

static int host_resolve(const char *host, uint32_t *ret_ip, bool *ret_named)
{
	const struct addrinfo hints = { .ai_family = AF_INET, .ai_socktype = SOCK_DGRAM };
	struct addrinfo *found = NULL;
	struct in_addr numeric;
	struct sockaddr_in address;
	int error;

	if (inet_pton(AF_INET, host, &numeric) == 1) {
		*ret_ip = ntohl(numeric.s_addr);
		return 0;
	}
	*ret_named = true;
	error = getaddrinfo(host, NULL, &hints, &found);
	if (error)
		return error == EAI_AGAIN ? -EAGAIN : -ENOENT;
	memcpy(&address, found->ai_addr, sizeof(address));
	freeaddrinfo(found);
	*ret_ip = ntohl(address.sin_addr.s_addr);
	return 0;
}

static const char blank[] = " \t\r\n";

/* trim: blanks and line ends around it come with files, secrets and lists. */
static const char *trim(const char *text, size_t *bytes)
{
	size_t before = strspn(text, blank);

	before = before < *bytes ? before : *bytes;
	*bytes -= before;
	text += before;
	while (*bytes > 0 && strchr(blank, text[*bytes - 1]))
		(*bytes)--;
	return text;
}

static int entry_parse(const char *text, size_t bytes, struct endpoint *ret, char *error)
{
	char entry[ITEM_BYTES_MAX], host[ITEM_BYTES_MAX];
	struct endpoint e = { 0 };
	char *colon;
	int status;

	text = trim(text, &bytes);
	if (bytes == 0) {
		*ret = e;
		return 0;
	}
	snprintf(entry, sizeof(entry), "%.*s", (int)(bytes < sizeof(entry) ? bytes : 0), text);
	if (bytes >= sizeof(entry))
		return wrong(error, text, "too long; expected host:port", -EINVAL);
	if (strpbrk(entry, blank))
		return wrong(error, entry, "contains a space; separate endpoints with commas",
			     -EINVAL);
	e.gateway = strncmp(entry, "gw:", 3) == 0;
	memcpy(host, entry + (e.gateway ? 3 : 0), strlen(entry) + 1 - (e.gateway ? 3 : 0));
	colon = strrchr(host, ':');
	if (!colon || colon == host)
		return wrong(error, entry, "expected host:port or gw:host:port", -EINVAL);
	*colon = '\0';
	e.port = port_parse(colon + 1, e.gateway ? UINT16_MAX : UINT16_MAX - SHARDS_MAX + 1);
	if (e.port == 0)
		return wrong(error, entry,
			     e.gateway ? "port must be 1..65535"
				       : "port must be 1..65472 (shard s is at port + s)",
			     -EINVAL);
	status = host_resolve(host, &e.ip, &e.named);
	if (status == -EAGAIN)
		return wrong(error, entry, "the name server did not respond; try again", status);
	if (status)
		return wrong(error, entry, "no IPv4 address for this name; check the spelling",
			     status);
	if (e.ip == 0)
		return wrong(error, entry, "0.0.0.0 is not the address of a node", -EINVAL);
	*ret = e;
	return 0;
}

/* endpoint_repeated: the newest entry is the address of an earlier one. */
static bool endpoint_repeated(const struct endpoint *list, uint32_t newest)
{
	for (uint32_t i = 0; i < newest; i++) {
		if (list[i].ip != 0 && list[i].ip == list[newest].ip &&
		    list[i].port == list[newest].port)
			return true;
	}
	return false;
}

bool endpoint_is_near(uint32_t first, uint32_t ip, uint16_t port)
{
	bool local = ip >> 24 == 127, link = ip >> 16 == 0xa9fe; /* 169.254 */

	return port != 0 && port <= UINT16_MAX - SHARDS_MAX + 1 && ip >> 24 != 0 &&
	       ip >> 24 < 224 && local == (first >> 24 == 127) && link == (first >> 16 == 0xa9fe);
}

int endpoint_parse(const char *text, struct endpoint *list, char *error)
{
	uint32_t count = 0;
	bool any = false;

	for (;;) {
		size_t bytes = strcspn(text, ",");
		int status;

		if (count == CAIRN_SERVERS_MAX) {
			snprintf(error, CAIRN_ERROR_BYTES,
				 "endpoints: more than %u; list one per node", CAIRN_SERVERS_MAX);
			return -EINVAL;
		}
		status = entry_parse(text, bytes, &list[count], error);
		if (status)
			return status;
		if (endpoint_repeated(list, count))
			return wrong(error, text, "given twice; list each node once", -EINVAL);
		any = any || list[count].ip != 0;
		count++;
		if (text[bytes] == '\0')
			break;
		text += bytes + 1;
	}
	if (!any) {
		snprintf(error, CAIRN_ERROR_BYTES,
			 "endpoints: empty; expected host:port,host:port,... with one entry per "
			 "node");
		return -EINVAL;
	}
	return (int)count;
}

uint32_t endpoint_carries(const struct endpoint *e)
{
	const struct sockaddr_in to = { .sin_family = AF_INET,
					.sin_addr.s_addr = htonl(e->ip),
					.sin_port = htons(e->port) };
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	int mtu = 0;
	socklen_t length = sizeof(mtu);

	/* Connecting sends nothing: it looks up the route. */
	if (fd < 0 || connect(fd, (const struct sockaddr *)&to, sizeof(to)) != 0 ||
	    getsockopt(fd, IPPROTO_IP, IP_MTU, &mtu, &length) != 0)
		mtu = 0;
	if (fd >= 0)
		close(fd);
	return mtu > (int)IP_AND_UDP_BYTES ? (uint32_t)mtu - IP_AND_UDP_BYTES : FRAME_PAYLOAD_MAX;
}
