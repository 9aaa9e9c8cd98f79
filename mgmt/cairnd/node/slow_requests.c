/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/slow_requests.h"

#include <inttypes.h>

#include "mgmt/cairnd/cluster/cluster_priv.h"
#include "mgmt/cairnd/node/monitor.h"
#include "mgmt/telemetry/display.h"

#define EVIDENCE_NS (2 * NSEC_PER_SEC) /* until the other nodes' figures have arrived */
#define EVERY_NS    (10 * NSEC_PER_SEC)
#define EVENTS_EACH 4u /* the most users in one report */
#define CAUSE_BYTES 64u

static void raise_to(uint64_t *longest, uint64_t ns)
{
	*longest = max_u64(*longest, ns);
}

static void note_delays(struct slow_requests *s, const struct api_view *view)
{
	uint64_t second = view->now_ns / NSEC_PER_SEC;
	struct delays *d = &s->delays[second % SLOW_REQUESTS_SECONDS];
	struct cluster_look look = api_look(view);
	const struct control_status *status = look.service;

	if (d->second != second)
		*d = (struct delays) { .second = second };
	for (uint8_t n = 0; status && n < NODES_MAX; n++) {
		bool is_own = n == status->node;
		uint64_t silence_ns = is_own ? saturating_sub(view->now_ns, status->updated_ns)
					     : cluster_heard_age_ns(&look, n);

		if (status->state.node[n].want == WANT_NONE)
			continue;
		/* A node that failed earlier, and has been excluded, delays no request. */
		if (!cluster_heard(&look, n) || is_own)
			raise_to(&d->ns[DELAY_SILENCE][n],
				 cluster_in(status->state.members, n) || silence_ns < NSEC_PER_SEC
					 ? silence_ns
					 : 0);
		if (!cluster_heard(&look, n))
			continue;
		raise_to(&d->ns[DELAY_CPU][n],
			 view->monitor->node[n].wait_permille * NSEC_PER_MSEC);
		raise_to(&d->ns[DELAY_DISK][n],
			 is_own ? max_u64(status->health.disk_ns,
					  status->health.disk_wait_us * NSEC_PER_USEC)
				: status->peer[n].disk_ns);
		raise_to(&d->ns[DELAY_LINK][n], is_own ? 0 : status->peer[n].rtt_ns);
	}
}

/* Returns the longest delay of a kind around the request's time, and its node. */
static uint64_t find_longest(const struct slow_requests *s, const struct activity_record *r,
			     enum delay kind, uint8_t *ret_node)
{
	uint64_t first = saturating_sub(r->ended_ns, r->lasted_ns) / NSEC_PER_SEC;
	uint64_t last = (r->ended_ns + EVIDENCE_NS) / NSEC_PER_SEC, longest = 0;

	for (const struct delays *d = s->delays; d < s->delays + ARRAY_LEN(s->delays); d++) {
		for (uint8_t n = 0; n < NODES_MAX && d->second >= first && d->second <= last; n++) {
			if (d->ns[kind][n] > longest) {
				longest = d->ns[kind][n];
				*ret_node = n;
			}
		}
	}
	return longest;
}

/*
 * The longest delay explains the request if it covers a quarter of its time. Waits for a CPU are
 * summed over a second, and lengthen all other times, so they count only if they exceed those.
 */
static void describe_cause(const struct slow_requests *s, const struct api_view *view,
			   const struct activity_record *r, char out[CAUSE_BYTES])
{
	static const char *const texts[DELAY_KINDS] = {
		[DELAY_SILENCE] = "no response from",
		[DELAY_CPU] = "lack of CPU time on",
		[DELAY_DISK] = "the disk of",
		[DELAY_LINK] = "the link to",
	};
	uint64_t longest = r->lasted_ns / 4;

	snprintf(out, CAUSE_BYTES, "%s",
		 r->was_running ? "the CPU time of commands" : "a lock or earlier requests");
	for (enum delay kind = 0; kind < DELAY_KINDS && !r->was_running && view->service; kind++) {
		uint8_t node = 0;
		uint64_t ns = find_longest(s, r, kind, &node);

		if (kind == DELAY_CPU)
			ns = min_u64(ns, r->lasted_ns / 2);
		if (ns <= longest)
			continue;
		longest = ns;
		snprintf(out, CAUSE_BYTES, "%s %.15s", texts[kind],
			 view->service->state.node[node].name);
	}
}

static void report(const struct slow_requests *s, const struct api_view *view,
		   const char *interface, const struct application *a, uint64_t unix_ns,
		   struct events *events)
{
	const struct activity_record *r = &a->slowest;
	char cause[CAUSE_BYTES], time[DISPLAY_BYTES], db[16] = "", text[512];
	json_t *key = display_key(r->key, r->key_count > 0 ? r->key_bytes : 0);

	describe_cause(s, view, r, cause);
	if (r->db != ACTIVITY_NO_DB && r->db != 0)
		snprintf(db, sizeof(db), " in db %u", r->db);
	snprintf(text, sizeof(text),
		 "user %s (%s): %" PRIu64 " slow, up to %s; cause: %s" DISPLAY_PRIVATE
		 "%s from %s%s: %s",
		 r->user, interface, a->slow, display_duration(r->lasted_ns / NSEC_PER_MSEC, time),
		 cause, r->command, r->address, db, json_string_value(key));
	json_decref(key);
	events_add(events, unix_ns - min_u64(view->now_ns - r->ended_ns + r->lasted_ns, unix_ns),
		   DISPLAY_SLOW_EVENT, (int)view->config->node_id, text);
	events_log(events);
}

static struct application *find_slowest(struct applications *all, const char **ret_interface)
{
	struct application *slowest = NULL;

	APPLICATIONS_FOREACH (source, a, all) {
		if (a->slow == 0 || (slowest && slowest->slowest.lasted_ns >= a->slowest.lasted_ns))
			continue;
		slowest = a;
		*ret_interface = source->interface;
	}
	return slowest;
}

void slow_requests_poll(struct slow_requests *s, const struct api_view *view,
			struct applications *all, uint64_t unix_ns, struct events *events)
{
	const char *interface = NULL;
	struct application *a = find_slowest(all, &interface);

	note_delays(s, view);
	if (a && s->due_ns == 0)
		s->due_ns = max_u64(view->now_ns + EVIDENCE_NS, s->reported_ns + EVERY_NS);
	if (s->due_ns == 0 || view->now_ns < s->due_ns)
		return;
	for (uint32_t i = 0; a; i++, a = find_slowest(all, &interface)) {
		if (i < EVENTS_EACH)
			report(s, view, interface, a, unix_ns, events);
		a->slow = 0;
	}
	s->reported_ns = view->now_ns;
	s->due_ns = 0;
}
