/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_workers.h"

#include "tests/sim/sim.h"
#include "tests/sim/sim_adversary.h"

struct old_logs {
	struct blockdev *disk[SIM_QUEUES_MAX];
	struct superblock sb[SIM_QUEUES_MAX];
	struct superblock merged; /* what every new worker starts from */
};

uint32_t sim_scale(const struct sim *s, uint32_t node)
{
	uint32_t doublings = (s->plan.sizes.doubled >> node & 1) + (s->quota.enlarged >> node & 1);

	return (1u << doublings) * s->plan.workers / sim_workers(s, node);
}

uint64_t sim_log_bytes(const struct sim *s, uint32_t node)
{
	uint64_t bytes = s->plan.log_bytes * sim_scale(s, node);

	while (bytes > s->plan.log_bytes && LOG_OFFSET + bytes > SIM_DEVICE_BYTES)
		bytes -= s->plan.segment_bytes;
	return bytes;
}

static int read_old_logs(struct sim *s, uint8_t node, uint16_t index, const struct old_logs *old)
{
	struct sim_worker *w = &s->node[node].worker[index];
	struct worker_config config = sim_node_config(s, node, index);
	struct blockdev *new_disk = w->disk;
	uint64_t offset;
	int rc;

	config.old_count = s->old_workers;
	sim_adversary_worker(s, node, &config);
	w->disk = sim_disk_reader(old->disk[0]);
	rc = sim_worker_recover(s, w, &config, &old->merged,
				sim_net_queue(s->net, s->node[node].port, index));
	w->disk = new_disk;
	for (uint16_t log = 1; rc == 0 && log < s->old_workers; log++) {
		worker_next_log(w->worker, &old->sb[log], sim_disk_reader(old->disk[log]));
		rc = worker_recover(w->worker, UINT32_MAX, &offset);
	}
	return rc;
}

/* As node_workers_write() does. Peers identify the node by the disk ID of stream 0. */
static int write_new_log(struct sim *s, uint8_t node, uint16_t index, const struct old_logs *old)
{
	struct sim_worker *w = &s->node[node].worker[index];
	struct superblock sb = old->merged;

	sb.stream = index;
	sb.stream_count = s->plan.workers;
	sb.device_bytes = max_u64(sb.device_bytes, LOG_OFFSET + sim_log_bytes(s, node));
	sb.segment_bytes = s->plan.segment_bytes;
	sb.blank_from = sb.moved = 0;
	if (index != 0)
		sb.disk_id = rng_mix(sb.disk_id + s->now_ns + index);
	sim_disk_reset(w->disk, rng_mix(sb.disk_id + sb.incarnation), &s->plan.disk);
	sim_disk_advance(w->disk, s->now_ns);
	must(superblock_format(w->disk, s->scratch, &sb) == 0);
	must(superblock_read(w->disk, s->scratch, &sb) == 0);
	return worker_move_log(w->worker, &sb, w->disk);
}

int sim_workers_migrate(struct sim *s, uint8_t node)
{
	struct sim_node *n = &s->node[node];
	struct old_logs old = { 0 };
	int rc = 0;

	for (uint16_t log = 0; log < s->old_workers; log++) {
		old.disk[log] = n->worker[log].disk;
		n->worker[log].disk = s->spare_disk[log];
		s->spare_disk[log] = old.disk[log];
		must(superblock_read(sim_disk_reader(old.disk[log]), s->scratch, &old.sb[log]) ==
		     0);
		if (log == 0)
			old.merged = old.sb[0];
		old.merged.flags |= old.sb[log].flags;
	}
	old.merged.forgot = n->forgot;
	old.merged.incarnation = n->incarnation = n->floor + 1;
	for (uint16_t index = 0; rc == 0 && index < s->plan.workers; index++) {
		rc = read_old_logs(s, node, index, &old);
		if (rc == 0)
			rc = write_new_log(s, node, index, &old);
	}
	return rc;
}

/* Return the highest number of old workers from which one new worker takes shards. */
static uint32_t count_sources(const struct plan *p, uint16_t workers)
{
	uint32_t most = 1;

	for (uint16_t worker = 0; worker < workers; worker++) {
		uint8_t sources = 0;

		for (uint32_t shard = worker; shard < p->shards; shard += workers)
			sources |= (uint8_t)(1u << shard % p->workers);
		most = max_u32(most, raft_bits(sources));
	}
	return most;
}

void sim_workers_change(struct sim *s, const struct script_event *e)
{
	struct plan *p = &s->plan;
	uint16_t workers = (uint16_t)((p->workers + e->n % max_u32(p->shards - 1u, 1)) % p->shards);
	uint32_t factor = count_sources(p, ++workers);

	if (workers == p->workers || sim_damage_is_latent(s) ||
	    LOG_OFFSET + p->log_bytes * factor > SIM_DEVICE_BYTES || !sim_fault_stop_all(s, e))
		return;
	sim_trace(s, "the worker count changes from %u to %u", p->workers, workers);
	s->overlaps.worker_changes++;
	s->old_workers = p->workers;
	p->workers = p->worker.worker_count = workers;
	/* The operator gives each worker enough space for the shards that it takes over. */
	p->log_bytes *= factor;
	p->worker.store.keys_max *= factor;
	p->worker.store.blob_bytes *= factor;
	for (uint8_t node = 0; node < p->nodes; node++)
		sim_net_set_queues(s->net, s->node[node].port, workers);
	for (uint8_t node = 0; node < p->nodes && !s->violated; node++)
		sim_node_start(s, node);
	s->old_workers = 0;
	if (!s->violated)
		sim_lap_start(s);
}
