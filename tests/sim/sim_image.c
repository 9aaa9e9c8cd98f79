/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_image.h"

#include <stdlib.h>

#include "dataplane/telemetry/control.h"
#include "replication/membership/membership_priv.h"
#include "replication/raft/raft_priv.h"
#include "replication/raft_shard/raft_shard_priv.h"
#include "replication/replica_inspect.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_survivor.h"

struct sim_images {
	/* Private stand-ins for everything that a starting worker writes to. */
	struct view_board board;
	struct control_region control;
	struct confirm_board confirm;
	struct sim_worker scratch;

	struct sim_image node[SIM_NODES_MAX], memory[SIM_NODES_MAX], saved;
};

struct sim_images *sim_images_create(void)
{
	struct sim_images *images = aligned_alloc(_Alignof(struct sim_images), sizeof(*images));

	must(images != NULL);
	memset(images, 0, sizeof(*images));
	return images;
}

void sim_images_destroy(struct sim_images *images)
{
	sim_disk_destroy(images->scratch.spill_disk);
	free(images->scratch.mem);
	free(images);
}

static uint64_t find_last_write(const struct raft *r)
{
	struct raft_entry e;

	for (uint64_t index = raft_last(r); index > raft_base(r); index--) {
		raft_entry(r, index, &e);
		if (e.kind == RAFT_ENTRY_DATA)
			return index;
	}
	return raft_base(r);
}

static void read_group(const struct sim *s, uint32_t group, const struct raft *r,
		       struct sim_image_group *g)
{
	*g = (struct sim_image_group) {
		.base = raft_base(r),
		.last = raft_last(r),
		.commit = raft_commit(r),
		.matched = min_u64(raft_last(r), sim_raft_committed(s->rafts, group)),
		.last_write = find_last_write(r),
		.term = raft_term(r),
		.last_term = raft_log_term(r, raft_last(r)),
		.vote = r->vote,
		.conf = *raft_conf(r),
	};
	g->last_write_term = raft_log_term(r, g->last_write);
	while (g->matched > g->base &&
	       raft_log_term(r, g->matched) != sim_raft_term(s->rafts, group, g->matched))
		g->matched--;
}

/* Whether unsafe recovery would treat an absent key as unknown at this entry (apply.c). */
static bool is_stranded(const struct replica *r, uint64_t index)
{
	const struct raft_shard *rs = raft_shard_of(r);

	return rs->pruned_input && !rs->pruned_ahead && index > rs->applied && index <= r->floor;
}

static void read_key(struct sim *s, struct worker *w, uint32_t key, struct sim_image *image)
{
	struct store *store = worker_store(w);
	const struct sim_acked_key *k = sim_acked_key(s, key);
	const struct sim_image_group *g = &image->group[k->shard + 1];
	const struct entry *e =
		store_find(store, store_hash(store, k->text, k->bytes), k->text, k->bytes);
	struct sim_image_key *found = &image->key[key];
	struct op_ts logged =
		sim_acked_up_to(s, key, (struct op_ts) { g->matched, RAFT_SHARD_WRITER });

	if (e && e->version != 0)
		found->stored = entry_ts(e);
	else
		found->held = sim_acked_deleted_up_to(s, key, image->floor[k->shard]);
	found->proven = sim_acked_up_to(s, key, found->stored);
	/* With the Raft engine a version is a log index, and the entry need not be applied yet. */
	if (logged.version > g->base && op_ts_compare(logged, found->proven) > 0) {
		found->proven = logged;
		found->stranded = sim_is_raft(s) && found->stored.version == 0 &&
				  is_stranded(worker_replica(w, k->shard), logged.version);
	}
	if (op_ts_compare(found->proven, found->held) > 0)
		found->held = found->proven;
}

static void read_worker(struct sim *s, uint8_t node, struct worker *w, struct sim_image *image)
{
	const struct membership *m = worker_membership(w);

	if (m) {
		read_group(s, SIM_GROUP_VIEW, membership_raft(m), &image->group[SIM_GROUP_VIEW]);
		image->revision = m->latest.revision;
		image->members = m->latest.members;
		image->copies_min = m->latest.copies_min;
	}
	for (uint16_t shard = 0; shard < s->plan.shards; shard++) {
		const struct replica *r = worker_replica(w, shard);

		if (r)
			image->floor[shard] = replica_status(r).floor;
		if (r && replica_raft(r)) {
			read_group(s, shard + 1u, replica_raft(r), &image->group[shard + 1]);
			image->group[shard + 1].lacks_snapshot =
				raft_shard_applied(r) < raft_base(replica_raft(r));
		}
	}
	for (uint32_t key = 0; sim_view_holds(s, node) && key < sim_acked_keys(s); key++)
		if (worker_replica(w, sim_acked_key(s, key)->shard))
			read_key(s, w, key, image);
}

static int read_log(struct sim *s, uint8_t node, uint16_t log, struct sim_image *image)
{
	struct sim_images *images = s->images;
	struct worker_config config = sim_node_config(s, node, log);
	struct superblock sb;
	int rc = superblock_read(images->scratch.disk, s->scratch, &sb);

	if (rc != 0)
		return rc;
	sb.incarnation++;
	image->forgot |= sb.forgot;
	view_board_init(&images->board);
	config.board = &images->board;
	config.control = config.control ? &images->control : NULL;
	config.confirm = config.confirm ? &images->confirm : NULL;
	config.membership.forgot = sb.forgot;
	rc = sim_worker_recover(s, &images->scratch, &config, &sb,
				sim_net_queue(s->net, s->node[node].port, log));
	if (rc != 0)
		return rc;
	image->in_doubt |= wal_recovered_doubt(worker_wal(images->scratch.worker)) != 0;
	read_worker(s, node, images->scratch.worker, image);
	return 0;
}

static size_t used_bytes(const struct sim *s)
{
	return offsetof(struct sim_image, key) + sim_acked_keys(s) * sizeof(struct sim_image_key);
}

/* LOG-END: unsafe recovery finds the same last entry and configuration as a starting node. */
static void check_log_ends(struct sim *s, uint8_t node, const struct sim_image *image)
{
	struct sim_logs logs = { .count = sim_workers(s, node) };
	const uint32_t groups = sim_is_raft(s) ? s->plan.shards + 1u : 1;
	struct sim_log_end ends[SHARDS_MAX + 1];

	for (uint16_t log = 0; log < logs.count; log++)
		logs.disk[log] = s->node[node].worker[log].disk;
	if (!sim_survivor_log_ends(&logs, ends, groups))
		return;
	for (uint32_t group = 0; group < groups; group++) {
		const struct sim_image_group *own = &image->group[group];
		const struct sim_log_end *end = &ends[group];
		const bool is_same = end->index == own->last && end->term == own->last_term &&
				     memcmp(&end->conf, &own->conf, sizeof(own->conf)) == 0;

		if (!is_same && end->index != 0) /* a node bootstraps a group without records */
			sim_violation(
				s,
				"LOG-END: group %u of node %u ends at %llu in term %u with voters "
				"%x, but unsafe recovery reads %llu in term %u with voters %x",
				group, node, (unsigned long long)own->last, own->last_term,
				own->conf.voters, (unsigned long long)end->index, end->term,
				end->conf.voters);
	}
}

static const struct sim_image *read_logs(struct sim *s, uint8_t node, bool audits)
{
	struct sim_image *image = &s->images->node[node];

	memset(image, 0, used_bytes(s));
	image->readable = true;
	for (uint16_t log = 0; log < sim_workers(s, node); log++) {
		s->images->scratch.disk = sim_disk_reader(s->node[node].worker[log].disk);
		image->error[log] = read_log(s, node, log, image);
		image->readable &= image->error[log] == 0;
		if (audits && image->error[log] == 0)
			sim_stores_check_recovery(s, node, log, s->images->scratch.worker);
	}
	if (audits && image->readable)
		check_log_ends(s, node, image);
	s->overlaps.disks_read++;
	return image;
}

const struct sim_image *sim_image_read(struct sim *s, uint8_t node)
{
	return read_logs(s, node, false);
}

const struct sim_image *sim_image_audit(struct sim *s, uint8_t node)
{
	return read_logs(s, node, true);
}

void sim_image_save_memory(struct sim *s, uint8_t node)
{
	struct sim_image *image = memset(&s->images->memory[node], 0, used_bytes(s));

	for (uint16_t log = 0; log < sim_workers(s, node); log++)
		read_worker(s, node, s->node[node].worker[log].worker, image);
}

const struct sim_image *sim_image_memory(const struct sim *s, uint8_t node)
{
	return &s->images->memory[node];
}

void sim_image_read_all(struct sim *s)
{
	for (uint8_t node = 0; node < s->plan.nodes; node++)
		sim_image_read(s, node);
}

const struct sim_image *sim_image_of(const struct sim *s, uint8_t node)
{
	return &s->images->node[node];
}

const struct sim_image *sim_image_save(struct sim *s, uint8_t node)
{
	return memcpy(&s->images->saved, sim_image_of(s, node), used_bytes(s));
}
