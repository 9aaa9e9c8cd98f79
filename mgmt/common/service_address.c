/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/service_address.h"

#include <stdio.h>

#include "mgmt/common/config_keys.h"

#define SEPARATORS " ,"

int service_address_list(const struct config *c,
			 struct service_address ret_list[SERVICE_ADDRESSES_MAX])
{
	const char *at = c->hosted_addresses + strspn(c->hosted_addresses, SEPARATORS);
	int count = 0;

	if (c->redis_address != 0)
		ret_list[count++] = (struct service_address) { .ip = (uint32_t)c->redis_address };
	for (uint32_t i = 0; *at; i++) {
		struct service_address a = { 0 };
		char ip[17];
		int used = 0;

		if (i == HOSTED_MAX ||
		    sscanf(at, "%31[a-z0-9_-]=%16[^" SEPARATORS "]%n", a.database, ip, &used) !=
			    2 ||
		    !config_ip_parse(ip, &a.ip))
			return -1;
		ret_list[count++] = a;
		at += used;
		at += strspn(at, SEPARATORS);
	}
	return count;
}

uint32_t service_address_of(const struct config *c, const char *database)
{
	struct service_address list[SERVICE_ADDRESSES_MAX];

	for (int i = service_address_list(c, list); i-- > 0;)
		if (strcmp(list[i].database, database) == 0)
			return list[i].ip;
	return 0;
}

static bool is_wildcard(const struct config_endpoint *at)
{
	static const uint8_t zeros[sizeof(at->ipv6)];

	return at->ip == 0 && memcmp(at->ipv6, zeros, sizeof(zeros)) == 0;
}

static bool has_listener(const struct config *c, const struct service_address *a)
{
	const struct config_endpoint *plain = &c->redis_listen, *tls = &c->redis_tls_listen;
	bool has_plain = plain->port != 0 && is_wildcard(plain);
	bool has_tls = tls->port != 0 && is_wildcard(tls);
	struct config_endpoint own;

	if (!a->database[0])
		return has_plain || has_tls;
	if (config_endpoint_parse_host(c->hosted_listen, &own))
		return is_wildcard(&own);
	return plain->port != 0 ? has_plain : has_tls;
}

static const char *find_conflict(const struct config *c, const struct service_address *list,
				 const struct service_address *a)
{
	if (!config_ip_is_host(a->ip))
		return "is not a host address";
	if (a->ip == c->net_address.ip)
		return "is this node's [net] address";
	for (; list < a; list++)
		if (list->ip == a->ip || strcmp(list->database, a->database) == 0)
			return "repeats the address or the database of another one";
	return NULL;
}

int service_address_validate(const struct config_check *k)
{
	struct service_address list[SERVICE_ADDRESSES_MAX];
	int count = service_address_list(k->c, list);
	char ip[16];

	if (count < 0) {
		config_check_fail(k, "hosted.addresses", PROBLEM_CONFIG_OUT_OF_RANGE,
				  "\"%.120s\" is not a list of up to %u pairs NAME=ADDRESS",
				  k->c->hosted_addresses, HOSTED_MAX);
		return problem_cure(k->p,
				    "write a list such as \"jobs=10.0.1.20,cache=10.0.1.21\"");
	}
	for (const struct service_address *a = list; a < list + count; a++) {
		const char *setting = a->database[0] ? "hosted.addresses" : "redis.address";
		const char *conflict = find_conflict(k->c, list, a);

		if (!conflict && (k->c->node_witness || has_listener(k->c, a)))
			continue;
		config_check_fail(k, setting, PROBLEM_CONFIG_CONFLICT, "the service address %s %s",
				  config_ip_text(a->ip, ip),
				  conflict ? conflict : "needs a listener on all addresses");
		return problem_cure(k->p, "%s",
				    conflict	     ? "give each service one unused address"
				    : a->database[0] ? "also set hosted.listen=0.0.0.0"
						     : "also set redis.listen=0.0.0.0:6379");
	}
	return 0;
}
