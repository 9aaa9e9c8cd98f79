/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_service.c: the view service at worker 0: its events, its actions, how its orders reach all
 * workers of the node and come back as confirmed; and what cairnd sees of it.
 */
#include "dataplane/worker_priv.h"

#define HEARD_HELLOS   4u /* a peer silent on data frames for so many intervals is not heard */
#define SILENT_ROUNDS  8u /* reports of ours in which another worker has not gone round */
#define TELLS_PER_BEAT 2u
#define LATE_BEATS     1u /* the board hears of a worker without work so much later at most */
#define SHARES	       2u /* of a beat: its timers are so late at most, to leave with others */

#define LOOK_BEATS 4u /* no worker that can run looks at itself more seldom */

_Static_assert(LATE_BEATS + 1 < SILENT_ROUNDS, "one that sleeps is not silent");
_Static_assert(LATE_BEATS + 3 <= LOOK_BEATS, "nor is it late, though it may wake a little late");

static bool hosted(const struct worker *w)
{
	return w->service.membership != NULL;
}

/* ---- steps and their actions ----------------------------------------------------------------- */

static void persist(struct worker *w, const struct membership_action *a)
{
	struct record record;

	if (w->failed)
		return;
	record_of_raft(&record, RECORD_SHARD_VIEW, &a->record);
	must(wal_append(w->wal, &record) == a->persist_seq);
}

static void result(struct worker *w, const struct membership_action *a)
{
	struct worker_service *s = &w->service;
	struct control_answer answer = {
		.index = a->index,
		.number = s->command_number,
		.code = a->code,
	};

	if (w->config.control && a->id == s->command.id)
		control_reply(w->config.control, &answer);
}

static void order_peers(struct worker *w)
{
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		uint32_t ip = membership_ip(w->service.membership, n);

		if (ip != 0)
			w->service.order.ip[n] = ip;
	}
}

/* order_owners: true: shards must hear of it. */
static bool order_owners(struct worker *w)
{
	struct view_board_order *order = &w->service.order;
	uint32_t disk_id[NODES_MAX];
	uint8_t rivals = membership_owners(w->service.membership, disk_id);

	if (rivals == order->rivals && memcmp(disk_id, order->disk_id, sizeof(disk_id)) == 0)
		return false;
	order->rivals = rivals;
	memcpy(order->disk_id, disk_id, sizeof(disk_id));
	return true;
}

static void restart(struct worker_service *s, uint32_t above)
{
	uint64_t before = atomic_load_explicit(&s->restart, memory_order_relaxed);

	atomic_store_explicit(&s->restart, max_u64(before, 1ull << 32 | above),
			      memory_order_relaxed);
}

/* order_peer_down: it may have led shards of any worker. true: an order for them. */
static bool order_peer_down(struct worker *w, uint8_t node, uint32_t incarnation)
{
	struct worker_service *s = &w->service;

	if (w->sb.engine != ENGINE_RAFT || incarnation <= s->order.peer_down[node])
		return false;
	s->order.peer_down[node] = incarnation;
	return true;
}

/* execute: returns true when there is a new order for all workers. */
static bool execute(struct worker *w)
{
	struct worker_service *s = &w->service;
	uint64_t first = wal_seq_next(w->wal);
	bool ordered = false;

	for (uint32_t i = 0; i < s->actions.count; i++) {
		const struct membership_action *a = &s->actions.list[i];

		switch (a->kind) {
		case MEMBERSHIP_ACTION_SEND:
			for (uint8_t n = 0; n < NODES_MAX; n++)
				if (a->to & 1u << n)
					worker_tx_raft(w, WIRE_SHARD_VIEW, n, &a->message);
			break;
		case MEMBERSHIP_ACTION_PERSIST:
			persist(w, a);
			break;
		case MEMBERSHIP_ACTION_INSTALL:
			s->order.view = *membership_installed(s->membership);
			if (s->order.view.versions_above != 0)
				wal_announce(w->wal, FEATURE_VERSIONS);
			ordered = true;
			break;
		case MEMBERSHIP_ACTION_LEASE:
			s->order.lease_epoch = a->epoch;
			s->order.lease_ns = a->lease_ns;
			ordered = true;
			break;
		case MEMBERSHIP_ACTION_PEERS:
			order_peers(w);
			ordered = true;
			break;
		case MEMBERSHIP_ACTION_RESULT:
			result(w, a);
			break;
		case MEMBERSHIP_ACTION_NOTE:
			if (w->config.control)
				control_note(w->config.control, worker_shown_ns(w), a->code,
					     a->node, a->value);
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
			wal_clear_forgot(w->wal);
			s->order.whole = true;
			ordered = true;
			break;
		case MEMBERSHIP_ACTION_PEER_DOWN:
			ordered |= order_peer_down(w, a->node, (uint32_t)a->value);
			break;
		}
	}
	must_dbg(wal_seq_next(w->wal) - first <= MEMBERSHIP_RECORDS_MAX);
	return ordered;
}

/* post: a new order for all workers of the node. */
static void post(struct worker *w)
{
	struct worker_service *s = &w->service;

	w->news = true;
	if (w->config.board)
		s->version = view_board_post(w->config.board, &s->order);
	else
		s->version += 2;
}

/* room: whatever a step appends will fit. */
static bool room(struct worker *w)
{
	return w->failed || worker_room_fits(w, MEMBERSHIP_RECORDS_MAX, ROOM_SERVICE);
}

static bool step(struct worker *w, struct membership_event *ev);

/* tell_failed: before anything else: it must not promise what no log will keep. */
static void tell_failed(struct worker *w)
{
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_FAIL };

	if (!w->failed || w->service.failed)
		return;
	w->service.failed = true;
	(void)step(w, &ev);
}

/* step: one event, then whatever else there is to say. false: no room in the log for now. */
static bool step(struct worker *w, struct membership_event *ev)
{
	struct worker_service *s = &w->service;
	bool more = true, ordered = false;

	if (!room(w))
		return false;
	tell_failed(w);
	do {
		ev->now_ns = w->now_ns;
		ev->persist_seq_next = wal_seq_next(w->wal);
		more = membership_step(s->membership, ev, &s->actions);
		if (w->config.confirm) {
			uint64_t confirmed = membership_confirmed(s->membership);

			w->news |= confirmed != confirm_done(w->config.confirm);
			confirm_tell(w->config.confirm, membership_asked(s->membership), confirmed);
		}
		ordered |= execute(w);
		ev->kind = MEMBERSHIP_EVENT_TICK;
	} while (more && room(w) && w->failed == s->failed);
	s->more = more;
	ordered |= order_owners(w);
	ordered |= s->order.pause_ns != membership_pause_ns(s->membership);
	s->order.pause_ns = membership_pause_ns(s->membership);
	if (!s->order.current && membership_is_current(s->membership))
		ordered = s->order.current = true;
	if (ordered)
		post(w);
	return true;
}

/* ---- frames ---------------------------------------------------------------------------------- */

/* locate: a node may have moved, and speak from where nobody has heard it yet. */
static bool locate(struct worker *w, const struct wire_header *h, const struct frame_info *info)
{
	struct membership *m = w->service.membership;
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
	if (membership_ip(m, h->from) != w->config.ip[h->from]) {
		order_peers(w);
		post(w);
		worker_set_peers(w, w->service.order.ip);
	}
	return true;
}

/* asks_blindly: a cloned disk never learns our disk id: what we send goes to the one it copies. */
static bool asks_blindly(const struct frame_info *info, const struct wire_header *h)
{
	return h->to_disk_id == 0 && membership_asks(info->payload + WIRE_HEADER_BYTES,
						     info->payload_bytes - WIRE_HEADER_BYTES);
}

bool worker_service_owns(const struct worker *w, uint8_t node, uint32_t disk_id)
{
	const struct view_board_order *order = &w->service.order;
	uint32_t owner = order->disk_id[node];

	return !(order->rivals >> node & 1) && (disk_id == 0 || owner == 0 || owner == disk_id);
}

void worker_service_receive(struct worker *w, const struct frame_info *info,
			    const struct wire_header *h)
{
	uint32_t offset = WIRE_HEADER_BYTES;

	if (!hosted(w)) {
		w->count.drop_shard++;
		return;
	}
	if (!locate(w, h, info)) {
		w->count.drop_unknown_peer++;
		return;
	}
	/*
	 * Restored on another machine it has another card, and must hear the answer before it
	 * counts our silence as consent.
	 */
	if (membership_is_quiet(w->service.membership, h->from))
		worker_links_asked(w, h->from, &info->source);
	if (!worker_addressed(w, info, h) && !asks_blindly(info, h))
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
			w->count.drop_wire[verdict]++;
			return;
		}
		w->count.rx_messages++;
		if (m.type == GOSSIP_TYPE)
			worker_gossip_receive(w, h, &m);
		else
			w->count.drop_no_room += !step(w, &ev);
	}
}

/* ---- orders ---------------------------------------------------------------------------------- */

static void take_order(struct worker *w)
{
	struct worker_service *s = &w->service;
	struct view_board_order order;
	uint32_t version;

	if (hosted(w) || view_board_version(w->config.board) == s->version)
		return;
	if (!view_board_read(w->config.board, &order, &version))
		return;
	s->order = order;
	s->version = version;
}

/* carry_out: the newest order; what the log has no room for now is tried again. */
static bool carry_out(struct worker *w)
{
	struct worker_service *s = &w->service;

	if (s->done == s->version)
		return false;
	worker_set_peers(w, s->order.ip);
	w->apart = !s->order.known;
	if (s->order.whole)
		wal_clear_forgot(w->wal);
	for (uint16_t i = 0; i < w->shard_count; i++) {
		replica_set_old_view(w->replica[w->shards[i]], !s->order.current);
		for (uint8_t n = 0; n < NODES_MAX; n++)
			replica_peer_down(w->replica[w->shards[i]], n, s->order.peer_down[n],
					  w->now_ns);
	}
	if (s->order.view.epoch != 0 && !worker_take_view(w, &s->order.view))
		return false;
	for (uint16_t i = 0; i < w->shard_count; i++)
		replica_set_patience(w->replica[w->shards[i]], s->order.pause_ns);
	if (!w->apart && !worker_take_lease(w, s->order.lease_epoch, s->order.lease_ns))
		return false;
	s->done = s->version;
	return true;
}

/* ---- health ---------------------------------------------------------------------------------- */

/*
 * look_late: was there no round since the last look, though there should have been? Where writes
 * block, whatever happens in a round may be the disk's fault, and only the time between them tells.
 */
static uint8_t look_late(struct worker *w)
{
	struct late *late = &w->service.late;
	uint64_t now_ns = w->service.round_ns; /* the time in this round is none between two */
	uint64_t past_ns = now_ns - min_u64(late->looked_ns, now_ns);
	uint64_t idle_ns = past_ns - min_u64(w->service.busy_ns, past_ns);
	bool stood = idle_ns > LOOK_BEATS * w->config.membership.heartbeat_ns;

	w->service.busy_ns = 0;
	if (w->count.polls != 0) /* before the first round others may still be reading their logs */
		late_look(late, now_ns, stood ? idle_ns : 0, 1 + w->config.membership.slow_ns / 2);
	return late_byte(late);
}

static struct view_board_health own_health(struct worker *w)
{
	const struct worker_service *s = &w->service;
	struct view_board_health h = {
		.epoch = w->shard_count != 0	 ? worker_epoch(w)
			 : s->done == s->version ? s->order.view.epoch
						 : 0,
		.version = s->done,
		.joined = worker_joined(w),
		.failed = w->failed,
		.heard = (uint8_t)~0u,
		.disk_ns = wal_latency_ns(w->wal, w->now_ns),
		.rounds = w->count.polls,
		.began = s->began,
		.mark = wal_extent(w->wal),
		.told = true,
		.space = (uint8_t)w->count.space,
		.late = look_late(w),
		.keys = w->count.store_keys,
	};

	for (uint16_t i = 0; i < w->shard_count; i++) {
		struct replica *r = w->replica[w->shards[i]];

		h.retired |= replica_retired(r);
		h.heard &= replica_heard(r, w->now_ns, HEARD_HELLOS * w->config.hello_ns);
		h.raft_nodes |= replica_raft_nodes(r);
		h.lacks_vote |= replica_raft(r) && raft_lacks_vote(replica_raft(r));
		h.stuck |= replica_stuck(r, w->config.membership.detect_ns);
	}
	return h;
}

/* confirmed: every worker has carried out the newest order. */
static bool confirmed(const struct worker *w)
{
	const struct worker_service *s = &w->service;

	if (s->done != s->version)
		return false;
	for (uint16_t i = 1; i < w->config.worker_count; i++) {
		struct view_board_health h;

		if (!view_board_health(w->config.board, i, &h) || h.version != s->version)
			return false;
	}
	return true;
}

/* add_worker: what another worker says; whether it went round since it was last asked. */
static void add_worker(struct worker *w, uint16_t index, struct membership_health *sum)
{
	struct worker_service *s = &w->service;
	struct view_board_health *h = &s->heard_of[index];
	uint64_t rounds = h->rounds;

	(void)view_board_health(w->config.board, index, h);
	s->silent[index] = h->rounds != rounds ? 0 : (uint8_t)min_u64(s->silent[index] + 1u, 255);
	sum->epoch = (uint32_t)min_u64(sum->epoch, h->epoch);
	sum->joined &= h->joined;
	sum->retired |= h->retired;
	sum->failed |= h->failed;
	sum->progress &= s->silent[index] < SILENT_ROUNDS;
	sum->heard &= h->heard;
	sum->stuck |= h->stuck;
	sum->raft_nodes |= h->raft_nodes;
	sum->disk_ns = max_u64(sum->disk_ns, h->disk_ns);
	sum->progress_count += h->rounds;
	sum->began += h->began;
	sum->mark += h->mark;
	sum->lacks_vote |= h->lacks_vote;
	sum->space = h->space > sum->space ? h->space : sum->space;
	sum->late = late_worst(sum->late, h->late);
	sum->keys += h->keys;
}

/* all_told: each worker has said how long its log was: the first sum must lack none. */
static bool all_told(struct worker *w)
{
	for (uint16_t i = 1; i < w->config.worker_count; i++) {
		struct view_board_health *h = &w->service.heard_of[i];

		if (!h->told && (!view_board_health(w->config.board, i, h) || !h->told))
			return false;
	}
	return true;
}

static void report_health(struct worker *w)
{
	struct worker_service *s = &w->service;
	struct view_board_health own = own_health(w);
	struct membership_health sum = {
		.epoch = own.epoch,
		.joined = own.joined,
		.retired = own.retired,
		.failed = own.failed,
		.progress = true,
		.unleased = confirmed(w) && s->order.lease_ns == 0,
		.heard = own.heard,
		.stuck = own.stuck,
		.raft_nodes = own.raft_nodes,
		.disk_ns = own.disk_ns,
		.progress_count = own.rounds,
		.began = own.began,
		.mark = own.mark,
		.wrote = wal_last_incarnation(w->wal),
		.lacks_vote = own.lacks_vote,
		.space = own.space,
		.late = own.late,
		.keys = own.keys,
	};
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_HEALTH, .health = &sum };

	if (!all_told(w))
		return;
	for (uint16_t i = 1; i < w->config.worker_count; i++)
		add_worker(w, i, &sum);
	s->health = sum;
	if (!step(w, &ev))
		return;
	s->health_ns = w->now_ns + w->config.membership.heartbeat_ns;
	s->waiting = !confirmed(w);
}

/* tell_board: how this worker, which is not the host, is. */
static void tell_board(struct worker *w, bool now)
{
	struct worker_service *s = &w->service;
	struct view_board_health own;

	if (!now && w->now_ns < s->health_ns)
		return;
	s->health_ns = w->now_ns + w->config.membership.heartbeat_ns / TELLS_PER_BEAT;
	own = own_health(w);
	view_board_tell(w->config.board, w->config.worker_index, &own);
	w->news |= now;
}

/* ---- the turn -------------------------------------------------------------------------------- */

static void take_command(struct worker *w)
{
	struct worker_service *s = &w->service;
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_COMMAND, .command = &s->command };

	if (!s->commanded)
		return;
	s->commanded = !step(w, &ev);
}

/* tell_peers_down: who has surely ended need not be waited for. What finds no room comes again. */
static void tell_peers_down(struct worker *w)
{
	struct worker_service *s = &w->service;
	uint64_t done = s->down_told;
	struct control_down_notice o;

	for (; w->config.control && control_next_down_notice(w->config.control, &s->down_told, &o);
	     done = s->down_told) {
		struct membership_event ev = { .kind = MEMBERSHIP_EVENT_PEER_DOWN,
					       .from = o.node,
					       .incarnation = o.incarnation };

		if (!step(w, &ev)) {
			s->down_told = done;
			return;
		}
	}
}

/* ask_due: some worker has read, and nobody has asked since. */
static bool ask_due(const struct worker *w)
{
	return w->config.confirm && confirm_due(w->config.confirm, w->config.worker_count);
}

static void give_events(struct worker *w)
{
	struct worker_service *s = &w->service;
	struct membership_event durable = { .kind = MEMBERSHIP_EVENT_DURABLE,
					    .durable_seq = w->durable };
	struct membership_event tick = { .kind = MEMBERSHIP_EVENT_TICK };
	struct membership_event ask = { .kind = MEMBERSHIP_EVENT_ASK };

	tell_failed(w);
	tell_peers_down(w);
	if (s->durable != w->durable && step(w, &durable))
		s->durable = w->durable;
	take_command(w);
	/* What all workers have carried out is news to the others: at once. */
	if (w->now_ns >= s->health_ns || (s->waiting && confirmed(w)))
		report_health(w);
	if (s->more || w->now_ns >= membership_deadline_ns(s->membership))
		(void)step(w, &tick);
	if (ask_due(w))
		(void)step(w, &ask);
}

uint32_t worker_service_turn(struct worker *w)
{
	struct worker_service *s = &w->service;
	uint32_t version = s->version;
	bool done;

	if (hosted(w))
		give_events(w);
	else
		take_order(w);
	s->waiting |= s->version != version;
	done = carry_out(w);
	if (!hosted(w))
		tell_board(w, done);
	else if (s->waiting && confirmed(w))
		report_health(w);
	return done;
}

void worker_service_end(struct worker *w)
{
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_END,
				       .now_ns = w->now_ns,
				       .persist_seq_next = wal_seq_next(w->wal) };

	if (!hosted(w))
		return;
	membership_step(w->service.membership, &ev, &w->service.actions);
	(void)execute(w);
}

uint64_t worker_service_deadline_ns(const struct worker *w)
{
	const struct worker_service *s = &w->service;
	uint64_t late_ns = LATE_BEATS * w->config.membership.heartbeat_ns;

	if (s->done != s->version)
		return 0;
	if (!hosted(w))
		return view_board_version(w->config.board) != s->version
			       ? 0
			       : s->health_ns + min_u64(late_ns, w->config.lazy_ns);
	if (s->more || s->commanded || (s->waiting && confirmed(w)) || ask_due(w))
		return 0;
	late_ns = min_u64(w->config.membership.heartbeat_ns / SHARES, w->config.lazy_ns);
	return min_u64(s->health_ns + w->config.lazy_ns,
		       membership_deadline_ns(s->membership) + late_ns);
}

/* ---- what cairnd sees ------------------------------------------------------------------------ */

static uint64_t age_of(uint64_t now_ns, uint64_t at_ns)
{
	return at_ns == 0 ? CONTROL_NEVER : now_ns - min_u64(now_ns, at_ns);
}

static struct control_peer control_peer_of(const struct worker *w, uint8_t node)
{
	const struct membership *m = w->service.membership;
	const struct membership_peer *p = membership_peer(m, node);
	const struct raft *raft = membership_raft(m);

	return (struct control_peer) {
		.age_ns = age_of(w->now_ns, membership_heard_ns(m, node)),
		.holddown_ns = p->holddown_ns - min_u64(p->holddown_ns, w->now_ns),
		.disk_ns = p->disk_ns,
		.rtt_ns = p->rtt_ns,
		.raft_age_ns = age_of(w->now_ns, raft_heard_ns(raft, node)),
		.match = raft_role(raft) == RAFT_LEADER ? raft_match(raft, node) : 0,
		.incarnation = p->incarnation,
		.epoch = p->epoch,
		.heard = p->heard,
		.stuck = p->stuck,
		.joined = p->joined,
		.failed = p->failed,
		.progress = p->progress,
		.slow = p->slow,
		.mtu = worker_links_mtu(w, node),
		.refused_bytes = (uint16_t)w->keeper.refused[node],
		.twin = membership_has_twin(m, node),
		.usage = p->usage,
	};
}

static uint8_t rivals_of(const struct membership *m)
{
	uint8_t rivals;
	enum membership_apart apart = membership_apart(m, &rivals);

	return (uint8_t)(rivals | (apart == APART_WAITS ? CONTROL_WAITS : 0));
}

static void publish(struct worker *w)
{
	const struct membership *m = w->service.membership;
	const struct raft *raft = membership_raft(m);
	uint64_t lease_ns = membership_lease_ns(m);
	struct control_status status = {
		.updated_ns = worker_shown_ns(w),
		.state = *membership_state(m),
		.installed = *membership_installed(m),
		.health = w->service.health,
		.counters = *membership_counters(m),
		.raft = *raft_counters(raft),
		.commit = raft_commit(raft),
		.last = raft_last(raft),
		.base = raft_base(raft),
		.lease_ns = lease_ns - min_u64(lease_ns, w->now_ns),
		.term = raft_term(raft),
		.incarnation = w->sb.incarnation,
		.disk_id = w->config.membership.disk_id,
		.conf = *raft_conf(raft),
		.configuring = raft_configuring(raft),
		.node = w->sb.node,
		.role = (uint8_t)raft_role(raft),
		.leader = raft_leader(raft),
		.engine = w->sb.engine,
		.self = (uint8_t)membership_self(m),
		.forgot = membership_forgot(m),
		.rivals = rivals_of(m),
	};

	for (uint8_t n = 0; n < NODES_MAX; n++)
		status.peer[n] = control_peer_of(w, n);
	control_publish(w->config.control, &status);
}

void worker_service_housekeep(struct worker *w)
{
	struct worker_service *s = &w->service;

	if (!hosted(w) || !w->config.control)
		return;
	publish(w);
	worker_gossip_send(w);
	if (!control_take(w->config.control, &s->command_number, &s->command))
		return;
	s->command.id = (uint64_t)w->sb.incarnation << 32 | s->command_number;
	s->commanded = true;
}

/* ---- start, and what the program asks -------------------------------------------------------- */

uint64_t worker_service_size(const struct worker_config *config)
{
	return config->service && config->worker_index == 0 ? membership_size(&config->membership)
							    : 0;
}

void worker_service_init(struct worker *w, void *mem)
{
	struct worker_service *s = &w->service;

	must(!w->config.service || w->config.board || w->config.worker_count == 1);
	memcpy(s->order.ip, w->config.ip, sizeof(s->order.ip));
	if (!w->config.service || w->config.worker_index != 0)
		return;
	if (w->config.first)
		s->first = *w->config.first;
	memcpy(w->config.membership.ip, w->config.ip, sizeof(w->config.ip));
	s->membership = membership_init(mem, &w->config.membership);
}

bool worker_service_recover(struct worker *w, const struct record *record)
{
	struct raft_record raft;

	if (!hosted(w))
		return false;
	record_to_raft(record, &raft);
	membership_recover(w->service.membership, &raft);
	return true;
}

void worker_service_start(struct worker *w)
{
	bool founds = w->config.first && !w->config.membership.joining;

	if (!w->config.service)
		return;
	w->apart = true;
	w->service.began = w->logs.extent;
	if (!hosted(w)) {
		tell_board(w, true);
		return;
	}
	w->now_ns = max_u64(w->now_ns, worker_clock_ns(w));
	membership_start(w->service.membership, founds ? &w->service.first : NULL, w->now_ns);
	(void)order_owners(w);
	w->service.more = true; /* its first event is a TICK */
	w->service.order.known = membership_self(w->service.membership) == LIFE_KNOWN;
	w->service.order.whole = !w->config.membership.forgot;
	/* Where the nodes were when this one stopped: one that joined once was never told else. */
	order_peers(w);
	post(w);
}

uint32_t worker_disk_id(const struct superblock *sb)
{
	return superblock_disk(sb->disk_id);
}

bool worker_has_forgotten(const struct worker *w)
{
	return w->service.forgot;
}

const struct membership *worker_membership(const struct worker *w)
{
	return w->service.membership;
}

bool worker_wants_restart(const struct worker *w, uint32_t *ret_above)
{
	uint64_t restart = atomic_load_explicit(&w->service.restart, memory_order_relaxed);

	if (restart != 0)
		*ret_above = (uint32_t)restart;
	return restart != 0;
}
