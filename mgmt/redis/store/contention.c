/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/contention.h"

#define TURN_NAME LAYOUT_OWN "transactions"
#define TURN_NS	  (100 * ALARM_MS) /* limits the wait for a slow gateway */
#define PERIOD_NS (3000 * ALARM_MS)
#define STALE_NS  (1000 * ALARM_MS) /* without turns, after a stale read */

/* Weights of the earlier tasks in the averages. A few unlucky tasks must not start a period. */
#define CONFLICT_HISTORY 64u
#define LATENCY_HISTORY	 16u

#define CONFLICTS_MIN 2u /* from this average, turns are tried */
#define CONFLICTS_MAX 8u /* counted per task, because turns do not help with one lasting lock */
#define TRIAL_TURNS   2u /* initial credit, since other gateways do not take turns yet */
#define RETRY_WAITS   8u /* pause after turns were too slow, in multiples of the last wait */

static uint64_t now_ns(const struct contention *c)
{
	return c->queues->alarms->now_ns;
}

static void end_turn(struct alarm *turn_limit)
{
	struct contention *c = CONTAINER(turn_limit, struct contention, turn_limit);

	alarm_stop(&c->turn_limit);
	turn_end(c->queues, text_of(TURN_NAME));
	c->state = CONTENTION_IDLE;
}

void contention_init(struct contention *c, struct queues *queues)
{
	*c = (struct contention) { .queues = queues, .deferred_ns = UINT64_MAX };
	list_init(&c->waiter);
	list_init(&c->granted);
	alarm_init(&c->turn_limit, end_turn);
}

static void suspend(struct contention *c, uint64_t ns)
{
	c->until_ns = 0;
	c->retry_ns = max_u64(c->retry_ns, now_ns(c) + ns);
}

void contention_suspend(struct contention *c)
{
	suspend(c, STALE_NS);
}

static void request_turn(struct contention *c)
{
	turn_note_conflicts(c->queues, text_of(TURN_NAME));
	list_add(turn_request(c->queues, text_of(TURN_NAME), &c->granted), &c->waiter);
	c->state = CONTENTION_WAITING;
}

bool contention_admits(struct contention *c)
{
	if (c->state == CONTENTION_IDLE && now_ns(c) < c->until_ns)
		request_turn(c);
	if (c->state == CONTENTION_IDLE || c->state == CONTENTION_STARTING) {
		c->deferred_ns = UINT64_MAX;
		return true;
	}
	c->deferred_ns = min_u64(c->deferred_ns, now_ns(c));
	return false;
}

bool contention_may_admit(const struct contention *c)
{
	return c->state == CONTENTION_IDLE || !list_is_empty(&c->granted);
}

bool contention_is_due(const struct contention *c)
{
	return c->state == CONTENTION_RUNNING && c->running == 0;
}

void contention_begin(struct contention *c)
{
	if (!list_take(&c->granted))
		return;
	uint64_t waited_ns = now_ns(c) - c->deferred_ns;

	c->state = CONTENTION_STARTING;
	c->turn++;
	c->running = 0;
	c->deferred_ns = UINT64_MAX;
	alarm_set(c->queues->alarms, &c->turn_limit, TURN_NS);
	c->saved_ns += c->latency_ns - (double)waited_ns;
	if (c->saved_ns < 0)
		suspend(c, min_u64(RETRY_WAITS * waited_ns, PERIOD_NS));
}

void contention_end(struct contention *c)
{
	if (c->state == CONTENTION_STARTING)
		c->state = CONTENTION_RUNNING;
	if (contention_is_due(c))
		end_turn(&c->turn_limit);
}

uint64_t contention_enter(struct contention *c)
{
	if (c->state != CONTENTION_STARTING)
		return 0;
	c->running++;
	return c->turn;
}

void contention_leave(struct contention *c, uint64_t turn)
{
	c->running -= turn != 0 && turn == c->turn;
}

void contention_note(struct contention *c, uint32_t tasks, uint32_t conflicts, uint64_t latency_ns)
{
	if (now_ns(c) >= c->until_ns) {
		c->conflicts += (min_u32(conflicts, CONFLICTS_MAX) - c->conflicts) * tasks /
				(tasks + CONFLICT_HISTORY);
		c->latency_ns +=
			((double)latency_ns - c->latency_ns) * tasks / (tasks + LATENCY_HISTORY);
	}
	if (c->conflicts >= CONFLICTS_MIN && now_ns(c) >= c->retry_ns) {
		c->conflicts = 0;
		c->until_ns = now_ns(c) + PERIOD_NS;
		c->saved_ns = TRIAL_TURNS * c->latency_ns;
	}
}
