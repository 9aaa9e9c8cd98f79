/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/admin/sentinel.h"

#include "mgmt/redis/gateway/connection/connection.h"

#define SERVICE_NAME "mymaster" /* listed by SENTINEL MASTERS; other commands accept any name */

/* Split the connection's local address. Returns false with an error reply for a UNIX socket. */
static bool own_address(struct request *r, struct text *ret_host, struct text *ret_port)
{
	const char *address = r->connection->own_address, *colon = strrchr(address, ':');
	size_t bracket = address[0] == '[';

	if (!colon || strcmp(colon, ":0") == 0) {
		reply_error(&r->reply,
			    "ERR SENTINEL needs a TCP connection; connect to [redis] listen or "
			    "tls_listen");
		return false;
	}
	*ret_host = (struct text) { (const uint8_t *)address + bracket,
				    (size_t)(colon - address) - 2 * bracket };
	*ret_port = text_of(colon + 1);
	return true;
}

void sentinel_address(struct request *r)
{
	struct text host, port;

	if (!own_address(r, &host, &port))
		return;
	reply_array(&r->reply, 2);
	reply_bulk(&r->reply, host);
	reply_bulk(&r->reply, port);
}

static void describe(struct reply *reply, struct text name, struct text host, struct text port)
{
	const struct {
		const char *name;
		struct text value;
	} fields[] = {
		{ "name", name },
		{ "ip", host },
		{ "port", port },
		{ "flags", text_of("master") },
		{ "role-reported", text_of("master") },
		{ "config-epoch", text_of("0") },
		{ "num-slaves", text_of("0") },
		{ "num-other-sentinels", text_of("0") },
		{ "quorum", text_of("1") },
	};

	reply_map(reply, ARRAY_LEN(fields));
	for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
		reply_string(reply, fields[i].name);
		reply_bulk(reply, fields[i].value);
	}
}

void sentinel_master(struct request *r)
{
	struct text host, port;

	if (own_address(r, &host, &port))
		describe(&r->reply, r->argv[2], host, port);
}

void sentinel_masters(struct request *r)
{
	struct text host, port;

	if (!own_address(r, &host, &port))
		return;
	reply_array(&r->reply, 1);
	describe(&r->reply, text_of(SERVICE_NAME), host, port);
}

void sentinel_none(struct request *r)
{
	reply_array(&r->reply, 0);
}

bool sentinel_is_event(struct text name)
{
	static const char *const events[] = {
		"+switch-master", "switch-master", "[-+]sdown",		 "[-+]odown",
		"+slave",	  "+sentinel",	   "+slave-reconf-done", "+replica-reconf-done",
	};

	for (size_t i = 0; i < ARRAY_LEN(events); i++)
		if (text_equal(name, text_of(events[i])))
			return true;
	return false;
}
