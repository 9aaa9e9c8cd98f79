/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The view service at worker 0: its events, its actions, how its orders reach all workers of the
 * node and come back as confirmed.
 */
#include "dataplane/service/service.h"

#include "dataplane/auth/guard.h"
#include "dataplane/base/key_board.h"
#include "replication/membership/cadence.h"
#include "replication/membership/capacities.h"
#include "replication/membership/confirmation.h"
#include "replication/membership/disk_stall.h"
#include "replication/membership/evidence.h"
#include "replication/membership/trust.h"
#include "replication/membership/version.h"
#include "replication/replica.h"
#include "replication/replica_inspect.h"

#define HEARD_HELLOS   4u /* a peer silent on data frames for so many intervals is not heard */
#define SILENT_ROUNDS  8u /* reports of ours in which another worker has not gone round */
#define LAG_ROUNDS     2u /* the same, after which the node is not idle */
#define TELLS_PER_BEAT 2u
#define LATE_BEATS     1u /* the board hears of a worker without work so much later at most */
#define SHARES	       2u /* of a beat: its timers are so late at most, to leave with others */

#define LOOK_BEATS 4u /* no worker that can run looks at itself more seldom */

_Static_assert(LATE_BEATS + 1 < SILENT_ROUNDS, "one that sleeps is not silent");
_Static_assert(LATE_BEATS + 3 <= LOOK_BEATS, "nor is it late, though it may wake a little late");

static bool hosted(const struct view_service *s)
{
	return s->membership != NULL;
}

static uint64_t beat_ns(const struct view_service *s)
{
	return s->base->config.membership.heartbeat_ns + s->order.idle_ns;
}

/* ---- steps and their actions ----------------------------------------------------------------- */

/*
 * A Hermes shadow that is too small for the data still has a working log, and keeps voting. The
 * others may need its vote to exclude it.
 */
static bool has_failed(const struct view_service *s)
{
	return s->base->failed &&
	       (s->base->sb.engine != ENGINE_HERMES || wal_failed(s->log->wal) != 0);
}

/*
 * A read-only cluster readmits a node without a hold-down period. A shadow that is too small blocks
 * no write there, so it waits out that period in the view, where all nodes can report its problem.
 */
static bool delays_exclusion(const struct view_service *s)
{
	return !has_failed(s) && s->base->now_ns < s->shards->shadow_check_ns &&
	       replica_view(s->base->own[0])->read_only;
}

static void persist(struct view_service *s, const struct membership_action *a)
{
	struct record record;

	if (has_failed(s))
		return;
	record_of_raft(&record, RECORD_SHARD_VIEW, &a->record);
	s->log->ring.positions += a->record.kind == RAFT_RECORD_USER;
	if (record_is_seal(&record))
		wal_announce(s->log->wal, FEATURE_SEALS);
	must(wal_append(s->log->wal, &record) == a->persist_seq);
}

static void result(struct view_service *s, const struct membership_action *a)
{
	struct control_answer answer = {
		.index = a->index,
		.number = s->command_number,
		.code = a->code,
	};

	if (s->base->config.control && a->id == s->command.id)
		control_reply(s->base->config.control, &answer);
}

static void order_peers(struct view_service *s)
{
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		uint32_t ip = membership_ip(s->membership, n);

		if (ip != 0)
			s->order.ip[n] = ip;
	}
}

/* order_owners: true: shards must hear of it. */
static bool order_owners(struct view_service *s)
{
	struct view_board_order *order = &s->order;
	uint32_t disk_id[NODES_MAX];
	uint8_t rivals = membership_owners(s->membership, disk_id);

	if (rivals == order->rivals && memcmp(disk_id, order->disk_id, sizeof(disk_id)) == 0)
		return false;
	order->rivals = rivals;
	memcpy(order->disk_id, disk_id, sizeof(disk_id));
	return true;
}

/* Returns whether the order has changed. */
static bool order_capacities(struct view_service *s)
{
	const struct membership_state *state = membership_state(s->membership);
	struct capacity nodes[NODES_MAX];

	if (state->revision == s->capacity_revision)
		return false;
	s->capacity_revision = state->revision;
	capacities_in_force(state, nodes);
	if (memcmp(nodes, s->order.capacity, sizeof(nodes)) == 0)
		return false;
	memcpy(s->order.capacity, nodes, sizeof(nodes));
	return true;
}

/*
 * Tells the Raft shards which disks have stalled, and which node their leaders must reach. A single
 * shard needs no anchor, because its leader serves every key. Returns true for a new order.
 */
static bool order_raft_hints(struct view_service *s)
{
	uint8_t stalled, leader, anchors = UINT8_MAX;

	if (s->base->sb.engine != ENGINE_RAFT)
		return false;
	stalled = membership_stalled_disks(s->membership);
	leader = membership_leader(s->membership);
	if (s->base->sb.shard_count > 1)
		anchors = leader < NODES_MAX ? (uint8_t)(1u << leader) : 0;
	if (stalled == s->order.stalled_disks && anchors == s->order.anchors)
		return false;
	s->order.stalled_disks = stalled;
	s->order.anchors = anchors;
	return true;
}

static void restart(struct view_service *s, uint32_t above)
{
	uint64_t before = atomic_load_explicit(&s->restart, memory_order_relaxed);

	atomic_store_explicit(&s->restart, max_u64(before, 1ull << 32 | above),
			      memory_order_release); /* publishes s->forgot */
}

/* order_peer_down: it may have led shards of any worker. true: an order for them. */
static bool order_peer_down(struct view_service *s, uint8_t node, uint32_t incarnation)
{
	if (s->base->sb.engine != ENGINE_RAFT || incarnation <= s->order.peer_down[node])
		return false;
	s->order.peer_down[node] = incarnation;
	return true;
}

static void announce_version(struct view_service *s, uint8_t version)
{
	wal_announce(s->log->wal, superblock_version_features(version));
}

/* A node that was running stops serving at once. It restarts when the evidence is durable. */
static void keep_evidence(struct view_service *s, bool was_running)
{
	wal_announce(s->log->wal, FEATURE_EVIDENCE);
	s->stopping = was_running;
	s->order.known = false;
	s->order.lease_end_ns = 0;
}

/* execute: returns true when there is a new order for all workers. */
static bool execute(struct view_service *s)
{
	uint64_t first = wal_seq_next(s->log->wal);
	bool ordered = false;

	announce_version(s, version_logged(s->membership));
	for (uint32_t i = 0; i < s->actions.count; i++) {
		const struct membership_action *a = &s->actions.list[i];

		switch (a->kind) {
		case MEMBERSHIP_ACTION_SEND:
			for (uint8_t n = 0; n < NODES_MAX; n++)
				if (a->to & 1u << n)
					tx_raft(s->tx, WIRE_SHARD_VIEW, n, &a->message);
			break;
		case MEMBERSHIP_ACTION_PERSIST:
			persist(s, a);
			break;
		case MEMBERSHIP_ACTION_INSTALL:
			s->order.view = *membership_installed(s->membership);
			if (s->order.view.versions_above != 0)
				wal_announce(s->log->wal, FEATURE_VERSIONS);
			ordered = true;
			break;
		case MEMBERSHIP_ACTION_LEASE:
			s->order.lease_epoch = a->epoch;
			s->order.lease_end_ns = a->lease_end_ns;
			s->order.is_indispensable = a->is_indispensable;
			ordered = true;
			break;
		case MEMBERSHIP_ACTION_PEERS:
			order_peers(s);
			ordered = true;
			break;
		case MEMBERSHIP_ACTION_RESULT:
			result(s, a);
			break;
		case MEMBERSHIP_ACTION_NOTE:
			if (s->base->config.control)
				control_note(s->base->config.control, base_shown_ns(s->base),
					     a->code, a->node, a->value);
			break;
		case MEMBERSHIP_ACTION_RESTART:
			s->forgot = a->code != 0;
			restart(s, (uint32_t)a->value);
			break;
		case MEMBERSHIP_ACTION_KNOWN:
			s->order.known = true;
			ordered = true;
			break;
		case MEMBERSHIP_ACTION_WHOLE:
			wal_clear_forgot(s->log->wal);
			s->order.whole = true;
			ordered = true;
			break;
		case MEMBERSHIP_ACTION_EVIDENCE:
			keep_evidence(s, a->code != 0);
			ordered = true;
			break;
		case MEMBERSHIP_ACTION_PEER_DOWN:
			ordered |= order_peer_down(s, a->node, (uint32_t)a->value);
			break;
		}
	}
	must_dbg(wal_seq_next(s->log->wal) - first <= MEMBERSHIP_RECORDS_MAX);
	return ordered;
}

/* post: a new order for all workers of the node. */
static void post(struct view_service *s)
{
	s->base->news = true;
	if (s->base->config.board)
		s->version = view_board_post(s->base->config.board, &s->order);
	else
		s->version += 2;
}

/* room: whatever a step appends will fit. */
static bool room(struct view_service *s)
{
	return has_failed(s) || space_fits(s->log, MEMBERSHIP_RECORDS_MAX, APPEND_SERVICE);
}

static bool step(struct view_service *s, struct membership_event *ev);

/* tell_failed: before anything else: it must not promise what no log will keep. */
static void tell_failed(struct view_service *s)
{
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_FAIL };

	if (!has_failed(s) || s->failed)
		return;
	s->failed = true;
	(void)step(s, &ev);
}

/* step: one event, then whatever else there is to say. false: no room in the log for now. */
static bool step(struct view_service *s, struct membership_event *ev)
{
	bool more = true, ordered = false;

	if (!room(s)) {
		/* A worker that has failed does not compact, so only a restart frees space. */
		if (s->base->failed)
			restart(s, s->base->sb.incarnation);
		return false;
	}
	tell_failed(s);
	do {
		ev->now_ns = s->base->now_ns;
		ev->persist_seq_next = wal_seq_next(s->log->wal);
		more = membership_step(s->membership, ev, &s->actions);
		if (s->base->config.confirm) {
			uint64_t confirmed = confirmation_done(s->membership);

			s->base->news |= confirmed != confirm_done(s->base->config.confirm);
			confirm_tell(s->base->config.confirm, confirmation_started(s->membership),
				     confirmed);
		}
		ordered |= execute(s);
		ev->kind = MEMBERSHIP_EVENT_TICK;
	} while (more && room(s) && has_failed(s) == s->failed);
	s->more = more;
	s->has_positions = membership_has_positions(s->membership);
	ordered |= order_owners(s);
	ordered |= order_capacities(s);
	ordered |= order_raft_hints(s);
	ordered |= s->order.pause_ns != membership_pause_ns(s->membership);
	s->order.pause_ns = membership_pause_ns(s->membership);
	ordered |= s->order.idle_ns != membership_idle_ns(s->membership);
	s->order.idle_ns = membership_idle_ns(s->membership);
	if (memcmp(s->order.paths, membership_paths(s->membership), sizeof(s->order.paths)) != 0) {
		memcpy(s->order.paths, membership_paths(s->membership), sizeof(s->order.paths));
		ordered = true;
	}
	if (!s->order.current && membership_is_current(s->membership))
		ordered = s->order.current = true;
	if (s->base->config.membership.suspect && !s->order.trusted &&
	    !(membership_suspects(s->membership) & 1u << s->base->sb.node))
		ordered = s->order.trusted = true;
	if (ordered)
		post(s);
	return true;
}

/* ---- frames ---------------------------------------------------------------------------------- */

/* locate: a node may have moved, and speak from where nobody has heard it yet. */
static bool locate(struct view_service *s, const struct wire_header *h,
		   const struct frame_info *info)
{
	struct membership *m = s->membership;
	struct membership_sender from = {
		.ip = info->source.ip,
		.incarnation = h->from_incarnation,
		.disk_id = h->disk_id,
		.node = h->from,
		.asks = membership_asks(info->payload + WIRE_HEADER_BYTES,
					info->payload_bytes - WIRE_HEADER_BYTES),
	};

	if (!membership_accepts(m, h->from, h->from_incarnation) || !membership_locate(m, &from))
		return false;
	if (membership_ip(m, h->from) != s->base->config.ip[h->from]) {
		order_peers(s);
		post(s);
		links_set_peers(s->links, s->order.ip);
	}
	return true;
}

/* asks_blindly: a cloned disk never learns our disk id: what we send goes to the one it copies. */
static bool asks_blindly(const struct frame_info *info, const struct wire_header *h)
{
	return h->to_disk_id == 0 && membership_asks(info->payload + WIRE_HEADER_BYTES,
						     info->payload_bytes - WIRE_HEADER_BYTES);
}

bool view_service_owns(const struct view_service *s, uint8_t node, uint32_t disk_id)
{
	const struct view_board_order *order = &s->order;
	uint32_t owner = order->disk_id[node];

	return !(order->rivals >> node & 1) && (disk_id == 0 || owner == 0 || owner == disk_id);
}

void view_service_receive(struct view_service *s, const struct frame_info *info,
			  const struct wire_header *h)
{
	uint32_t offset = WIRE_HEADER_BYTES;

	if (!hosted(s)) {
		s->base->count.drop_shard++;
		return;
	}
	if (!locate(s, h, info)) {
		s->base->count.drop_unknown_peer++;
		return;
	}
	/*
	 * Restored on another machine it has another card, and must hear the answer before it
	 * counts our silence as consent.
	 */
	if (membership_is_quiet(s->membership, h->from))
		arp_asked(s->links, h->from, &info->source);
	if (!routes_addressed(s->tx, info, h) && !asks_blindly(info, h))
		return;
	while (offset < info->payload_bytes) {
		struct raft_message m;
		struct membership_event ev = {
			.kind = MEMBERSHIP_EVENT_MESSAGE,
			.from = h->from,
			.incarnation = h->from_incarnation,
			.disk_id = h->disk_id,
			.message = &m,
		};
		enum wire_verdict verdict =
			raft_message_decode(info->payload, info->payload_bytes, &offset, &m);

		if (verdict != WIRE_OK) {
			s->base->count.drop_wire[verdict]++;
			return;
		}
		s->base->count.rx_messages++;
		if (m.type == MEMBERSHIP_CONFIRM && guard_fences(s->base->guard, h->from))
			continue;
		if (m.type == GOSSIP_TYPE || m.type == KEY_MAIL_TYPE || m.type == PULSE_TYPE ||
		    m.type == SHARED_MAIL_TYPE || m.type == GOSSIP_PAGE_TYPE)
			view_service_gossip(s, h, &m);
		else
			s->base->count.drop_no_room += !step(s, &ev);
	}
}

/* ---- orders ---------------------------------------------------------------------------------- */

static void take_order(struct view_service *s)
{
	struct view_board_order order;
	uint32_t version;

	if (hosted(s) || view_board_version(s->base->config.board) == s->version)
		return;
	if (!view_board_read(s->base->config.board, &order, &version))
		return;
	s->order = order;
	s->version = version;
}

/* carry_out: the newest order; what the log has no room for now is tried again. */
static bool carry_out(struct view_service *s)
{
	if (s->done == s->version)
		return false;
	links_set_peers(s->links, s->order.ip);
	announce_version(s, s->order.view.version);
	quota_set_nodes(s->shards, s->order.capacity);
	s->base->apart = !s->order.known;
	wal_pause_seals(s->log->wal, s->base->apart);
	s->links->is_idle = s->order.idle_ns != 0;
	if (s->order.whole)
		wal_clear_forgot(s->log->wal);
	for (uint16_t i = 0; i < s->base->shard_count; i++) {
		replica_limits(s->base->own[i])->old_view = !s->order.current;
		replica_limits(s->base->own[i])->stale_disk = s->order.stale_disk;
		replica_limits(s->base->own[i])->idle_ns = s->order.idle_ns;
		replica_limits(s->base->own[i])->stalled_disks = s->order.stalled_disks;
		replica_limits(s->base->own[i])->anchors = s->order.anchors;
		replica_set_paths(s->base->own[i], s->order.paths);
		if (s->order.trusted)
			replica_trust_disk(s->base->own[i]);
		for (uint8_t n = 0; n < NODES_MAX; n++)
			replica_peer_down(s->base->own[i], n, s->order.peer_down[n],
					  s->base->now_ns);
	}
	if (s->order.view.epoch != 0 && !shards_take_view(s->shards, &s->order.view))
		return false;
	for (uint16_t i = 0; i < s->base->shard_count; i++)
		replica_set_patience(s->base->own[i], s->order.pause_ns);
	if (!s->base->apart && !shards_take_lease(s->shards, s->order.lease_epoch,
						  s->order.lease_end_ns, s->order.is_indispensable))
		return false;
	s->done = s->version;
	return true;
}

/* ---- health ---------------------------------------------------------------------------------- */

/* Counts the time since the last sample as a stall if no poll iteration ran when one was due. */
static uint8_t look_late(struct view_service *s)
{
	struct stall *late = &s->late;
	uint64_t now_ns = s->round_ns; /* the time in this round is none between two */
	uint64_t asleep_ns = s->idle_ns != 0 ? s->idle_ns + s->base->config.lazy_ns : 0;
	uint64_t past_ns = now_ns - min_u64(late->sampled_ns + asleep_ns, now_ns);
	bool stood = past_ns > LOOK_BEATS * s->base->config.membership.heartbeat_ns;

	if (s->base->count.polls !=
	    0) /* before the first round others may still be reading their logs */
		stall_sample(late, now_ns, stood ? past_ns : 0,
			     1 + s->base->config.membership.slow_ns / 2);
	return stall_encode(late);
}

/*
 * Positions, and the compaction that fills their batches, do not advance the mark. Otherwise idle
 * nodes would log each other's marks for ever.
 */
static uint64_t look_mark(struct view_service *s)
{
	uint64_t records = compaction_other_records(s->log);

	if (records != s->marked || s->mark == 0) {
		s->mark = wal_extent(s->log->wal);
		if (s->log->durable + 1 >= wal_seq_next(s->log->wal))
			s->marked = records;
	}
	return s->mark;
}

static struct view_board_health own_health(struct view_service *s)
{
	uint64_t disk_wait_ns = wal_pending_ns(s->log->wal, s->base->now_ns);
	struct view_board_health h = {
		.epoch = s->base->shard_count != 0 ? shards_epoch(s->shards)
			 : s->done == s->version   ? s->order.view.epoch
						   : 0,
		.version = s->done,
		.joined = shards_joined(s->shards) && hosted_space_admits_member(s->shards),
		.failed = s->base->failed && !delays_exclusion(s),
		.heard = (uint8_t)~0u,
		.voters = VOTER_SUMMARY_EMPTY,
		.disk_ns = wal_latency_ns(s->log->wal, s->base->now_ns),
		.disk_wait_us = (uint32_t)min_u64(disk_wait_ns / 1000, UINT32_MAX),
		.rounds = s->base->count.polls,
		.began = s->began,
		/* Before the first poll, the open log may be an old one of another worker. */
		.mark = s->base->count.polls == 0 ? s->began : look_mark(s),
		.stale_disk = wal_is_stale(s->log->wal),
		.told = true,
		.space = (uint8_t)s->base->count.space,
		.late = look_late(s),
		.keys = s->base->count.store_keys,
		.reads = s->base->count.replica.reads,
		.capacity = s->shards->quota.own,
	};
	/* The last HELLO of an idle time is older than usual. */
	uint32_t hellos = HEARD_HELLOS + (s->base->config.membership.idle_ns ? CALM_HELLOS : 0);

	for (uint16_t i = 0; i < s->base->shard_count; i++) {
		struct replica *r = s->base->own[i];
		struct replica_status status = replica_status(r);
		const struct raft *raft = replica_raft(r);

		/* The silence of such a shard would look like a broken link. */
		if ((status.failed || status.outgrown) && !h.failed)
			h.space = SPACE_OLD_FULL;
		h.retired |= status.retired;
		h.unverified |= status.unverified;
		h.heard &= replica_heard(r, s->base->now_ns, hellos * s->base->config.hello_ns);
		h.raft_nodes |= status.raft_nodes;
		voter_summary_add(&h.voters, voter_summary_of(status.raft_voters));
		h.lacks_vote |= raft && (raft_lacks_vote(raft) || raft_is_suspect(raft));
		h.diverged |= raft && raft_has_diverged(raft);
		h.entries += raft ? (uint32_t)raft_last(raft) : 0;
		h.committed += raft ? (uint32_t)raft_commit(raft) : 0;
		h.stuck |= replica_stuck(r, s->base->config.membership.detect_ns);
	}
	return h;
}

/* confirmed: every worker has carried out the newest order. */
static bool confirmed(const struct view_service *s)
{
	if (s->done != s->version)
		return false;
	for (uint16_t i = 1; i < s->base->config.worker_count; i++) {
		struct view_board_health h;

		if (!view_board_health(s->base->config.board, i, &h) || h.version != s->version)
			return false;
	}
	return true;
}

/* add_worker: what another worker says; whether it went round since it was last asked. */
static void add_worker(struct view_service *s, uint16_t index, struct membership_health *sum)
{
	struct view_board_health *h = &s->heard_of[index];
	uint64_t rounds = h->rounds;

	(void)view_board_health(s->base->config.board, index, h);
	s->silent[index] = h->rounds != rounds ? 0 : (uint8_t)min_u64(s->silent[index] + 1u, 255);
	sum->epoch = (uint32_t)min_u64(sum->epoch, h->epoch);
	sum->joined &= h->joined;
	sum->retired |= h->retired;
	sum->unverified |= h->unverified;
	sum->failed |= h->failed;
	sum->progress &= s->silent[index] < SILENT_ROUNDS;
	sum->lags |= s->silent[index] >= LAG_ROUNDS;
	sum->heard &= h->heard;
	sum->stuck |= h->stuck;
	sum->raft_nodes |= h->raft_nodes;
	sum->disk_ns = max_u64(sum->disk_ns, h->disk_ns);
	sum->disk_wait_us = max_u32(sum->disk_wait_us, h->disk_wait_us);
	sum->progress_count += h->rounds;
	sum->began += h->began;
	sum->mark += h->mark;
	sum->entries += h->entries;
	sum->committed += h->committed;
	sum->diverged |= h->diverged;
	sum->lacks_vote |= h->lacks_vote;
	sum->stale_disk |= h->stale_disk;
	sum->space = h->space > sum->space ? h->space : sum->space;
	sum->late = stall_worst(sum->late, h->late);
	sum->keys += h->keys;
	sum->reads += h->reads;
	sum->capacity = quota_capacity_min(sum->capacity, h->capacity);
}

/* all_told: each worker has said how long its log was: the first sum must lack none. */
static bool all_told(struct view_service *s)
{
	for (uint16_t i = 1; i < s->base->config.worker_count; i++) {
		struct view_board_health *h = &s->heard_of[i];

		if (!h->told && (!view_board_health(s->base->config.board, i, h) || !h->told))
			return false;
	}
	return true;
}

/* Call after add_worker has read the other workers' health. */
static uint8_t shard_voters(const struct view_service *s, struct voter_summary sum)
{
	if (s->base->sb.engine != ENGINE_RAFT)
		return 0;
	for (uint16_t i = 1; i < s->base->config.worker_count; i++)
		voter_summary_add(&sum, s->heard_of[i].voters);
	return voter_summary_report(sum) | RAFT_VOTERS_REPORTED;
}

/* Such a node has no shard, so it would finish catching up at once and count as a copy. */
static bool is_witness_added_for_data(const struct view_service *s)
{
	return (s->base->sb.flags & SUPERBLOCK_WITNESS) &&
	       membership_state(s->membership)->node[s->base->sb.node].want == WANT_DATA;
}

static void report_health(struct view_service *s)
{
	struct view_board_health own = own_health(s);
	struct membership_health sum = {
		.epoch = own.epoch,
		.joined = own.joined,
		.retired = own.retired,
		.unverified = own.unverified,
		.failed = own.failed,
		.progress = true,
		.unleased = confirmed(s) && s->order.lease_end_ns == 0,
		.heard = own.heard,
		.stuck = own.stuck,
		.raft_nodes = own.raft_nodes,
		.disk_ns = own.disk_ns,
		.disk_wait_us = own.disk_wait_us,
		.progress_count = own.rounds,
		.began = own.began,
		.mark = own.mark,
		.entries = own.entries,
		.committed = own.committed,
		.diverged = own.diverged,
		.wrote = wal_last_incarnation(s->log->wal),
		.lacks_vote = own.lacks_vote,
		.stale_disk = own.stale_disk,
		.space = own.space,
		.late = own.late,
		.keys = own.keys,
		.reads = own.reads,
		.capacity = own.capacity,
	};
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_HEALTH, .health = &sum };

	if (!all_told(s))
		return;
	for (uint16_t i = 1; i < s->base->config.worker_count; i++)
		add_worker(s, i, &sum);
	if (is_witness_added_for_data(s)) {
		sum.failed = true;
		sum.joined = false;
	}
	sum.raft_voters = shard_voters(s, own.voters);
	s->health = sum;
	if (s->order.stale_disk != sum.stale_disk) {
		s->order.stale_disk = sum.stale_disk;
		post(s);
	}
	if (!step(s, &ev))
		return;
	s->health_ns = s->base->now_ns + beat_ns(s);
	s->idle_ns = s->order.idle_ns;
	s->waiting = !confirmed(s);
}

/* tell_board: how this worker, which is not the host, is. */
static void tell_board(struct view_service *s, bool now)
{
	struct view_board_health own;

	if (!now && s->base->now_ns < s->health_ns)
		return;
	own = own_health(s);
	s->health_ns = s->base->now_ns + beat_ns(s) / TELLS_PER_BEAT;
	s->idle_ns = s->order.idle_ns;
	view_board_tell(s->base->config.board, s->base->config.worker_index, &own);
	s->base->news |= now;
}

/* ---- the turn -------------------------------------------------------------------------------- */

static void take_command(struct view_service *s)
{
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_COMMAND, .command = &s->command };

	if (!s->commanded)
		return;
	s->commanded = !step(s, &ev);
}

/* tell_peers_down: who has surely ended need not be waited for. What finds no room comes again. */
static void tell_peers_down(struct view_service *s)
{
	uint64_t done = s->down_told;
	struct control_down_notice o;

	for (; s->notices_due != 0; s->notices_due &= s->notices_due - 1) {
		const uint8_t node = (uint8_t)__builtin_ctz(s->notices_due);
		struct membership_event ev = { .kind = MEMBERSHIP_EVENT_PEER_DOWN,
					       .from = node,
					       .incarnation = s->noticed[node] };

		if (!step(s, &ev))
			return;
	}
	for (; s->base->config.control &&
	       control_next_down_notice(s->base->config.control, &s->down_told, &o);
	     done = s->down_told) {
		struct membership_event ev = { .kind = MEMBERSHIP_EVENT_PEER_DOWN,
					       .from = o.node,
					       .incarnation = o.incarnation };

		if (!step(s, &ev)) {
			s->down_told = done;
			return;
		}
	}
}

/* Returns when to start a round of confirmation for the reads that any worker is holding. */
static uint64_t round_due_ns(const struct view_service *s)
{
	const struct worker_config *c = &s->base->config;

	if (!c->confirm)
		return UINT64_MAX;
	return confirmation_due_ns(s->membership, confirm_wanted(c->confirm, c->worker_count));
}

static void give_events(struct view_service *s)
{
	struct membership_event durable = { .kind = MEMBERSHIP_EVENT_DURABLE,
					    .durable_seq = s->log->durable };
	struct membership_event tick = { .kind = MEMBERSHIP_EVENT_TICK };

	if (s->stopping && !wal_is_announcing(s->log->wal))
		restart(s, s->base->sb.incarnation);
	tell_failed(s);
	tell_peers_down(s);
	if (s->durable != s->log->durable && step(s, &durable))
		s->durable = s->log->durable;
	take_command(s);
	/* What all workers have carried out is news to the others: at once. */
	if (s->base->now_ns >= s->health_ns || (s->waiting && confirmed(s)))
		report_health(s);
	if (s->more || s->base->now_ns >= membership_deadline_ns(s->membership))
		(void)step(s, &tick);
	if (s->base->now_ns >= round_due_ns(s))
		(void)step(s, &(struct membership_event) { .kind = MEMBERSHIP_EVENT_CONFIRM });
	if (s->has_positions &&
	    wal_padding(s->log->wal) >= RECORD_HEAD_BYTES + round_up(EVIDENCE_RECORD_BYTES, 8))
		(void)step(s, &(struct membership_event) { .kind = MEMBERSHIP_EVENT_WRITING });
}

uint32_t view_service_poll(struct view_service *s)
{
	uint32_t version = s->version;
	bool done;

	if (hosted(s))
		give_events(s);
	else
		take_order(s);
	s->waiting |= s->version != version;
	done = carry_out(s);
	if (!hosted(s))
		tell_board(s, done);
	else if (s->waiting && confirmed(s))
		report_health(s);
	return done;
}

void view_service_end(struct view_service *s)
{
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_END,
				       .now_ns = s->base->now_ns,
				       .persist_seq_next = wal_seq_next(s->log->wal) };

	if (!hosted(s))
		return;
	membership_step(s->membership, &ev, &s->actions);
	(void)execute(s);
}

uint64_t view_service_deadline_ns(const struct view_service *s)
{
	uint64_t late_ns = LATE_BEATS * beat_ns(s);

	if (s->done != s->version)
		return 0;
	if (!hosted(s))
		return view_board_version(s->base->config.board) != s->version
			       ? 0
			       : s->health_ns + min_u64(late_ns, s->base->config.lazy_ns);
	if (s->more || s->commanded || (s->waiting && confirmed(s)))
		return 0;
	late_ns = min_u64(beat_ns(s) / SHARES, s->base->config.lazy_ns);
	return min_u64(min_u64(round_due_ns(s), s->health_ns + s->base->config.lazy_ns),
		       membership_deadline_ns(s->membership) + late_ns);
}

/* ---- start ----------------------------------------------------------------------------------- */

uint64_t view_service_size(const struct worker_config *config)
{
	return config->service && config->worker_index == 0 ? membership_size(&config->membership)
							    : 0;
}

void view_service_init(struct view_service *s, struct shards *shards, struct links *links,
		       void *mem)
{
	s->base = shards->base;
	s->tx = shards->tx;
	s->log = shards->log;
	s->links = links;
	s->shards = shards;
	must(!s->base->config.service || s->base->config.board ||
	     s->base->config.worker_count == 1);
	memcpy(s->order.ip, s->base->config.ip, sizeof(s->order.ip));
	if (!s->base->config.service || s->base->config.worker_index != 0)
		return;
	if (s->base->config.first)
		s->first = *s->base->config.first;
	memcpy(s->base->config.membership.ip, s->base->config.ip, sizeof(s->base->config.ip));
	s->base->config.membership.has_evidence = (s->base->sb.features & FEATURE_EVIDENCE) != 0;
	s->base->config.membership.queue_ns = s->base->config.queue_ns;
	s->membership = s->log->service = membership_init(mem, &s->base->config.membership);
}

bool view_service_recover(struct view_service *s, const struct record *record)
{
	struct raft_record raft;

	if (!hosted(s))
		return false;
	record_to_raft(record, &raft);
	membership_recover(s->membership, &raft);
	return true;
}

void view_service_start(struct view_service *s, uint64_t extent)
{
	bool founds = s->base->config.first && !s->base->config.membership.joining;

	if (!s->base->config.service)
		return;
	s->base->apart = true;
	wal_pause_seals(s->log->wal, true); /* a longer log would hide a loss (evidence.h) */
	s->began = extent;
	if (!hosted(s)) {
		tell_board(s, true);
		return;
	}
	s->base->now_ns = max_u64(s->base->now_ns, base_clock_ns(s->base));
	membership_start(s->membership, founds ? &s->first : NULL, s->base->now_ns);
	(void)order_owners(s);
	(void)order_capacities(s);
	s->more = true; /* its first event is a TICK */
	s->order.known = membership_self(s->membership) == LIFE_KNOWN;
	s->order.stale_disk = s->base->config.membership.forgot;
	s->order.whole = !s->order.stale_disk;
	/* Where the nodes were when this one stopped: one that joined once was never told else. */
	order_peers(s);
	post(s);
}
