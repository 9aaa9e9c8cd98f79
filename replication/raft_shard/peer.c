/* SPDX-License-Identifier: Apache-2.0 */
/* Validates and dispatches messages from other nodes, and exchanges HELLOs. */
#include "replication/raft_shard/proposal.h"
#include "replication/raft_shard/raft_shard_priv.h"

#define HELLO_STATE 47u /* offset of the flags below */
#define STATE_BITS  2u	/* the other bits of that byte hold replica_limits.backlog_log2 */

#define HELLO_UP_TO_DATE 0x1u
#define HELLO_STALE_DISK 0x2u

/* Rejects frames from another cluster or from an outdated incarnation of the sender. */
static bool accept(struct replica *r, const struct wire_header *h)
{
	struct peer *p = &r->peers[h->from];

	must(h->from < r->config.node_count && h->from != r->config.node);
	if (h->cluster != r->config.cluster) {
		r->counters.foreign_cluster++;
		return false;
	}
	if (h->from_incarnation == 0 || h->from_incarnation < p->incarnation) {
		r->counters.stale_incarnation++;
		return false;
	}
	p->incarnation = h->from_incarnation;
	p->heard_ns = r->now_ns;
	return true;
}

/*
 * A fingerprint of the parameters that must be equal on all members. Nodes with different table
 * sizes or entry semantics would compute different states from the same log.
 */
static uint64_t fingerprint_of(const struct replica_config *c)
{
	uint64_t sizes = (uint64_t)c->sessions_max << 40 | (uint64_t)c->session_window << 24;

	return c->fingerprint ^
	       (sizes ^ c->raft.entries_max ^ RAFT_SHARD_RULES) * 0x9e3779b97f4a7c15ull;
}

/* Whether this incarnation of the sender has sent a HELLO with a matching fingerprint. */
static bool has_sent_hello(struct replica *r, const struct wire_header *h)
{
	if (raft_shard_of(r)->shaped[h->from] == h->from_incarnation)
		return true;
	r->counters.unintroduced++;
	return false;
}

/*
 * With a witness, a follower must keep its unapplied entries until it has fetched their keys. They
 * must therefore stay within their share of the smallest log, even while its node is down.
 */
static uint64_t backlog_max(const struct replica *r)
{
	const uint8_t *peers = raft_shard_of(r)->backlog_log2;
	uint8_t least = r->limits.backlog_log2;

	for (uint8_t n = 0; n < r->config.node_count; n++)
		if ((r->view.homes & replica_bit(n)) && peers[n] != 0 && peers[n] < least)
			least = peers[n];
	return r->view.witnesses != 0 && least < r->limits.backlog_log2 ? 1ull << least : 0;
}

static void on_hello(struct replica *r, const struct event *ev)
{
	struct raft_shard *rs = raft_shard_of(r);
	uint8_t from = ev->header->from;
	uint8_t state = ev->message->value[HELLO_STATE] & ((1u << STATE_BITS) - 1);

	if (load_u64(ev->message->value) != fingerprint_of(&r->config)) {
		r->counters.shape_mismatch++;
		return;
	}
	if (!accept(r, ev->header))
		return;
	if (rs->shaped[from] != ev->header->from_incarnation)
		r->peers[from].hello_ns = r->now_ns; /* the peer needs our HELLO too */
	rs->shaped[from] = ev->header->from_incarnation;
	r->peers[ev->header->from].space = ev->message->value[8];
	replica_told(r, ev);
	sharing_on_hello(r, from, ev->message->value);
	rs->heard_by[from] = ev->message->value[WIRE_HELLO_HEARD] & (uint8_t)~WIRE_HELLO_HOSTED;
	rs->up_to_date &= (uint8_t)~replica_bit(from);
	rs->stale_disks &= (uint8_t)~replica_bit(from);
	if (state & HELLO_STALE_DISK)
		rs->stale_disks |= replica_bit(from);
	if (state & HELLO_UP_TO_DATE)
		rs->up_to_date |= replica_bit(from);
	rs->backlog_log2[from] = ev->message->value[HELLO_STATE] >> STATE_BITS;
	rs->backlog_max = backlog_max(r);
	rs->all_have = max_u64(rs->all_have, load_u64(ev->message->value + 8) >> 8);
}

/*
 * Bytes 0..7 hold the fingerprint. In a leader's HELLO, bytes 9..15 hold the highest index that all
 * data nodes have stored.
 */
void shard_peer_send_hellos(struct replica *r, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	uint8_t *value = r->hello;
	const struct raft_conf *c = raft_conf(rs->raft);
	uint8_t all = (c->voters | c->voters_old | c->learners) & (uint8_t)~c->witnesses;
	uint8_t to = replica_send_hellos(r, a);
	uint64_t have = UINT64_MAX;

	if (to == 0)
		return;
	deadlines_send_clocks(r, to, raft_term(rs->raft), a);
	store_u64(value, fingerprint_of(&r->config));
	sharing_fill_hello(r, value);
	value[WIRE_HELLO_HEARD] |= shard_connectivity_heard(r);
	value[HELLO_STATE] = raft_shard_is_stale(r) ? HELLO_STALE_DISK : 0;
	if (!r->config.witness && raft_shard_joined(r))
		value[HELLO_STATE] |= HELLO_UP_TO_DATE;
	if (!r->config.witness)
		value[HELLO_STATE] |= (uint8_t)(r->limits.backlog_log2 << STATE_BITS);
	if (!raft_shard_leads(rs))
		return;
	for (uint8_t left = all; left; left &= left - 1)
		have = min_u64(have, raft_match(rs->raft, (uint8_t)__builtin_ctz(left)));
	if (have == UINT64_MAX)
		return;
	rs->all_have = max_u64(rs->all_have, have);
	store_u64(value + 8, (uint64_t)value[8] | rs->all_have << 8);
}

void shard_peer_on(struct replica *r, const struct event *ev, struct actions *a)
{
	if (ev->message->type == WIRE_HELLO) {
		on_hello(r, ev);
		return;
	}
	if (!accept(r, ev->header) || !has_sent_hello(r, ev->header))
		return;
	if (ev->header->to_incarnation != r->config.incarnation) {
		r->counters.stale_incarnation++;
		return;
	}
	if (ev->message->type == WIRE_CLOCKS)
		deadlines_on_clocks(r, ev, raft_term(raft_shard_of(r)->raft));
	else if (ev->message->type == WIRE_FETCH)
		snapshot_send_on_fetch(r, ev, a);
	else if (ev->message->type == WIRE_COPY)
		snapshot_receive_on_copy(r, ev, a);
	else if (ev->message->type == WIRE_COPY_SESSION)
		snapshot_receive_on_copy_session(r, ev, a);
	else if (ev->message->type == WIRE_COPIED)
		snapshot_receive_on_copied(r, ev, a);
}

/*
 * An empty disk ignores Raft messages until a view names it. An initial member that was drained
 * before it first started is a voter too, although no view has admitted it.
 */
static bool is_unassigned(const struct replica *r)
{
	uint8_t named = r->view.members | r->view.shadows | r->view.witnesses;

	if (r->view.incarnation[r->config.node] == 0)
		named |= r->view.may_vote;
	return (r->view.epoch == 0 || !(named & replica_bit(r->config.node))) &&
	       raft_shard_is_blank(r);
}

/*
 * Releases the lease granted to a leader that has exited. A later incarnation of that node may
 * already lead and rely on its own lease, so the notice is ignored once one is known.
 */
void raft_shard_peer_down(struct replica *r, uint8_t node, uint32_t incarnation, uint64_t now_ns)
{
	struct raft_shard *rs = raft_shard_of(r);

	if (incarnation <= rs->peer_down[node] || r->peers[node].incarnation > incarnation)
		return;
	rs->peer_down[node] = incarnation;
	rs->peer_down_ns[node] = now_ns + r->config.raft.election_ns;
	raft_peer_down(rs->raft, node, now_ns);
}

/* A delayed frame from an exited leader must not make its followers follow it again. */
static bool is_from_exited(const struct replica *r, const struct wire_header *h)
{
	const struct raft_shard *rs = raft_shard_of(r);

	return h->from_incarnation <= rs->peer_down[h->from] &&
	       r->now_ns < rs->peer_down_ns[h->from];
}

void shard_peer_on_raft(struct replica *r, const struct event *ev, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	const struct raft_message *m = ev->raft;
	struct raft_event raft = { .kind = RAFT_EVENT_MESSAGE,
				   .from = ev->header->from,
				   .message = m };

	if (is_unassigned(r) || !accept(r, ev->header) || !has_sent_hello(r, ev->header) ||
	    is_from_exited(r, ev->header))
		return;
	if (m->type == RAFT_SHARD_FORWARD) {
		proposal_on_forward(r, ev, a);
		return;
	}
	if (m->type >= RAFT_TYPE_USER)
		return;
	if (m->type != RAFT_APPEND)
		sharing_on_message(r, ev->header->from, m);
	raft_shard_step_raft(r, &raft, a);
	if (m->commit > rs->leader_commit &&
	    (m->type == RAFT_APPEND || m->type == RAFT_HEARTBEAT) && m->term == raft_term(rs->raft))
		rs->leader_commit = m->commit;
}

void raft_shard_set_patience(struct replica *r, uint64_t pause_ns)
{
	raft_set_patience(raft_shard_of(r)->raft, pause_ns);
	raft_set_idle(raft_shard_of(r)->raft, r->limits.idle_ns);
	raft_set_stalled_disks(raft_shard_of(r)->raft, r->limits.stalled_disks);
	raft_set_anchors(raft_shard_of(r)->raft, r->limits.anchors);
}

void raft_shard_set_paths(struct replica *r)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		raft_set_path(raft_shard_of(r)->raft, n, r->limits.paths[n]);
}

void raft_shard_trust_disk(struct replica *r)
{
	r->config.raft.suspect = false;
	raft_trust(raft_shard_of(r)->raft);
}

bool raft_shard_carried(const struct raft_message *m, struct wire_message *ret_update)
{
	bool entry = m->entry.index != 0 && m->entry.kind == RAFT_ENTRY_DATA;
	struct command c;

	if (!(entry ? shard_apply_decode(m->entry.data, m->entry.bytes, &c)
		    : m->type == RAFT_SHARD_FORWARD &&
			      shard_apply_decode(m->payload, m->payload_bytes, &c)) ||
	    c.type == WIRE_EXPIRE)
		return false;
	*ret_update = (struct wire_message) {
		.type = c.type, .key = c.key, .key_bytes = c.key_bytes, .request_id = c.request_id
	};
	return true;
}
