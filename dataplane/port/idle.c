/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/idle.h"

#include <sched.h>
#include <stdatomic.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <time.h>

#define LOOK_NS	   1000000u /* between two looks for time asleep; no machine sleeps faster */
#define NEAR_NS	   2000u    /* clocks read within this are read together */
#define LOOK_TRIES 4u

static const char *const names[] = {
	[IDLE_SPIN] = "spin",
	[IDLE_ADAPTIVE] = "adaptive",
	[IDLE_WAIT] = "wait",
};

bool idle_policy_parse(const char *text, enum idle_policy *ret_policy)
{
	for (uint32_t i = 0; i < ARRAY_LEN(names); i++) {
		if (strcmp(text, names[i]) != 0)
			continue;
		*ret_policy = (enum idle_policy)i;
		return true;
	}
	return false;
}

const char *idle_policy_name(enum idle_policy policy)
{
	return names[policy];
}

static uint64_t read_clock(clockid_t clock)
{
	struct timespec t;

	clock_gettime(clock, &t);
	return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

uint64_t idle_shown_ns(void)
{
	return read_clock(CLOCK_MONOTONIC);
}

/*
 * asleep_ns: for so long this machine was suspended, as far as any thread of ours has noticed.
 * CLOCK_BOOTTIME shows as much more than CLOCK_MONOTONIC, and apart_ns, which is no such sleep: it
 * was so when we began, or grew little by little. Every thread reads the first with its clock, and
 * writes the second at every look.
 */
static struct {
	_Alignas(THREAD_LINE_BYTES) _Atomic uint64_t asleep_ns;
	_Alignas(THREAD_LINE_BYTES) _Atomic int64_t apart_ns;
} suspended = { .apart_ns = INT64_MIN };

/*
 * difference: whoever loses the core between two readings gets one that is too small, so of several
 * the largest is right. Where clocks are slow to read no two are ever near each other.
 */
static int64_t difference(void)
{
	int64_t largest = INT64_MIN;

	for (uint32_t i = 0; i < LOOK_TRIES; i++) {
		uint64_t before = read_clock(CLOCK_MONOTONIC);
		uint64_t boot = read_clock(CLOCK_BOOTTIME);
		uint64_t after = read_clock(CLOCK_MONOTONIC);
		int64_t apart = (int64_t)(boot - after);

		largest = apart > largest ? apart : largest;
		if (after - before <= NEAR_NS)
			break;
	}
	return largest;
}

/* look_for_sleep: since_ns: this thread's last look is so long ago. */
static void look_for_sleep(uint64_t since_ns)
{
	uint64_t known = atomic_load(&suspended.asleep_ns);
	int64_t now = difference(), apart = INT64_MIN, drift = LOOK_NS + (int64_t)(since_ns / 8u);

	if (atomic_compare_exchange_strong(&suspended.apart_ns, &apart, now))
		return;
	if (now - apart - (int64_t)known > drift)
		atomic_compare_exchange_strong(&suspended.asleep_ns, &known,
					       (uint64_t)(now - apart));
	else if (now - apart - (int64_t)known >= -drift) /* below: held up all the time */
		atomic_store(&suspended.apart_ns, now - (int64_t)known);
}

/* Whoever was suspended has been away for longer than LOOK_NS, and looks before he goes on. */
uint64_t idle_clock_ns(void)
{
	static _Thread_local uint64_t looked_ns;
	uint64_t now_ns = read_clock(CLOCK_MONOTONIC_RAW);

	if (now_ns - looked_ns > LOOK_NS) {
		look_for_sleep(looked_ns != 0 ? now_ns - looked_ns : 0);
		looked_ns = now_ns;
	}
	return now_ns + atomic_load_explicit(&suspended.asleep_ns, memory_order_relaxed);
}

void idle_init(struct idle *idle, enum idle_policy policy)
{
	*idle = (struct idle) { .policy = policy };
	if (policy != IDLE_SPIN)
		(void)prctl(PR_SET_TIMERSLACK, 1ul); /* only costs time when refused */
}

/* Tells the core that we are waiting, so that its other hardware thread gets more of it. */
static inline void relax(void)
{
#if defined(__x86_64__)
	__builtin_ia32_pause();
#elif defined(__aarch64__)
	__asm__ volatile("yield");
#endif
}

/* may_return: the right to come back from SCHED_IDLE is the right to a better nice value. */
static bool may_return(void)
{
	int nice = getpriority(PRIO_PROCESS, 0);

	if (setpriority(PRIO_PROCESS, 0, nice - 1) < 0)
		return false;
	return setpriority(PRIO_PROCESS, 0, nice) == 0;
}

void idle_background(struct idle *idle, bool on)
{
	const struct sched_param none = { 0 };

	if (on && idle->policy != IDLE_SPIN && idle->background_ns == 0 &&
	    sched_getscheduler(0) == SCHED_OTHER && may_return() &&
	    sched_setscheduler(0, SCHED_IDLE, &none) == 0)
		idle->background_ns = idle_clock_ns();
	if (!on && idle->background_ns != 0) {
		(void)sched_setscheduler(0, SCHED_OTHER, &none);
		idle->background_ns = 0;
	}
}

/*
 * A sleep and no yield: who yields beside one who does not loses the rest of his slice each time,
 * and was left with 3 % of the core.
 */
void idle_busy(struct idle *idle)
{
	const struct timespec moment = { .tv_nsec = IDLE_PAUSE_NS };
	uint64_t busy_ns = IDLE_BUSY_NS * (idle->background_ns != 0 ? IDLE_BUSY_SHARE : 1);

	if (idle->policy == IDLE_SPIN || idle_clock_ns() - idle->given_ns < busy_ns)
		return;
	idle->sleeps++;
	nanosleep(&moment, NULL);
	idle->given_ns = idle_clock_ns();
	if (idle->background_ns != 0 && idle->given_ns - idle->background_ns > IDLE_BACKGROUND_NS)
		idle_background(idle, false);
}

/*
 * Yielding first costs nothing when the core is ours and lets the peer run when it is not: pausing
 * on a shared core would keep away the very process that we are waiting for.
 */
void idle_wait(struct idle *idle, uint64_t now_ns, uint64_t deadline_ns)
{
	idle->rounds++;
	if (idle->policy == IDLE_SPIN) {
		relax();
		return;
	}
	uint64_t left = deadline_ns > now_ns ? deadline_ns - now_ns : 0;

	if (idle->empty_rounds == 0)
		idle->since_ns = now_ns;
	if (idle->empty_rounds < IDLE_YIELDS || now_ns - idle->since_ns < IDLE_HOT_NS ||
	    left < IDLE_SLEEP_MIN_NS) {
		idle->empty_rounds++;
		sched_yield();
		return;
	}
	uint64_t sleep_ns = (now_ns - idle->since_ns) / IDLE_SLEEP_SHARE;

	sleep_ns = min_u64(max_u64(sleep_ns, IDLE_SLEEP_NS), IDLE_SLEEP_MAX_NS);
	struct timespec step = { .tv_nsec = (long)min_u64(left, sleep_ns) };

	idle->sleeps++;
	nanosleep(&step, NULL);
}
