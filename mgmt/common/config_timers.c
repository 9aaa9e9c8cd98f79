/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/config_timers.h"

#include "mgmt/common/config_keys.h"
#include "mgmt/common/machine.h"
#include "replication/core/time_units.h"

#define SHARED_DETECT_US 200000u
#define SHARED_SLOW_MS	 2000u
#define IDLE_US		 40000u

#define DEDICATED_STALL_US 30000u
#define SHARED_STALL_US	   150000u
#define STALL_HEARTBEATS   6u /* the nodes must sample a stall several times */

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

static bool is_automatic(const struct config *c, const uint64_t *timer)
{
	for (uint32_t i = 0; i < config_keys_count; i++)
		if ((const char *)c + config_keys[i].offset == (const char *)timer)
			return config_key_is_default(c, i);
	return false;
}

/* Raises a timer that the file does not set. `limit` is what the other timers allow. */
static void lengthen(struct config *c, uint64_t *timer, uint64_t wanted, uint64_t limit)
{
	if (is_automatic(c, timer))
		*timer = min_u64(wanted, limit);
}

static bool shares_cpus(const struct config *c, const char *root)
{
	return c->cpu_cores.count == 0 || machine_kind(root) == MACHINE_VIRTUAL ||
	       machine_cpu_quota(root) != MACHINE_UNLIMITED;
}

void config_timers_choose(struct config *c, const char *root)
{
	bool shared = !has_cable(c) && shares_cpus(c, root);

	c->timers_source = shared ? CONFIG_TIMERS_SHARED : CONFIG_TIMERS_DEDICATED;
	if (sets_timers(c))
		c->timers_source = CONFIG_TIMERS_CONFIGURED;
	if (!shared)
		return;
	/* These outlast the 100 ms period for which the kernel suspends a group over its quota. */
	lengthen(c, &c->timers_election_us, CONFIG_SHARED_ELECTION_US, UINT64_MAX);
	lengthen(c, &c->timers_lease_us, CONFIG_SHARED_LEASE_US,
		 min_u64(c->timers_recover_ms, c->timers_holddown_ms) * USEC_PER_MSEC);
	lengthen(c, &c->timers_slow_ms, SHARED_SLOW_MS, UINT64_MAX);
	lengthen(c, &c->timers_detect_us, SHARED_DETECT_US, c->timers_slow_ms * USEC_PER_MSEC);
	lengthen(c, &c->timers_slow_floor_us, 50000, UINT64_MAX);
}

uint64_t config_timers_idle_us(const struct config *c)
{
	bool tolerates = c->timers_election_us >= CONFIG_SHARED_ELECTION_US &&
			 c->timers_lease_us >= CONFIG_SHARED_LEASE_US &&
			 c->timers_detect_us >= SHARED_DETECT_US;

	return tolerates && c->timers_heartbeat_us < IDLE_US ? IDLE_US : 0;
}

uint64_t config_timers_stall_us(const struct config *c)
{
	uint64_t us = c->timers_slow_ms == SHARED_SLOW_MS ? SHARED_STALL_US : DEDICATED_STALL_US;

	if (!is_automatic(c, &c->timers_slow_ms))
		return 0;
	/* An operator who has lengthened detect_us expects more patience here too. */
	us = max_u64(us, c->timers_detect_us * 3 / 4);
	us = max_u64(us, STALL_HEARTBEATS * c->timers_heartbeat_us);
	return max_u64(us, c->timers_slow_floor_us);
}

const char *config_timers_name(const struct config *c)
{
	static const char *const names[] = { [CONFIG_TIMERS_DEDICATED] = "dedicated",
					     [CONFIG_TIMERS_SHARED] = "shared",
					     [CONFIG_TIMERS_CONFIGURED] = "configured" };

	return names[c->timers_source];
}
