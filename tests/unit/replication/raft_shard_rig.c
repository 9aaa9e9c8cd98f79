/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/replication/raft_shard_rig.h"

#include <stdlib.h>

#include "replication/core/splitmix.h"

#define STEP_NS	  100000ull /* the world moves on in steps of this */
#define RESEND_NS (30 * RIG_MS)
#define PACKETS	  40000u

struct packet {
	uint64_t at_ns;
	bool used, raft;
	uint8_t from, to;
	uint32_t from_incarnation, to_incarnation;
	struct wire_message m;
	uint32_t bytes;
	uint8_t data[FRAME_PAYLOAD_MAX];
};

struct rig_world rig;
void (*rig_adjust)(struct replica_config *config);
static struct packet net[PACKETS];
static uint32_t net_end;

/* ---- small things ---------------------------------------------------------------------------- */

uint64_t rig_rand(uint64_t below)
{
	uint64_t z = splitmix_next(&rig.random);

	return below == 0 ? 0 : z % below;
}

static uint8_t key_of(const uint8_t *bytes)
{
	assert_true(bytes[0] >= 'A' && bytes[0] < 'A' + RIG_KEYS);
	return (uint8_t)(bytes[0] - 'A');
}

static struct entry *entry_of(uint8_t n, uint8_t key, bool make)
{
	struct rig_node *node = &rig.node[n];
	struct entry *e = &node->e[key];

	if (node->present[key])
		return e;
	if (!make)
		return NULL;
	node->present[key] = true;
	*e = (struct entry) { .blob = node->blob[key],
			      .key_bytes = 1,
			      .hash = key + 1u,
			      .blob_capacity = sizeof(node->blob[key]),
			      .op = OP_NONE,
			      .wait = OP_NONE };
	node->blob[key][0] = (uint8_t)('A' + key);
	return e;
}

uint32_t rig_keys(uint8_t n)
{
	uint32_t count = 0;

	for (uint8_t k = 0; k < RIG_KEYS; k++)
		count += rig.node[n].present[k] && rig.node[n].e[k].version != 0;
	return count;
}

static bool has_space(uint8_t n)
{
	return rig.node[n].keys_max == 0 || rig_keys(n) < rig.node[n].keys_max;
}

int64_t rig_value(uint8_t n, uint8_t key)
{
	const struct entry *e = entry_of(n, key, false);
	int64_t number = 0;

	if (!e || !entry_exists(e))
		return 0;
	assert_true(number_parse(entry_value(e), e->value_bytes, &number));
	return number;
}

/* ---- actions --------------------------------------------------------------------------------- */

static struct packet *packet_for(uint8_t from, uint8_t to)
{
	uint32_t i = rig.in_order ? net_end : 0;
	uint64_t delay_us = rig.delay_max_us;

	if ((rig.cut[from] >> to & 1) || rig_rand(1000) < rig.loss_permille)
		return NULL;
	while (i < net_end && net[i].used)
		i++;
	assert_true(i < PACKETS);
	if (i == net_end)
		net_end++;
	if (!rig.in_order)
		delay_us = rig_rand(delay_us);
	net[i] = (struct packet) { .used = true,
				   .from = from,
				   .to = to,
				   .at_ns = rig.now + 20000 + delay_us * 1000,
				   .from_incarnation = rig.node[from].incarnation };
	return &net[i];
}

static void send_raft(uint8_t n, const struct action *x)
{
	assert_int_equal(x->to & 1u << n, 0);
	for (uint8_t to = 0; to < rig.nodes; to++) {
		bool narrow = rig.carries != 0 && raft_message_bytes(x->raft) > rig.carries;
		struct packet *p = (x->to & 1u << to) && !narrow ? packet_for(n, to) : NULL;

		if (!p)
			continue;
		p->raft = true;
		p->bytes = raft_message_bytes(x->raft);
		raft_message_encode(p->data, x->raft);
		if (rig_rand(1000) < rig.loss_permille) {
			struct packet copy = *p, *q = packet_for(n, to);

			if (q) {
				copy.at_ns = q->at_ns + rig_rand(50) * RIG_MS;
				*q = copy;
			}
		}
	}
}

static void send_peer(uint8_t n, const struct action *x)
{
	for (uint8_t to = 0; to < rig.nodes; to++) {
		struct packet *p = x->to & 1u << to ? packet_for(n, to) : NULL;

		if (!p)
			continue;
		p->to_incarnation = replica_peer_incarnation(rig.node[n].r, to);
		p->m = x->message;
		p->bytes = wire_message_bytes(&x->message);
		assert_true(p->bytes <= FRAME_PAYLOAD_MAX);
		if (p->m.key_bytes)
			memcpy(p->data, x->message.key, p->m.key_bytes);
		if (p->m.value_bytes)
			memcpy(p->data + p->m.key_bytes, x->message.value, p->m.value_bytes);
	}
}

/* log_next: room for one more record; there is room for the next power of two of them. */
static struct rig_record *log_next(struct rig_node *node)
{
	uint32_t count = node->log_count++;

	if ((count & (count - 1)) == 0)
		node->log = realloc(node->log, max_u64(2 * count, 1) * sizeof(*node->log));
	return &node->log[count];
}

static void log_append(uint8_t n, const struct action *x)
{
	struct rig_node *node = &rig.node[n];
	struct rig_record *rec;
	const uint8_t *data = NULL;

	rec = log_next(node);
	*rec = (struct rig_record) { .kind = x->kind };
	assert_int_equal(x->persist_seq, node->log_count - node->log_start);
	if (x->kind == ACTION_RAFT_PERSIST) {
		rec->raft = *x->record;
		rec->bytes = x->record->kind == RAFT_RECORD_HARD ? 0 : x->record->entry.bytes;
		data = x->record->entry.data;
	} else if (x->kind == ACTION_PERSIST) {
		rec->key = (uint8_t)(x->entry - node->e);
		rec->flags = x->entry->flags;
		rec->version = x->entry->version;
		rec->bytes = x->entry->value_bytes;
		data = entry_value(x->entry);
	} else {
		assert_int_equal(x->kind, ACTION_VOID);
		rec->key = (uint8_t)(x->entry - node->e);
		rec->version = x->message.ts.version;
		rec->flags = x->message.flags;
		node->present[rec->key] = false;
	}
	rec->data = malloc(rec->bytes + 1u);
	if (rec->bytes)
		memcpy(rec->data, data, rec->bytes);
}

/* log_forget: as the worker does: the tombstone goes from memory, and what says so into the log. */
static void log_forget(uint8_t n, uint8_t key)
{
	struct rig_node *node = &rig.node[n];
	struct rig_record *rec = log_next(node);

	*rec = (struct rig_record) {
		.kind = ACTION_VOID, .key = key, .version = node->e[key].version, .data = malloc(1)
	};
	rec->flags = replica_collect(node->r, &node->e[key]);
	node->forgotten++;
}

/* log_effects: as the worker does before it forgets a key: what entries did until now. */
static void log_effects(uint8_t n)
{
	struct checkpoint_part piece = { 0 };
	struct rig_record *rec;

	if (!replica_tell_effects(rig.node[n].r, &piece))
		return;
	rec = log_next(&rig.node[n]);
	*rec = (struct rig_record) { .kind = ACTION_RAFT_PERSIST,
				     .raft = piece.raft,
				     .bytes = piece.raft.entry.bytes,
				     .data = malloc(piece.raft.entry.bytes) };
	memcpy(rec->data, piece.raft.entry.data, rec->bytes);
}

static void on_reply(uint8_t n, const struct action *x);

static void execute(uint8_t n, const struct actions *a)
{
	for (uint32_t i = 0; i < a->count; i++) {
		const struct action *x = &a->list[i];

		if (x->kind == ACTION_RAFT_SEND)
			send_raft(n, x);
		else if (x->kind == ACTION_SEND)
			send_peer(n, x);
		else if (x->kind == ACTION_REPLY)
			on_reply(n, x);
		else
			log_append(n, x);
	}
}

/* Fills in the entries of a node's store from `at` on whose version is above `above`. */
static void walk(uint8_t n, uint32_t at, uint64_t above, struct event *ev)
{
	static struct entry *found[WALK_MAX];

	for (ev->walk_count = 0; at < RIG_KEYS && ev->walk_count < WALK_MAX; at++)
		if (rig.node[n].present[at] && rig.node[n].e[at].version > above)
			found[ev->walk_count++] = &rig.node[n].e[at];
	ev->walk = found;
	ev->walk_next = at < RIG_KEYS ? at : WALK_END;
}

static void step(uint8_t n, struct event *ev)
{
	struct rig_node *node = &rig.node[n];
	struct actions a;
	enum step_next next;
	int calls = 0;

	do {
		ev->now_ns = node->stale_ns ? node->stale_ns : rig.now;
		ev->persist_seq_next = node->log_count - node->log_start + 1;
		next = replica_step(node->r, ev, &a);
		execute(n, &a);
		if (next == STEP_APPLY) {
			const struct wire_message *m = a.apply;

			ev->kind = EVENT_APPLY;
			ev->entry =
				entry_of(n, key_of(m->key), m->type != WIRE_GET && has_space(n));
		} else if (next == STEP_WALK) {
			ev->kind = EVENT_WALK;
			walk(n, a.walk_from, 0, ev);
		} else {
			ev->kind = EVENT_TICK;
		}
		assert_true(++calls < 100000);
	} while (next != STEP_DONE);
	if (replica_copy(node->r).waits_bytes != 0)
		replica_log_tell(node->r, LOG_TAKES_COPY, 0);
}

/* ---- nodes ----------------------------------------------------------------------------------- */

/* recover_entries: applies what recovery asks for. */
static void recover_entries(uint8_t n, struct recover_result recovery)
{
	enum step_next next = recovery.apply ? STEP_APPLY : STEP_DONE;
	struct rig_node *node = &rig.node[n];
	struct event ev = { .kind = EVENT_APPLY, .persist_seq_next = 1 };
	struct actions a = { .apply = recovery.apply };

	while (next == STEP_APPLY) {
		const struct wire_message *m = a.apply;

		ev.entry = entry_of(n, key_of(m->key), m->type != WIRE_GET);
		next = replica_step(node->r, &ev, &a);
		assert_int_equal(a.count, 0);
	}
	assert_int_equal(next, STEP_DONE);
}

static void recover_forget(uint8_t n, const struct rig_record *rec)
{
	struct rig_node *node = &rig.node[n];
	struct op_ts ts = { rec->version, RAFT_SHARD_WRITER };
	struct entry *e;

	recover_entries(
		n, replica_recover(node->r,
				   &(struct recovered) { .kind = RECOVER_FORGET,
							 .message = &(struct wire_message) {
								 .flags = rec->flags,
								 .ts.version = rec->version } }));
	e = entry_of(n, rec->key, false);
	if (e && e->version <= rec->version)
		node->present[rec->key] = false;
	replica_recover(node->r,
			&(struct recovered) { .kind = RECOVER_NOTE,
					      .message = &(struct wire_message) { .ts = ts } });
}

static void recover_one(uint8_t n, const struct rig_record *rec)
{
	struct rig_node *node = &rig.node[n];
	struct raft_record raft = rec->raft;

	if (rec->kind == ACTION_RESET) {
		memset(node->present, 0, sizeof(node->present));
		replica_recover(node->r, &(struct recovered) { .kind = RECOVER_RESET });
	} else if (rec->kind == ACTION_VOID) {
		recover_forget(n, rec);
	} else if (rec->kind == ACTION_PERSIST) {
		struct entry *e = entry_of(n, rec->key, true);

		if (rec->version > e->version) {
			e->version = rec->version;
			e->writer = RAFT_SHARD_WRITER;
			e->flags = rec->flags;
			e->value_bytes = rec->bytes;
			memcpy(e->blob + 1, rec->data, rec->bytes);
		}
	} else {
		raft.entry.data = rec->data;
		recover_entries(n,
				replica_recover(node->r, &(struct recovered) { .kind = RECOVER_RAFT,
									       .raft = &raft }));
	}
}

void rig_start(uint8_t n, uint8_t founders)
{
	struct rig_node *node = &rig.node[n];
	struct event ev = { .kind = EVENT_VIEW, .view = &rig.view };
	struct replica_config c = { .cluster = RIG_CLUSTER,
				    .fingerprint = 5,
				    .seed = n + 1u + rig.random,
				    .incarnation = ++node->incarnation,
				    .shard_count = 1,
				    .node = n,
				    .node_count = rig.nodes,
				    .ops_max = 64,
				    .held_max = 2,
				    .sessions_max = 64,
				    .session_window = 16,
				    .retransmit_ns = 8 * RIG_MS,
				    .replay_ns = 8 * RIG_MS,
				    .hello_ns = 20 * RIG_MS,
				    .engine = 1,
				    .founders = founders | rig.view.members,
				    .raft = { .heartbeat_ns = 5 * RIG_MS,
					      .election_ns = 40 * RIG_MS,
					      .disk_ns = 200 * RIG_MS,
					      .drift_ppm = 100,
					      .entries_max = 256,
					      .bytes_max = 128 * 1024 } };

	if (rig_adjust)
		rig_adjust(&c);
	node->founders = founders;
	node->mem = aligned_alloc(64, round_up(replica_size(&c), 64));
	memset(node->mem, 0xa5, replica_size(&c));
	node->r = replica_init(node->mem, &c);
	memset(node->present, 0, sizeof(node->present));
	memset(node->session, 0, sizeof(node->session));
	node->stale_ns = node->paused_ns = 0;
	if (rig.old_logs)
		replica_recover(node->r,
				&(struct recovered) { .kind = RECOVER_BEGIN, .log = LOG_OLD });
	for (uint32_t i = 0; i < node->log_count; i++)
		recover_one(n, &node->log[i]);
	node->log_start = node->log_count;
	node->log_durable = node->log_count;
	node->writing = 0;
	if (rig.view.epoch != 0)
		step(n, &ev);
}

void rig_crash(uint8_t n)
{
	struct rig_node *node = &rig.node[n];
	uint32_t keep = node->log_durable;

	if (!node->r)
		return;
	if (node->writing > keep)
		keep += (uint32_t)rig_rand(node->writing - keep + 1);
	while (node->log_count > keep)
		free(node->log[--node->log_count].data);
	free(node->mem);
	node->r = NULL;
}

void rig_wipe(uint8_t n)
{
	struct rig_node *node = &rig.node[n];

	rig_crash(n);
	while (node->log_count > 0)
		free(node->log[--node->log_count].data);
	node->log_durable = 0;
}

void rig_record(uint8_t n, const struct raft_record *raft)
{
	struct rig_node *node = &rig.node[n];
	uint16_t bytes = raft->kind == RAFT_RECORD_HARD ? 0 : raft->entry.bytes;
	struct rig_record *rec;

	assert_null(node->r);
	rec = log_next(node);
	*rec = (struct rig_record) { .kind = ACTION_RAFT_PERSIST, .raft = *raft, .bytes = bytes };
	rec->data = malloc(bytes + 1u);
	if (bytes)
		memcpy(rec->data, raft->entry.data, bytes);
	node->log_durable = node->log_count;
}

void rig_erase(uint8_t n)
{
	assert_null(rig.node[n].r);
	*log_next(&rig.node[n]) = (struct rig_record) { .kind = ACTION_RESET };
	rig.node[n].log_durable = rig.node[n].log_count;
}

void rig_pause(uint8_t n, uint64_t ms)
{
	rig.node[n].paused_ns = rig.now + ms * RIG_MS;
	rig.node[n].stale_ns = rig.now;
}

void rig_begin(uint8_t nodes, uint64_t seed, uint8_t founders)
{
	memset(&rig, 0, sizeof(rig));
	rig.nodes = nodes;
	rig.random = seed * 77777 + 5;
	rig.now = RIG_MS;
	rig.delay_max_us = 100;
	rig.disk_us = 200;
	rig.asked = (uint8_t)((1u << nodes) - 1);
	while (net_end > 0)
		net[--net_end].used = false;
	if (founders == 0)
		rig.view = (struct view) { .epoch = 1, .members = rig.asked, .first_disk = true };
	for (uint8_t n = 0; n < nodes; n++)
		if (founders == 0 || (founders >> n & 1))
			rig_start(n, founders);
}

void rig_end(void)
{
	for (uint8_t n = 0; n < rig.nodes; n++) {
		rig_wipe(n);
		free(rig.node[n].log);
	}
}

void rig_cut(uint8_t a, uint8_t b, bool on)
{
	rig.cut[a] = (uint8_t)((rig.cut[a] & ~(1u << b)) | (unsigned)on << b);
	rig.cut[b] = (uint8_t)((rig.cut[b] & ~(1u << a)) | (unsigned)on << a);
}

void rig_heal(void)
{
	memset(rig.cut, 0, sizeof(rig.cut));
	rig.loss_permille = 0;
}

void rig_view(const struct view *v)
{
	for (uint8_t n = 0; n < rig.nodes; n++) {
		struct event ev = { .kind = EVENT_VIEW, .view = v };

		if (rig.node[n].r)
			step(n, &ev);
	}
}

/* ---- clients --------------------------------------------------------------------------------- */

static void send_open(uint32_t c, uint8_t n)
{
	uint8_t value[WIRE_OPEN_BYTES] = { [WIRE_OPEN_RELEASE] = RELEASE_FLOOR };
	struct wire_header h = {
		.kind = WIRE_REQUEST, .cluster = RIG_CLUSTER, .from = 0xff, .to = n
	};
	struct wire_message m = {
		.type = WIRE_OPEN, .id = c + 1, .value = value, .value_bytes = WIRE_OPEN_BYTES
	};
	struct event ev = { .kind = EVENT_REQUEST, .header = &h, .message = &m };

	store_u64(value, rig.client[c].id + 1);
	rig.client[c].first_used[n] = rig.client[c].id + 1;
	step(n, &ev);
}

/* old_flags: of a request first sent then, before this client opened its session there. */
static uint8_t old_flags(uint8_t n, uint32_t c, uint64_t sent_ns)
{
	return WIRE_OLD | (sent_ns >= rig.node[n].sure_ns[c] ? WIRE_SURE : 0);
}

static void send_request(uint8_t n, uint64_t session, struct wire_message *m)
{
	struct wire_header h = { .kind = WIRE_REQUEST,
				 .cluster = RIG_CLUSTER,
				 .session = session,
				 .to_incarnation = rig.node[n].incarnation,
				 .from = 0xff,
				 .to = n };
	struct event ev = { .kind = EVENT_REQUEST, .header = &h, .message = m };

	ev.entry = m->type == WIRE_GET ? entry_of(n, key_of(m->key), false) : NULL;
	ev.from.port = (uint16_t)(session & 0xffff);
	step(n, &ev);
}

/* client_send: the request of this client, to the node it has chosen. */
static void client_send(uint32_t c)
{
	struct rig_client *k = &rig.client[c];
	struct rig_node *node = &rig.node[k->node];
	uint8_t key = (uint8_t)('A' + k->key), delta[8];
	struct wire_message m = { .type = k->type, .key = &key, .key_bytes = 1, .id = k->id };

	k->sent_ns = rig.now;
	if (!node->r || rig.now < node->paused_ns)
		return;
	if (node->session[c] == 0)
		send_open(c, k->node);
	if (node->session[c] == 0)
		return;
	if (k->type != WIRE_GET) {
		store_u64(delta, 1);
		m.value = delta;
		m.value_bytes = k->type == WIRE_DEL ? 0 : 8;
		if (k->prior == 0) {
			k->prior = writer_make(k->node, node->incarnation);
			k->home = k->node;
		} else if (k->prior != writer_make(k->node, node->incarnation)) {
			k->moved = true;
		}
		if (k->moved) {
			m.prior = (uint32_t)k->prior;
			if (k->first_used[k->node] > k->id)
				m.flags = old_flags(k->node, c, k->begun_ns);
		}
	}
	send_request(k->node, node->session[c], &m);
}

static void client_begin(uint32_t c)
{
	struct rig_client *k = &rig.client[c];
	uint8_t n = (uint8_t)rig_rand(rig.nodes);

	if (!(rig.asked >> n & 1) || rig.quiet)
		return;
	k->node = n;
	if (rig.node[n].r && rig.node[n].session[c] == 0 && rig.now >= rig.node[n].paused_ns)
		send_open(c, n);
	k->type = rig_rand(10) < 7 ? WIRE_INCR : WIRE_GET;
	k->key = (uint8_t)rig_rand(RIG_COUNTERS);
	if (rig_rand(3) == 0) {
		static const enum wire_type types[] = { WIRE_PUT, WIRE_DEL, WIRE_DEL, WIRE_CAS };

		k->type = types[rig_rand(4)];
		k->key = (uint8_t)(RIG_COUNTERS + rig_rand(RIG_KEYS - RIG_COUNTERS));
	}
	k->id++;
	k->begun_ns = rig.now;
	k->prior = 0;
	k->moved = false;
	k->floor_ok = rig.ok[k->key] > rig.seen[k->key] ? rig.ok[k->key] : rig.seen[k->key];
	client_send(c);
}

static void client_look(uint32_t c)
{
	struct rig_client *k = &rig.client[c];

	if (k->type == 0) {
		if (rig_rand(20) == 0)
			client_begin(c);
		return;
	}
	if (rig.now - k->sent_ns < RESEND_NS)
		return;
	if (rig_rand(3) == 0)
		k->node = (uint8_t)((k->node + 1) % rig.nodes);
	if (!(rig.asked >> k->node & 1))
		k->node = (uint8_t)__builtin_ctz(rig.asked);
	client_send(c);
}

static void seen(uint8_t key, int64_t number)
{
	if (number > rig.seen[key])
		rig.seen[key] = number;
}

static void update_done(struct rig_client *k, uint8_t n, const struct wire_message *m)
{
	bool refused = m->status == STATUS_BUSY || m->status == STATUS_NOT_SERVING ||
		       m->status == STATUS_NO_SPACE;

	if (k->type != WIRE_INCR && !refused) {
		k->done++;
	} else if (m->status == STATUS_OK) {
		rig.ok[k->key]++;
		k->done++;
		assert_int_equal(m->value_bytes, 8);
		seen(k->key, (int64_t)load_u64(m->value));
	} else if (m->status == STATUS_UNKNOWN || m->status == STATUS_EVICTED) {
		rig.maybe[k->key]++;
		k->unknown += m->status == STATUS_UNKNOWN;
		k->evicted += m->status == STATUS_EVICTED;
	} else if (refused) {
		if (k->moved || n != k->home)
			return; /* says nothing about the first attempt: ask again later */
		k->refused++;
	} else {
		fail_msg("answer %s", status_name((enum status)m->status));
	}
	k->type = 0;
}

static void read_done(struct rig_client *k, const struct wire_message *m)
{
	int64_t number = 0;

	if (m->status != STATUS_OK && m->status != STATUS_NOT_FOUND) {
		k->refused++;
		k->type = 0;
		return;
	}
	if (m->status == STATUS_OK)
		assert_true(number_parse(m->value, m->value_bytes, &number));
	if (number < k->floor_ok)
		fail_msg("stale read: %lld, %lld were acknowledged before", (long long)number,
			 (long long)k->floor_ok);
	seen(k->key, number);
	rig.reads++;
	k->type = 0;
}

static void on_reply(uint8_t n, const struct action *x)
{
	struct wire_message m = x->message;
	struct rig_node *node = &rig.node[n];

	if (m.type == WIRE_OPENED) {
		if (m.status == STATUS_OK)
			node->session[m.id - 1] = load_u64(m.value);
		node->sure_ns[m.id - 1] = wire_sure_from_ns(&m, rig.now);
		return;
	}
	if (x->lease && rig.now >= replica_lease_end_ns(node->r)) {
		m.status = STATUS_NOT_SERVING;
		m.value_bytes = 0;
	}
	for (uint32_t c = 0; c < RIG_CLIENTS_MAX; c++) {
		struct rig_client *k = &rig.client[c];

		if (node->session[c] != x->session || x->session == 0)
			continue;
		if (rig.by_hand && c == rig.hand) {
			if (m.id < rig.hand_id)
				return;
			rig.result = m;
			if (m.value_bytes)
				memcpy(rig.result_value, m.value, m.value_bytes);
			rig.results++;
			return;
		}
		if (m.status == STATUS_NO_SESSION) {
			node->session[c] = 0;
			return;
		}
		if (k->type == 0 || m.id != k->id)
			return;
		if (k->type == WIRE_GET)
			read_done(k, &m);
		else
			update_done(k, n, &m);
		rig.last_progress = rig.now;
		return;
	}
}

void rig_request(uint8_t n, enum wire_type type, uint8_t key, uint64_t id, const char *value,
		 struct op_ts expected)
{
	uint8_t byte = (uint8_t)('A' + key), delta[8];
	struct wire_message m = { .type = type,
				  .key = &byte,
				  .key_bytes = 1,
				  .id = id,
				  .ts = expected,
				  .prior = rig.prior };

	if (!rig.by_hand)
		rig.hand_id = id;
	rig.by_hand = true;
	if (rig.node[n].session[rig.hand] == 0)
		send_open(rig.hand, n);
	if (rig.old_ns != 0)
		m.flags = old_flags(n, rig.hand, rig.old_ns);
	if (type == WIRE_INCR) {
		store_u64(delta, (uint64_t)strtoll(value, NULL, 10));
		m.value = delta;
		m.value_bytes = 8;
	} else if (value) {
		m.value = (const uint8_t *)value;
		m.value_bytes = (uint16_t)strlen(value);
	}
	send_request(n, rig.node[n].session[rig.hand], &m);
}

/* ---- time ------------------------------------------------------------------------------------ */

static void give(struct packet *p)
{
	struct wire_header h = { .kind = p->raft ? WIRE_RAFT : WIRE_PEER,
				 .cluster = RIG_CLUSTER,
				 .from_incarnation = p->from_incarnation,
				 .to_incarnation = p->to_incarnation,
				 .from = p->from,
				 .to = p->to };
	struct event ev = { .header = &h };
	struct raft_message raft;
	uint32_t offset = 0;
	uint64_t above;

	if (p->raft) {
		ev.kind = EVENT_RAFT;
		assert_int_equal(raft_message_decode(p->data, p->bytes, &offset, &raft), WIRE_OK);
		ev.raft = &raft;
		step(p->to, &ev);
		return;
	}
	ev.kind = EVENT_PEER;
	ev.message = &p->m;
	p->m.key = p->data;
	p->m.value = p->data + p->m.key_bytes;
	if (p->m.type == WIRE_COPY)
		ev.entry = entry_of(p->to, key_of(p->m.key), has_space(p->to));
	if (p->m.type == WIRE_FETCH && replica_walk(rig.node[p->to].r, &p->m, &above))
		walk(p->to, (uint32_t)p->m.id, above, &ev);
	step(p->to, &ev);
}

static void disk(uint8_t n)
{
	struct rig_node *node = &rig.node[n];

	if (node->writing != 0 && rig.now >= node->durable_at_ns) {
		struct event ev = { .kind = EVENT_DURABLE,
				    .durable_seq = node->writing - node->log_start };

		node->log_durable = node->writing;
		node->writing = 0;
		step(n, &ev);
	}
	if (node->writing == 0 && node->log_count > node->log_durable) {
		node->writing = node->log_count;
		node->durable_at_ns = rig.now + (rig.disk_us / 2 + rig_rand(rig.disk_us)) * 1000;
	}
}

/* space: what a worker with one shard would say of it. */
static void space(struct replica *r, enum space space)
{
	replica_set_space(r, space, rig.room ? rig.room : UINT32_MAX);
}

static void sweep(uint8_t n)
{
	uint8_t key = (uint8_t)rig_rand(RIG_KEYS);
	struct rig_node *node = &rig.node[n];

	if (!node->present[key] || entry_exists(&node->e[key]))
		return;
	if (node->e[key].version == 0) {
		node->present[key] = false;
		return;
	}
	replica_limits(node->r)->tight = rig.greedy;
	if (replica_tombstone(node->r, &node->e[key]) == TOMBSTONE_GOES) {
		log_effects(n);
		log_forget(n, key);
		node->present[key] = false;
	}
}

static void turn(void)
{
	uint32_t kept = 0;

	rig.now += STEP_NS;
	for (uint32_t i = 0; i < net_end; i++) {
		struct packet p;

		if (!net[i].used || net[i].at_ns > rig.now)
			continue;
		if (rig.node[net[i].to].r && rig.now < rig.node[net[i].to].paused_ns)
			continue;
		p = net[i];
		net[i].used = false;
		if (rig.node[p.to].r)
			give(&p);
	}
	for (uint32_t i = 0; rig.in_order && i < net_end; i++)
		if (net[i].used && i != kept++)
			net[kept - 1] = net[i], net[i].used = false;
	while (net_end > 0 && !net[net_end - 1].used)
		net_end--;
	for (uint8_t n = 0; n < rig.nodes; n++) {
		struct event ev = { .kind = EVENT_TICK };

		if (!rig.node[n].r || rig.now < rig.node[n].paused_ns)
			continue;
		disk(n);
		if (rig.room)
			space(rig.node[n].r, SPACE_OK);
		if (replica_deadline_ns(rig.node[n].r) <= rig.now)
			step(n, &ev);
		sweep(n);
	}
	for (uint32_t c = 0; c < rig.clients; c++)
		client_look(c);
	for (uint8_t n = 0; n < rig.nodes; n++)
		if (rig.node[n].stale_ns && rig.now >= rig.node[n].paused_ns)
			rig.node[n].stale_ns = 0;
}

void rig_run(uint64_t ms)
{
	for (uint64_t i = 0; i < ms * RIG_MS / STEP_NS; i++) {
		turn();
		if (i % 16 == 0)
			for (uint8_t n = 0; n < rig.nodes; n++)
				if (rig.node[n].r && !rig.has_conflict)
					replica_check(rig.node[n].r);
	}
}

int rig_leader(void)
{
	for (uint8_t n = 0; n < rig.nodes; n++)
		if (rig.node[n].r && raft_ready(replica_raft(rig.node[n].r)))
			return n;
	return -1;
}

bool rig_all_applied(void)
{
	uint64_t commit = 0;

	for (uint8_t n = 0; n < rig.nodes; n++)
		if (rig.node[n].r)
			commit = max_u64(commit, raft_last(replica_raft(rig.node[n].r)));
	for (uint8_t n = 0; n < rig.nodes; n++)
		if (rig.node[n].r && raft_shard_applied(rig.node[n].r) < commit)
			return false;
	return true;
}

/* rig_settle: clients finish what they have begun, everybody applies everything. */
void rig_settle(uint64_t ms)
{
	for (uint64_t passed = 0; passed < ms; passed += 10) {
		bool idle = true;

		rig_run(10);
		for (uint32_t c = 0; c < rig.clients; c++)
			idle &= rig.client[c].type == 0;
		if (idle && rig_all_applied() && rig_leader() >= 0)
			return;
	}
	fail_msg("not quiet after %llu ms", (unsigned long long)ms);
}

/* ---- checks ---------------------------------------------------------------------------------- */

static void same_sessions(uint8_t a, uint8_t b)
{
	struct raft_shard *x = raft_shard_of(rig.node[a].r), *y = raft_shard_of(rig.node[b].r);

	assert_int_equal(x->dropped, y->dropped);
	for (uint32_t i = 0; i < x->sessions.count; i++) {
		const struct session *s = &x->sessions.list[i];
		const struct session *t = s->client ? session_of(&y->sessions, s->client) : NULL;

		if (s->client == 0)
			continue;
		assert_non_null(t);
		assert_int_equal(s->used_ns, t->used_ns);
		assert_int_equal(s->floor, t->floor);
		assert_int_equal(s->id, t->id);
		for (uint32_t w = 0; w < x->sessions.window; w++) {
			assert_int_equal(s->window[w].request, t->window[w].request);
			assert_int_equal(s->window[w].fate == 0, t->window[w].fate == 0);
			if (s->window[w].fate == OUTCOME_DONE &&
			    t->window[w].fate == OUTCOME_DONE) {
				assert_int_equal(s->window[w].status, t->window[w].status);
				assert_int_equal(s->window[w].number, t->window[w].number);
				assert_int_equal(s->window[w].ts.version, t->window[w].ts.version);
			}
		}
	}
}

void rig_check_same(void)
{
	int first = -1;

	for (uint8_t n = 0; n < rig.nodes; n++) {
		if (!rig.node[n].r || rig.node[n].r->config.witness)
			continue;
		if (first < 0) {
			first = n;
			continue;
		}
		assert_int_equal(raft_shard_applied(rig.node[n].r),
				 raft_shard_applied(rig.node[first].r));
		for (uint8_t k = 0; k < RIG_KEYS; k++) {
			const struct entry *x = entry_of((uint8_t)first, k, false);
			const struct entry *y = entry_of(n, k, false);
			bool there = x && entry_exists(x);

			assert_int_equal(there, y && entry_exists(y));
			if (!there)
				continue;
			assert_int_equal(x->version, y->version);
			assert_int_equal(x->value_bytes, y->value_bytes);
			assert_memory_equal(entry_value(x), entry_value(y), x->value_bytes);
		}
		same_sessions((uint8_t)first, n);
	}
}

void rig_check_counts(void)
{
	int n = rig_leader();

	assert_true(n >= 0);
	for (uint8_t k = 0; k < RIG_COUNTERS; k++) {
		int64_t value = rig_value((uint8_t)n, k);

		if (value < rig.ok[k] || value > rig.ok[k] + rig.maybe[k])
			fail_msg("key %u: %lld, acknowledged %lld, perhaps %lld more", k,
				 (long long)value, (long long)rig.ok[k], (long long)rig.maybe[k]);
	}
}

void rig_finish(void)
{
	rig_heal();
	for (uint8_t n = 0; n < rig.nodes; n++)
		if (!rig.node[n].r)
			rig_start(n, (uint8_t)rig.node[n].founders);
	rig.quiet = true;
	rig_settle(10000);
	rig_check_same();
	rig_check_counts();
}
