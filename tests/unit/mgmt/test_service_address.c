/* SPDX-License-Identifier: Apache-2.0 */
/* The settings of service addresses, their lists of clients, and the election of the primary. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "mgmt/cairnd/node/primary.h"
#include "mgmt/common/service_address.h"

static void lists_are_parsed(void **state)
{
	static const struct {
		const char *text;
		int count;
	} cases[] = {
		{ "", 0 },
		{ "jobs", -1 },
		{ "jobs=", -1 },
		{ "=10.0.0.1", -1 },
		{ "jobs=10.0.0.1/24", -1 },
		{ "jobs=100.100.100.1000", -1 },
		{ "a=1.0.0.1,b=1.0.0.2,c=1.0.0.3,d=1.0.0.4,e=1.0.0.5,f=1.0.0.6,g=1.0.0.7,h=1.0.0.8,"
		  "i=1.0.0.9",
		  -1 },
		{ " jobs=10.0.0.1, my-cache_2=10.0.0.2 ", 2 },
	};
	struct service_address list[SERVICE_ADDRESSES_MAX];
	static struct config c;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		snprintf(c.hosted_addresses, sizeof(c.hosted_addresses), "%s", cases[i].text);
		assert_int_equal(service_address_list(&c, list), cases[i].count);
	}
	assert_int_equal(service_address_of(&c, "my-cache_2"), 0x0a000002);
	assert_int_equal(service_address_of(&c, "job"), 0);
}

/* Returns the primaries after all nodes have decided concurrently. */
static uint32_t run_round(uint32_t ready, uint32_t elected)
{
	uint32_t next = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct primary_round round = { .self = n,
						     .may_stay = ready >> n & 1,
						     .may_claim = ready >> n & 1,
						     .ready = (uint8_t)(ready & ~(1u << n)),
						     .elected = (uint8_t)(elected & ~(1u << n)) };

		next |= (uint32_t)primary_decide(elected >> n & 1, &round) << n;
	}
	return next;
}

static void every_state_leads_to_one_lasting_primary(void **state)
{
	const uint32_t all = (1u << NODES_MAX) - 1;

	(void)state;
	for (uint32_t ready = 0; ready <= all; ready++) {
		for (uint32_t elected = 0; elected <= all; elected++) {
			uint32_t winner = run_round(ready, run_round(ready, elected));

			assert_int_equal(__builtin_popcount(winner), ready != 0);
			assert_int_equal(winner & ~ready, 0);
			if (ready != 0)
				assert_int_equal(run_round(all, winner), winner);
		}
	}
}

#define FULL ((uint32_t)ADDRESS_PAGE_MAX)

/* Lists `count` connections whose numbers are multiples of `step`. */
static void list_clients(struct address_clients *c, uint32_t count, uint64_t step)
{
	address_clients_free(c);
	for (uint32_t i = count; i > 0; i--)
		address_clients_add(c, i * step);
	address_clients_sort(c);
}

static void send_pages(struct address_clients *from, struct address_clients *to, int lost)
{
	int index = 0;

	do {
		struct address_page page = address_clients_next_page(from, 1);

		if (index++ != lost)
			address_clients_apply(to, &page);
	} while (from->next != 0);
}

static void pages_copy_the_list_of_clients(void **state)
{
	const uint32_t counts[] = {
		0, 1, FULL, 5 * FULL + 1, FULL + 1, ADDRESS_CLIENTS_MAX + 1, 0
	};
	struct address_clients holder = { 0 }, peer = { 0 };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(counts); i++) {
		list_clients(&holder, counts[i], 10 - i);
		send_pages(&holder, &peer, -1);
		assert_int_equal(peer.count, min_u32(counts[i], ADDRESS_CLIENTS_MAX));
		for (uint32_t k = 0; k < peer.count; k++)
			assert_int_equal(peer.connection[k], holder.connection[k]);
	}
	list_clients(&holder, 3 * FULL, 2);
	send_pages(&holder, &peer, 0);
	assert_int_equal(peer.count, 2 * FULL);
	send_pages(&holder, &peer, 1);
	assert_int_equal(peer.count, 3 * FULL);
	address_clients_free(&holder);
	address_clients_free(&peer);
}

static void invalid_pages_are_ignored(void **state)
{
	static const struct address_page pages[] = {
		{ .count = FULL + 1, .last = 9 },
		{ .first = 9, .last = 1 },
		{ .count = 2, .last = 9, .connection = { 5, 4 } },
		{ .count = 1, .first = 2, .last = 9, .connection = { 1 } },
		{ .count = 1, .last = 9, .connection = { 10 } },
	};
	struct address_clients peer = { 0 };

	(void)state;
	list_clients(&peer, 20, 1);
	for (size_t i = 0; i < ARRAY_LEN(pages); i++) {
		address_clients_apply(&peer, &pages[i]);
		assert_int_equal(peer.count, 20);
	}
	address_clients_free(&peer);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lists_are_parsed),
		cmocka_unit_test(pages_copy_the_list_of_clients),
		cmocka_unit_test(invalid_pages_are_ignored),
		cmocka_unit_test(every_state_leads_to_one_lasting_primary),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
