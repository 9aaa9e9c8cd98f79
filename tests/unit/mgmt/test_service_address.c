/* SPDX-License-Identifier: Apache-2.0 */
/* The settings of service addresses, and the election of the primary gateway. */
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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lists_are_parsed),
		cmocka_unit_test(every_state_leads_to_one_lasting_primary),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
