/* SPDX-License-Identifier: Apache-2.0 */
/* A closed loop of libcairn calls on one handle. The input file holds the value. */
#include <stdio.h>
#include <stdlib.h>

#include "perf/paced/calls.h"

struct calls calls;
static const struct calls_load *load;
static struct calls_slot slots[SERVICE_BATCH];
static uint32_t slot_count;

void calls_expect(bool holds, const char *what)
{
	if (!holds)
		outcome_fail("%s is incorrect", what);
}

void calls_make_puts(uint32_t group, uint64_t ttl_ns, struct cairn_txn_op *ops)
{
	static char names[CAIRN_TXN_KEYS_MAX][CALLS_KEY_BYTES];

	if (calls.items > CAIRN_TXN_KEYS_MAX)
		outcome_fail("items=%u: use at most %u", calls.items, CAIRN_TXN_KEYS_MAX);
	for (uint32_t i = 0; i < calls.items; i++) {
		snprintf(names[i], sizeof(names[i]), "k:%08u:%06u", group, i);
		ops[i] = (struct cairn_txn_op) { CAIRN_TXN_PUT, cairn_text(names[i]), calls.value,
						 .ttl_ns = ttl_ns };
	}
}

static void start_request(struct calls_slot *slot, uint64_t now_ns)
{
	struct schedule_request request;

	if (!schedule_draw(calls.schedule, now_ns, &request))
		return;
	slot->arrival_ns = now_ns;
	slot->step = 0;
	must(load->step(slot));
}

static void on_result(const struct cairn_result *result)
{
	struct calls_slot *slot = &slots[result->tag];

	slot->result = *result;
	slot->step++;
	if (load->step(slot))
		return;
	uint64_t now_ns = outcome_clock_ns();

	schedule_finish(calls.schedule, SCHEDULE_READ, slot->arrival_ns, now_ns);
	start_request(slot, now_ns);
}

static void run_concurrent(struct schedule *s)
{
	static struct cairn_result results[SERVICE_BATCH];

	for (uint32_t i = 0; i < slot_count; i++)
		start_request(&slots[i], s->begin_ns);
	while (schedule_advance(s)) {
		cairn_wait(calls.c, CAIRN_NEVER);
		uint32_t count = cairn_poll(calls.c, results, SERVICE_BATCH);

		for (uint32_t i = 0; i < count; i++)
			on_result(&results[i]);
	}
}

static void run_blocking(struct schedule *s)
{
	struct schedule_request request;

	while (schedule_draw(s, s->now_ns, &request)) {
		load->run();
		schedule_finish(s, SCHEDULE_READ, request.arrival_ns, outcome_clock_ns());
		schedule_advance(s);
	}
}

static const struct calls_load *find_load(const char *name)
{
	const struct calls_load *lists[] = { calls_keys, calls_blocking };

	for (size_t i = 0; i < ARRAY_LEN(lists); i++)
		for (const struct calls_load *l = lists[i]; l->name; l++)
			if (strcmp(l->name, name) == 0)
				return l;
	outcome_fail("'%s' is not a load; see calls_keys.c and calls_blocking.c", name);
}

void drive_calls(const struct drive *d, struct schedule *s)
{
	load = find_load(d->load);
	slot_count = d->connections;
	if (slot_count > (load->step ? SERVICE_BATCH : 1))
		outcome_fail("connections=%u is too many for the load '%s'", slot_count, d->load);
	service_set_endpoints(d->address);
	calls = (struct calls) { .c = service_connect(SERVICE_BATCH),
				 .schedule = s,
				 .value = { d->input, d->input_bytes },
				 .items = d->items,
				 .is_contended = s->keys < slot_count };
	for (uint32_t i = 0; i < slot_count; i++) {
		slots[i] = (struct calls_slot) { .index = i, .buffer = malloc(d->input_bytes + 1) };
		must(slots[i].buffer);
	}
	if (load->open)
		load->open();
	schedule_run_phases(s, load->step ? run_concurrent : run_blocking);
	if (load->close)
		load->close();
	cairn_close(calls.c);
}
