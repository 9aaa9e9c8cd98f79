/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/paced/schedule.h"

#include <math.h>
#include <pthread.h>
#include <stdio.h>

#include "replication/core/time_units.h"

#define SILENCE_S    20u
#define SLEEP_MAX_NS (100 * NSEC_PER_MSEC)

static uint64_t draw(uint64_t *state)
{
	*state = *state * 6364136223846793005u + 1442695040888963407u;
	return *state ^ *state >> 32;
}

/* Returns a number in (0, 1]. */
static double uniform(struct schedule *s)
{
	return (double)((draw(&s->random) >> 11) + 1) * 0x1p-53;
}

void schedule_start(struct schedule *s)
{
	if (s->rate > 0) /* take the page faults before measuring */
		memset(s->queues, 0, sizeof(s->queues));
	s->arrived = 0;
	for (int kind = 0; kind < SCHEDULE_KINDS; kind++)
		histogram_init(&s->latency[kind]);
	s->next_ns = s->progress_ns = outcome_clock_ns();
	s->begin_ns = s->next_ns + (s->fills ? 0 : (uint64_t)(s->warmup * NSEC_PER_SEC));
	s->end_ns = s->fills ? UINT64_MAX : s->begin_ns + (uint64_t)(s->secs * NSEC_PER_SEC);
}

bool schedule_draw(struct schedule *s, uint64_t now_ns, struct schedule_request *ret)
{
	if (now_ns >= s->end_ns)
		return false;
	ret->arrival_ns = now_ns;
	ret->kind = uniform(s) <= s->write_share ? SCHEDULE_WRITE : SCHEDULE_READ;
	ret->key = (uint32_t)(s->fills ? s->arrived : zipf_rank(&s->popularity, draw(&s->random)));
	if (s->pending++ == 0)
		s->progress_ns = s->now_ns;
	if (++s->arrived == s->keys && s->fills)
		s->end_ns = now_ns;
	return true;
}

static void arrive(struct schedule *s, uint64_t arrival_ns)
{
	struct schedule_request request;

	must(schedule_draw(s, arrival_ns, &request));
	struct schedule_queue *q = &s->queues[request.kind];

	if (q->tail - q->head == SCHEDULE_QUEUE)
		outcome_fail("the system cannot serve %g requests per second; lower the rate",
			     s->rate);
	if (q->head == q->tail)
		q->head = q->tail = 0; /* stay in the cache */
	q->requests[q->tail++ % SCHEDULE_QUEUE] = request;
}

bool schedule_advance(struct schedule *s)
{
	s->now_ns = outcome_clock_ns();
	while (s->rate == 0 && s->now_ns < s->end_ns && s->pending < s->in_flight)
		arrive(s, s->now_ns);
	while (s->rate > 0 && s->next_ns <= s->now_ns && s->next_ns < s->end_ns) {
		arrive(s, s->next_ns);
		s->next_ns += (uint64_t)llround(-log(uniform(s)) * NSEC_PER_SEC / s->rate);
	}
	if (s->pending != 0 && s->now_ns - s->progress_ns > SILENCE_S * NSEC_PER_SEC)
		outcome_fail("no response for %u s", SILENCE_S);
	return s->now_ns < s->end_ns || s->pending != 0;
}

bool schedule_take(struct schedule *s, enum schedule_kind kind, struct schedule_request *ret)
{
	struct schedule_queue *q = &s->queues[kind];

	if (q->head == q->tail)
		return false;
	*ret = q->requests[q->head++ % SCHEDULE_QUEUE];
	return true;
}

void schedule_finish(struct schedule *s, enum schedule_kind kind, uint64_t arrival_ns,
		     uint64_t now_ns)
{
	s->pending--;
	s->progress_ns = now_ns;
	if (arrival_ns >= s->begin_ns)
		histogram_record(&s->latency[kind], now_ns - arrival_ns);
}

bool schedule_is_running(const struct schedule *s)
{
	return s->end_ns == 0 || outcome_clock_ns() < s->end_ns;
}

/* A request that outlasts the whole measurement extends it. */
void schedule_record(struct schedule *s, uint64_t sent_ns)
{
	static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
	struct histogram *latency = &s->latency[SCHEDULE_WRITE];
	uint64_t now_ns = outcome_clock_ns();

	pthread_mutex_lock(&mutex);
	if (s->end_ns != 0 && now_ns >= s->begin_ns &&
	    (now_ns < s->end_ns || latency->count == 0)) {
		histogram_record(latency, now_ns - sent_ns);
		s->now_ns = max_u64(now_ns, s->end_ns);
	}
	pthread_mutex_unlock(&mutex);
}

void schedule_run_phases(struct schedule *s, void (*run)(struct schedule *s))
{
	const double phases[] = { s->warmup, s->secs };

	s->warmup = 0;
	s->in_flight = 0;
	for (size_t i = 0; i < ARRAY_LEN(phases); i++) {
		s->secs = phases[i];
		schedule_start(s);
		s->now_ns = s->begin_ns;
		run(s);
	}
}

uint32_t schedule_random(struct schedule *s, uint32_t bound)
{
	return (uint32_t)(draw(&s->random) % bound);
}

uint64_t schedule_sleep_ns(const struct schedule *s, bool can_send)
{
	if (s->pending != 0 && (s->rate == 0 || !can_send || s->next_ns >= s->end_ns))
		return SLEEP_MAX_NS;
	return min_u64(s->next_ns - min_u64(s->next_ns, outcome_clock_ns()), SLEEP_MAX_NS);
}

void schedule_key(uint32_t key, char out[SCHEDULE_KEY_BYTES])
{
	static const char prefix[] = { 'k', 'e', 'y', ':' };

	memcpy(out, prefix, sizeof(prefix));
	for (size_t i = SCHEDULE_KEY_BYTES; i-- > sizeof(prefix); key /= 10)
		out[i] = (char)('0' + key % 10);
}

void schedule_value(const struct schedule *s, uint32_t key, char *out)
{
	for (uint32_t at = 0, bytes = s->value_bytes; at < bytes; at += 8) {
		uint64_t state = (uint64_t)key * SCHEDULE_VALUE_MAX + at, word = draw(&state);

		if (at + 8 <= bytes)
			store_u64((uint8_t *)out + at, word);
		else
			memcpy(out + at, &word, bytes - at);
	}
}

void schedule_print(const struct schedule *s)
{
	static const struct {
		const char *name;
		double percent;
	} points[] = {
		{ "p50", 50 }, { "p90", 90 }, { "p99", 99 }, { "p999", 99.9 }, { "max", 100 }
	};
	static struct histogram all;
	char figures[1024] = "";
	size_t at = 0;

	histogram_init(&all);
	for (int kind = 0; kind < SCHEDULE_KINDS; kind++) {
		const struct histogram *h = &s->latency[kind];

		histogram_merge(&all, h);
		for (size_t i = 0; i < ARRAY_LEN(points) && h->count != 0 && s->arrived != 0; i++)
			at += (size_t)snprintf(
				figures + at, sizeof(figures) - at, "%s\"%s_%s_us\": %.2f",
				at ? ", " : "", kind == SCHEDULE_READ ? "read" : "write",
				points[i].name,
				(double)histogram_percentile(h, points[i].percent) / NSEC_PER_USEC);
	}
	/* The rate includes the time that the system needed to clear its backlog. */
	outcome_print_figures(&all, s->begin_ns, s->now_ns, figures);
}
