/* SPDX-License-Identifier: Apache-2.0 */
/* Expiry logic shared by both engines: the wall-clock quorum, clock gossip and outages. */
#include "replication/core/expiry/lease_record.h"
#include "replication/core/read_only.h"
#include "replication/core/replica_common.h"
#include "replication/core/time_units.h"

#define WALL_ROUNDED_MS 2   /* maximum rounding lag of own_wall_ms() */
#define WALL_AGREES_MS	100 /* a clock further ahead of the majority is considered wrong */
#define REPORT_NS	(3 * NSEC_PER_MSEC) /* a held clock is reported this soon after a new TTL */

/* For struct wire_clocks. */
#define CLOCKS_MAY_STOP	   1u
#define CLOCKS_PENDING	   2u /* the sender has yet to count the outage before its start */
#define CLOCKS_DATED	   4u /* the sender has committed nothing since the date in `id` */
#define CLOCKS_EPOCH_SHIFT 3u /* the other bits hold the sender's epoch or term */
#define CLOCKS_EPOCH_MAX   (UINT32_MAX >> CLOCKS_EPOCH_SHIFT)

/* In HELLO intervals. */
#define LAG_HELLOS     (CALM_HELLOS + 1) /* above the normal lag of a held clock */
#define CONTACT_HELLOS (2 * LAG_HELLOS)
#define RECORDS_HELLOS 10u /* a restarted node waits this long for a silent node's record */

/* Return the nodes that report wall clocks. Witnesses do so only with the Raft engine. */
static uint8_t present(const struct replica *r)
{
	return r->view.members | (r->config.engine != 0 ? r->view.witnesses : 0);
}

static uint64_t own_wall_ms(const struct replica *r, uint64_t now_ns)
{
	int64_t ms = (int64_t)(now_ns / NSEC_PER_MSEC) + r->limits.wall_offset_ms;

	return r->limits.has_wall ? min_u64((uint64_t)max_i64(ms, 1), DEADLINE_MS_MAX) : 0;
}

static uint64_t wall_ms(const struct replica *r, uint8_t nodes, uint64_t now_ns)
{
	return clocks_wall_ms(&r->clocks, nodes, own_wall_ms(r, now_ns), r->silent_ns, now_ns);
}

uint64_t deadlines_agreed_ms(const struct replica *r, uint64_t now_ns)
{
	return clocks_agreed_ms(&r->clocks, present(r) | r->view.homes, own_wall_ms(r, now_ns),
				r->silent_ns, now_ns);
}

uint64_t deadlines_wall_ms(const struct replica *r, uint64_t now_ns)
{
	uint64_t majority_ms = wall_ms(r, present(r) | r->view.homes, now_ns);

	return majority_ms != 0 ? majority_ms : own_wall_ms(r, now_ns);
}

/*
 * Any other node starts a new clock before it commits a TTL again: with Hermes it needs a new
 * incarnation, and with Raft an election. A view from before this node's restart may be older than
 * the clocks in its log, so it releases none of them (D-CURRENT).
 */
void deadlines_update_writers(struct replica *r, uint64_t now_ns)
{
	bool follows_view = r->config.engine == 0 &&
			    r->view.incarnation[r->config.node] == r->config.incarnation;

	clocks_set_writers(&r->clocks, follows_view ? r->view.members : (uint8_t)~r->deposed,
			   now_ns);
}

/* Peers may advance their bounds of the former clock, although it could stop meanwhile. */
void deadlines_retire_clock(struct replica *r)
{
	if (r->config.confirm_reads)
		r->clocks.generation = 0;
}

static void report_by(struct replica *r, uint64_t at_ns)
{
	for (uint8_t n = 0; n < r->config.node_count; n++)
		r->peers[n].hello_ns = min_u64(r->peers[n].hello_ns, at_ns);
}

/* ---- outages --------------------------------------------------------------------------------- */

static bool is_majority(const struct replica *r, uint8_t nodes)
{
	return 2 * __builtin_popcount(nodes & present(r)) > __builtin_popcount(present(r));
}

/* Return true if this node may be committing TTLs. */
static bool has_contact(const struct replica *r, uint64_t now_ns)
{
	uint8_t heard = clocks_reporting(&r->clocks, CONTACT_HELLOS * r->config.hello_ns, now_ns);

	return !r->view.read_only &&
	       is_majority(r, heard & (r->outage.counted | replica_bit(r->config.node)));
}

static void refresh_record(struct replica *r, uint64_t now_ns)
{
	uint64_t ceiling_ms = clocks_wall_ceiling_ms(&r->clocks, present(r) | r->view.homes,
						     own_wall_ms(r, now_ns), r->silent_ns, now_ns);

	deadlines_update_writers(r, now_ns);
	outage_refresh(&r->outage, &r->clocks, ceiling_ms,
		       LAG_HELLOS * r->config.hello_ns / NSEC_PER_MSEC + WALL_ROUNDED_MS, now_ns);
}

/*
 * A majority would suffice, but one wrong wall clock in it would hide the outage from the first
 * reads. The members alone may not even be a majority of the clocks.
 */
static bool has_all_records(struct replica *r, uint8_t heard, uint64_t now_ns)
{
	struct outage *o = &r->outage;

	if (o->is_refuted && is_majority(r, heard))
		return true;
	if (r->view.members == 0 || !r->linked)
		return false;
	if (o->wait_end_ns == 0)
		o->wait_end_ns = now_ns + RECORDS_HELLOS * r->config.hello_ns;
	return ((present(r) | r->view.homes) & ~heard) == 0 || now_ns >= o->wait_end_ns;
}

void deadlines_count_outage(struct replica *r, uint64_t now_ns)
{
	struct outage *o = &r->outage;

	if (!o->is_pending || !r->limits.has_wall)
		return;
	const uint8_t electorate = present(r) | r->view.homes;
	const uint8_t heard = clocks_reporting(&r->clocks, r->silent_ns, now_ns);
	const bool was_down = !o->is_refuted && is_majority(r, heard);

	if (!has_all_records(r, heard, now_ns))
		return;
	deadlines_update_writers(r, now_ns);
	outage_count(o, &r->clocks, was_down ? electorate : 0, now_ns);
	/* The old record stays valid until a write, and lets a later peer count the outage. */
	if (wall_ms(r, electorate, now_ns) >= CLOCKS_DATE_MIN_MS || !r->view.read_only)
		refresh_record(r, now_ns);
	report_by(r, now_ns);
}

void deadlines_on_wall(struct replica *r, uint64_t now_ns)
{
	deadlines_update_writers(r, now_ns);
	outage_note_wall(&r->outage, &r->clocks, r->config.node, own_wall_ms(r, now_ns), now_ns);
	deadlines_count_outage(r, now_ns);
}

static void check_contact(struct replica *r, uint64_t now_ns)
{
	bool had_contact = r->outage.has_contact;

	r->outage.has_contact = !r->outage.is_pending && has_contact(r, now_ns);
	/* A peer may still add an outage to any clock in a dated record (D-LATE). */
	if (had_contact != r->outage.has_contact)
		r->clocks.generation = 0;
}

/* Return true if a restarted node has found no clocks in its log, and knows of no running node. */
static bool is_blank(const struct replica *r)
{
	const struct outage *o = &r->outage;

	return o->is_pending && !o->is_refuted && o->own.bytes == 0;
}

uint16_t deadlines_record(struct replica *r, uint64_t now_ns, uint8_t *out)
{
	const struct outage_record *own = &r->outage.own;

	check_contact(r, now_ns);
	if (r->outage.has_contact)
		refresh_record(r, now_ns);
	if (own->bytes != 0) {
		memcpy(out, own->data, own->bytes);
		return own->bytes;
	}
	deadlines_update_writers(r, now_ns);
	/* An undated record would refute the outage after another restart. */
	return is_blank(r) ? CLOCKS_HEAD_BYTES : clocks_pack(&r->clocks, 0, now_ns, out);
}

bool deadlines_recover(struct replica *r, const uint8_t *in, uint16_t bytes)
{
	if (!clocks_merge(&r->clocks, r->config.node, in, bytes, 0))
		return false;
	outage_store(&r->outage, r->config.node, in, bytes, load_u64(in));
	r->outage.own = r->outage.record[r->config.node];
	r->outage.is_refuted = load_u64(in) == 0;
	r->outage.news = r->clocks.revision;
	return true;
}

/* ---- TTLs and dates -------------------------------------------------------------------------- */

struct deadline deadlines_begin(struct replica *r, uint64_t ms, uint64_t now_ns)
{
	/* Peers do not count this TTL down until they have a later reading of a held clock. */
	if (r->config.confirm_reads)
		report_by(r, now_ns + REPORT_NS);
	deadlines_update_writers(r, now_ns);
	return clocks_begin(&r->clocks, ms, now_ns);
}

void deadlines_learn_clock(struct replica *r, const struct deadline *d)
{
	const uint8_t node = writer_node(d->clock);

	if (node >= NODES_MAX || writer_incarnation(d->clock) <= r->clocks.steady[node]->generation)
		return;
	deadlines_update_writers(r, r->now_ns);
	(void)clocks_left_ms(&r->clocks, d, r->now_ns);
}

static int64_t left_by_clock_ms(struct replica *r, struct value v, uint64_t now_ns)
{
	struct deadline d;
	uint64_t now_ms;

	if (!value_deadline(v, &d))
		return INT64_MAX;
	if (d.clock != 0) {
		deadlines_update_writers(r, now_ns);
		return clocks_left_ms(&r->clocks, &d, now_ns);
	}
	if (lease_is_mark(d.due_ms))
		return (int64_t)d.due_ms;
	/* Count absent nodes too, or a sole survivor would be a majority by itself. */
	now_ms = wall_ms(r, present(r) | r->view.homes, now_ns);
	if (now_ms == 0) /* without a majority, estimate the time left but never expire */
		return max_i64((int64_t)d.due_ms - (int64_t)own_wall_ms(r, now_ns), 1);
	return (int64_t)d.due_ms - (int64_t)now_ms;
}

/* A locked key expires only after it is unlocked (T-EXCLUDE). */
int64_t deadlines_left_ms(struct replica *r, struct value v, uint64_t now_ns)
{
	int64_t left_ms = left_by_clock_ms(r, v, now_ns);

	return value_lock_bits(v.flags, v.data) & META_HELD ? max_i64(left_ms, 1) : left_ms;
}

/*
 * A read-only cluster releases no lock, and any cluster may lack a majority of the wall clocks.
 * Neither may keep a key readable. One wrong clock can then fail a read, but it deletes nothing.
 */
bool deadlines_overdue(struct replica *r, struct value v, uint64_t now_ns)
{
	struct deadline d;

	if (!value_deadline(v, &d))
		return false;
	if ((value_lock_bits(v.flags, v.data) & META_HELD) && !read_only_holds(r))
		return false;
	if (d.clock == 0 && !lease_is_mark(d.due_ms))
		return d.due_ms <= deadlines_wall_ms(r, now_ns);
	return left_by_clock_ms(r, v, now_ns) <= 0;
}

/*
 * Expiry times are rounded up and remote clocks lag, so that no key expires early. Remove that
 * margin from the reported TTL, which must not exceed what the client requested.
 */
int64_t deadlines_ttl_ms(struct replica *r, struct value v, uint64_t now_ns)
{
	int64_t left_ms = deadlines_left_ms(r, v, now_ns), most_ms;
	struct deadline d;

	if (!value_deadline(v, &d) || (d.clock == 0 && lease_is_mark(d.due_ms)))
		return left_ms;
	if (d.clock != 0)
		return min_i64(left_ms, (int64_t)(d.due_ms - d.began_ms) - 1);
	most_ms = (int64_t)d.due_ms - (int64_t)own_wall_ms(r, now_ns) - WALL_ROUNDED_MS;
	return left_ms - most_ms <= WALL_AGREES_MS ? min_i64(left_ms, most_ms) : left_ms;
}

bool deadlines_may_begin(const struct replica *r)
{
	if (r->outage.is_pending)
		return false;
	return r->clocks.generation != 0 || wall_ms(r, present(r), r->now_ns) != 0;
}

enum status deadlines_refusal(const struct replica *r, const struct wire_message *m)
{
	struct edit edit = edit_of(m);

	return edit_is_relative(&edit) && !deadlines_may_begin(r) ? STATUS_BUSY : STATUS_OK;
}

/* ---- gossip ---------------------------------------------------------------------------------- */

/* Without contact to a majority, a node reports its dated record instead of its current clocks. */
static struct wire_message make_report(struct replica *r)
{
	const struct outage *o = &r->outage;
	const struct outage_record *own = &o->own;
	struct wire_message m = { .type = WIRE_CLOCKS, .value = r->packed_clocks };

	check_contact(r, r->now_ns);
	deadlines_update_writers(r, r->now_ns);
	m.clocks.mark = replica_mark(r, r->now_ns);
	m.clocks.flags = (r->config.confirm_reads ? CLOCKS_MAY_STOP : 0) |
			 (o->is_pending ? CLOCKS_PENDING : 0) | (is_blank(r) ? CLOCKS_DATED : 0);
	if (o->has_contact || own->bytes == 0) {
		m.value_bytes = clocks_pack(&r->clocks, own_wall_ms(r, r->now_ns), r->now_ns,
					    r->packed_clocks);
		return m;
	}
	m.clocks.flags |= CLOCKS_DATED;
	m.id = load_u64(own->data);
	m.value_bytes = own->bytes;
	memcpy(r->packed_clocks, own->data, own->bytes);
	store_u64(r->packed_clocks, own_wall_ms(r, r->now_ns));
	return m;
}

void deadlines_send_clocks(struct replica *r, uint8_t to, uint32_t epoch, struct actions *a)
{
	to &= replica_introduced(r);
	if (to == 0 || !r->limits.has_wall)
		return;
	struct wire_message m = make_report(r);

	m.clocks.flags |= min_u32(epoch, CLOCKS_EPOCH_MAX) << CLOCKS_EPOCH_SHIFT;
	for (; to != 0 && actions_room(a); to &= to - 1) {
		uint8_t node = (uint8_t)__builtin_ctz(to);

		if (!(m.clocks.flags & CLOCKS_DATED))
			m.id = r->marks[node].received;
		*replica_send(r, a, replica_bit(node), WIRE_CLOCKS) = m;
	}
}

static void note_outage(struct replica *r, uint8_t from, const struct wire_message *m)
{
	struct outage *o = &r->outage;

	o->counted &= (uint8_t)~replica_bit(from);
	if (!(m->clocks.flags & CLOCKS_PENDING))
		o->counted |= replica_bit(from);
	outage_note_wall(o, &r->clocks, from, load_u64(m->value), r->now_ns);
	if (!o->is_pending)
		return;
	if (m->clocks.flags & CLOCKS_DATED)
		outage_store(o, from, m->value, m->value_bytes, m->id);
	else
		o->is_refuted = true;
	deadlines_count_outage(r, r->now_ns);
}

void deadlines_on_clocks(struct replica *r, const struct event *ev, uint32_t epoch)
{
	const struct wire_header *h = ev->header;
	const struct wire_message *m = ev->message;

	if (h->from_incarnation != r->peers[h->from].incarnation) {
		r->counters.stale_incarnation++;
		return;
	}
	if (!(m->clocks.flags & CLOCKS_DATED))
		mark_history_add(&r->marks[h->from], (struct mark_echo) { m->clocks.mark, m->id });
	r->clocks.unstoppable &= (uint8_t)~replica_bit(h->from);
	if (!(m->clocks.flags & CLOCKS_MAY_STOP))
		r->clocks.unstoppable |= replica_bit(h->from);
	deadlines_update_writers(r, r->now_ns);
	/* A lagging node could mistake a new writer's clock for a retired one (D-CURRENT). */
	if (m->clocks.flags >> CLOCKS_EPOCH_SHIFT > epoch)
		return;
	if (clocks_merge(&r->clocks, h->from, m->value, m->value_bytes, r->now_ns))
		note_outage(r, h->from, m);
	else
		r->counters.bad_request++;
}
