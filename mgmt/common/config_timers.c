/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/config_timers.h"

#include "mgmt/common/config_keys.h"
#include "mgmt/common/machine.h"

static bool sets_timers(const struct config *c)
{
	for (uint32_t i = 0; i < config_keys_count; i++)
		if (strcmp(config_keys[i].section, "timers") == 0 && !config_key_is_default(c, i))
			return true;
	return false;
}

/* A cable's keepalive interval follows detect_us, so both ends must have the same value. */
static bool has_cable(const struct config *c)
{
	for (uint32_t i = 0; i < c->peer_count; i++)
		if (c->peer[i].device[0] != 0)
			return true;
	return false;
}

void config_timers_choose(struct config *c, const char *root)
{
	c->timers_source = sets_timers(c) ? CONFIG_TIMERS_CONFIGURED : CONFIG_TIMERS_DEDICATED;
	if (c->timers_source == CONFIG_TIMERS_CONFIGURED || has_cable(c) ||
	    (!machine_is_virtual(root) && machine_cpu_quota(root) == MACHINE_UNLIMITED))
		return;
	/* These outlast the 100 ms period for which the kernel suspends a group over its quota. */
	c->timers_source = CONFIG_TIMERS_SHARED;
	c->timers_election_us = CONFIG_SHARED_ELECTION_US;
	c->timers_lease_us = CONFIG_SHARED_LEASE_US;
	c->timers_detect_us = 200000;
	c->timers_slow_ms = 2000;
	c->timers_slow_floor_us = 50000;
}

const char *config_timers_name(const struct config *c)
{
	static const char *const names[] = { [CONFIG_TIMERS_DEDICATED] = "dedicated",
					     [CONFIG_TIMERS_SHARED] = "shared",
					     [CONFIG_TIMERS_CONFIGURED] = "configured" };

	return names[c->timers_source];
}
