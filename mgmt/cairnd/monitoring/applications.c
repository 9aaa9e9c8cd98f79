/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/monitoring/applications.h"

#include <stdlib.h>
#include <sys/mman.h>

#include "mgmt/cairnd/monitoring/region.h"

#define SLOT_FOREACH(slot, s)                                                     \
	for (struct activity_slot *slot = (s)->region ? (s)->region->slot : NULL; \
	     slot && (uint8_t *)(slot + 1) <= (uint8_t *)(s)->region + (s)->bytes; slot++)

void applications_follow(struct applications *all, const struct config *c, uint32_t index, int pid,
			 const char *database)
{
	struct application_source *s = &all->source[index];
	char file[ACTIVITY_NAME_BYTES + sizeof(ACTIVITY_FILE_HOSTED)];
	bool is_dataplane = index == APPLICATIONS_DATAPLANE;

	if (s->region && s->pid != pid) {
		munmap(s->region, s->bytes);
		free(s->list);
		*s = (struct application_source) { 0 };
	}
	if (s->region || pid == 0)
		return;
	if (index >= APPLICATIONS_HOSTED) {
		snprintf(file, sizeof(file), ACTIVITY_FILE_HOSTED, database);
		snprintf(s->interface, sizeof(s->interface), "hosted/%s", database);
	} else {
		snprintf(file, sizeof(file), "%s",
			 is_dataplane ? ACTIVITY_FILE_DATAPLANE : ACTIVITY_FILE_GATEWAY);
		snprintf(s->interface, sizeof(s->interface), "%s",
			 is_dataplane ? "libcairn" : "gateway");
	}
	s->pid = pid;
	s->region = region_map(c, file, (struct region_owner) { ACTIVITY_MAGIC, pid }, &s->bytes);
	s->list = s->region ? calloc(ACTIVITY_USERS, sizeof(*s->list)) : NULL;
	must(s->list || !s->region);
}

/* The writers handle untrusted input, so their strings are checked again. */
static void check_text(char *text, size_t bytes)
{
	char clean[ACTIVITY_NAME_BYTES] = "";

	activity_set_text(clean, text, strnlen(text, bytes - 1));
	memcpy(text, clean, bytes);
}

static void check_record(struct activity_record *r)
{
	check_text(r->command, sizeof(r->command));
	check_text(r->user, sizeof(r->user));
	check_text(r->address, sizeof(r->address));
	check_text(r->name, sizeof(r->name));
}

/* ---- counters -------------------------------------------------------------------------------- */

static struct application *find(struct application_source *s, const struct activity_user *u)
{
	struct application *others = &s->list[ACTIVITY_USERS - 1];
	char name[ACTIVITY_NAME_BYTES];

	memcpy(name, u->name, sizeof(name));
	check_text(name, sizeof(name));
	for (struct application *a = s->list; a < s->list + s->count; a++)
		if (a == others || strcmp(a->user, name) == 0)
			return a;
	struct application *a = &s->list[s->count++];

	snprintf(a->user, sizeof(a->user), "%s", a == others ? ACTIVITY_OTHERS : name);
	return a;
}

static void add_counts(struct activity_counts *sum, const struct activity_counts *more)
{
	sum->commands += more->commands;
	sum->errors += more->errors;
	sum->bytes_in += more->bytes_in;
	sum->bytes_out += more->bytes_out;
	sum->slow += more->slow;
	latency_merge(&sum->latency, &more->latency);
}

static void take_slowest(struct application *a, struct activity_user *u)
{
	uint64_t count = u->count.slow, taken = u->slow_taken;
	struct activity_record r;
	uint32_t seq;

	atomic_thread_fence(memory_order_acquire);
	if (count == taken || !seqlock_read(&u->seq, u->slowest, &r, sizeof(r), &seq))
		return;
	u->slow_taken = count;
	check_record(&r);
	if (a->slow == 0 || r.lasted_ns > a->slowest.lasted_ns)
		a->slowest = r;
	a->slow += count - taken;
}

void applications_update(struct applications *all, uint64_t now_ns)
{
	if (now_ns - all->updated_ns < NSEC_PER_SEC)
		return;
	all->interval_ns = now_ns - all->updated_ns;
	all->updated_ns = now_ns;
	APPLICATIONS_FOREACH (s, a, all) {
		a->before = a->total;
		a->total = (struct activity_counts) { 0 };
	}
	for (struct application_source *s = all->source; s < all->source + ARRAY_LEN(all->source);
	     s++) {
		SLOT_FOREACH (slot, s) {
			for (uint32_t i = 0; i < min_u32(slot->user_count, ACTIVITY_USERS); i++) {
				struct application *a = find(s, &slot->user[i]);

				add_counts(&a->total, &slot->user[i].count);
				take_slowest(a, &slot->user[i]);
			}
		}
	}
}

/* ---- samples --------------------------------------------------------------------------------- */

void applications_take_samples(struct applications *all, uint64_t until_ns,
			       applications_visit *visit, void *context)
{
	for (struct application_source *s = all->source; s < all->source + ARRAY_LEN(all->source);
	     s++) {
		SLOT_FOREACH (slot, s) {
			uint32_t added = slot->samples_added;
			uint32_t count = min_u32(added - slot->samples_taken, ACTIVITY_SAMPLES);

			for (uint32_t i = added - count; i != added && visit; i++) {
				struct activity_record r = slot->sample[i % ACTIVITY_SAMPLES];

				check_record(&r);
				visit(context, s->interface, &r);
			}
			slot->samples_taken = added;
			slot->watch_until_ns = until_ns;
		}
	}
}

/* ---- reports --------------------------------------------------------------------------------- */

static json_int_t rate(const struct applications *all, uint64_t now, uint64_t before)
{
	return (json_int_t)((double)saturating_sub(now, before) * NSEC_PER_SEC /
				    (double)all->interval_ns +
			    0.5);
}

json_t *applications_json(const struct applications *all)
{
	json_t *list = json_array();

	APPLICATIONS_FOREACH (s, a, all) {
		const struct activity_counts *now = &a->total, *before = &a->before;
		struct latency recent = now->latency;

		latency_subtract(&recent, &before->latency);
		json_array_append_new(
			list, json_pack("{s:s, s:s, s:I, s:I, s:I, s:I, s:I}", "interface",
					s->interface, "user", a->user, "commands_s",
					rate(all, now->commands, before->commands), "errors_s",
					rate(all, now->errors, before->errors), "bytes_s",
					rate(all, now->bytes_in + now->bytes_out,
					     before->bytes_in + before->bytes_out),
					"p50_us", (json_int_t)latency_percentile_us(&recent, 50),
					"p99_us", (json_int_t)latency_percentile_us(&recent, 99)));
	}
	return list;
}

void applications_metrics(const struct applications *all, struct exposition *e)
{
	static const struct applications none;
	static const struct {
		const char *name;
		size_t offset;
	} counters[] = {
		{ "cairn_user_commands_total", offsetof(struct activity_counts, commands) },
		{ "cairn_user_errors_total", offsetof(struct activity_counts, errors) },
		{ "cairn_user_slow_commands_total", offsetof(struct activity_counts, slow) },
		{ "cairn_user_received_bytes_total", offsetof(struct activity_counts, bytes_in) },
		{ "cairn_user_sent_bytes_total", offsetof(struct activity_counts, bytes_out) },
	};

	all = all ? all : &none;
	for (size_t i = 0; i < ARRAY_LEN(counters); i++) {
		exposition_begin(e, counters[i].name);
		APPLICATIONS_FOREACH (s, a, all)
			exposition_sample(
				e, (const char *const[]) { s->interface, a->user },
				load_u64((const uint8_t *)&a->total + counters[i].offset));
	}
	exposition_begin(e, "cairn_user_command_duration_seconds");
	APPLICATIONS_FOREACH (s, a, all)
		exposition_histogram(e, (const char *const[]) { s->interface, a->user },
				     &a->total.latency);
}
