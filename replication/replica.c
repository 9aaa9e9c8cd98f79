/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The door over both engines: each function here hands on to the engine that the shard was made
 * with, or tells what a replica has with either (replica_common.h).
 */
#include "replication/replica.h"

#include "replication/core/replica_common.h"
#include "replication/core/scan.h"
#include "replication/hermes/hermes_shard.h"
#include "replication/membership/membership.h"
#include "replication/raft_shard/raft_shard.h"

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
	must(c->ops_max >= 1 && c->ops_max <= 65536);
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

const struct wire_message *replica_apply_message(const struct replica *r)
{
	return raft_shard_apply_message(r);
}

bool replica_session_known(struct replica *r, const struct wire_header *header)
{
	return session_find(&r->sessions, header->session) != NULL;
}

bool replica_session_moved(const struct replica *r, uint64_t number)
{
	uint64_t slot = (number & 0xffff) - 1, id;

	if (slot >= r->sessions.count)
		return false;
	id = r->sessions.list[slot].id;
	return id != number && (uint32_t)id == (uint32_t)number;
}

/* ---- what the worker knows ------------------------------------------------------------------- */

void replica_set_space(struct replica *r, enum space space, uint32_t keys)
{
	r->space = (uint8_t)space;
	if (is_raft(r))
		raft_shard_set_room(r, keys);
}

void replica_set_tight(struct replica *r, bool tight)
{
	r->tight = tight;
}

void replica_set_old_view(struct replica *r, bool is_old)
{
	r->old_view = is_old;
}

void replica_set_patience(struct replica *r, uint64_t pause_ns)
{
	if (is_raft(r))
		raft_shard_set_patience(r, pause_ns);
}

void replica_set_carry(struct replica *r, uint32_t update_bytes, uint32_t payload_bytes)
{
	r->carry_bytes = r->sure_bytes = (uint16_t)update_bytes;
	r->payload_bytes = (uint16_t)payload_bytes;
}

void replica_set_sure(struct replica *r, uint32_t update_bytes)
{
	r->sure_bytes = (uint16_t)min_u64(update_bytes, r->carry_bytes);
}

void replica_set_values(struct replica *r, uint8_t log2)
{
	r->values = log2;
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

uint8_t replica_holders(const struct replica *r)
{
	return is_raft(r) ? raft_shard_holders(r) : r->view.members;
}

uint8_t replica_there(const struct replica *r)
{
	uint8_t there = 0;

	for (uint8_t n = 0; n < r->config.node_count; n++)
		if (n != r->config.node && peer_is_heard(r, &r->peers[n]))
			there |= replica_bit(n);
	return there;
}

uint32_t replica_peers_heard(const struct replica *r)
{
	return (uint32_t)__builtin_popcount(replica_there(r));
}

uint8_t replica_heard(const struct replica *r, uint64_t now_ns, uint64_t within_ns)
{
	return replica_hears(r, now_ns, within_ns);
}

uint8_t replica_stuck(struct replica *r, uint64_t older_ns)
{
	return is_raft(r) ? 0 : hermes_shard_stuck(r, older_ns);
}

uint8_t replica_raft_nodes(const struct replica *r)
{
	return is_raft(r) ? raft_shard_nodes(r) : 0;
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

bool replica_linked(const struct replica *r)
{
	return r->linked;
}

/* ---- view ------------------------------------------------------------------------------------ */

uint32_t replica_epoch(const struct replica *r)
{
	return r->view.epoch;
}

const struct view *replica_view(const struct replica *r)
{
	return &r->view;
}

uint64_t replica_lease_ns(const struct replica *r)
{
	return r->lease_ns;
}

bool replica_retired(const struct replica *r)
{
	return !is_raft(r) && hermes_shard_retired(r);
}

/* ---- bulk copy ------------------------------------------------------------------------------- */

uint32_t replica_walk(const struct replica *r, const struct wire_message *fetch,
		      uint64_t *ret_above)
{
	if (is_raft(r))
		return raft_shard_walk(r, fetch, ret_above) ? WALK_MAX : 0;
	*ret_above = 0;
	return hermes_shard_walk(fetch);
}

bool replica_scan(const struct replica *r, const struct wire_message *scan, uint32_t *ret_place)
{
	if (scan->ts.writer != writer_make(r->config.node, r->config.incarnation) ||
	    scan->ts.version >> 32 != r->emptied)
		return false;
	*ret_place = scan_place(scan->ts);
	return true;
}

uint32_t replica_walk_from(const struct replica *r)
{
	return is_raft(r) ? 0 : hermes_shard_walk_from(r);
}

bool replica_proven(const struct replica *r, const struct entry *e)
{
	return is_raft(r) || hermes_shard_proven(r, e);
}

bool replica_joined(const struct replica *r)
{
	return is_raft(r) ? raft_shard_joined(r) : hermes_shard_joined(r);
}

bool replica_copying(const struct replica *r)
{
	return is_raft(r) && raft_shard_copying(r);
}

bool replica_makes_way(struct replica *r)
{
	return is_raft(r) ? raft_shard_makes_way(r) : !hermes_shard_settled(r);
}

bool replica_alone_short(const struct replica *r)
{
	uint8_t members = r->view.members & (uint8_t)~replica_bit(r->config.node);

	if (members == 0)
		return false;
	for (; members != 0; members &= members - 1) {
		const struct peer *p = &r->peers[__builtin_ctz(members)];

		if (!peer_is_heard(r, p) || p->space != SPACE_OK)
			return false;
	}
	return true;
}

/* ---- bodies ---------------------------------------------------------------------------------- */

uint32_t replica_values(const struct replica *r, uint8_t *ret_old)
{
	uint8_t others =
		(r->view.members | r->view.shadows) & (uint8_t)~replica_bit(r->config.node);
	uint8_t least = r->values;
	bool known = true;

	*ret_old = least == 0 ? r->config.node : RAFT_NODE_NONE;
	for (; others != 0 && least != 0; others &= others - 1) {
		uint8_t n = (uint8_t)__builtin_ctz(others);
		const struct peer *p = &r->peers[n];

		if (p->told == 0 || p->told != p->incarnation) {
			/* Who is away stays a member there, and gets no reference if it is old. */
			known &= is_raft(r) && !peer_is_heard(r, p);
			continue;
		}
		least = (uint8_t)min_u32(least, p->values);
		if (least == 0)
			*ret_old = n;
	}
	if (least == 0)
		return VALUE_BYTES_MAX;
	return known ? min_u32(1u << min_u32(least, 31), BODY_BYTES_MAX) : 0;
}

bool replica_knows_bodies(struct replica *r, uint64_t session)
{
	const struct session *s = session_find(&r->sessions, session);

	return s && (s->knows & WIRE_KNOWS_BODIES) != 0;
}

bool replica_serves_bodies(struct replica *r, const struct wire_header *h, uint32_t ip)
{
	const struct session *s = session_find(&r->sessions, h->session);

	return s && s->opened_ip == ip && h->to_incarnation == r->config.incarnation;
}

bool replica_takes_value(const struct replica *r, const struct entry *e,
			 const struct wire_message *m)
{
	int order = op_ts_compare(m->ts, e ? entry_ts(e) : (struct op_ts) { 0, 0 });

	if (m->type == WIRE_COPY ? (m->flags & WIRE_STUB) != 0 : (m->flags & WIRE_OVERTAKEN) != 0)
		return false;
	return order > 0 || (order < 0 && e && !replica_proven(r, e));
}

/* asks: the session of a request that is for this life of the node; else NULL. */
static struct session *asks(struct replica *r, const struct wire_header *h,
			    const struct wire_message *m)
{
	if (m->id == 0 || h->to_incarnation != r->config.incarnation)
		return NULL;
	return session_find(&r->sessions, h->session);
}

bool replica_is_news(struct replica *r, const struct wire_header *h, const struct wire_message *m)
{
	struct session *s = asks(r, h, m);

	if (!s)
		return false;
	return is_raft(r) ? raft_shard_is_news(r, s->client, m->id)
			  : hermes_shard_is_news(r, s, m->id);
}

bool replica_answers(struct replica *r, const struct wire_header *h, const struct wire_message *m)
{
	struct session *s = asks(r, h, m);

	if (!s)
		return true;
	return is_raft(r) ? !raft_shard_is_news(r, s->client, m->id)
			  : hermes_shard_answers(r, s, m->id);
}

bool replica_defers(const struct replica *r, const struct wire_message *m)
{
	return !is_raft(r) && hermes_shard_defers(r, m->prior);
}

bool replica_needs_body(const struct replica *r, struct op_ts name)
{
	return is_raft(r) ? raft_shard_needs_body(r, name) : hermes_shard_needs_body(r, name);
}

bool replica_reference(const struct replica *r, const struct raft_message *m, struct reference *ret)
{
	return raft_shard_reference(r, m, ret);
}

uint32_t replica_leads(const struct replica *r)
{
	return is_raft(r) ? raft_shard_leads_in(r) : 0;
}

/* ---- tombstones ------------------------------------------------------------------------------ */

bool replica_can_collect(const struct replica *r, const struct entry *e)
{
	return is_raft(r) ? raft_shard_can_collect(r, e) : hermes_shard_can_collect(r, e);
}

bool replica_unsure(const struct replica *r, const struct entry *e)
{
	return !is_raft(r) && hermes_shard_unsure(r, e);
}

void replica_collect(struct replica *r, const struct entry *e)
{
	must(replica_can_collect(r, e));
	r->counters.collected++;
	if (!is_raft(r))
		hermes_shard_collect(r, e);
	r->floor = max_u64(r->floor, e->version);
}

uint64_t replica_floor(const struct replica *r)
{
	return r->floor;
}

bool replica_entry_can_shrink(const struct entry *e)
{
	return hermes_shard_can_shrink(e); /* engine raft leaves nothing there that says no */
}

/* ---- recovery -------------------------------------------------------------------------------- */

uint32_t replica_recover(struct replica *r, const struct entry *e, const struct wire_message *m,
			 uint64_t hash, bool moved)
{
	return is_raft(r) ? 0 : hermes_shard_recover(r, e, m, hash, moved);
}

void replica_recover_note(struct replica *r, const struct request_id *request_id, struct op_ts ts)
{
	if (request_id->client == 0)
		r->floor = max_u64(r->floor, ts.version);
	else if (!is_raft(r))
		hermes_shard_recover_note(r, request_id, ts);
}

void replica_recover_reset(struct replica *r)
{
	if (is_raft(r))
		raft_shard_recover_reset(r);
	else
		hermes_shard_recover_reset(r);
}

void replica_recover_rejoin(struct replica *r)
{
	if (!is_raft(r))
		hermes_shard_recover_rejoin(r);
}

enum step_next replica_recover_raft(struct replica *r, const struct raft_record *record)
{
	must(is_raft(r));
	return raft_shard_recover_raft(r, record);
}

enum step_next replica_recover_forget(struct replica *r, uint64_t version)
{
	return is_raft(r) ? raft_shard_recover_to(r, version) : STEP_DONE;
}

bool replica_recover_told(const struct replica *r)
{
	return is_raft(r) && raft_shard_recover_told(r);
}

bool replica_restate(const struct replica *r, uint64_t *cursor, struct restatement *ret)
{
	return is_raft(r) ? raft_shard_restate(r, cursor, ret)
			  : hermes_shard_restate(r, cursor, ret);
}

bool replica_tell_effects(struct replica *r, struct restatement *ret)
{
	return is_raft(r) && raft_shard_tell_effects(r, ret);
}

uint64_t replica_log_needs(const struct replica *r, bool entries)
{
	return is_raft(r) ? raft_shard_log_needs(r, entries) : UINT64_MAX;
}

uint64_t replica_restate_bytes(const struct replica *r)
{
	return STATE_BYTES +
	       (is_raft(r) ? raft_shard_restate_bytes(r) : session_bytes(&r->sessions));
}

uint64_t replica_told_bytes(const struct replica *r)
{
	return is_raft(r) ? raft_shard_told_bytes(r) : session_told_bytes(&r->sessions);
}

bool replica_is_counted(const struct replica *r)
{
	return !is_raft(r) && session_is_counted(&r->sessions);
}

uint32_t replica_entry_key(const uint8_t *data, uint32_t bytes, const uint8_t **ret_key)
{
	return raft_shard_entry_key(data, bytes, ret_key);
}

bool replica_carried(const struct raft_message *m, struct wire_message *ret_update)
{
	return raft_shard_carried(m, ret_update);
}

uint64_t replica_open_bytes(const struct replica *r)
{
	return is_raft(r) ? raft_shard_open_bytes(r) : 0;
}

void replica_hold_log(struct replica *r, bool hold)
{
	if (is_raft(r))
		raft_shard_hold_log(r, hold);
}

bool replica_copy_waits(const struct replica *r, uint64_t *ret_bytes)
{
	if (!is_raft(r) || !raft_shard_copy_waits(r, ret_bytes))
		return false;
	*ret_bytes += STATE_BYTES;
	return true;
}

void replica_log_copy(struct replica *r)
{
	must(is_raft(r));
	raft_shard_log_copy(r);
}

void replica_log_copy_anew(struct replica *r)
{
	if (is_raft(r))
		raft_shard_log_copy_anew(r);
}

bool replica_copies_clients(const struct replica *r)
{
	return !is_raft(r) && hermes_shard_copies_clients(r);
}

void replica_copy_later(struct replica *r, uint64_t until_ns)
{
	hermes_shard_copy_later(r, until_ns);
}

struct request_id replica_request_id(const struct replica *r, const struct entry *e)
{
	return is_raft(r) ? (struct request_id) { 0, 0 } : hermes_shard_request_id(r, e);
}

void replica_logged_again(struct replica *r, uint64_t seq)
{
	if (is_raft(r))
		raft_shard_logged_again(r, seq);
}

void replica_recover_end(struct replica *r)
{
	if (is_raft(r))
		raft_shard_recover_end(r);
}

void replica_recover_begin(struct replica *r, enum log_kind kind)
{
	if (is_raft(r))
		raft_shard_recover_begin(r, kind);
	else
		hermes_shard_recover_begin(r, kind);
}

bool replica_recover_state(struct replica *r, const uint8_t *data, uint32_t bytes, bool goes_on)
{
	return is_raft(r) ? raft_shard_recover_state(r, data, bytes, goes_on)
			  : hermes_shard_recover_state(r, data, bytes, goes_on);
}

bool replica_recover_session(struct replica *r, const uint8_t *data, uint32_t bytes)
{
	return is_raft(r) ? raft_shard_recover_session(r, data, bytes)
			  : session_restore(&r->sessions, data, bytes);
}

void replica_recover_stated(struct replica *r)
{
	if (!is_raft(r))
		hermes_shard_recover_stated(r);
}

/* ---- what it is doing ------------------------------------------------------------------------ */

const struct replica_config *replica_config(const struct replica *r)
{
	return &r->config;
}

const struct replica_counters *replica_counters(const struct replica *r)
{
	return &r->counters;
}

uint32_t replica_ops(const struct replica *r)
{
	return is_raft(r) ? raft_shard_ops(r) : hermes_shard_ops(r);
}

uint64_t replica_unapplied(const struct replica *r)
{
	return is_raft(r) ? raft_shard_unapplied(r) : 0;
}

void replica_check(const struct replica *r)
{
	must(r->counters.contradicted == 0); /* among nodes that do right */
	if (is_raft(r))
		raft_shard_check(r);
	else
		hermes_shard_check(r);
}
