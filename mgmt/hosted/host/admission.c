/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/admission.h"

#include "mgmt/redis/gateway/acl/acl.h"

uint64_t admission_request(struct admission *a, uint64_t now_ns)
{
	bool is_leased =
		a->installed.number != 0 && now_ns < a->installed.started_ns + ACL_LEASE_NS;

	if (is_leased && !a->clock_may_stop)
		return 0;
	a->wanted = a->started.number + 1;
	return a->wanted;
}

void admission_start_read(struct admission *a, uint64_t now_ns)
{
	a->started = (struct admission_read) { a->started.number + 1, now_ns };
}

void admission_end_read(struct admission *a)
{
	a->answered = a->started;
}

bool admission_install(struct admission *a)
{
	bool is_new = a->installed.number != a->answered.number;

	a->installed = a->answered;
	return is_new;
}
