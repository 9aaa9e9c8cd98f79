/* SPDX-License-Identifier: Apache-2.0 */
/* The event loop: what is due next happens next. Phases: enum sim_phase. */
#include "tests/sim/sim.h"
#include "tests/sim/sim_adversary.h"
#include "tests/sim/sim_compare.h"

#include "dataplane/service/view_board.h"
#include "dataplane/telemetry/control.h"
#include "dataplane/worker_priv.h"

#include <stdarg.h>
#include <stdlib.h>

#define EVENTS_MAX     30000000ull   /* of one seed; more is a livelock */
#define VERIFY_EVENTS  64u	     /* between two looks at the invariants */
#define PHASE_BOUND_NS 1000000000ull /* when healthy, all ends within this */
#define SLOW_FADES_NS  8000000000ull
#define LARGE_KEYS_MAX 8u /* keys whose large values a state transfer is expected to copy */
#define TRANSFER_BYTES (128ull << 10) /* sessions and keys that any state transfer may copy */
#define QUIET_LOOK_NS  500000ull
#define UPLOAD_IDLE_NS                                                            \
	1100000000ull /* IDLE_TIMEOUT_NS + WAIT_MAX_NS in dataplane/large/fetch.c \
		       */

static struct sim *running; /* for must_failed */

_Noreturn void must_failed(const char *expression, const char *file, int line)
{
	if (!running) {
		fprintf(stderr, "%s:%d: assertion failed: %s\n", file, line, expression);
		abort();
	}
	running->is_disaster = running->loss.is_exposed = false; /* that counts always */
	sim_fail(running, FAILURE_INTERNAL, "assertion failed: %s (%s:%d)", expression, file, line);
	longjmp(running->escape, 1);
}

void sim_fail(struct sim *s, enum sim_failure failure, const char *format, ...)
{
	va_list args;

	if (s->violated || s->is_disaster || sim_loss_explains_any(s, format))
		return;
	s->violated = true;
	s->failure = failure;
	va_start(args, format);
	vsnprintf(s->violation, sizeof(s->violation), format, args);
	va_end(args);
	sim_trace(s, "VIOLATION %s", s->violation);
}

struct sim *sim_create(void)
{
	struct sim *s = aligned_alloc(_Alignof(struct sim), sizeof(*s));

	if (!s)
		return NULL;
	memset(s, 0, sizeof(*s));
	s->net = sim_net_create();
	s->watch = sim_watch_create();
	s->rafts = sim_raft_create();
	s->ballast = sim_ballast_create();
	s->edits = sim_edits_create();
	s->txn = sim_txn_create();
	s->lease = sim_lease_create();
	s->logs = sim_logs_create();
	s->flood = sim_flood_create();
	s->acked = sim_acked_create();
	s->images = sim_images_create();
	s->splices = sim_splices_create();
	for (uint32_t w = 0; w < SIM_QUEUES_MAX; w++)
		s->spare_disk[w] = sim_disk_create(SIM_DEVICE_BYTES, 0, NULL);
	s->scratch = aligned_alloc(BLOCK_BYTES, BLOCK_BYTES);
	s->large = calloc(SIM_CLIENTS_MAX * SIM_SLOTS_MAX, SIM_LARGE_MAX);
	for (uint32_t n = 0; n < SIM_NODES_MAX; n++) {
		for (uint32_t w = 0; w < SIM_QUEUES_MAX; w++)
			s->node[n].worker[w].disk = sim_disk_create(SIM_DEVICE_BYTES, 0, NULL);
		s->node[n].sim = s;
		s->node[n].board = aligned_alloc(THREAD_LINE_BYTES, sizeof(struct view_board));
		s->node[n].control =
			aligned_alloc(THREAD_LINE_BYTES, sizeof(struct control_region));
		must(s->node[n].board && s->node[n].control);
	}
	if (s->net && s->scratch && s->large && s->watch && s->rafts && s->ballast && s->edits) {
		sim_net_watch(s->net, sim_adversary_frame, s);
		return s;
	}
	sim_destroy(s);
	return NULL;
}

void sim_destroy(struct sim *s)
{
	sim_txn_destroy(s->txn); /* before the clients' cores */
	sim_lease_destroy(s->lease);
	for (uint32_t n = 0; n < SIM_NODES_MAX; n++) {
		for (uint32_t w = 0; w < SIM_QUEUES_MAX; w++) {
			sim_disk_destroy(s->node[n].worker[w].disk);
			sim_disk_destroy(s->node[n].worker[w].spill_disk);
			free(s->node[n].worker[w].mem);
		}
		free(s->node[n].board);
		free(s->node[n].control);
	}
	for (uint32_t c = 0; c < SIM_CLIENTS_MAX; c++)
		free(s->client[c].mem);
	for (uint32_t w = 0; w < SIM_QUEUES_MAX; w++)
		sim_disk_destroy(s->spare_disk[w]);
	free(s->restart.saved);
	sim_net_destroy(s->net);
	sim_watch_destroy(s->watch);
	sim_raft_destroy(s->rafts);
	sim_ballast_destroy(s->ballast);
	sim_edits_destroy(s->edits);
	sim_logs_destroy(s->logs);
	sim_flood_destroy(s->flood);
	sim_acked_destroy(s->acked);
	sim_images_destroy(s->images);
	free(s->scratch);
	free(s->large);
	free(s->splices);
	free(s);
}

static void reset_node(struct sim_node *n)
{
	n->up = false;
	n->ready_ns = n->paused_ns = 0;
	n->restart_ns = n->disk_error_ns = n->clock_end_ns = SIM_NEVER;
	n->stale_ns = n->outage_ns = n->tear = 0;
	n->tried_incarnation = 0;
	n->damaged = n->corrupt = n->lost_state = n->blank = false;
	n->life = n->previous_life = n->lives = 0;
	n->forgot = n->told = n->old = n->noticed = false;
	n->copy_ns = SIM_NEVER;
	n->damaged_starts = 0;
	n->incarnation = n->floor = n->disks = 0;
	n->joining = n->careless = n->retired = false;
	memset(n->seen, 0, sizeof(n->seen));
}

static void draw_plan(struct sim *s, uint64_t seed)
{
	if (s->ends_badly)
		plan_disaster(&s->plan, seed, s->choice);
	else
		plan_draw(&s->plan, seed, &s->choice);
	if (s->no_audits)
		s->plan.audit_batches = 0;
}

static void reset_disk_checks(struct sim *s)
{
	const struct plan *p = &s->plan;

	s->overlaps = (struct sim_overlaps) { 0 };
	sim_acked_reset(s);
	sim_durability_reset(s);
	sim_availability_reset(s);
	sim_probe_reset(s);
	sim_restart_reset(s);
	s->old_workers = 0;
	s->quota = (struct sim_quota) { 0 };
	sim_trace(s,
		  "%s: nodes %u, witness %d, copies_min %u, shards %u, workers %u, keys %u, "
		  "keys_max %u, log %llu KiB",
		  sim_is_raft(s) ? "raft" : "hermes", p->nodes, p->service.witness - 1,
		  p->service.copies_min, p->shards, p->workers, sim_acked_keys(s),
		  p->worker.store.keys_max, (unsigned long long)p->log_bytes >> 10);
}

static void reset_counters(struct sim *s)
{
	s->copies = s->frozen_nodes = s->frozen_clients = 0;
	s->crashes = s->step_crashes = s->torn_writes = s->refused_starts = s->careless = 0;
	s->op_count = s->ops_open = s->ops_unknown = s->ops_large = s->shown_count = 0;
	s->ops_merged = 0;
	memset(s->renewed_ns, 0, sizeof(s->renewed_ns));
	s->renewals = 0;
	s->combined = s->wide_batches = s->planted = 0;
	s->spill_transfers = s->spill_failures = s->splices_applied = 0;
	sim_splices_reset(s->splices);
	s->ballast_ops = s->ballast_refused = s->edits_ops = 0;
}

static void format_nodes(struct sim *s)
{
	for (uint8_t n = 0; n < SIM_NODES_MAX; n++) {
		reset_node(&s->node[n]);
		s->node[n].cluster = SIM_CLUSTER;
		s->node[n].number = n;
		s->node[n].engine = s->plan.service.engine;
		s->node[n].first = NULL;
		s->node[n].joining = s->plan.service.on && n >= s->plan.service.founders;
		s->node[n].witness = sim_service_is_witness(s, n);
	}
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		sim_node_format(s, n);
}

static void reset(struct sim *s, uint64_t seed)
{
	s->stepping = false;
	s->seed = s->follow ? s->follow->seed : seed;
	seed = s->seed;
	s->fault_rng = rng_make(seed, 2);
	s->load_rng = rng_make(seed, 3);
	s->disk_rng = rng_make(seed, 4);
	s->now_ns = s->talked_ns = 0;
	s->events = 0;
	s->digest = rng_mix(seed + 1);
	s->phase = PHASE_FAULTS;
	reset_counters(s);
	s->violated = s->returned = s->abandoned = s->is_disaster = false;
	s->level = LEVEL_A;
	memset(s->freeze, 0, sizeof(s->freeze));
	s->remedy = (struct sim_remedy) { 0 };
	s->disasters = (struct sim_disasters) { 0 };
	memset(&s->loss, 0, offsetof(struct sim_loss, lost));
	s->violation[0] = '\0';
	if (s->follow)
		s->plan = s->follow->plan;
	else
		draw_plan(s, seed);
	if (s->follow)
		script_rewind(s->follow);
	if (s->failover)
		sim_failover_plan(s);
	if (s->record)
		script_clear(s->record, seed, &s->plan);
	s->authority.epoch = 0;
	s->fault_due_ns = s->view_due_ns = SIM_NEVER;
	sim_net_reset(s->net, seed);
	sim_net_script(s->net, s->record, s->follow);
	sim_verify_start(s);
	sim_move_reset(s);
	sim_scan_reset(s);
	sim_adversary_reset(s);
	sim_service_reset(s);
	sim_raft_reset(s->rafts, s->plan.service.engine == ENGINE_RAFT ? s->plan.shards + 1u : 1);
	format_nodes(s);
	sim_ballast_reset(s);
	sim_edits_reset(s);
	sim_txn_stop(s->txn); /* while their cores are intact */
	sim_lease_stop(s->lease);
	sim_load_start(s);
	sim_txn_reset(s);
	sim_logs_reset(s);
	sim_flood_reset(s);
	reset_disk_checks(s);
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		sim_node_start(s, n);
	sim_fault_start(s);
	s->phase_end_ns = s->plan.safety_ns;
}

/* Who is due. Ties: frames, workers, clients, faults, in this order. */
struct due {
	uint64_t ns;
	enum { DUE_FRAME, DUE_WORKER, DUE_CLIENT, DUE_FAULT } kind;
	uint32_t index, worker;
};

static struct due next_due(const struct sim *s)
{
	struct due d = { .ns = sim_net_next_ns(s->net), .kind = DUE_FRAME };

	for (uint32_t n = 0; n < s->plan.nodes; n++) {
		for (uint32_t w = 0; w < sim_workers(s, n); w++) {
			if (s->node[n].worker[w].due_ns < d.ns)
				d = (struct due) { s->node[n].worker[w].due_ns, DUE_WORKER, n, w };
		}
	}
	for (uint32_t c = 0; c < s->plan.clients; c++) {
		if (s->client[c].due_ns < d.ns)
			d = (struct due) { s->client[c].due_ns, DUE_CLIENT, c, 0 };
	}
	if (s->fault_due_ns < d.ns)
		d = (struct due) { s->fault_due_ns, DUE_FAULT, 0, 0 };
	return d;
}

static void deliver(struct sim *s)
{
	struct sim_delivery delivery = sim_net_pop(s->net);
	/* The checksum field alone says what the frame holds, headers aside. */
	uint64_t what = delivery.bytes;

	if (delivery.bytes >= FRAME_HEADERS_BYTES + WIRE_HEADER_BYTES)
		what |= (uint64_t)load_u32(delivery.data + FRAME_HEADERS_BYTES + 4) << 32;
	sim_event(s, what ^ (uint64_t)delivery.to << 16);
	sim_trace_frame(s, &delivery);
	if (sim_freeze_loses(s, &delivery))
		sim_net_release(s->net, &delivery);
	else if (delivery.to < s->plan.nodes)
		sim_node_arrival(s, &delivery);
	else if (s->loss.has_begun && !s->remedy.is_active)
		sim_net_release(s->net, &delivery);
	else
		sim_load_arrival(s, &delivery);
}

/*
 * A cluster that seems lost leaves PHASE_DRAIN early (review_recovery) and may still recover, so
 * the final checks wait for this condition as well.
 */
static bool is_drained(const struct sim *s)
{
	return s->ops_open == 0 && !s->scan.running && sim_view_whole(s) && !sim_logs_unfinished(s);
}

static bool phase_over(const struct sim *s)
{
	switch (s->phase) {
	case PHASE_FAULTS:
		if (s->availability.active)
			return false;
		if (s->plan.return_ns != 0)
			return s->returned || (s->crashes == 0 && s->now_ns >= s->plan.safety_ns);
		if (s->plan.ballast != 0 && s->now_ns < s->plan.safety_ns && !sim_ballast_over(s))
			return false;
		if (s->follow)
			return s->now_ns >= s->follow->end_ns && s->follow->ops_left == 0;
		if (s->now_ns < s->burst.blackout_end_ns)
			return false;
		return s->op_count >= s->plan.ops || s->now_ns >= s->plan.safety_ns;
	case PHASE_DRAIN:
		return is_drained(s);
	case PHASE_READ:
	case PHASE_WRITE:
	case PHASE_READ_AGAIN:
		return s->final_done == s->final_count;
	case PHASE_QUIET:
	case PHASE_DONE:
		break;
	}
	return false;
}

uint64_t sim_all_ready_ns(const struct sim *s)
{
	uint64_t ready_ns = s->now_ns;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		ready_ns = max_u64(ready_ns, s->node[n].ready_ns);
	return ready_ns;
}

/*
 * A node that was excluded repeatedly returns after 32 hold-downs. One that had a slow disk returns
 * when its measured latency, which halves every second, has decayed (wal_latency_ns).
 */
uint64_t sim_recovery_bound_ns(const struct sim *s)
{
	uint64_t ns = PHASE_BOUND_NS + 20 * 1000000ull * s->plan.edits_ms; /* TTLs get extended */
	uint64_t rate = s->plan.worker.join_bytes_per_s;
	/* Lease renewals outlast the faults, and each Raft snapshot pass only halves their rate. */
	uint64_t passes = sim_is_raft(s) && s->plan.lease_tick_ns != 0 ? 3 : 1;
	uint64_t large_keys = s->plan.large_ppm != 0 ? min_u64(s->plan.keys, LARGE_KEYS_MAX) : 0;
	uint64_t pass_bytes = TRANSFER_BYTES + large_keys * s->plan.large_bytes_max +
			      sim_ballast_transfer_bytes(&s->plan);

	if (rate != 0)
		ns += s->plan.nodes * passes * pass_bytes * 1000000000ull / rate;
	if (s->plan.service.on)
		ns += 33 * s->plan.service.holddown_ns + (sim_overlap_is_on(s) ? 0 : SLOW_FADES_NS);
	return ns;
}

static void next_phase(struct sim *s)
{
	if (s->phase == PHASE_FAULTS && sim_fault_final_check(s))
		return;
	if (s->phase == PHASE_FAULTS && s->record) {
		s->record->end_ns = s->now_ns;
		/* The last event may be a timer that drew no fault, which a replay lacks. */
		script_add(s->record,
			   &(struct script_event) { .ns = s->now_ns, .kind = SCRIPT_barrier });
		sim_load_record_timers(s);
	}
	s->phase++;
	s->phase_end_ns = sim_all_ready_ns(s) + sim_recovery_bound_ns(s);
	/* A large write may wait for memory that an abandoned upload holds until it times out. */
	if (s->phase == PHASE_WRITE && s->plan.large_ppm != 0)
		s->phase_end_ns += UPLOAD_IDLE_NS;
	sim_trace(s, "phase %u", s->phase);
	if (s->phase == PHASE_DRAIN)
		sim_fault_stop(s);
	if (s->phase == PHASE_READ || s->phase == PHASE_READ_AGAIN)
		sim_load_final(s, s->plan.keys * s->plan.nodes);
	if (s->phase == PHASE_WRITE)
		sim_load_final(s, s->plan.keys);
	if (s->phase == PHASE_QUIET)
		s->fault_due_ns = s->now_ns + QUIET_LOOK_NS;
}

/* caught_up: engine raft: it has applied what everybody has. */
static bool caught_up(struct sim *s, uint8_t node)
{
	for (uint16_t shard = 0; sim_node_holds(s, node) && shard < s->plan.shards; shard++)
		if (sim_node_applied(s, node, shard) != sim_raft_committed(s->rafts, shard + 1u))
			return false;
	return true;
}

static void check_workloads(struct sim *s)
{
	sim_verify_quiet(s);
	sim_ballast_quiet(s);
	sim_edits_quiet(s);
	sim_txn_quiet(s);
	sim_flood_quiet(s);
}

/* look_quiet: in the last phase the fault timer looks whether every node has come to rest. */
static void look_quiet(struct sim *s)
{
	sim_fault_turn(s);
	s->fault_due_ns = min_u64(s->fault_due_ns, s->now_ns + QUIET_LOOK_NS / 2);
	/* Who has no operation may have said VAL just now: rest is when nothing is on its way. */
	if (s->violated || s->probe.callback || !is_drained(s) ||
	    s->now_ns - s->talked_ns < QUIET_LOOK_NS || !sim_edits_gone(s) ||
	    sim_lease_remains(s) || !sim_txn_resolved(s))
		return;
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (sim_node_ops(s, n) != 0 || (sim_is_raft(s) && !caught_up(s, n)))
			return;
		/* A worker keeps a received packet until it has processed all its datagrams. */
		for (uint16_t w = 0; s->node[n].up && w < sim_workers(s, n); w++)
			if (rx_due(&s->node[n].worker[w].worker->rx))
				return;
		if (s->plan.service.on && s->node[n].up &&
		    membership_forgot(sim_node_service(s, n)))
			return;
	}
	if (!sim_restart_advance(s, check_workloads))
		return;
	s->phase = PHASE_DONE;
	s->fault_due_ns = SIM_NEVER;
}

/* explain_logs: which logs may have no room for what clients ask: for people. */
static void explain_logs(const struct sim *s, char *out, size_t bytes)
{
	size_t used = 0;

	out[0] = '\0';
	for (uint32_t i = 0; i < s->plan.nodes * (uint32_t)s->plan.workers; i++) {
		uint32_t node = i / s->plan.workers, worker = i % s->plan.workers;
		int64_t slack;

		if (!s->node[node].up || worker >= sim_workers(s, node))
			continue;
		slack = worker_log_slack(s->node[node].worker[worker].worker);
		if (slack < (int64_t)s->plan.segment_bytes && used < bytes)
			used += (size_t)snprintf(out + used, bytes - used,
						 "; log %u of node %u: %lld bytes free beside what "
						 "moving needs",
						 worker, node, (long long)slack);
	}
}

static void stuck(struct sim *s)
{
	char why[768] = "", logs[512];
	uint32_t busy = 0;

	if (sim_availability_is_lost(s)) {
		s->abandoned = true;
		s->phase = PHASE_DONE;
		return;
	}
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		busy += sim_node_ops(s, n);
	if (s->phase == PHASE_QUIET && busy == 0 && sim_edits_gone(s) && sim_txn_resolved(s))
		sim_lease_check_orphans(s);
	if (s->plan.service.on)
		sim_service_explain(s, why, sizeof(why));
	if (s->phase == PHASE_QUIET && !sim_edits_gone(s))
		snprintf(why, sizeof(why), "; D-GONE: a key with a deadline is still there");
	if (s->phase == PHASE_QUIET && !sim_txn_resolved(s))
		snprintf(why, sizeof(why),
			 "; T-RESOLVED, W-CONVERGE: a lock remains or a watch lags");
	if (sim_view_whole(s) && sim_logs_unfinished(s))
		snprintf(why, sizeof(why), "; %s", sim_logs_unfinished(s));
	if (s->phase == PHASE_QUIET && sim_lease_remains(s))
		snprintf(why, sizeof(why), "; L-GONE: %s remains", sim_lease_remains(s));
	explain_logs(s, logs, sizeof(logs));
	sim_fail(s, FAILURE_STALL,
		 "stuck in phase %u: %u client operations open, %u of %u final ones done, "
		 "%u operations at nodes%s%s",
		 s->phase, s->ops_open, s->final_done, s->final_count, busy, logs, why);
}

void sim_pass(struct sim *s, uint64_t until_ns)
{
	for (struct due d = next_due(s); d.ns <= until_ns && !s->violated; d = next_due(s)) {
		s->now_ns = max_u64(s->now_ns, d.ns);
		sim_net_set_now(s->net, s->now_ns);
		if (d.kind == DUE_FRAME)
			deliver(s);
		else if (d.kind == DUE_WORKER)
			sim_node_poll(s, (uint8_t)d.index, (uint16_t)d.worker);
		else if (d.kind == DUE_CLIENT)
			sim_asker_turn(s, d.index);
		else if (s->loss.has_begun)
			s->fault_due_ns = SIM_NEVER;
		else
			sim_machines_turn(s);
	}
	s->now_ns = until_ns;
	sim_net_set_now(s->net, s->now_ns);
}

static void run(struct sim *s)
{
	bool is_extended = false;
	uint64_t events_max = s->follow && s->follow->events_max != 0
				      ? min_u64(s->follow->events_max, EVENTS_MAX)
				      : EVENTS_MAX;

	while (s->phase != PHASE_DONE && !s->violated && !s->loss.has_begun) {
		struct due d = next_due(s);

		must(d.ns != SIM_NEVER && d.ns >= s->now_ns);
		s->now_ns = d.ns;
		sim_net_set_now(s->net, s->now_ns);
		if (d.kind == DUE_FRAME)
			deliver(s);
		else if (d.kind == DUE_WORKER)
			sim_node_poll(s, (uint8_t)d.index, (uint16_t)d.worker);
		else if (d.kind == DUE_CLIENT)
			sim_load_turn(s, d.index);
		else if (s->phase == PHASE_QUIET)
			look_quiet(s);
		else
			sim_fault_turn(s);
		if (s->loss.has_begun)
			return;
		if (s->events >= s->verify_at && !s->abandoned) {
			s->verify_at = s->events + VERIFY_EVENTS;
			sim_verify_step(s);
			sim_return_look(s);
		}
		if (sim_fault_at_barrier(s) && next_due(s).ns > s->now_ns)
			sim_fault_pass_barrier(s);
		/* A recording has times only, so faults end after the last event of an instant. */
		while (phase_over(s) && (s->phase != PHASE_FAULTS || next_due(s).ns > s->now_ns))
			next_phase(s);
		if (s->phase == PHASE_QUIET && s->now_ns > s->phase_end_ns && !is_extended) {
			s->phase_end_ns += sim_space_slow_pass_ns(s);
			is_extended = true;
		}
		if (s->phase != PHASE_FAULTS && s->phase != PHASE_DONE &&
		    s->now_ns > s->phase_end_ns)
			stuck(s);
		if (s->events > events_max)
			sim_fail(s, FAILURE_STALL, "livelock: %llu events",
				 (unsigned long long)s->events);
	}
}

static void check_end(struct sim *s)
{
	if (!s->violated && !s->abandoned)
		sim_verify_step(s);
	if (!s->violated)
		sim_verify_history(s);
	if (!s->violated)
		sim_edits_verify(s);
	if (!s->violated)
		sim_txn_verify(s);
	if (s->loss.has_begun)
		return;
	if (!s->violated && !s->abandoned && !s->ends_badly)
		sim_compare_plant(s);
	if (s->ends_badly && s->plan.service.on && !s->violated && !s->abandoned)
		sim_disaster(s);
}

static void add_net_totals(const struct sim_net_counters *net, struct sim_totals *t)
{
	t->lost += net->lost + net->burst_lost;
	t->duplicated += net->duplicated;
	t->spiked += net->spiked;
	t->bundles += net->bundles;
	t->trains += net->trains;
	t->corrupted += net->corrupted;
	t->truncated += net->truncated;
	t->misdelivered += net->misdelivered;
	t->replayed += net->replayed;
	t->cut += net->cut;
	t->clogged += net->clogged;
	t->queued += net->queued;
	t->tail_dropped += net->tail_dropped;
}

static void add_membership_totals(const struct sim *s, struct sim_totals *t)
{
	t->views += s->authority.epoch;
	t->leases += s->authority.leases;
	t->promotions += s->authority.promotions;
	t->exclusions += s->authority.exclusions;
	t->demotions += s->authority.demotions;
	t->recoveries += s->authority.recoveries + s->service.recoveries;
	t->agreed += s->service.views;
	t->leases += s->service.leases;
	t->promotions += s->service.promotions;
	t->exclusions += s->service.exclusions;
	t->evictions += s->service.evictions;
	t->commands += s->service.commands;
	t->replacements += s->service.replacements;
	t->moves += s->move.moves;
	t->new_witnesses += s->service.new_witnesses;
	t->down_notices += s->service.peer_down;
	t->goodbyes += s->service.goodbyes;
}

static void add_totals(const struct sim *s, struct sim_totals *t)
{
	const struct sim_net_counters *net = sim_net_counters(s->net);

	t->seeds++;
	t->events += s->events + net->lost + net->burst_lost + net->duplicated + net->spiked +
		     net->corrupted + net->truncated + net->misdelivered + net->replayed +
		     net->cut + net->clogged;
	t->ops += s->op_count + s->ballast_ops + s->edits_ops;
	t->edits += s->edits_ops;
	t->spill_transfers += s->spill_transfers;
	t->spill_failures += s->spill_failures;
	t->ballast_ops += s->ballast_ops;
	t->witnesses += s->plan.service.witness != 0;
	t->late_nodes += s->plan.service.on ? s->plan.nodes - s->plan.service.founders : 0;
	sim_txn_count(s, t);
	sim_lease_count(s, t);
	sim_logs_count(s, t);
	sim_flood_count(s, t);
	t->unknown += s->ops_unknown;
	t->large += s->ops_large;
	t->splices += s->splices_applied;
	t->merged += s->ops_merged;
	t->full += s->ballast_refused;
	t->combined += s->combined;
	t->wide_batches += s->wide_batches;
	t->planted += s->planted;
	t->undecided += s->undecided;
	t->violations += s->violated;
	t->failures[s->failure] += s->violated;
	t->level_seeds[s->level]++;
	t->level_violations[s->level] += s->violated;
	/* A sum of mixed values: the same however the seeds were dealt out to processes. */
	t->digest += rng_mix(s->digest ^ rng_mix(s->seed));
	t->virtual_ns += s->now_ns;
	add_net_totals(net, t);
	t->partitions += s->injected[SCRIPT_cut];
	t->slow_links += s->injected[SCRIPT_slow];
	t->clogs += s->injected[SCRIPT_clog];
	t->pauses += s->injected[SCRIPT_pause];
	t->clocks += s->injected[SCRIPT_clock];
	t->frozen_nodes += s->frozen_nodes;
	t->frozen_clients += s->frozen_clients;
	t->crashes += s->crashes;
	t->step_crashes += s->step_crashes;
	t->torn_writes += s->torn_writes;
	t->disk_errors += s->injected[SCRIPT_disk_error];
	t->lost_writes += s->injected[SCRIPT_lost_write];
	t->misdirected += s->injected[SCRIPT_misdirect];
	t->rotted += s->injected[SCRIPT_rot];
	t->refused_starts += s->refused_starts;
	t->careless += s->careless;
	add_membership_totals(s, t);
	t->abandoned += s->abandoned;
	t->old_copies += s->copies;
	sim_adversary_add_totals(t);
	sim_disasters_add(&t->disasters, &s->disasters);
	sim_overlaps_add(&t->overlaps, &s->overlaps);
	t->unchanged += !sim_view_changed(s);
	t->slow_nodes += s->injected[SCRIPT_slow_disk];
	t->disk_stalls += s->injected[SCRIPT_stall_disk];
	t->elections += sim_raft_elections(s->rafts);
	t->scans += s->scan.count;
	t->scanned += s->scan.sure;
}

bool sim_run(struct sim *s, uint64_t seed, struct sim_totals *totals)
{
	s->violated = false;
	running = s;
	if (setjmp(s->escape) == 0) {
		reset(s, seed);
		run(s);
		if (!s->loss.has_begun)
			check_end(s);
		if (s->loss.has_begun && !s->violated)
			sim_loss_check(s);
		if ((s->loss.has_begun || s->abandoned) && s->plan.service.on && !s->violated)
			sim_remedy_run(s);
		if (s->violated)
			sim_trace_nodes(s);
	}
	running = NULL;
	if (s->history)
		sim_load_history(s);
	add_totals(s, totals);
	return !s->violated;
}
