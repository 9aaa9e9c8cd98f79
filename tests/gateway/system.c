/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/gateway/system.h"

#include <sys/types.h>
#include <time.h>

#include "tests/gateway/nodes.h"
#include "tests/unit/dataplane/service_rig.h"

#define SECOND_NS	   (1000 * RUN_MS)
#define BOOTED_NS	   (1000 * SECOND_NS) /* the product takes time 0 to be long ago */
#define SLOW_SCRIPT_NS_MAX (15 * RUN_MS)

int __wrap_clock_gettime(clockid_t clock, struct timespec *ret);
ssize_t __wrap_getrandom(void *buf, size_t bytes, unsigned flags);
int __wrap_timer_settime(timer_t timer, int flags, const struct itimerspec *next,
			 struct itimerspec *ret_old);

static struct rng rng;
static uint8_t machine;

void system_begin(void)
{
	rng = rng_make(plan.seed, RUN_SYSTEM);
}

void system_enter(uint8_t node)
{
	machine = node;
}

uint64_t system_uptime_ns(void *node)
{
	return BOOTED_NS + node_clock_ns((uint8_t)((struct node *)node - rig.node));
}

uint64_t system_unix_ms(void *unused)
{
	(void)unused;
	return RUN_UNIX_MS + nodes_now_ns() / RUN_MS;
}

static struct timespec timespec_of(uint64_t ns)
{
	return (struct timespec) { (time_t)(ns / SECOND_NS), (long)(ns % SECOND_NS) };
}

int __wrap_clock_gettime(clockid_t clock, struct timespec *ret)
{
	*ret = timespec_of(clock == CLOCK_REALTIME ? RUN_UNIX_MS * RUN_MS + nodes_now_ns()
						   : system_uptime_ns(&rig.node[machine]));
	return 0;
}

ssize_t __wrap_getrandom(void *buf, size_t bytes, unsigned flags)
{
	(void)flags;
	for (size_t i = 0; i < bytes; i++)
		((uint8_t *)buf)[i] = (uint8_t)rng_next(&rng);
	return (ssize_t)bytes;
}

/* The timer never fires. The time that is left when it stops tells the script's CPU time. */
int __wrap_timer_settime(timer_t timer, int flags, const struct itimerspec *next,
			 struct itimerspec *ret_old)
{
	static uint64_t armed_ns;
	uint64_t spent_ns = plan.slow_scripts ? rng_below(&rng, SLOW_SCRIPT_NS_MAX) : 0;

	(void)timer;
	(void)flags;
	*ret_old = (struct itimerspec) { .it_value = timespec_of(armed_ns -
								 min_u64(armed_ns, spent_ns)) };
	armed_ns = (uint64_t)next->it_value.tv_sec * SECOND_NS + (uint64_t)next->it_value.tv_nsec;
	return 0;
}
