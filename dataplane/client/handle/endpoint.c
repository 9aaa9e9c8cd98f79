/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/handle/endpoint.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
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

struct addresses {
	uint32_t count;
	uint32_t ip[CAIRN_SERVERS_MAX];
};

static int host_resolve(const char *host, struct addresses *ret, bool *ret_named)
{
	const struct addrinfo hints = { .ai_family = AF_INET, .ai_socktype = SOCK_DGRAM };
	struct addrinfo *found = NULL;
	struct in_addr numeric;
	struct sockaddr_in address;
	int error;

	if (inet_pton(AF_INET, host, &numeric) == 1) {
		*ret = (struct addresses) { 1, { ntohl(numeric.s_addr) } };
		return 0;
	}
	*ret_named = true;
	error = getaddrinfo(host, NULL, &hints, &found);
	if (error)
		return error == EAI_AGAIN ? -EAGAIN : -ENOENT;
	for (struct addrinfo *a = found; a && ret->count < CAIRN_SERVERS_MAX; a = a->ai_next) {
		memcpy(&address, a->ai_addr, sizeof(address));
		ret->ip[ret->count++] = ntohl(address.sin_addr.s_addr);
	}
	freeaddrinfo(found);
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

/* Fills in `e` except for its address, even if the name has none. An empty entry keeps port 0. */
static int entry_parse(const char *text, size_t bytes, struct endpoint *e, struct addresses *found,
		       char *error)
{
	char entry[ITEM_BYTES_MAX], host[ITEM_BYTES_MAX];
	char *colon;
	int status;

	text = trim(text, &bytes);
	if (bytes == 0)
		return 0;
	snprintf(entry, sizeof(entry), "%.*s", (int)(bytes < sizeof(entry) ? bytes : 0), text);
	if (bytes >= sizeof(entry))
		return wrong(error, text, "too long; expected host:port", -EINVAL);
	if (strpbrk(entry, blank))
		return wrong(error, entry, "contains a space; separate endpoints with commas",
			     -EINVAL);
	e->gateway = strncmp(entry, "gw:", 3) == 0;
	memcpy(host, entry + (e->gateway ? 3 : 0), strlen(entry) + 1 - (e->gateway ? 3 : 0));
	colon = strrchr(host, ':');
	if (!colon || colon == host)
		return wrong(error, entry, "expected host:port or gw:host:port", -EINVAL);
	*colon = '\0';
	e->port = port_parse(colon + 1, e->gateway ? UINT16_MAX : UINT16_MAX - SHARDS_MAX + 1);
	if (e->port == 0)
		return wrong(error, entry,
			     e->gateway ? "port must be 1..65535"
				       : "port must be 1..65472 (shard s is at port + s)",
			     -EINVAL);
	status = host_resolve(host, found, &e->named);
	if (status == -EAGAIN)
		return wrong(error, entry, "the name server did not respond; try again", status);
	if (status)
		return wrong(error, entry, "no IPv4 address for this name; check the spelling",
			     status);
	if (found->ip[0] == 0)
		return wrong(error, entry, "0.0.0.0 is not the address of a node", -EINVAL);
	return 0;
}

/* Sets the endpoint to the first of the addresses that is not in the list yet, if there is one. */
static bool take_address(const struct endpoint *list, const struct addresses *found,
			 struct endpoint *e)
{
	for (uint32_t a = 0; a < found->count; a++) {
		bool is_free = found->ip[a] != 0;

		for (uint32_t i = 0; i < CAIRN_SERVERS_MAX; i++)
			is_free &= list[i].ip != found->ip[a] || list[i].port != e->port;
		if (is_free) {
			e->ip = found->ip[a];
			return true;
		}
	}
	return false;
}

static void add_further_addresses(struct endpoint *list, uint32_t count,
				  const struct addresses *found)
{
	uint32_t next = count;

	for (uint32_t i = 0; i < count; i++) {
		struct endpoint e = list[i];

		while (next < CAIRN_SERVERS_MAX && take_address(list, &found[i], &e))
			list[next++] = e;
	}
}

bool endpoint_is_near(uint32_t first, uint32_t ip, uint16_t port)
{
	bool local = ip >> 24 == 127, link = ip >> 16 == 0xa9fe; /* 169.254 */

	return port != 0 && port <= UINT16_MAX - SHARDS_MAX + 1 && ip >> 24 != 0 &&
	       ip >> 24 < 224 && local == (first >> 24 == 127) && link == (first >> 16 == 0xa9fe);
}

const char *endpoint_list_or_default(const char *text)
{
	const char *variable = text ? NULL : secure_getenv("CAIRN_ENDPOINTS");

	return variable && variable[0] ? variable : text;
}

int endpoint_parse(const char *text, struct endpoint *list, char *error)
{
	struct addresses found[CAIRN_SERVERS_MAX] = { 0 };
	const char *repeated = NULL;
	uint32_t count = 0;
	int failure = -EINVAL;
	bool any = false;

	memset(list, 0, CAIRN_SERVERS_MAX * sizeof(*list));
	for (;;) {
		size_t bytes = strcspn(text, ",");
		int status;

		if (count == CAIRN_SERVERS_MAX) {
			snprintf(error, CAIRN_ERROR_BYTES,
				 "endpoints: more than %u; list one per node", CAIRN_SERVERS_MAX);
			return -EINVAL;
		}
		list[count].entry = (uint8_t)count;
		status = entry_parse(text, bytes, &list[count], &found[count], error);
		if (status == -EINVAL)
			return status;
		if (status != 0)
			failure = failure == -EAGAIN ? failure : status;
		if (take_address(list, &found[count], &list[count]))
			any = true;
		else if (found[count].count != 0 && !repeated)
			repeated = text;
		count++;
		if (text[bytes] == '\0')
			break;
		text += bytes + 1;
	}
	add_further_addresses(list, count, found);
	if (repeated)
		return wrong(error, repeated, "given twice; list each node once", -EINVAL);
	if (!any && failure == -EINVAL)
		snprintf(error, CAIRN_ERROR_BYTES,
			 "endpoints: empty; expected host:port,host:port,... with one entry per "
			 "node");
	return any ? (int)count : failure;
}

void endpoint_keep_order(const struct endpoint *known, uint32_t count, struct endpoint *list)
{
	for (uint32_t i = 0; i < count; i++)
		for (uint32_t j = 0; j < count; j++) {
			struct endpoint other = list[j];
			uint8_t entry = list[i].ip != 0 ? list[i].entry : known[i].entry;

			if (other.ip == 0 || other.ip != known[i].ip || other.entry != entry)
				continue;
			list[j] = list[i];
			list[i] = other;
		}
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
