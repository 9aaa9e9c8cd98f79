/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/plan.h"

#include <stddef.h>

#include "tests/sim/plan_switches.h"
#include "tests/sim/sim_ballast.h"
#include "tests/sim/sim_large.h"

#define US 1000ull
#define MS 1000000ull

const char *const plan_profiles[PROFILE_COUNT][2] = {
	[PROFILE_SWARM] = { "swarm", "short runs with a random subset of the switches (default)" },
	[PROFILE_SCRIPTED] = { "scripted", "Hermes under rapid, scripted view changes" },
	[PROFILE_COMPACTION] = { "compaction", "long runs on large logs that live data fills" },
	[PROFILE_BUSY] = { "busy", "a node rejoins under maximum write load" },
	[PROFILE_PRODUCTION] = { "production", "the default timers and no faults" },
};

uint64_t plan_profile_switches(enum plan_profile profile)
{
	switch (profile) {
	case PROFILE_SCRIPTED:
		return ~plan_switches_flagged(SWITCH_SERVICE);
	case PROFILE_COMPACTION:
		return ~plan_switches_named("shards,ballast,full,overlap");
	case PROFILE_BUSY:
		return plan_switches_named("raft,confirmed,onecopy,mtu,scan,windows");
	case PROFILE_PRODUCTION:
		return plan_switches_named("raft,confirmed");
	case PROFILE_SWARM:
	case PROFILE_COUNT:
		break;
	}
	return UINT64_MAX;
}

/* production: config_keys.c and mgmt/dataplane/node_open.c; the load is for sim_failover.c. */
static void production(struct plan *p, uint64_t seed, const struct plan_choice *choice)
{
	*p = (struct plan) {
		.nodes = (uint8_t)(choice->nodes != 0 ? choice->nodes : 3),
		.shards = 4,
		.workers = 1,
		.poll_gap_ns = 1 * US,
		.net = { .delay_min_ns = 5 * US, .delay_jitter_ns = 2 * US },
		.disk = { .latency_base_ns = 15 * US, .latency_tail_ns = 5 * US },
		.drift_ppm = 100,
		.service = { .on = true,
			     .engine = choice->with & plan_switches_named("raft") ? ENGINE_RAFT
										  : ENGINE_HERMES,
			     .confirmed = (choice->with & plan_switches_named("confirmed")) != 0,
			     .copies_min = 1,
			     .heartbeat_ns = 2 * MS,
			     .election_ns = 20 * MS,
			     .lease_ns = 40 * MS,
			     .detect_ns = 30 * MS,
			     .recover_ns = 1000 * MS,
			     .holddown_ns = 2000 * MS,
			     .slow_ns = 250 * MS,
			     .slow_floor_ns = 1 * MS,
			     .stall_ns = 30 * MS,
			     .spawn_ns = 100 * MS,
			     .slow_factor = 20,
			     .entries_max = 4096 },
		.segment_bytes = 1 << 20,
		.log_bytes = SIM_DEVICE_BYTES - LOG_OFFSET,
		.worker = { .seed = rng_mix(seed),
			    .retransmit_ns = 10 * MS,
			    .replay_ns = 20 * MS,
			    .hello_ns = 50 * MS,
			    .queue_ns = 7500 * US,
			    .housekeeping_ns = 2 * MS,
			    /* far more than a log holds, as there: nobody waits for room */
			    .store = { .keys_max = 1 << 16,
				       .blob_bytes = 64 << 20,
				       .seed = rng_mix(seed + 1) },
			    .wal = { .batch_bytes_max = 256 << 10,
				     .batches_in_flight_max = 2,
				     .seal_ns = 100 * MS },
			    .ops_max = 1024,
			    .held_max = 4096,
			    .sessions_max = 32,
			    .clients_max = 16384,
			    .session_window = SESSION_WINDOW,
			    .port_base = 7000,
			    .worker_count = 1,
			    .space_low_permille = 50 },
		.clients = 12,
		.slots = SIM_SLOTS_MAX,
		.keys = 16,
		.read_keys = 8,
		.ops = SIM_OPS_MAX - SIM_FINAL_OPS,
		.weight = { 45, 45, 0, 0, 10, 0 },
		.weight_sum = 100,
		.value_bytes_max = 64,
		.timeout_ns = 400 * MS,
		.retransmit_ns = 20 * MS,
		.safety_ns = 1000 * MS,
	};
	p->counters = 4;
	p->service.founders = p->nodes;
	p->think_ns = p->safety_ns * p->clients * p->slots / p->ops;
}

void plan_draw(struct plan *p, uint64_t seed, const struct plan_choice *choice)
{
	struct plan_choice allowed = *choice;

	allowed.without |= ~plan_profile_switches(choice->profile);
	if (choice->profile == PROFILE_PRODUCTION)
		production(p, seed, &allowed);
	else if (choice->profile == PROFILE_BUSY)
		plan_busy(p, seed, allowed);
	else if (choice->profile == PROFILE_COMPACTION)
		plan_compaction(p, seed, allowed);
	else
		plan_swarm(p, seed, &allowed);
}

/* The fields of a plan, by name, as traces carry them. */
struct field {
	const char *name;
	size_t offset, bytes;
};

/* clang-format off */
#define FIELD(name) { #name, offsetof(struct plan, name), sizeof(((struct plan *)0)->name) }
/* clang-format on */
#define FAULT(name) FIELD(name.every_ns), FIELD(name.length_ns)

static const struct field fields[] = {
	FIELD(nodes),
	FIELD(shards),
	FIELD(workers),
	FIELD(sizes.doubled),
	FIELD(sizes.single),
	FIELD(poll_gap_ns),
	FIELD(gather_ns),
	FIELD(worker.slice_keys),
	FIELD(net.delay_min_ns),
	FIELD(net.delay_jitter_ns),
	FIELD(net.fifo),
	FIELD(net.loss_ppm),
	FIELD(net.burst_enter_ppm),
	FIELD(net.burst_leave_ppm),
	FIELD(net.duplicate_ppm),
	FIELD(net.spike_ppm),
	FIELD(net.spike_ns),
	FIELD(net.corrupt_ppm),
	FIELD(net.truncate_ppm),
	FIELD(net.misdeliver_ppm),
	FIELD(net.keep_old),
	FIELD(net.mtu_seed),
	FIELD(net.mtu_min),
	FIELD(net.mtu_ns),
	FIELD(net.nodes),
	FIELD(net.new_mac),
	FIELD(net.train_seed),
	FIELD(net.narrow_ports),
	FIELD(net.narrow_mbit_s),
	FIELD(net.narrow_queue_ns),
	FIELD(key_bytes),
	FIELD(attack_ppm),
	FAULT(crash),
	FAULT(partition),
	FAULT(pause),
	FAULT(disk_error),
	FAULT(slow),
	FAULT(clog),
	FAULT(replay),
	FAULT(lost_write),
	FAULT(misdirect),
	FAULT(rot),
	FAULT(clock),
	FAULT(node_freeze),
	FAULT(client_freeze),
	FIELD(crash_all_ppm),
	FIELD(crash_busy_ppm),
	FIELD(crash_step_ppm),
	FIELD(crash_again_ppm),
	FIELD(stale_ppm),
	FIELD(change_ns),
	FIELD(drift_ppm),
	FIELD(wild_clocks),
	FIELD(disk.latency_base_ns),
	FIELD(disk.latency_tail_ns),
	FIELD(disk.stall_ns),
	FIELD(disk.stalls_per_million),
	FIELD(disk.in_order),
	FIELD(disk.undo),
	FIELD(views.lease_ns),
	FIELD(views.renew_ns),
	FIELD(views.margin_ns),
	FIELD(views.notice_ns),
	FIELD(views.install_ns),
	FIELD(views.late_ns),
	FIELD(views.return_ns),
	FIELD(views.late_ppm),
	FIELD(views.skip_ppm),
	FAULT(views.exclude),
	FAULT(views.demote),
	FIELD(service.on),
	FIELD(service.engine),
	FIELD(service.founders),
	FIELD(service.witness),
	FIELD(service.copies_min),
	FIELD(service.confirmed),
	FIELD(service.virtual_nodes),
	FIELD(service.heartbeat_ns),
	FIELD(service.idle_ns),
	FIELD(service.election_ns),
	FIELD(service.lease_ns),
	FIELD(service.detect_ns),
	FIELD(service.recover_ns),
	FIELD(service.holddown_ns),
	FIELD(service.slow_ns),
	FIELD(service.slow_floor_ns),
	FIELD(service.stall_ns),
	FIELD(service.spawn_ns),
	FIELD(service.slow_factor),
	FIELD(service.role_ppm),
	FIELD(service.careless_ppm),
	FIELD(service.down_notice_ppm),
	FIELD(service.move_ppm),
	FIELD(service.entries_max),
	FAULT(service.command),
	FAULT(service.flap),
	FAULT(service.slow_node),
	FAULT(service.old_copy),
	FAULT(service.rollback),
	FAULT(overlap.burst),
	FIELD(overlap.drain_ppm),
	FIELD(overlap.lost_tail_ppm),
	FIELD(overlap.corruption_ppm),
	FIELD(overlap.disk_loss_ppm),
	FAULT(unsafe_recovery),
	FAULT(worker_change),
	FIELD(fatal_damage),
	FIELD(power_ppm),
	FIELD(lossy_disks),
	FIELD(upgrade),
	FIELD(keeps_damaged),
	FIELD(audit_batches),
	FIELD(calm_founding),
	FIELD(final_check),
	FIELD(worker.seed),
	FIELD(worker.retransmit_ns),
	FIELD(worker.replay_ns),
	FIELD(worker.hello_ns),
	FIELD(worker.queue_ns),
	FIELD(worker.sweep_ns),
	FIELD(worker.housekeeping_ns),
	FIELD(worker.lazy_ns),
	FIELD(worker.scrub_ns),
	FIELD(worker.secret[0]),
	FIELD(worker.secret[1]),
	FIELD(worker.bundle_mtu),
	FIELD(worker.bundle_timing.probe_ns),
	FIELD(worker.bundle_timing.wanted_min),
	FIELD(worker.store.keys_max),
	FIELD(worker.store.blob_bytes),
	FIELD(worker.store.seed),
	FIELD(log_bytes),
	FIELD(segment_bytes),
	FIELD(worker.wal.batch_bytes_max),
	FIELD(worker.wal.batches_in_flight_max),
	FIELD(worker.wal.seal_ns),
	FIELD(worker.wal.interval_ns),
	FIELD(worker.ops_max),
	FIELD(worker.held_max),
	FIELD(worker.sessions_max),
	FIELD(worker.clients_max),
	FIELD(worker.port_base),
	FIELD(worker.worker_count),
	FIELD(worker.space_low_permille),
	FIELD(worker.session_window),
	FIELD(worker.join_delta),
	FIELD(worker.join_bytes_per_s),
	FIELD(worker.join_floor_bytes_per_s),
	FIELD(worker.join_streams),
	FIELD(worker.join_places),
	FIELD(clients),
	FIELD(keys),
	FIELD(counters),
	FIELD(slots),
	FIELD(ops),
	FIELD(weight[0]),
	FIELD(weight[1]),
	FIELD(weight[2]),
	FIELD(weight[3]),
	FIELD(weight[4]),
	FIELD(weight[5]),
	FIELD(weight_sum),
	FIELD(read_keys),
	FIELD(hot_ppm),
	FIELD(value_bytes_max),
	FIELD(large_ppm),
	FIELD(large_bytes_max),
	FIELD(splices),
	FIELD(ballast),
	FIELD(ballast_busy),
	FIELD(ballast_again),
	FIELD(ballast_slots),
	FIELD(ballast_large_ppm),
	FIELD(ballast_large_max),
	FIELD(ballast_burst),
	FIELD(ballast_every_ns),
	FIELD(ballast_turns),
	FIELD(chunk_stride),
	FIELD(chunk_bytes_max),
	FIELD(hosted_bytes),
	FIELD(hosted_budget),
	FIELD(spill_slowness),
	FIELD(spill_damage),
	FIELD(worker.spill.slots),
	FIELD(worker.spill.buffers),
	FIELD(think_ns),
	FIELD(volley_ns),
	FAULT(surge),
	FIELD(timeout_ns),
	FIELD(retransmit_ns),
	FIELD(safety_ns),
	FIELD(return_ns),
	FIELD(edits_ms),
	FIELD(edits_think_ns),
	FIELD(txn_think_ns),
	FIELD(lease_tick_ns),
	FIELD(watches),
	FIELD(cuts),
	FIELD(flood_ops),
	FIELD(flood_batches),
	FIELD(logs),
	FIELD(sequenced),
	FIELD(no_transactions),
	FIELD(worker.lock_timeout_ns),
	FIELD(scan_ns),
	FIELD(worker.scan_keys),
	FIELD(worker.verify.interval_ns),
	FIELD(worker.verify.step_ns),
	FIELD(worker.verify.timeout_ns),
	FIELD(failover_ns),
	FIELD(any_ppm),
	FIELD(routes),
	FIELD(merges),
	FIELD(hasty_ppm),
	FIELD(renew_ppm),
	FIELD(hasty_ns),
};

static uint64_t field_get(const struct plan *p, const struct field *f)
{
	const uint8_t *at = (const uint8_t *)p + f->offset;
	uint64_t value = 0;

	/* Both machines we build for are little-endian. */
	memcpy(&value, at, f->bytes);
	return value;
}

void plan_write(const struct plan *p, FILE *f)
{
	for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
		uint64_t value = field_get(p, &fields[i]);

		if (value != 0)
			fprintf(f, "plan %s %llu\n", fields[i].name, (unsigned long long)value);
	}
}

bool plan_set(struct plan *p, const char *name, uint64_t value)
{
	for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
		const struct field *f = &fields[i];

		if (strcmp(f->name, name) != 0)
			continue;
		if (f->bytes < 8 && value >> (8 * f->bytes) != 0)
			return false;
		memcpy((uint8_t *)p + f->offset, &value, f->bytes);
		return true;
	}
	return false;
}

bool plan_valid(const struct plan *p)
{
	uint32_t sum = 0;

	for (uint32_t i = 0; i < SIM_KINDS; i++)
		sum += p->weight[i];
	return p->nodes >= 1 && p->nodes <= NODES_MAX && p->shards >= 1 && p->shards <= 4 &&
	       p->workers >= 1 && p->workers <= SIM_QUEUES_MAX && p->workers <= p->shards &&
	       p->workers == p->worker.worker_count && p->clients >= 1 &&
	       p->clients <= SIM_CLIENTS_MAX && p->keys >= 1 && p->keys <= SIM_KEYS_MAX &&
	       p->counters <= p->keys && p->slots >= 1 && p->slots <= SIM_SLOTS_MAX &&
	       p->key_bytes <= KEY_BYTES_MAX && p->ops <= SIM_OPS_MAX - SIM_FINAL_OPS &&
	       sum == p->weight_sum && sum > 0 && p->read_keys < p->keys &&
	       p->service.founders <= p->nodes && p->service.witness <= p->service.founders &&
	       p->value_bytes_max >= 12 && p->value_bytes_max <= VALUE_BYTES_MAX &&
	       p->large_bytes_max <= SIM_LARGE_MAX && p->ballast <= SIM_BALLAST_MAX &&
	       (p->ballast == 0 ||
		(p->ballast_busy >= 1 && p->ballast_burst >= 1 && p->ballast_slots >= 1)) &&
	       p->ballast_busy <= p->ballast && p->ballast_slots <= SIM_BALLAST_SLOTS_MAX &&
	       p->ballast_large_max <= SIM_BALLAST_LARGE_MAX / max_u32(p->ballast_slots, 1) &&
	       (p->ballast_large_ppm == 0 || p->ballast_large_max / 4 > VALUE_BYTES_MAX) &&
	       (p->large_ppm == 0 || p->large_bytes_max / 8 > VALUE_BYTES_MAX);
}
