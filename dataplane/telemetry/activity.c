/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/telemetry/activity.h"

#include "replication/core/crc.h"
#include "replication/core/splitmix.h"

#define PERIOD_NS      (50 * NSEC_PER_MSEC)
#define PERIOD_SAMPLES 250u
#define STRIDE_MAX     (1u << 16)

_Static_assert(sizeof(struct activity_record) % 8 == 0, "a seqlock copies whole words");

uint32_t activity_random(struct activity *a, uint32_t below)
{
	return (uint32_t)(splitmix_next(&a->random) % below);
}

/* A fixed gap could always hit the same command of a client's loop. */
static void draw_gap(struct activity *a)
{
	a->countdown = a->gap = 1 + activity_random(a, 2 * a->stride - 1);
}

static void set_stride(struct activity *a, uint64_t stride)
{
	a->stride = (uint32_t)min_u64(max_u64(stride, 1), STRIDE_MAX);
}

void activity_tick(struct activity *a, uint64_t now_ns)
{
	if (now_ns >= atomic_load_explicit(&a->slot->watch_until_ns, memory_order_relaxed)) {
		a->watch = 0;
		return;
	}
	if (a->watch != 0 && now_ns - a->period_ns < PERIOD_NS)
		return;
	if (a->watch == 0) {
		a->watch = ++a->watches;
		a->stride = a->countdown = a->gap = 1;
		a->unsampled = 0;
	} else {
		uint64_t periods = (now_ns - a->period_ns) / PERIOD_NS;

		set_stride(a, a->period_weight / periods / PERIOD_SAMPLES);
	}
	a->period_ns = now_ns;
	a->period_weight = 0;
}

void activity_add_sample(struct activity *a, struct activity_record *r)
{
	struct activity_slot *s = a->slot;
	uint32_t added = atomic_load_explicit(&s->samples_added, memory_order_relaxed);
	uint32_t taken = atomic_load_explicit(&s->samples_taken, memory_order_acquire);

	r->weight = a->gap + a->unsampled;
	a->unsampled = added - taken < ACTIVITY_SAMPLES ? 0 : r->weight;
	if (a->unsampled == 0) {
		s->sample[added % ACTIVITY_SAMPLES] = *r;
		atomic_store_explicit(&s->samples_added, added + 1, memory_order_release);
	}
	a->period_weight += a->gap;
	set_stride(a, max_u64(a->stride, a->period_weight / PERIOD_SAMPLES)); /* for a burst */
	draw_gap(a);
}

void activity_set_text(char out[ACTIVITY_NAME_BYTES], const void *text, size_t bytes)
{
	const uint8_t *from = text;

	for (size_t i = 0; i < bytes && i + 1 < ACTIVITY_NAME_BYTES; i++) {
		bool is_printable = from[i] >= ' ' && from[i] <= '~';
		bool is_plain = is_printable && from[i] != '"' && from[i] != '\\';

		out[i] = is_plain ? (char)from[i] : '?';
	}
}

void activity_set_key(struct activity_record *r, const uint8_t *key, size_t bytes)
{
	r->key_bytes = (uint32_t)bytes;
	r->key_crc = crc32c(key, bytes);
	memcpy(r->key, key, min_u64(bytes, sizeof(r->key)));
}

struct activity_user *activity_find_user(struct activity *a, const void *name, size_t bytes)
{
	struct activity_slot *s = a->slot;
	uint32_t count = atomic_load_explicit(&s->user_count, memory_order_relaxed);
	char text[ACTIVITY_NAME_BYTES] = "";

	activity_set_text(text, name, bytes);
	for (uint32_t i = 0; i < count; i++)
		if (i == ACTIVITY_USERS - 1 || memcmp(s->user[i].name, text, sizeof(text)) == 0)
			return &s->user[i];
	if (count == ACTIVITY_USERS - 1)
		memcpy(s->user[count].name, ACTIVITY_OTHERS, sizeof(ACTIVITY_OTHERS));
	else
		memcpy(s->user[count].name, text, sizeof(text));
	atomic_store_explicit(&s->user_count, count + 1, memory_order_release);
	return &s->user[count];
}

bool activity_count_slow(struct activity_user *u, uint64_t lasted_ns)
{
	uint64_t taken = atomic_load_explicit(&u->slow_taken, memory_order_relaxed);

	if (u->count.slow != taken && lasted_ns <= u->slowest_ns) {
		u->count.slow++;
		return false;
	}
	return true;
}

void activity_set_slowest(struct activity_user *u, const struct activity_record *r)
{
	u->slowest_ns = r->lasted_ns;
	seqlock_write(&u->seq, u->slowest, r, sizeof(*r));
	atomic_thread_fence(memory_order_release);
	u->count.slow++;
}
