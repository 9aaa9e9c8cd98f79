/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/api/api_undecided.h"

#include <inttypes.h>

#include "mgmt/cairnd/api/api_priv.h"

void api_undecided_warn(const struct totals *totals, json_t *list)
{
	const uint64_t count = totals->extra.undecided_keys;
	struct problem p;

	if (count == 0)
		return;
	problem_set(&p, PROBLEM_UNDECIDED_KEYS,
		    "%" PRIu64 " %s undecided and cannot be read until the cluster accepts writes",
		    count, count == 1 ? "key is" : "keys are");
	must(json_array_append_new(list, api_problem(&p)) == 0);
}
