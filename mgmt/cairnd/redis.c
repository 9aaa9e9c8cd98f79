/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/redis.h"

#define POLL_NS 100000000u

void redis_init(struct redis *r, const struct config *config, uint64_t now_ns)
{
	*r = (struct redis) { 0 };
	supervise_init_as(&r->supervisor, SUPERVISE_REDIS, config, "");
	supervise_attach(&r->supervisor, now_ns);
}

void redis_reconfigure(struct redis *r, bool wanted, uint64_t now_ns)
{
	if (!wanted)
		supervise_stop(&r->supervisor, now_ns);
	else if (r->supervisor.state == SUPERVISOR_RUNNING)
		supervise_hang_up(&r->supervisor, now_ns);
	else
		(void)supervise_start(&r->supervisor, now_ns); /* the status reports any failure */
}

void redis_poll(struct redis *r, uint64_t now_ns)
{
	const struct supervisor *s = &r->supervisor;

	supervise_tick(&r->supervisor, now_ns);
	if (now_ns - r->polled_ns < POLL_NS)
		return;
	r->polled_ns = now_ns;
	if (s->state == SUPERVISOR_STOPPED)
		r->trouble = (struct problem) { .id = PROBLEM_NONE };
	else if (s->state != SUPERVISOR_RUNNING || !supervise_last_words(s, &r->trouble))
		r->trouble = s->failure;
}
