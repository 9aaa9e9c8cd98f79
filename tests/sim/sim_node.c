/* SPDX-License-Identifier: Apache-2.0 */
/* Nodes: production workers, started, stopped, crashed and polled when something is due. */
#include <errno.h>
#include <stdlib.h>

#include "dataplane/service/view_board.h"
#include "dataplane/telemetry/control.h"
#include "dataplane/worker_priv.h"
#include "replication/hermes/hermes_shard.h"
#include "replication/raft_shard/raft_shard_priv.h"
#include "replication/replica_inspect.h"
#include "tests/mutants/mutant.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_adversary.h"
#include "tests/sim/sim_compare.h"
#include "tests/sim/sim_loop.h"
#include "tests/sim/sim_quorum.h"
#include "tests/sim/sim_retention.h"
#include "tests/sim/sim_spill.h"
#include "tests/sim/sim_trust.h"

#define CLUSTER_ID SIM_CLUSTER
#define RATE_TRUE  1000000u
#define SLEW_PPM   100000u
#define SLEW_NS	   1000000ull /* a rate lasts for one to ten of these */
/*
 * What a lying disk has lost shows in nothing when its node starts. A damaged disk that starts
 * unnoticed twice is replaced the third time.
 */
#define DAMAGED_STARTS 2u
#define DAMAGED_NS     3000000ull

__extension__ typedef unsigned __int128 u128;

/* ---- clocks ---------------------------------------------------------------------------------- */

static uint64_t clock_at(const struct sim_clock *c, uint64_t true_ns)
{
	uint64_t running_ns = true_ns - min_u64(true_ns, c->base_ns);

	return c->local_ns + (uint64_t)((u128)running_ns * c->rate_ppm / RATE_TRUE);
}

/* clock_reaches: the true time at which the clock shows local_ns; SIM_NEVER as things stand. */
static uint64_t clock_reaches(const struct sim_clock *c, uint64_t local_ns)
{
	u128 at;

	if (local_ns <= clock_at(c, *c->true_ns))
		return *c->true_ns;
	if (local_ns == SIM_NEVER || c->rate_ppm == 0)
		return SIM_NEVER;
	at = ((u128)(local_ns - c->local_ns) * RATE_TRUE + c->rate_ppm - 1) / c->rate_ppm;
	at += c->base_ns;
	return at >= SIM_NEVER ? SIM_NEVER : (uint64_t)at;
}

static void set_rate(struct sim_clock *c, uint64_t true_ns, uint32_t rate_ppm)
{
	c->local_ns = clock_at(c, true_ns);
	c->base_ns = max_u64(c->base_ns, true_ns);
	c->rate_ppm = rate_ppm;
}

/* slew: the rates that the time service has chosen since the clock was looked at last. */
static void slew(struct sim_slewed *w)
{
	while (w->turn_ns <= *w->clock.true_ns) {
		set_rate(&w->clock, w->turn_ns,
			 (uint32_t)rng_range(&w->rng, RATE_TRUE - SLEW_PPM, RATE_TRUE + SLEW_PPM));
		w->turn_ns += rng_range(&w->rng, SLEW_NS, 10 * SLEW_NS);
	}
}

static void start_slewing(struct sim *s, uint8_t node)
{
	struct sim_node *n = &s->node[node];

	n->slewed =
		(struct sim_slewed) { .clock = n->clock, .rng = rng_make(s->seed, 256u + node) };
}

static uint64_t slewed_read(void *context)
{
	struct sim_node *n = context;

	slew(&n->slewed);
	return clock_at(&n->slewed.clock, *n->clock.true_ns);
}

/* clock_of: the one that a node counts its promises in. */
static const struct sim_clock *clock_of(struct sim_node *n)
{
	if (!mutant(380))
		return &n->clock;
	slew(&n->slewed);
	return &n->slewed.clock;
}

/* clock_read: the worker asks what time it is; its round has been going on for a while. */
static uint64_t clock_read(void *context)
{
	const struct sim_clock *c = clock_of(context);

	return clock_at(c, *c->true_ns) + c->lag_ns;
}

static uint64_t wall_read(void *context)
{
	const struct sim_node *n = context;

	return sim_edits_wall_ms(n->sim, (uint8_t)(n - n->sim->node));
}

bool sim_node_has_wall_clock(const struct sim *s)
{
	const struct plan *p = &s->plan;

	return p->edits_ms != 0 || p->txn_think_ns != 0 || p->unsafe_recovery.every_ns != 0 ||
	       p->worker_change.every_ns != 0 || p->logs || p->client_freeze.every_ns != 0;
}

uint64_t sim_node_clock(struct sim *s, uint8_t node)
{
	return clock_at(clock_of(&s->node[node]), s->now_ns);
}

void sim_node_stop_clocks(struct sim *s, uint8_t node, uint64_t until_ns)
{
	struct sim_node *n = &s->node[node];

	slew(&n->slewed);
	n->slewed.clock.local_ns = clock_at(&n->slewed.clock, s->now_ns);
	n->clock.local_ns = clock_at(&n->clock, s->now_ns);
	n->clock.base_ns = n->slewed.clock.base_ns = until_ns;
}

/* ---- start ----------------------------------------------------------------------------------- */

uint32_t sim_node_ip(uint8_t node)
{
	return 0x0a4d0001u + node;
}

uint8_t sim_node_release(const struct sim *s, uint8_t node)
{
	const struct plan *p = &s->plan;

	if (p->upgrade == 0 || node >= p->service.founders || s->node[node].lives > 1)
		return RELEASE_CURRENT;
	return RELEASE_FLOOR;
}

/* A joining node knows only its own address, until a move is announced (sim_move.h). */
static void service_config(const struct sim *s, uint8_t node, struct worker_config *c)
{
	const struct plan_service *p = &s->plan.service;
	const struct sim_node *n = &s->node[node];

	c->service = true;
	c->control = n->control;
	c->confirm = sim_node_is_virtual(s, node) ? (struct confirm_board *)&n->confirm : NULL;
	c->first = n->joining ? NULL : n->first ? n->first : &s->service.first;
	for (uint8_t i = 0; i < s->plan.nodes; i++)
		if (i != n->number && (n->joining || i >= p->founders) &&
		    c->ip[i] == sim_node_ip(i))
			c->ip[i] = 0;
	c->raft = (struct raft_config) {
		.heartbeat_ns = p->heartbeat_ns,
		.election_ns = p->election_ns,
		.disk_ns = p->election_ns * 4,
		.entries_max = p->entries_max,
		.bytes_max = p->entries_max / 2 * RAFT_ENTRY_BYTES_MAX,
		.drift_ppm = (uint16_t)s->plan.drift_ppm,
	};
	c->membership = (struct membership_config) {
		.seed = rng_mix(c->seed + 2),
		.heartbeat_ns = p->heartbeat_ns,
		.idle_ns = p->idle_ns,
		.omits_capacity = s->plan.upgrade == UPGRADE_WITHOUT_QUOTA &&
				  sim_node_release(s, node) != RELEASE_CURRENT,
		.election_ns = p->election_ns,
		.lease_ns = p->lease_ns,
		.detect_ns = p->detect_ns,
		.recover_ns = p->recover_ns,
		.holddown_ns = p->holddown_ns,
		.slow_ns = p->slow_ns,
		.slow_floor_ns = p->slow_floor_ns,
		.stall_ns = p->stall_ns,
		.slow_factor = p->slow_factor,
		.drift_ppm = (uint16_t)s->plan.drift_ppm,
		.disk_id = s->service.node[node].disk_id,
		.life = n->life,
		.previous_life = n->previous_life,
		.forgot = n->forgot,
		.release = sim_node_release(s, node),
	};
	sim_trust_configure(s, node, &c->membership);
}

struct worker_config sim_node_config(const struct sim *s, uint8_t node, uint16_t worker)
{
	struct worker_config c = s->plan.worker;

	/* Seeds of sessions and hashes must differ between incarnations, as in production. */
	c.seed = rng_mix(c.seed ^ ((uint64_t)node << 48 | (uint64_t)worker << 40 |
				   s->node[node].incarnation));
	c.store.seed = rng_mix(c.seed + 1);
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		c.ip[n] = s->move.file[node][n];
	c.worker_index = worker;
	c.worker_count = sim_workers(s, node);
	c.store.keys_max *= sim_scale(s, node);
	c.store.blob_bytes *= sim_scale(s, node);
	if (sim_is_raft(s))
		quota_add_overdraft(&c.store, (s->plan.shards - 1u - worker) / c.worker_count + 1,
				    s->plan.service.entries_max);
	c.board = s->node[node].board;
	c.store.shard_count = s->plan.shards;
	c.clock_ns = clock_read;
	c.shown_ns = slewed_read;
	c.wall_ms = sim_node_has_wall_clock(s) ? wall_read : NULL;
	c.space = (struct space_share *)s->node[node].space;
	c.report_lock = sim_txn_report;
	c.leases = sim_lease_board(s);
	c.resolver_context = (void *)&s->node[node];
	c.raft.drift_ppm = (uint16_t)s->plan.drift_ppm;
	c.clock_context = (void *)&s->node[node];
	if (s->plan.service.on)
		service_config(s, node, &c);
	return c;
}

/* format_disk: as the format program does. */
static void format_disk(struct sim *s, uint8_t node, uint16_t w)
{
	struct superblock sb = {
		.cluster = s->node[node].cluster,
		.disk_id = rng_mix(s->seed ^ ((uint64_t)s->node[node].incarnation << 16 |
					      (uint64_t)node << 8 | w)),
		.fingerprint = superblock_fingerprint(CLUSTER_ID, s->plan.nodes, s->plan.shards),
		.device_bytes = LOG_OFFSET + sim_log_bytes(s, node),
		.segment_bytes = s->plan.segment_bytes,
		.shard_count = s->plan.shards,
		.stream = w,
		.stream_count = sim_workers(s, node),
		.node = s->node[node].number,
		.node_count = s->plan.nodes,
	};

	if (s->plan.service.on) {
		sb.node_count = NODES_MAX; /* they come and go */
		sb.engine = s->node[node].engine;
		sb.flags = s->node[node].joining ? SUPERBLOCK_JOINING : 0;
		if (s->node[node].witness)
			sb.flags |= SUPERBLOCK_WITNESS;
		sb.disk_id = rng_mix(sb.disk_id + s->node[node].disks);
		sb.fingerprint = superblock_shape(&sb);
	}
	if (w == 0)
		s->service.node[node].disk_id = worker_disk_id(&sb);
	must(superblock_format(s->node[node].worker[w].disk, s->scratch, &sb) == 0);
}

/* keep_incarnation: a formatted disk goes on counting where the one before it stopped. */
static void keep_incarnation(struct sim *s, struct blockdev *disk, uint32_t incarnation)
{
	struct blockdev_completion c;
	struct superblock sb;

	must(superblock_read(disk, s->scratch, &sb) == 0);
	sb.incarnation = incarnation;
	for (uint32_t i = 0; i < SUPERBLOCK_COPIES; i++) {
		sb.generation++;
		superblock_encode(s->scratch, &sb);
		must(blockdev_write(disk, 0, s->scratch, BLOCK_BYTES,
				    sb.generation % SUPERBLOCK_COPIES * BLOCK_BYTES) == 0);
		blockdev_wait(disk);
		must(blockdev_poll(disk, &c, 1) == 1);
	}
}

/*
 * is_careless: the operator formats the disk of a founder as on the first day. Nobody can tell it
 * from a first disk, unless the others know which one that was.
 */
static bool is_careless(const struct sim *s, uint8_t node)
{
	struct rng r = rng_make(s->seed, 128u + NODES_MAX * s->node[node].disks + node);

	/*
	 * Nothing prevents a second bootstrap if the disk is a majority by itself, or with one
	 * other that a fatal fault may empty.
	 */
	if (s->plan.service.founders <= (s->plan.fatal_damage ? 2 : 1))
		return false;
	return node < s->plan.service.founders && sim_service_knows(s, node) &&
	       rng_chance(&r, s->plan.service.careless_ppm);
}

/*
 * reformat: a disk that the node refuses is given up, and a new one takes its place. Who does that
 * must see to it that no incarnation comes back; nothing in the product does so far.
 */
static void reformat(struct sim *s, uint8_t node, bool careless)
{
	struct sim_node *n = &s->node[node];

	n->joining = s->plan.service.on && !careless;
	n->careless = careless;
	n->witness = sim_service_is_witness(s, node);
	s->careless += careless;
	sim_node_reformat(s, node);
}

void sim_node_reformat(struct sim *s, uint8_t node)
{
	struct sim_node *n = &s->node[node];
	uint64_t random = rng_mix(s->seed ^ ((uint64_t)n->tried_incarnation << 8 | node));

	/* With the service it begins at zero, and is told. */
	n->incarnation = s->plan.service.on ? 0 : n->tried_incarnation;
	n->disks++;
	/* The data may outgrow a small node while it is not registered. */
	if (s->plan.sizes.doubled != 0)
		s->plan.sizes.doubled |= sim_bit(node);
	n->floor = 0;
	n->told = n->old = false;
	for (uint16_t w = 0; w < sim_workers(s, node); w++) {
		struct blockdev *disk = n->worker[w].disk;

		sim_disk_reset(disk, random + w, &s->plan.disk);
		sim_disk_advance(disk, s->now_ns);
		format_disk(s, node, w);
		if (!s->plan.service.on)
			keep_incarnation(s, disk, n->incarnation);
	}
	sim_watch_lied(s, node);
	sim_raft_lied(s, node);
	sim_durability_excuse(s, node);
	n->damaged = n->corrupt = n->lost_state = false;
	n->damaged_starts = 0;
}

void sim_node_replace(struct sim *s, uint8_t node)
{
	s->node[node].tear = rng_mix(s->now_ns);
	s->node[node].outage_ns = s->plan.service.spawn_ns;
	sim_node_crash(s, node);
	reformat(s, node, false);
}

void sim_node_format(struct sim *s, uint8_t node)
{
	static const uint8_t mac_base[6] = { 0x02, 0xca, 0x1a, 0, 0, 0 };
	struct sim_node *n = &s->node[node];
	uint8_t mac[6];

	memcpy(mac, mac_base, sizeof(mac));
	mac[5] = (uint8_t)(node + 1);
	n->clock = (struct sim_clock) { .true_ns = &s->now_ns,
					.rate_ppm = RATE_TRUE,
					.lag_ns = s->plan.poll_gap_ns / 2 };
	n->rate_ppm = RATE_TRUE;
	start_slewing(s, node);
	n->port = sim_net_add_port(s->net, mac, sim_workers(s, node), s->plan.worker.port_base);
	must(n->port == node);
	for (uint16_t w = 0; w < sim_workers(s, node); w++) {
		sim_disk_reset(n->worker[w].disk, rng_next(&s->disk_rng), &s->plan.disk);
		format_disk(s, node, w);
		n->worker[w].due_ns = SIM_NEVER;
	}
}

static void *grown(void *mem, uint64_t *bytes, uint64_t needed)
{
	if (*bytes >= needed)
		return mem;
	free(mem);
	*bytes = round_up(needed, BLOCK_BYTES);
	mem = aligned_alloc(BLOCK_BYTES, *bytes);
	must(mem != NULL);
	return mem;
}

int sim_worker_recover(const struct sim *s, struct sim_worker *w, struct worker_config *config,
		       const struct superblock *sb, struct netdev *net)
{
	uint64_t offset = 0;

	config->spill.disk = sim_spill_start(s, w, config->seed);
	config->on_spill_failure = sim_spill_on_failure;
	config->damage_context = s->node;
	w->mem = grown(w->mem, &w->mem_bytes, worker_size(config, sb));
	memset(&w->stats, 0, sizeof(w->stats));
	w->worker = worker_init(w->mem, config, sb, net, w->disk, &w->stats);
	return worker_recover(w->worker, UINT32_MAX, &offset);
}

/* As in the dataplane, the highest incarnation and the forgot flag of any log apply to all. */
static void merge_superblocks(struct sim *s, struct sim_node *n)
{
	uint16_t logs = s->old_workers != 0 ? s->old_workers : sim_workers(s, n->port);
	struct superblock sb;

	n->forgot = n->told;
	n->told = false;
	for (uint16_t i = 0; i < logs; i++) {
		if (superblock_read(sim_disk_reader(n->worker[i].disk), s->scratch, &sb) != 0)
			continue;
		n->forgot |= sb.forgot;
		n->floor = max_u32(n->floor, sb.incarnation);
	}
}

/*
 * Extends a log that an unsafe recovery has left short, as the dataplane does. The dataplane would
 * extend any short log, but no other start may need that (X-START).
 */
static int extend_log(struct sim *s, uint8_t node, struct sim_worker *w, struct superblock *sb)
{
	uint64_t bytes = worker_log_required_bytes(w->worker);
	int rc;

	if (!s->node[node].recovered || bytes == 0 || bytes > SIM_DEVICE_BYTES)
		return 0;
	sim_trace(s, "node %u extends a log to %llu bytes", node, (unsigned long long)bytes);
	sb->device_bytes = bytes;
	rc = superblock_advance(w->disk, s->scratch, sb, 0);
	return rc != 0 ? rc : -ERESTART;
}

/* start_worker: what the dataplane program does before its first poll. */
static int start_worker(struct sim *s, uint8_t node, uint16_t index)
{
	struct sim_node *n = &s->node[node];
	struct sim_worker *w = &n->worker[index];
	struct worker_config config;
	struct superblock sb;
	int rc;

	rc = superblock_read(w->disk, s->scratch, &sb);
	if (rc == 0 && s->is_disaster && !s->loss.has_begun)
		rc = sim_machine_owns(s, node, index, &sb);
	sb.forgot = n->forgot;
	if (rc == 0 && (s->quota.enlarged & sim_bit(node)))
		sb.device_bytes = max_u64(sb.device_bytes, LOG_OFFSET + sim_log_bytes(s, node));
	if (rc == 0)
		rc = superblock_advance(w->disk, s->scratch, &sb, n->floor + 1);
	if (rc != 0)
		return rc;
	n->incarnation = sb.incarnation;
	config = sim_node_config(s, node, index);
	sim_adversary_worker(s, node, &config);
	sim_compare_worker(node, &config);
	rc = sim_worker_recover(s, w, &config, &sb, sim_net_queue(s->net, n->port, index));
	rc = sim_damage_on_recovery(s, node, index, rc);
	return rc != 0 ? rc : extend_log(s, node, w, &sb);
}

/* disk_time: start-up blocks on the disk, whose own time has gone on: one more read tells. */
static uint64_t disk_time(struct sim *s, struct blockdev *disk)
{
	struct blockdev_completion c;
	uint64_t now_ns;

	must(blockdev_read(disk, 0, s->scratch, BLOCK_BYTES, 0) == 0);
	blockdev_wait(disk);
	now_ns = sim_disk_next_ns(disk);
	must(blockdev_poll(disk, &c, 1) == 1);
	return now_ns;
}

/* restarted: a new life begins with a clean slate. */
static void restarted(struct sim *s, struct sim_node *n)
{
	n->up = true;
	n->paused_ns = n->stale_ns = 0;
	n->retired = n->corrupt = n->recovered = n->has_bad_spill = false;
	n->restart_ns = SIM_NEVER;
	n->disk_error_ns = SIM_NEVER;
	n->member_epoch = 0;
	memset(n->resets, 0, sizeof(n->resets));
	memset(n->copied, 0, sizeof(n->copied));
	for (uint16_t shard = 0; shard < s->plan.shards; shard++)
		n->copied_index[shard] = sim_raft_committed(s->rafts, shard + 1u);
	for (uint16_t i = 0; i < sim_workers(s, n->port); i++) {
		n->worker[i].due_ns = n->ready_ns;
		n->worker[i].polled_ns = n->ready_ns;
		n->worker[i].short_ns = n->worker[i].sampled = 0;
	}
	for (uint32_t key = 0; key < s->plan.keys; key++) {
		const struct sim_key *k = &s->key[key];
		struct worker *w = n->worker[k->shard % sim_workers(s, n->port)].worker;

		n->hash[key] = store_hash(worker_store(w), k->text, k->bytes);
	}
}

static int start_workers(struct sim *s, uint8_t node)
{
	struct sim_node *n = &s->node[node];
	int rc = 0;

	n->ready_ns = s->now_ns;
	n->tried_incarnation = n->incarnation + 1;
	n->previous_life = n->life;
	n->life = membership_life((uint32_t)rng_mix(s->seed + 1000ull * node + n->lives++));
	sim_trust_on_start(s, node);
	merge_superblocks(s, n);
	view_board_init(n->board);
	memset(&n->confirm, 0, sizeof(n->confirm));
	memset(n->space, 0, sizeof(n->space));
	control_init(n->control, CLUSTER_ID, s->now_ns);
	if (s->old_workers != 0)
		rc = sim_workers_migrate(s, node);
	for (uint16_t i = 0; rc == 0 && i < sim_workers(s, node); i++) {
		struct sim_worker *w = &n->worker[i];

		sim_disk_advance(w->disk, s->now_ns);
		if (s->old_workers == 0)
			rc = start_worker(s, node, i);
		n->ready_ns = max_u64(n->ready_ns, disk_time(s, w->disk));
		if (rc == 0 && s->plan.worker.spill.slots != 0)
			n->ready_ns = max_u64(n->ready_ns, disk_time(s, w->spill_disk));
	}
	return rc;
}

/* refuse: it does not start on a damaged disk, and rightly so. Later it gets another one. */
static void refuse(struct sim *s, uint8_t node, int rc)
{
	struct sim_node *n = &s->node[node];

	s->refused_starts++;
	sim_trace(s, "node %u refuses to start: error %d", node, -rc);
	sim_event(s, node);
	for (uint16_t i = 0; i < sim_workers(s, node); i++)
		sim_disk_crash(n->worker[i].disk);
	if (s->plan.service.on)
		sim_damage_takes_effect(s, node);
	reformat(s, node, is_careless(s, node));
	sim_trace(s, "node %u gets another disk%s", node,
		  n->careless ? ", formatted to found" : "");
	n->blank = true;
	sim_service_copies(s);
	n->restart_ns = s->now_ns + 1 + n->outage_ns;
	s->fault_due_ns = min_u64(s->fault_due_ns, n->restart_ns);
}

void sim_node_start(struct sim *s, uint8_t node)
{
	struct sim_node *n = &s->node[node];
	uint32_t before = n->incarnation;
	int rc;

	must(!n->up);
	sim_move_started(s, node);
	sim_quota_on_start(s, node);
	if (n->damaged)
		sim_damage_classify(s, node);
	do
		rc = start_workers(s, node);
	while (rc == -ERESTART);
	/*
	 * What a start does not see is found sooner or later: the disk is replaced all the same.
	 * A voter of the view service must not come back without what it promised: at once.
	 */
	if (rc == 0 && n->damaged && (s->plan.service.on || ++n->damaged_starts > DAMAGED_STARTS))
		rc = -EBADMSG;
	if (rc != 0 && n->damaged) {
		refuse(s, node, rc);
		return;
	}
	if (rc == -EBADMSG && n->corrupt) {
		sim_trace(s, "node %u is the only data node, and refuses its corrupt log", node);
		n->restart_ns = SIM_NEVER;
		return;
	}
	if (rc != 0) {
		sim_fail(s, FAILURE_STALL, "node %u does not start: error %d", node, -rc);
		return;
	}
	restarted(s, n);
	sim_event(s, node);
	sim_trace(s, "node %u starts, incarnation %u, ready at %llu ns%s", node, n->incarnation,
		  (unsigned long long)n->ready_ns, n->forgot ? ", marked forgot" : "");
	if (n->incarnation <= before)
		sim_violation(s, "M-INCARN: node %u starts as incarnation %u after %u", node,
			      n->incarnation, before);
	/* What a lying disk has lost counted once, and what it had displaced is back. */
	if (!n->damaged)
		sim_verify_room_to_start(s, node);
	/* What a lying disk has lost shows in nothing. */
	if (n->damaged) {
		n->disk_error_ns = n->ready_ns + DAMAGED_NS;
		sim_watch_lied(s, node);
	}
	if (s->is_disaster)
		return;
	if (sim_node_holds(s, node)) {
		sim_watch_started(s, node);
		sim_verify_recovered(s, node);
	}
	sim_view_started(s, node);
}

void sim_node_crash(struct sim *s, uint8_t node)
{
	struct sim_node *n = &s->node[node];

	must(n->up);
	if (s->plan.service.on && !s->is_disaster)
		sim_verify_resets(s, node);
	sim_trust_on_crash(s, node);
	sim_outage_observe(s, node);
	sim_freeze_thaw(s, node);
	n->up = false;
	for (uint16_t i = 0; i < sim_workers(s, node); i++) {
		sim_disk_advance(n->worker[i].disk, s->now_ns);
		s->torn_writes += sim_disk_next_ns(n->worker[i].disk) != SIM_NEVER;
		sim_disk_crash_by(n->worker[i].disk, rng_mix(n->tear + i));
		n->worker[i].due_ns = SIM_NEVER;
	}
	sim_net_port_down(s->net, n->port);
	n->restart_ns = s->now_ns + n->outage_ns;
	s->fault_due_ns = min_u64(s->fault_due_ns, n->restart_ns);
	sim_view_crashed(s, node);
	s->crashes++;
	sim_event(s, node);
	sim_trace(s, "node %u crashes", node);
	if (n->damaged)
		sim_image_save_memory(s, node);
	sim_durability_audit(s, node);
}

/* ---- rounds ---------------------------------------------------------------------------------- */

/* worker_wake: the earliest moment at which the worker can be polled, not before `want`. */
static uint64_t worker_wake(const struct sim *s, uint8_t node, uint16_t worker, uint64_t want_ns)
{
	const struct sim_node *n = &s->node[node];
	uint64_t free_ns = n->worker[worker].polled_ns + s->plan.poll_gap_ns;

	/* What it wanted while it was paused is past when a pause ends early. */
	return max_u64(max_u64(max_u64(want_ns, s->now_ns), free_ns),
		       max_u64(n->paused_ns, n->ready_ns));
}

/* schedule: when the worker has something to do next, as things stand. */
static void schedule(struct sim *s, uint8_t node, uint16_t worker)
{
	struct sim_node *n = &s->node[node];
	struct sim_worker *w = &n->worker[worker];
	uint64_t want_ns = clock_reaches(clock_of(n), worker_deadline_ns(w->worker));

	want_ns = min_u64(want_ns, sim_disk_next_ns(w->disk));
	if (sim_net_waiting(s->net, n->port, worker) > 0)
		want_ns = s->now_ns;
	w->due_ns = worker_wake(s, node, worker, want_ns);
}

void sim_node_clock_rate(struct sim *s, uint8_t node, uint32_t rate_ppm)
{
	struct sim_node *n = &s->node[node];

	set_rate(&n->clock, s->now_ns, rate_ppm);
	for (uint16_t i = 0; n->up && i < sim_workers(s, node); i++)
		schedule(s, node, i);
	sim_trace_detail(s, "the clock of node %u runs at %u ppm", node, rate_ppm);
}

void sim_node_pause(struct sim *s, uint8_t node, uint64_t until_ns, bool stale)
{
	struct sim_node *n = &s->node[node];

	if (!n->up || n->paused_ns > s->now_ns)
		return;
	n->paused_ns = until_ns;
	if (stale && s->now_ns >= n->ready_ns)
		n->stale_ns = sim_node_clock(s, node);
	for (uint16_t i = 0; i < sim_workers(s, node); i++)
		n->worker[i].due_ns = max_u64(n->worker[i].due_ns, until_ns);
	sim_trace(s, "node %u pauses until %llu ns", node, (unsigned long long)until_ns);
}

void sim_node_calm(struct sim *s, uint8_t node)
{
	struct sim_node *n = &s->node[node];

	sim_freeze_thaw(s, node);
	n->paused_ns = n->stale_ns = 0;
	n->has_bad_spill = false;
	sim_net_arm(s->net, n->port, 0, NULL, NULL);
	for (uint16_t w = 0; w < sim_workers(s, node); w++) {
		sim_disk_arm(n->worker[w].disk, 0, false, NULL, NULL);
		if (n->up)
			n->worker[w].due_ns = max_u64(s->now_ns, n->ready_ns);
	}
}

/* step_crash: in the middle of a round; the round ends here (sim_node_poll). */
static void step_crash(void *context)
{
	struct sim *s = context;

	if (s->stepping && !sim_fault_precious(s, s->stepping_node))
		longjmp(s->step, 1);
}

void sim_node_arm(struct sim *s, uint8_t node, uint32_t n, uint8_t seam)
{
	if (seam < 2)
		sim_net_arm(s->net, s->node[node].port, n, step_crash, s);
	for (uint16_t w = 0; seam >= 2 && w < sim_workers(s, node); w++)
		sim_disk_arm(s->node[node].worker[w].disk, n, seam == 3, step_crash, s);
}

void sim_node_arrival(struct sim *s, const struct sim_delivery *delivery)
{
	struct sim_node *n = &s->node[delivery->to];
	struct sim_worker *w = &n->worker[delivery->queue];

	if (!n->up || delivery->queue >= sim_workers(s, delivery->to)) {
		sim_net_release(s->net, delivery);
		return;
	}
	sim_net_push(s->net, delivery);
	w->due_ns = min_u64(w->due_ns,
			    worker_wake(s, (uint8_t)delivery->to, delivery->queue, s->now_ns));
}

/* round_of: false: the node crashed on the way. *ret_did is what worker_poll returned. */
static bool round_of(struct sim *s, uint8_t node, uint16_t worker, uint32_t *ret_did)
{
	struct sim_node *n = &s->node[node];
	/* A round that began before a pause goes on with the time it read then. */
	uint64_t now_ns = n->stale_ns != 0 ? n->stale_ns : sim_node_clock(s, node);

	s->stepping = true;
	s->stepping_node = node;
	if (setjmp(s->step) != 0) {
		s->stepping = false;
		return false;
	}
	*ret_did = sim_loop_poll(s, n->worker[worker].worker, now_ns);
	sequencer_check(n->worker[worker].worker->sequencer);
	s->stepping = false;
	return true;
}

void sim_node_wake(struct sim *s, uint8_t node)
{
	struct sim_node *n = &s->node[node];

	for (uint16_t i = 0; n->up && i < sim_workers(s, node); i++)
		n->worker[i].due_ns =
			min_u64(n->worker[i].due_ns, worker_wake(s, node, i, s->now_ns));
}

/* look_service: what the round has done to the node; its other workers may have news, too. */
static void look_service(struct sim *s, uint8_t node, uint16_t worker)
{
	for (uint16_t i = 0; i < sim_workers(s, node); i++)
		if (i != worker)
			schedule(s, node, i);
	sim_loss_poll(s, node);
	sim_service_look(s, node);
	if (!s->loss.has_begun)
		sim_damage_poll(s, node);
}

/* Peers assume that an incarnation which wrote to its log had passed their check for old disks. */
static void check_unconfirmed_write(struct sim *s, uint8_t node)
{
	const struct membership *m = sim_node_service(s, node);

	if (m && (membership_self(m) == LIFE_ASKS || membership_self(m) == LIFE_REFUSED))
		sim_violation(s, "M-LIFE: node %u writes to its log before its peers confirm it",
			      node);
}

/* Recovery does not attribute a segment's own record to the incarnation that wrote it. */
static uint64_t attributed_records(const struct sim_worker *w)
{
	const struct wal_counters *counters = wal_counters(worker_wal(w->worker));

	return counters->records - counters->segments;
}

void sim_node_poll(struct sim *s, uint8_t node, uint16_t worker)
{
	struct sim_worker *w = &s->node[node].worker[worker];
	uint64_t records = attributed_records(w);
	uint32_t did = 0;

	s->events += sim_disk_advance(w->disk, s->now_ns);
	sim_spill_advance(s, node, w);
	sim_splice_count(s, w);
	sim_quota_before_poll(s, node, worker);
	sim_ballast_note_reports(s, node, worker);
	if (!round_of(s, node, worker, &did)) {
		sim_trace(s, "node %u: in the middle of a round", node);
		s->step_crashes++;
		sim_quota_note_absence(s, node, worker);
		sim_ballast_note_shortage(s, node, worker); /* it may have sent a refusal */
		if (s->plan.service.on)
			sim_service_cut_short(s, node);
		sim_node_crash(s, node);
		return;
	}
	s->node[node].stale_ns = 0;
	if (attributed_records(w) != records && wal_last_incarnation(worker_wal(w->worker)) != 0)
		check_unconfirmed_write(s, node);
	sim_verify_log(s, node, worker);
	if (!sim_compare_is_planted())
		sim_retention_check(s, node, worker);
	sim_compare_look(s, node, worker);
	w->polled_ns = s->now_ns;
	schedule(s, node, worker);
	if (s->plan.service.on)
		look_service(s, node, worker);
	sim_durability_poll(s, node);
	sim_space_poll(s, node, worker);
	if (did != 0)
		sim_event(s, (uint64_t)node << 8 | worker);
}

/* ---- what the view service calls ------------------------------------------------------------- */

bool sim_node_runs(const struct sim *s, uint8_t node)
{
	const struct sim_node *n = &s->node[node];

	return n->up && n->ready_ns <= s->now_ns && n->paused_ns <= s->now_ns;
}

bool sim_node_install(struct sim *s, uint8_t node, const struct view *view)
{
	struct sim_node *n = &s->node[node];
	struct view current = *view;
	bool all = true;

	if (!sim_node_runs(s, node))
		return false;
	current.version = RELEASE_CURRENT;
	n->stale_ns = 0;
	for (uint16_t i = 0; i < sim_workers(s, node); i++) {
		sim_disk_advance(n->worker[i].disk, s->now_ns);
		all &= worker_install_view(n->worker[i].worker, &current, sim_node_clock(s, node));
		schedule(s, node, i);
	}
	sim_event(s, (uint64_t)view->epoch << 8 | node);
	sim_trace(s, "node %u installs view %u: members %#x shadows %#x%s", node, view->epoch,
		  view->members, view->shadows, all ? "" : " (not all of it yet)");
	sim_verify_view(s, node);
	return all;
}

bool sim_node_lease(struct sim *s, uint8_t node, uint32_t epoch, uint64_t lease_ns)
{
	struct sim_node *n = &s->node[node];
	bool all = true;

	if (!sim_node_runs(s, node))
		return false;
	n->stale_ns = 0;
	for (uint16_t i = 0; i < sim_workers(s, node); i++) {
		sim_disk_advance(n->worker[i].disk, s->now_ns);
		all &= worker_set_lease(n->worker[i].worker, epoch, lease_ns,
					sim_node_clock(s, node));
		schedule(s, node, i);
	}
	sim_event(s, (uint64_t)epoch << 8 | node);
	sim_trace_detail(s, "node %u has a lease for view %u until %llu of its clock", node, epoch,
			 (unsigned long long)lease_ns);
	sim_verify_view(s, node);
	return all;
}

uint32_t sim_node_epoch(const struct sim *s, uint8_t node)
{
	const struct sim_node *n = &s->node[node];
	uint64_t epoch = UINT32_MAX;

	for (uint16_t i = 0; sim_node_holds(s, node) && i < sim_workers(s, node); i++)
		epoch = min_u64(epoch, worker_epoch(n->worker[i].worker));
	return sim_node_holds(s, node) ? (uint32_t)epoch : 0;
}

bool sim_node_joined(const struct sim *s, uint8_t node)
{
	const struct sim_node *n = &s->node[node];

	for (uint16_t i = 0; i < sim_workers(s, node); i++)
		if (!n->up || !worker_joined(n->worker[i].worker))
			return false;
	return true;
}

bool sim_node_holds(const struct sim *s, uint8_t node)
{
	return s->node[node].up && sim_view_holds(s, node);
}

bool sim_node_is_rejoining(struct sim *s, uint8_t node)
{
	for (uint16_t shard = 0; sim_node_holds(s, node) && shard < s->plan.shards; shard++) {
		const struct replica *r = sim_node_replica(s, node, shard);
		const struct view *v = replica_view(r);

		if ((v->shadows & sim_bit(node)) &&
		    v->incarnation[node] == s->node[node].incarnation)
			return true;
		if (sim_is_raft(s) && raft_shard_of(r)->receive.active)
			return true;
	}
	return false;
}

bool sim_node_is_full(const struct sim *s, uint8_t node)
{
	for (uint16_t i = 0; sim_node_holds(s, node) && i < sim_workers(s, node); i++)
		if (s->node[node].worker[i].worker->base.count.space != SPACE_OK)
			return true;
	return false;
}

const struct membership *sim_node_service(const struct sim *s, uint8_t node)
{
	return s->node[node].up ? worker_membership(s->node[node].worker[0].worker) : NULL;
}

/* ---- looking inside -------------------------------------------------------------------------- */

struct entry *sim_node_entry(struct sim *s, uint8_t node, uint32_t key)
{
	const struct sim_key *k = &s->key[key];
	struct worker *w = s->node[node].worker[k->shard % sim_workers(s, node)].worker;

	struct entry *e = store_find(worker_store(w), s->node[node].hash[key], k->text, k->bytes);

	return e && e->version != 0 ? e : NULL; /* one made for an update that is yet to start */
}

struct replica *sim_node_replica(struct sim *s, uint8_t node, uint16_t shard)
{
	return worker_replica(s->node[node].worker[shard % sim_workers(s, node)].worker, shard);
}

uint64_t sim_node_applied(struct sim *s, uint8_t node, uint16_t shard)
{
	return raft_shard_applied(sim_node_replica(s, node, shard));
}

uint32_t sim_node_ops(struct sim *s, uint8_t node)
{
	uint32_t ops = 0;

	for (uint16_t shard = 0; sim_node_holds(s, node) && shard < s->plan.shards; shard++)
		ops += replica_ops(sim_node_replica(s, node, shard));
	return ops;
}

bool sim_node_trusts(const struct replica *r, const struct entry *e)
{
	return replica_raft(r) || hermes_shard_proven(r, e);
}
