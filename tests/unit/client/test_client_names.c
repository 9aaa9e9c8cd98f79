/* SPDX-License-Identifier: Apache-2.0 */
/* Endpoint lists whose names have several addresses or none. This program is its own resolver. */
#include "tests/unit/client/client_server.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "dataplane/client/handle/endpoint.h"

#define LIVE INADDR_LOOPBACK
#define DEAD (INADDR_LOOPBACK + 1)

static atomic_bool has_returned;

/* "all" has two dead addresses and then a live one. "gone" has none until it has returned. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
		struct addrinfo **ret)
{
	static const uint32_t ips[] = { DEAD, DEAD + 1, DEAD, LIVE };
	static _Thread_local struct sockaddr_in in[ARRAY_LEN(ips)];
	static _Thread_local struct addrinfo found[ARRAY_LEN(ips)];
	const size_t last = ARRAY_LEN(ips) - 1;

	(void)service;
	(void)hints;
	for (size_t i = 0; i <= last; i++) {
		in[i] = (struct sockaddr_in) { .sin_family = AF_INET,
					       .sin_addr = { htonl(ips[i]) } };
		found[i] = (struct addrinfo) { .ai_addr = (struct sockaddr *)&in[i],
					       .ai_next = i < last ? &found[i + 1] : NULL };
	}
	if (strcmp(name, "all") == 0)
		*ret = found;
	else if (strcmp(name, "live") == 0 || (strcmp(name, "gone") == 0 && has_returned))
		*ret = &found[last];
	else
		return strcmp(name, "slow") == 0 ? EAI_AGAIN : EAI_NONAME;
	return 0;
}

void freeaddrinfo(struct addrinfo *found)
{
	(void)found;
}

static struct cairn_result put(struct cairn *c, struct server *s, uint32_t count, uint32_t server)
{
	struct cairn_op op = {
		.kind = CAIRN_PUT, .server = server, .key = { "k", 1 }, .value = { "v", 1 }
	};
	struct pollfd p = { .fd = cairn_fd(c), .events = POLLIN };
	struct cairn_result r = { .status = cairn_submit(c, &op) };

	if (r.status != CAIRN_OK)
		return r;
	while (cairn_poll(c, &r, 1) == 0) {
		for (uint32_t i = 0; i < count; i++)
			while (server_step(&s[i], false))
				;
		poll(&p, 1, 1);
	}
	return r;
}

static void further_addresses_follow_the_entries(void **state)
{
	struct endpoint list[CAIRN_SERVERS_MAX];
	char error[CAIRN_ERROR_BYTES];

	(void)state;
	assert_int_equal(endpoint_parse("unknown:1,all:1,127.0.0.3:1", list, error), 3);
	assert_true(list[0].ip == 0 && list[0].named);
	assert_int_equal(list[1].ip, DEAD);
	assert_int_equal(list[2].ip, DEAD + 1);
	assert_true(list[3].ip == LIVE && list[3].entry == 1);
	assert_int_equal(list[4].ip, 0);
}

/* Responses are matched by address, so an address at two indexes would leave one of them deaf. */
static void addresses_keep_their_indexes_when_a_name_loses_one(void **state)
{
	const struct endpoint known[] = { { .ip = 1 }, { .ip = 2 }, { .ip = 3 } };
	struct endpoint fewer[] = { { .ip = 2 }, { .ip = 3 }, { .ip = 0 } };
	struct endpoint replaced[] = { { .ip = 3 }, { .ip = 2 }, { .ip = 4 } };

	(void)state;
	endpoint_keep_order(known, ARRAY_LEN(known), fewer);
	assert_true(fewer[0].ip == 0 && fewer[1].ip == 2 && fewer[2].ip == 3);
	endpoint_keep_order(known, ARRAY_LEN(known), replaced);
	assert_true(replaced[0].ip == 4 && replaced[1].ip == 2 && replaced[2].ip == 3);
}

static void a_list_without_any_address_is_an_error(void **state)
{
	struct endpoint list[CAIRN_SERVERS_MAX];
	char error[CAIRN_ERROR_BYTES];

	(void)state;
	assert_int_equal(endpoint_parse("unknown:1,", list, error), -ENOENT);
	assert_non_null(strstr(error, "unknown:1"));
	assert_int_equal(endpoint_parse("slow:1,unknown:1", list, error), -EAGAIN);
	assert_int_equal(endpoint_parse("live:1,unknown", list, error), -EINVAL);
	assert_int_equal(endpoint_parse("live:1,127.0.0.1:1", list, error), -EINVAL);
}

static void the_last_address_of_a_name_serves(void **state)
{
	char endpoints[32];
	struct cairn_options o = { .endpoints = endpoints, .timeout_ns = 600 * NS_PER_S };
	struct cairn_result r;
	struct server s;
	struct cairn *c;

	(void)state;
	server_open(&s, 0);
	snprintf(endpoints, sizeof(endpoints), "gw:all:%u", s.port);
	assert_int_equal(cairn_connect(&o, &c), 0);
	r = put(c, &s, 1, CAIRN_ANY_SERVER);
	assert_int_equal(r.status, CAIRN_OK);
	assert_int_equal(r.server, 0);
	assert_int_equal(put(c, &s, 1, 1).status, CAIRN_BAD_REQUEST);
	cairn_close(c);
	close(s.fd);
}

static void a_missing_name_is_skipped_until_it_returns(void **state)
{
	char endpoints[64];
	struct cairn_options o = { .endpoints = endpoints, .timeout_ns = 600 * NS_PER_S };
	struct server s[2];
	struct cairn *c;

	(void)state;
	for (uint8_t i = 0; i < 2; i++)
		server_open(&s[i], i);
	snprintf(endpoints, sizeof(endpoints), "gw:gone:%u,gw:live:%u", s[0].port, s[1].port);
	assert_int_equal(cairn_connect(&o, &c), 0);
	assert_int_equal(put(c, s, 2, 0).status, CAIRN_BAD_REQUEST);
	has_returned = true;
	while (put(c, s, 2, 0).status != CAIRN_OK)
		assert_int_equal(put(c, s, 2, CAIRN_BEGIN_AT(0)).status, CAIRN_OK);
	assert_true(s[0].requests > 0 && s[1].requests > 0);
	cairn_close(c);
	close(s[0].fd);
	close(s[1].fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(further_addresses_follow_the_entries),
		cmocka_unit_test(addresses_keep_their_indexes_when_a_name_loses_one),
		cmocka_unit_test(a_list_without_any_address_is_an_error),
		cmocka_unit_test(the_last_address_of_a_name_serves),
		cmocka_unit_test(a_missing_name_is_skipped_until_it_returns),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
