/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The door over both engines: each function here hands on to the engine that the shard was made
 * with, or tells what a replica has with either (replica_common.h).
 */
#include "replication/replica.h"

#include "replication/core/replica_common.h"
#include "replication/core/wire/scan.h"
#include "replication/hermes/hermes_shard.h"
#include "replication/membership/membership.h"
#include "replication/raft_shard/raft_shard.h"
#include "replication/raft_shard/recover.h"
#include "replication/raft_shard/sharing.h"
#include "replication/replica_inspect.h"
#include "replication/replica_storage.h"
#include "replication/replica_tail.h"

#define STATE_BYTES 4096u /* what a shard must tell beside sessions takes less in the log */

static bool is_raft(const struct replica *r)
{
	return r->config.engine == ENGINE_RAFT;
}

/* ---- memory ---------------------------------------------------------------------------------- */

static void check_config(const struct replica_config *c)
{
	must(c->incarnation >= 1 && c->incarnation <= INCARNATION_MAX);
	must(c->node_count >= 1 && c->node_count <= NODES_MAX);
	must(c->node < c->node_count);
	must(c->shard_count >= 1 && c->shard_count <= SHARDS_MAX);
	must(c->shard < c->shard_count);
	must(c->ops_max >= 1 && c->ops_max <= OP_NONE);
	must(c->held_max >= 2 && (c->held_max & (c->held_max - 1)) == 0);
	must(c->sessions_max >= 1 && c->sessions_max <= SESSIONS_MAX);
	must(c->clients_max <= CLIENTS_MAX);
	must(c->session_window >= 4 && c->session_window <= SESSION_WINDOW);
	must(c->replay_ns > 0);
	must(c->hello_ns > 0);
}

uint64_t replica_size(const struct replica_config *config)
{
	check_config(config);
	return config->engine == ENGINE_RAFT ? raft_shard_size(config) : hermes_shard_size(config);
}

struct replica *replica_init(void *mem, const struct replica_config *config)
{
	check_config(config);
	return config->engine == ENGINE_RAFT ? raft_shard_init(mem, config)
					     : hermes_shard_init(mem, config);
}

/* ---- events ---------------------------------------------------------------------------------- */

enum step_next replica_step(struct replica *r, const struct event *event, struct actions *actions)
{
	return is_raft(r) ? raft_shard_step(r, event, actions)
			  : hermes_shard_step(r, event, actions);
}

uint64_t replica_deadline_ns(const struct replica *r)
{
	return is_raft(r) ? raft_shard_deadline_ns(r) : hermes_shard_deadline_ns(r);
}

bool replica_can_hold(const struct replica *r)
{
	return is_raft(r) || hermes_shard_can_hold(r);
}

struct replica_client replica_client(struct replica *r, uint64_t number)
{
	const struct session *s = session_find(&r->sessions, number);
	uint64_t slot = (number & 0xffff) - 1;

	if (s)
		return (struct replica_client) { true, false, s->opened_ip, s->client };
	return (struct replica_client) { .moved = slot < r->sessions.filled &&
						  r->sessions.list[slot].id != number &&
						  (uint32_t)r->sessions.list[slot].id ==
							  (uint32_t)number };
}

/* ---- what the worker knows ------------------------------------------------------------------- */

struct replica_limits *replica_limits(struct replica *r)
{
	return &r->limits;
}

void replica_set_space(struct replica *r, enum space space, uint32_t keys)
{
	if (r->space != space)
		reserve_announce(r);
	r->space = (uint8_t)space;
	if (is_raft(r))
		raft_shard_set_room(r, keys);
}

struct space_amount replica_exchange_charge(struct replica *r, struct space_amount local)
{
	must(is_raft(r));
	return sharing_exchange(r, local);
}

void replica_end_lease(struct replica *r)
{
	if (!is_raft(r))
		r->lease_end_ns = 0;
}

void replica_set_patience(struct replica *r, uint64_t pause_ns)
{
	if (is_raft(r))
		raft_shard_set_patience(r, pause_ns);
}

void replica_set_paths(struct replica *r, const struct congestion_path *paths)
{
	memcpy(r->limits.paths, paths, sizeof(r->limits.paths));
	r->limits.worst_path = congestion_worst(paths, r->view.members | r->view.shadows);
	if (is_raft(r))
		raft_shard_set_paths(r);
}

void replica_trust_disk(struct replica *r)
{
	if (is_raft(r))
		raft_shard_trust_disk(r);
}

void replica_fail(struct replica *r)
{
	r->failed = true;
}

void replica_peer_down(struct replica *r, uint8_t node, uint32_t incarnation, uint64_t now_ns)
{
	if (is_raft(r) && node < r->config.node_count && node != r->config.node)
		raft_shard_peer_down(r, node, incarnation, now_ns);
}

/* ---- nodes ----------------------------------------------------------------------------------- */

static uint8_t there_of(const struct replica *r)
{
	uint8_t there = 0;

	for (uint8_t n = 0; n < r->config.node_count; n++)
		if (n != r->config.node && peer_is_heard(r, &r->peers[n]))
			there |= replica_bit(n);
	return there;
}

static bool others_have_room(const struct replica *r)
{
	uint8_t members = r->view.members & (uint8_t)~replica_bit(r->config.node);

	if (members == 0)
		return false;
	for (; members != 0; members &= members - 1) {
		const struct peer *p = &r->peers[__builtin_ctz(members)];

		if (!peer_is_heard(r, p) || (p->space != SPACE_OK && !p->admits_hosted))
			return false;
		/* A member whose disk hangs reports neither its headroom nor a shortage. */
		if (is_raft(r) && p->headroom == 0)
			return false;
	}
	return true;
}

static uint32_t values_of(const struct replica *r)
{
	uint8_t others =
		(r->view.members | r->view.shadows) & (uint8_t)~replica_bit(r->config.node);
	uint8_t least = r->limits.values;
	bool known = true;

	for (; others != 0 && least != 0; others &= others - 1) {
		uint8_t n = (uint8_t)__builtin_ctz(others);
		const struct peer *p = &r->peers[n];

		if (p->told == 0 || p->told != p->incarnation) {
			/* An unreachable Raft node stays a member, and must not block writes. */
			known &= is_raft(r) && !peer_is_heard(r, p);
			continue;
		}
		least = (uint8_t)min_u32(least, p->values);
	}
	if (least == 0)
		return VALUE_BYTES_MAX;
	return known ? min_u32(1u << min_u32(least, 31), BODY_BYTES_MAX) : 0;
}

struct replica_status replica_status(const struct replica *r)
{
	struct replica_status s = { .linked = r->linked,
				    .failed = r->failed,
				    .others_have_room = others_have_room(r),
				    .there = there_of(r),
				    .suspects = r->suspects,
				    .floor = r->floor };

	s.value_bytes = values_of(r);
	(is_raft(r) ? raft_shard_status : hermes_shard_status)(r, &s);
	return s;
}

uint8_t replica_heard(const struct replica *r, uint64_t now_ns, uint64_t within_ns)
{
	return replica_hears(r, now_ns, within_ns);
}

uint8_t replica_stuck(struct replica *r, uint64_t older_ns)
{
	return is_raft(r) ? 0 : hermes_shard_stuck(r, older_ns);
}

const struct raft *replica_raft(const struct replica *r)
{
	return is_raft(r) ? raft_shard_raft(r) : NULL;
}

uint32_t replica_peer_incarnation(const struct replica *r, uint8_t node)
{
	must(node < r->config.node_count);
	return r->peers[node].incarnation;
}

/* ---- view ------------------------------------------------------------------------------------ */

const struct view *replica_view(const struct replica *r)
{
	return &r->view;
}

uint64_t replica_lease_end_ns(const struct replica *r)
{
	return r->lease_end_ns;
}

/* ---- bulk copy ------------------------------------------------------------------------------- */

uint32_t replica_walk(const struct replica *r, const struct wire_message *fetch,
		      uint64_t *ret_above)
{
	if (is_raft(r))
		return raft_shard_walk(r, fetch, ret_above) ? WALK_MAX : 0;
	*ret_above = 0;
	return (uint32_t)fetch->id != WALK_END ? hermes_shard_walk(fetch) : 0;
}

uint32_t replica_filter_end(const struct replica *r, const struct wire_message *fetch)
{
	return is_raft(r) ? 0 : hermes_shard_filter_end(fetch);
}

bool replica_skips(const struct replica *r, const struct entry *e)
{
	return hermes_shard_skips(r, e);
}

bool replica_scan(const struct replica *r, const struct wire_message *scan, uint32_t *ret_place)
{
	if (scan->ts.writer != writer_make(r->config.node, r->config.incarnation) ||
	    scan->ts.version >> 32 != r->emptied)
		return false;
	*ret_place = scan_place(scan->ts);
	return true;
}

struct op_ts replica_scan_start(const struct replica *r)
{
	return (struct op_ts) { (uint64_t)r->emptied << 32,
				writer_make(r->config.node, r->config.incarnation) };
}

bool replica_serves_ranges(const struct replica *r)
{
	return r->member && !r->failed;
}

void replica_retire(struct replica *r)
{
	must(!is_raft(r));
	hermes_shard_retire(r);
}

bool replica_makes_way(struct replica *r)
{
	return is_raft(r) ? raft_shard_makes_way(r) : !hermes_shard_settled(r);
}

/* ---- bodies ---------------------------------------------------------------------------------- */

bool replica_takes_value(const struct replica *r, const struct entry *e,
			 const struct wire_message *m)
{
	int order = op_ts_compare(m->ts, e ? entry_ts(e) : (struct op_ts) { 0, 0 });

	if (m->type == WIRE_COPY ? (m->flags & WIRE_STUB) != 0 : (m->flags & WIRE_OVERTAKEN) != 0)
		return false;
	if (is_raft(r))
		return raft_shard_takes_copy(r, e, m);
	if (hermes_shard_defers(r, e, m))
		return false;
	return order > 0 || (order < 0 && e && !hermes_shard_proven(r, e));
}

enum judgement replica_judge(struct replica *r, const struct wire_header *h,
			     const struct wire_message *m)
{
	bool ours = m->id != 0 && h->to_incarnation == r->config.incarnation;
	struct session *s = ours ? session_find(&r->sessions, h->session) : NULL;

	if (s && !is_raft(r))
		return hermes_shard_judge(r, s, m);
	return s && raft_shard_is_new_request(r, s->client, m->id) ? JUDGED_NEWS : JUDGED_ANSWERED;
}

bool replica_visit_bodies(const struct replica *r, body_visitor *visit, void *context)
{
	return (is_raft(r) ? raft_shard_visit_bodies : hermes_shard_visit_bodies)(r, visit,
										  context);
}

static bool is_same_body(struct op_ts name, void *wanted)
{
	return op_ts_same(name, *(const struct op_ts *)wanted);
}

bool replica_needs_body(const struct replica *r, struct op_ts name)
{
	return replica_visit_bodies(r, is_same_body, &name);
}

void replica_on_body_dropped(struct replica *r, struct op_ts name)
{
	if (is_raft(r))
		raft_shard_on_body_dropped(r, name);
}

bool replica_reference(const struct replica *r, const struct raft_message *m, struct reference *ret)
{
	return raft_shard_reference(m, ret) &&
	       (m->type != RAFT_APPEND || m->entry.index > raft_shard_applied(r));
}

bool replica_any_reference(const struct raft_message *m, struct reference *ret)
{
	return raft_shard_reference(m, ret);
}

/* ---- tombstones ------------------------------------------------------------------------------ */

enum tombstone replica_tombstone(const struct replica *r, const struct entry *e)
{
	if (is_raft(r))
		return raft_shard_tombstone(r, e);
	if (hermes_shard_can_collect(r, e))
		return TOMBSTONE_GOES;
	if (hermes_shard_unsure(r, e))
		return TOMBSTONE_UNSURE;
	return hermes_shard_pins_tombstones(r) ? TOMBSTONE_PINNED : TOMBSTONE_STAYS;
}

uint8_t replica_collect(struct replica *r, const struct entry *e)
{
	must(replica_tombstone(r, e) == TOMBSTONE_GOES);
	r->counters.collected++;
	if (!is_raft(r))
		hermes_shard_collect(r, e);
	r->collected_seq = max_u64(r->collected_seq, e->persist_seq);
	r->floor = max_u64(r->floor, e->version);
	return is_raft(r) ? raft_shard_collect(r, e) : e->flags;
}

bool replica_is_void(const struct replica *r)
{
	return is_raft(r) && raft_shard_applied(r) == 0;
}

struct lock_activity *replica_lock_activity(struct replica *r)
{
	return &r->locks;
}

bool replica_entry_is_txn(const uint8_t *data, uint32_t bytes)
{
	return raft_shard_is_txn(data, bytes);
}

bool replica_entry_is_long(const uint8_t *data, uint32_t bytes)
{
	return raft_shard_is_long(data, bytes);
}

/* ---- deadlines ------------------------------------------------------------------------------- */

int64_t replica_left_ms(struct replica *r, struct value v, uint64_t now_ns)
{
	return deadlines_left_ms(r, v, now_ns);
}

bool replica_is_overdue(struct replica *r, struct value v, uint64_t now_ns)
{
	return deadlines_overdue(r, v, now_ns);
}

int64_t replica_ttl_ms(struct replica *r, struct value v, uint64_t now_ns)
{
	return deadlines_ttl_ms(r, v, now_ns);
}

uint64_t replica_agreed_ms(const struct replica *r, uint64_t now_ns)
{
	return deadlines_agreed_ms(r, now_ns);
}

uint64_t replica_wall_ms(const struct replica *r, uint64_t now_ns, uint32_t *ret_news)
{
	*ret_news = r->clocks.revision;
	return deadlines_wall_ms(r, now_ns);
}

void replica_clocks_bound(const struct replica *r, uint64_t at_ns, uint64_t now_ns,
			  struct clocks_bound *ret)
{
	clocks_bound(&r->clocks, at_ns, ret);
	ret->wall_ms = deadlines_wall_ms(r, now_ns) + (at_ns - now_ns) / 1000000 + 1;
}

uint16_t replica_clocks(struct replica *r, uint64_t now_ns, uint8_t *out, uint32_t *ret_news)
{
	uint16_t bytes = deadlines_record(r, now_ns, out);

	*ret_news = outage_news(&r->outage, &r->clocks);
	return bytes;
}

uint32_t replica_clock_generations(const struct replica *r)
{
	return r->clocks.generations;
}

uint64_t replica_outage_ms(const struct replica *r)
{
	return r->outage.counted_ms;
}

void replica_set_wall(struct replica *r, int64_t offset_ms, uint64_t now_ns)
{
	r->limits.has_wall = true;
	r->limits.wall_offset_ms = offset_ms;
	deadlines_on_wall(r, now_ns);
}

/* ---- recovery -------------------------------------------------------------------------------- */

struct recover_result replica_recover(struct replica *r, const struct recovered *in)
{
	if (in->kind == RECOVER_CLOCKS)
		return (struct recover_result) { .malformed = !deadlines_recover(
							 r, in->message->value,
							 in->message->value_bytes) };
	if (in->kind != RECOVER_NOTE || in->message->request_id.client != 0)
		return is_raft(r) ? raft_shard_recover(r, in) : hermes_shard_recover(r, in);
	r->floor = max_u64(r->floor, in->message->ts.version);
	if (!is_raft(r) && in->message->request_id.request != 0)
		return hermes_shard_recover(r, in); /* the note carries a generation */
	return (struct recover_result) { 0 };
}

uint64_t replica_restate_bytes(const struct replica *r, bool told)
{
	if (is_raft(r))
		return (told ? 0 : STATE_BYTES) + raft_shard_restate_bytes(r, told);
	return told ? session_told_bytes(&r->sessions) : STATE_BYTES + session_bytes(&r->sessions);
}

struct replica_log replica_log(const struct replica *r)
{
	if (is_raft(r))
		return raft_shard_log(r);
	return (struct replica_log) { UINT64_MAX, UINT64_MAX, 0, session_is_counted(&r->sessions) };
}

struct replica_copy replica_copy(const struct replica *r)
{
	uint64_t bytes;

	if (is_raft(r) && raft_shard_copy_waits(r, &bytes))
		return (struct replica_copy) { .waits_bytes = STATE_BYTES + bytes };
	return (struct replica_copy) { .comes = !is_raft(r) && hermes_shard_copies_clients(r) };
}

void replica_log_tell(struct replica *r, enum log_news news, uint64_t value)
{
	if (is_raft(r))
		raft_shard_log_tell(r, news, value);
	else if (news == LOG_DEFERS_COPY)
		hermes_shard_copy_later(r, value);
}

bool replica_restate(const struct replica *r, uint64_t *cursor, struct checkpoint_part *ret)
{
	return is_raft(r) ? raft_shard_restate(r, cursor, ret)
			  : hermes_shard_restate(r, cursor, ret);
}

bool replica_tell_effects(struct replica *r, struct checkpoint_part *ret)
{
	return is_raft(r) && raft_shard_tell_effects(r, ret);
}

bool replica_applies_recovered(const struct replica *r)
{
	return is_raft(r) && raft_shard_applies_recovered(r);
}

uint32_t replica_entry_key(const uint8_t *data, uint32_t bytes, const uint8_t **ret_key)
{
	return raft_shard_entry_key(data, bytes, ret_key);
}

bool replica_carried(const struct raft_message *m, struct wire_message *ret_update)
{
	return raft_shard_carried(m, ret_update);
}

struct request_id replica_request_id(const struct replica *r, const struct entry *e)
{
	return is_raft(r) ? (struct request_id) { 0, 0 } : hermes_shard_request_id(r, e);
}

/* ---- what it is doing ------------------------------------------------------------------------ */

const struct replica_counters *replica_counters(const struct replica *r)
{
	return &r->counters;
}

uint32_t replica_ops(const struct replica *r)
{
	return is_raft(r) ? raft_shard_ops(r) : hermes_shard_ops(r);
}

bool replica_next_rmw(const struct replica *r, uint32_t *cursor, struct wire_message *ret_request)
{
	return !is_raft(r) && hermes_shard_next_rmw(r, cursor, ret_request);
}

void replica_check(const struct replica *r)
{
	must(r->counters.contradicted == 0); /* among nodes that do right */
	if (is_raft(r))
		raft_shard_check(r);
	else
		hermes_shard_check(r);
}
