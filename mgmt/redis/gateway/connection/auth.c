/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/connection/auth.h"

#include "mgmt/redis/gateway/admin/basics.h"
#include "mgmt/redis/gateway/admin/slots.h"
#include "mgmt/redis/gateway/connection/clients.h"
#include "mgmt/redis/gateway/gateway.h"

bool auth_is_login(const struct request *r)
{
	if (!r->command)
		return false;
	for (uint32_t i = 2; i < r->argc && r->command->serve == auth_hello; i += 2)
		if (text_is(r->argv[i], "auth"))
			return true;
	return r->command->serve == auth_login;
}

void auth_login(struct request *r)
{
	if (r->argc > 3)
		reply_error(&r->reply, REPLY_SYNTAX);
	else if (acl_log_in(r, r->argc == 3 ? r->argv[1] : text_of("default"),
			    r->argv[r->argc - 1]))
		reply_ok(&r->reply);
}

static bool hello_options(struct request *r)
{
	const struct text *login = NULL, *name = NULL;

	for (uint32_t i = 2; i < r->argc; i += 2) {
		if (text_is(r->argv[i], "auth") && i + 2 < r->argc)
			login = &r->argv[++i];
		else if (text_is(r->argv[i], "setname") && i + 1 < r->argc)
			name = &r->argv[i + 1];
		else
			return reply_error(&r->reply, "ERR Syntax error in HELLO option '%.*s'",
					   TEXT_SHOWN(r->argv[i]));
	}
	if (login && !acl_log_in(r, login[0], login[1]))
		return false;
	/* Unlike Redis, accept a client without a user. Lettuce greets its sentinels this way. */
	return !name || clients_label(r, CONNECTION_NAME, *name);
}

void auth_hello(struct request *r)
{
	struct connection *c = r->connection;
	struct reply *reply = &r->reply;
	int64_t protocol = c->resp3 ? 3 : 2;
	struct announce master;

	if (r->argc > 1 && !text_integer(r->argv[1], &protocol))
		reply_error(reply, "ERR Protocol version is not an integer or out of range");
	else if (protocol != 2 && protocol != 3)
		reply_error(reply, "NOPROTO unsupported protocol version");
	if (reply_is_error(reply) || !hello_options(r))
		return;
	reply->resp3 = c->resp3 = protocol == 3;
	reply_map(reply, 7);
	reply_string(reply, "server");
	reply_string(reply, "redis");
	reply_string(reply, "version");
	reply_string(reply, BASICS_REDIS_VERSION);
	reply_string(reply, "proto");
	reply_integer(reply, protocol);
	reply_string(reply, "id");
	reply_integer(reply, (int64_t)c->id);
	reply_string(reply, "mode");
	reply_string(reply, slots_is_cluster(c) ? "cluster" : "standalone");
	reply_string(reply, "role");
	reply_string(reply, slots_find_master(c, &master) ? "replica" : "master");
	reply_string(reply, "modules");
	reply_array(reply, 0);
}
