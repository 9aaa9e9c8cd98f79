/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/dataplane/forger.h"

#include "replication/core/value_meta.h"
#include "replication/core/wire/raft_wire.h"
#include "replication/membership/membership_priv.h"
#include "replication/replica_inspect.h"

#define PAYLOAD(buf) ((buf)->data + FRAME_HEADERS_BYTES)
#define KEYS	     12u /* as service_rig's fill writes them */

static const struct frame_addr stranger = { { 2, 0, 0, 0, 0, 0xff }, 9, 0x0a0000ffu };

static struct frame_addr addr_of(uint8_t node, uint16_t shard)
{
	return (struct frame_addr) { { 2, 0, 0, 0, 0, node },
				     (uint16_t)(PORT + (shard == WIRE_SHARD_VIEW ? 0 : shard)),
				     0x0a000000u + node };
}

/* ---- numbers --------------------------------------------------------------------------------- */

static uint64_t edge(struct forger *f)
{
	return RNG_PICK(&f->rng, 0, 1, 2, 3, 7, 24, 25, 63, 64, 255, 256, 1360, 65535, 65536,
			INCARNATION_MAX - 1, INCARNATION_MAX, INT32_MAX, UINT32_MAX - 1, UINT32_MAX,
			1ull << 32, VERSIONS_ABOVE_MAX, VERSIONS_ABOVE_MAX + 1, RAFT_INDEX_MAX - 1,
			RAFT_INDEX_MAX, VERSION_MAX - 2, VERSION_MAX - 1, VERSION_MAX,
			VERSION_MAX + 1, UINT64_MAX - 1, UINT64_MAX);
}

static uint64_t number(struct forger *f)
{
	uint64_t seen = f->seen_count == 0
				? 1
				: f->seen[rng_below(&f->rng, min_u32(f->seen_count, FORGER_SEEN))];

	switch (rng_below(&f->rng, 8)) {
	case 0:
		return rng_next(&f->rng);
	case 1:
		return rng_below(&f->rng, 64);
	case 2:
	case 3:
		return edge(f);
	case 4:
		return seen + rng_below(&f->rng, 5) - 2;
	default:
		return seen;
	}
}

static void note_seen(struct forger *f, uint64_t value)
{
	if (value != 0)
		f->seen[f->seen_count++ % FORGER_SEEN] = value;
}

/* any_ts: mostly one that some key has, or one near it. */
static struct op_ts any_ts(struct forger *f)
{
	struct op_ts ts = { number(f), (uint32_t)number(f) };

	if (f->ts_count != 0 && rng_below(&f->rng, 4) != 0)
		ts = f->ts[rng_below(&f->rng, min_u32(f->ts_count, FORGER_SEEN))];
	if (rng_below(&f->rng, 3) == 0)
		ts.version += rng_below(&f->rng, 6) - 1;
	return ts;
}

/* learn: the numbers of a real frame, each as wide as it may be. */
static void learn(struct forger *f, const uint8_t *payload, uint32_t bytes)
{
	if (payload[3] == WIRE_PEER && bytes >= 64 && load_u64(payload + 40) != 0)
		f->ts[f->ts_count++ % FORGER_SEEN] =
			(struct op_ts) { load_u64(payload + 40), load_u32(payload + 48) };
	for (uint32_t at = 16; at + 8 <= min_u32(bytes, 128); at += 4) {
		note_seen(f, load_u32(payload + at));
		if (at % 8 == 0 && rng_below(&f->rng, 2) == 0)
			note_seen(f, load_u64(payload + at));
	}
}

/* ---- frames ---------------------------------------------------------------------------------- */

static void deliver(struct forger *f, uint8_t to, uint8_t *payload, uint32_t bytes,
		    const struct frame_addr *source, const struct frame_addr *target)
{
	uint8_t data[NETDEV_FRAME_MAX];
	struct netdev_buf buf = { .data = data };

	f->count[bytes > WIRE_HEADER_BYTES ? payload[WIRE_HEADER_BYTES] : 0]++;
	wire_seal(payload, bytes);
	memcpy(data + FRAME_HEADERS_BYTES, payload, bytes);
	buf.bytes = frame_udp_finish(data, bytes, source, target);
	to_node(to, 0xff, &buf);
}

static uint32_t disk_of(uint8_t node)
{
	return worker_disk_id(&rig.node[node].sb[0]);
}

static const struct replica *replica_of(uint8_t node, uint16_t shard)
{
	return worker_replica(rig.node[node].worker[shard % rig.workers], shard);
}

static struct wire_header header_of(struct forger *f, enum wire_kind kind, uint8_t from, uint8_t to,
				    uint16_t shard)
{
	const struct replica *r = replica_of(to, shard == WIRE_SHARD_VIEW ? 0 : shard);
	struct wire_header h = { .kind = kind, .cluster = CLUSTER, .to = to, .shard = shard };

	if (kind == WIRE_REQUEST) {
		h.from = WIRE_NODE_CLIENT;
		h.session = rig.session[to][shard];
		h.to_incarnation = rig.node[to].sb[0].incarnation;
		return h;
	}
	h.from = from;
	h.epoch = r ? replica_view(r)->epoch : 1;
	h.from_incarnation = rig.node[from].sb[0].incarnation;
	h.to_incarnation = rig.node[to].sb[0].incarnation;
	h.disk_id = disk_of(from);
	h.to_disk_id = disk_of(to);
	if (rng_below(&f->rng, 256) == 0)
		h.from_incarnation = (uint32_t)number(f) & INCARNATION_MAX;
	return h;
}

/* ---- frames that are made up ----------------------------------------------------------------- */

struct draft {
	uint8_t key[KEY_BYTES_MAX], value[PIECE_BYTES];
	struct wire_message m;
};

static void fill_bytes(struct forger *f, uint8_t *out, uint32_t bytes)
{
	for (uint32_t at = 0; at < bytes; at += 8) {
		uint64_t n = number(f);

		memcpy(out + at, &n, min_u32(8, bytes - at));
	}
}

static uint32_t any_length(struct forger *f, uint32_t most)
{
	return (uint32_t)min_u64(RNG_PICK(&f->rng, 0, 1, 8, 12, 24, 32, 100, most - 1, most), most);
}

static void draft_key(struct forger *f, struct draft *d, uint16_t shard)
{
	char name[16];

	/* Now and then one of another shard, or a new one. */
	do {
		snprintf(name, sizeof(name), "key%u", (uint32_t)rng_below(&f->rng, KEYS + 4));
	} while (slot_shard_of_key((const uint8_t *)name, (uint32_t)strlen(name), SHARDS) !=
			 shard &&
		 rng_below(&f->rng, 8) != 0);
	d->m.key_bytes = (uint16_t)strlen(name);
	memcpy(d->key, name, d->m.key_bytes);
}

/* draft_meta: the (new) value begins with metadata, mostly of a large value. */
static void draft_meta(struct forger *f, struct draft *d, uint32_t skip)
{
	struct reference r = { .name = { number(f), (uint32_t)number(f) },
			       .bytes = (uint32_t)rng_range(&f->rng, 1, 4000) };
	uint8_t *at = d->value + skip;

	d->m.flags |= WIRE_META;
	if (rng_below(&f->rng, 2) == 0)
		r.name = (struct op_ts) { 0, 0 }; /* as clients say it */
	reference_encode(at, &r);
	d->m.value_bytes = (uint16_t)(skip + META_REFERENCE_BYTES);
	if (rng_below(&f->rng, 3) == 0) {
		at[1] |= META_DEADLINE;
		at[0] += META_DEADLINE_BYTES;
		d->m.value_bytes += META_DEADLINE_BYTES;
	} else if (rng_below(&f->rng, 3) == 0) {
		at[1] = META_DEADLINE;
		at[0] = META_HEAD_BYTES + META_DEADLINE_BYTES;
	}
}

static void draft_value(struct forger *f, struct draft *d)
{
	static const uint16_t exact[] = {
		[WIRE_HELLO] = WIRE_HELLO_BYTES, [WIRE_COPIED] = WIRE_COPIED_BYTES,
		[WIRE_OFFER] = WIRE_OFFER_BYTES, [WIRE_WANT] = WIRE_WANT_BYTES,
		[WIRE_OPEN] = WIRE_OPEN_BYTES,	 [WIRE_INCR] = 8,
	};
	enum wire_type type = d->m.type;
	bool free_value = type == WIRE_INV || type == WIRE_COPY || type == WIRE_PUT ||
			  type == WIRE_CAS || type == WIRE_CASV;

	fill_bytes(f, d->value, sizeof(d->value));
	if (type < ARRAY_LEN(exact) && exact[type] != 0)
		d->m.value_bytes = exact[type];
	else if (type == WIRE_COPY_SESSION)
		d->m.value_bytes = (uint16_t)(24 + 32 * rng_below(&f->rng, 4));
	else if (type == WIRE_PIECE)
		d->m.value_bytes = (uint16_t)any_length(f, PIECE_BYTES);
	else if (free_value && !(d->m.flags & WIRE_TOMBSTONE))
		d->m.value_bytes = (uint16_t)any_length(f, VALUE_BYTES_MAX);
	if (type == WIRE_CASV)
		d->m.ts.version = rng_below(&f->rng, min_u32(d->m.value_bytes, 32) + 1u);
	if (type == WIRE_COPY_SESSION)
		store_u64(d->value + 16, (d->m.value_bytes - 24u) / 32);
	if (type == WIRE_OFFER)
		store_u32(d->value, (uint32_t)rng_range(&f->rng, 1, 4000));
	if (free_value && !(d->m.flags & (WIRE_TOMBSTONE | WIRE_STUB)) &&
	    rng_below(&f->rng, 4) == 0)
		draft_meta(f, d, type == WIRE_CASV ? (uint32_t)d->m.ts.version : 0);
}

static void draft_message(struct forger *f, struct draft *d, enum wire_type type, uint16_t shard)
{
	bool keyed = type == WIRE_INV || type == WIRE_VAL || type == WIRE_COPY ||
		     (type >= WIRE_GET && type <= WIRE_SCAN);

	d->m = (struct wire_message) {
		.type = type, .ts = any_ts(f), .id = number(f), .key = d->key, .value = d->value
	};
	if (type == WIRE_INV)
		d->m.flags =
			(uint8_t)(rng_next(&f->rng) & (WIRE_RMW | WIRE_REPLAY | WIRE_OVERTAKEN));
	if (type == WIRE_COPY)
		d->m.flags = (uint8_t)(rng_next(&f->rng) &
				       (WIRE_RMW | WIRE_VALID | WIRE_STUB | WIRE_META));
	if (type == WIRE_COPY && !(d->m.flags & WIRE_STUB))
		d->m.flags &= (uint8_t)~WIRE_META;
	if ((type == WIRE_INV || type == WIRE_COPY) && rng_below(&f->rng, 4) == 0)
		d->m.flags |= WIRE_TOMBSTONE;
	if (wire_has_request_id(type))
		d->m.request_id = (struct request_id) { number(f), number(f) };
	if ((wire_has_request_id(type) || type == WIRE_FETCH ||
	     (type >= WIRE_PUT && type < WIRE_SCAN)) &&
	    rng_below(&f->rng, 2) == 0)
		d->m.prior = (uint32_t)number(f);
	if (keyed)
		draft_key(f, d, shard);
	draft_value(f, d);
}

static const uint8_t peer_types[] = { WIRE_INV,	  WIRE_ACK,  WIRE_VAL,		WIRE_HELLO,
				      WIRE_FETCH, WIRE_COPY, WIRE_COPY_SESSION, WIRE_COPIED,
				      WIRE_OFFER, WIRE_WANT, WIRE_PIECE };
static const uint8_t request_types[] = { WIRE_OPEN, WIRE_GET,  WIRE_PUT,  WIRE_DEL,
					 WIRE_CAS,  WIRE_INCR, WIRE_CASV, WIRE_DELV,
					 WIRE_SCAN, WIRE_WANT, WIRE_PIECE };

static void make_messages(struct forger *f, enum wire_kind kind, uint8_t from, uint8_t to)
{
	uint16_t shard = (uint16_t)rng_below(&f->rng, SHARDS);
	struct wire_header h = header_of(f, kind, from, to, shard);
	struct frame_addr source = kind == WIRE_PEER ? addr_of(from, shard) : stranger;
	struct frame_addr target = addr_of(to, shard);
	uint8_t payload[2 * FRAME_PAYLOAD_MAX];
	uint32_t bytes = WIRE_HEADER_BYTES;
	struct draft d;

	wire_header_encode(payload, &h);
	do {
		uint8_t type =
			kind == WIRE_PEER
				? peer_types[rng_below(&f->rng, ARRAY_LEN(peer_types))]
				: request_types[rng_below(&f->rng, ARRAY_LEN(request_types))];

		draft_message(f, &d, (enum wire_type)type, shard);
		if (bytes + wire_message_bytes(&d.m) > FRAME_PAYLOAD_MAX)
			break;
		wire_message_encode(payload + bytes, &d.m);
		bytes += wire_message_bytes(&d.m);
	} while (rng_below(&f->rng, 3) == 0);
	deliver(f, to, payload, bytes, &source, &target);
}

/* ---- Raft ------------------------------------------------------------------------------------ */

static void draft_entry(struct forger *f, struct raft_message *m, uint8_t *data)
{
	m->entry = (struct raft_entry) { .index = m->index + 1,
					 .term = rng_below(&f->rng, 2) ? m->term : m->log_term,
					 .kind = (uint8_t)rng_below(&f->rng, 3),
					 .data = data };
	if (m->entry.kind == RAFT_ENTRY_CONF) {
		m->entry.bytes = RAFT_CONF_BYTES;
		data[0] = (uint8_t)rng_range(&f->rng, 1, 0x7f);
		data[1] = rng_below(&f->rng, 2) ? 0 : (uint8_t)rng_below(&f->rng, 0x80);
		data[2] = (uint8_t)(rng_below(&f->rng, 0x80) & (uint8_t)~data[0]);
		data[3] = 0;
	} else if (m->entry.kind == RAFT_ENTRY_DATA) {
		m->entry.bytes = (uint16_t)any_length(f, RAFT_ENTRY_BYTES_MAX);
	}
}

/* A state of the view service with other numbers in it: it is still one. */
static uint32_t draft_state(struct forger *f, uint8_t to, uint8_t *out)
{
	struct membership_state s = *membership_state(service(to)), again;
	uint8_t bytes[MEMBERSHIP_STATE_BYTES];
	uint32_t count;

	s.revision += rng_below(&f->rng, 4);
	for (uint64_t n = rng_range(&f->rng, 1, 4); n > 0; n--) {
		struct membership_node *node = &s.node[rng_below(&f->rng, NODES_MAX)];
		uint32_t value = (uint32_t)number(f);

		switch (rng_below(&f->rng, 9)) {
		case 0:
			s.revision = number(f);
			break;
		case 1:
			s.epoch = value;
			break;
		case 2:
			s.members = (uint8_t)(value & 0x7f);
			break;
		case 3:
			s.shadows = (uint8_t)(value & 0x7f & ~s.members);
			break;
		case 4:
			node->incarnation = value & INCARNATION_MAX;
			break;
		case 5:
			node->since = value;
			break;
		case 6:
			node->floor = value & INCARNATION_MAX;
			break;
		case 7:
			node->disk_id = value;
			break;
		default:
			s.versions_above = number(f);
		}
	}
	count = membership_state_encode(bytes, &s);
	if (!membership_state_decode(bytes, count, &again))
		count = membership_state_encode(bytes, membership_state(service(to)));
	memcpy(out, bytes, count);
	return count;
}

static void draft_conf(struct forger *f, uint8_t *out)
{
	memset(out, 0, RAFT_CONF_BYTES);
	out[0] = (uint8_t)rng_range(&f->rng, 1, 0x7f);
}

static uint32_t draft_service(struct forger *f, uint8_t type, uint8_t to, uint8_t *out)
{
	static const uint16_t bytes[] = {
		[MEMBERSHIP_REPORT] = MEMBERSHIP_REPORT_BYTES,
		[MEMBERSHIP_GRANT] = MEMBERSHIP_GRANT_BYTES,
		[MEMBERSHIP_COMMAND] = MEMBERSHIP_COMMAND_BYTES,
		[MEMBERSHIP_RESULT] = MEMBERSHIP_RESULT_BYTES,
		[MEMBERSHIP_CONTACT] = MEMBERSHIP_CONTACT_BYTES,
		[MEMBERSHIP_QUESTION] = MEMBERSHIP_QUESTION_BYTES,
		[MEMBERSHIP_VERDICT] = MEMBERSHIP_ANSWER_BYTES,
	};

	fill_bytes(f, out, 512);
	if (type == MEMBERSHIP_GRANT) {
		store_u64(out, service(to)->report_seq);
		store_u64(out + 8, rng_below(&f->rng, rig.now_ns));
		draft_conf(f, out + 28);
		if (out[32] & GRANT_STATE)
			return MEMBERSHIP_GRANT_BYTES + draft_state(f, to, out + 40);
	} else if (type == MEMBERSHIP_COMMAND) {
		out[8] = (uint8_t)rng_below(&f->rng, 10);
		out[9] = (uint8_t)rng_below(&f->rng, 9);
		out[35] = 0;
	} else if (type == MEMBERSHIP_VERDICT) {
		store_u32(out, rig.node[to].config.membership.life);
		store_u32(out + 4, (uint32_t)number(f) & INCARNATION_MAX);
		draft_conf(f, out + 16);
		out[20] = (uint8_t)rng_below(&f->rng, VERDICT_RIVAL + 1u);
	} else if (type == MEMBERSHIP_RESULT) {
		out[16] = (uint8_t)rng_below(&f->rng, COMMAND_CODE_COUNT);
	}
	return bytes[type];
}

static const uint8_t service_types[] = { MEMBERSHIP_REPORT, MEMBERSHIP_GRANT,	MEMBERSHIP_COMMAND,
					 MEMBERSHIP_RESULT, MEMBERSHIP_CONTACT, MEMBERSHIP_QUESTION,
					 MEMBERSHIP_VERDICT };

/* near: what the receiver's group has there, or a number. */
static uint64_t near(struct forger *f, uint64_t real)
{
	return rng_below(&f->rng, 4) == 0 ? number(f) : real + rng_below(&f->rng, 3);
}

static void draft_raft(struct forger *f, struct raft_message *m, uint8_t to, uint16_t shard,
		       uint8_t *data)
{
	bool view = shard == WIRE_SHARD_VIEW;
	const struct raft *raft =
		view ? membership_raft(service(to)) : replica_raft(replica_of(to, shard));
	uint64_t some = rng_next(&f->rng); /* and of these again, or most frames have all flags */

	*m = (struct raft_message) { .type = (uint8_t)rng_range(&f->rng, RAFT_PRE_VOTE,
								RAFT_READ_ACK),
				     .flags = (uint8_t)(some & rng_next(&f->rng)),
				     .term = (uint32_t)near(f, raft_term(raft)),
				     .index = near(f, raft_last(raft)),
				     .log_term = (uint32_t)near(f, raft_term(raft)),
				     .commit = near(f, raft_commit(raft)),
				     .id = number(f),
				     .payload = data };
	if (rng_below(&f->rng, 3) == 0)
		m->log_term = m->term;
	if (m->type == RAFT_HEARTBEAT_ACK)
		m->promise_us = (uint32_t)number(f);
	fill_bytes(f, data, RAFT_PAYLOAD_MAX);
	if (m->type == RAFT_APPEND && m->index < RAFT_INDEX_MAX && rng_below(&f->rng, 4) != 0)
		draft_entry(f, m, data);
	if (view && m->entry.kind == RAFT_ENTRY_DATA && m->entry.bytes != 0)
		m->entry.bytes = (uint16_t)draft_state(f, to, data);
	if (m->type == RAFT_SNAPSHOT) {
		draft_conf(f, data);
		m->payload_bytes = RAFT_CONF_BYTES;
		if (view)
			m->payload_bytes += (uint16_t)draft_state(f, to, data + RAFT_CONF_BYTES);
	}
}

static void make_raft(struct forger *f, uint8_t from, uint8_t to, bool view)
{
	uint16_t shard = view ? WIRE_SHARD_VIEW : (uint16_t)rng_below(&f->rng, SHARDS);
	struct wire_header h = header_of(f, WIRE_RAFT, from, to, shard);
	struct frame_addr source = addr_of(from, shard), target = addr_of(to, shard);
	uint8_t payload[2 * FRAME_PAYLOAD_MAX], data[RAFT_PAYLOAD_MAX + 8];
	struct raft_message m;

	draft_raft(f, &m, to, shard, data);
	if (view && rng_below(&f->rng, 2) == 0) {
		uint8_t type = service_types[rng_below(&f->rng, ARRAY_LEN(service_types))];

		m = (struct raft_message) { .type = type, .payload = data };
		m.payload_bytes = (uint16_t)draft_service(f, type, to, data);
	}
	wire_header_encode(payload, &h);
	raft_message_encode(payload + WIRE_HEADER_BYTES, &m);
	deliver(f, to, payload, WIRE_HEADER_BYTES + raft_message_bytes(&m), &source, &target);
}

/* make_path: how large may a frame be? */
static void make_path(struct forger *f, uint8_t from, uint8_t to)
{
	struct wire_header h = { .kind = WIRE_PATH, .cluster = CLUSTER, .from = from, .to = to };
	struct frame_addr source = addr_of(from, 0), target = addr_of(to, 0);
	uint8_t payload[FRAME_PAYLOAD_MAX];

	wire_header_encode(payload, &h);
	fill_bytes(f, payload + WIRE_HEADER_BYTES, 64);
	payload[WIRE_HEADER_BYTES] = (uint8_t)rng_below(&f->rng, 3);
	deliver(f, to, payload, 48 + (uint32_t)rng_below(&f->rng, 32), &source, &target);
}

/* ---- frames that were on their way ----------------------------------------------------------- */

/* change: one number of the header, of a message's head, or behind it. */
static void change(struct forger *f, uint8_t *payload, uint32_t bytes)
{
	uint32_t width = 1u << rng_below(&f->rng, 4), end = bytes - width;
	uint32_t most = rng_below(&f->rng, 3) == 0 ? end : min_u32(end, 96);
	uint32_t at = (uint32_t)rng_range(&f->rng, rng_below(&f->rng, 8) == 0 ? 16 : 32, most);
	uint64_t n = number(f);

	if (width == 1 && rng_below(&f->rng, 2) == 0)
		n = payload[at] ^ 1u << rng_below(&f->rng, 8);
	memcpy(payload + at / width * width, &n, width);
}

/* kind_of: of a frame, as FORGE_*. */
static uint8_t kind_of(const uint8_t *payload)
{
	if (payload[3] == WIRE_RAFT)
		return load_u16(payload + 30) == WIRE_SHARD_VIEW ? FORGE_SERVICE : FORGE_SHARDS;
	return payload[3] == WIRE_PEER	    ? FORGE_PEERS
	       : payload[3] == WIRE_REQUEST ? FORGE_REQUESTS
					    : FORGE_PATHS;
}

/* replay: false: nothing of that kind has been heard. */
static bool replay(struct forger *f, uint8_t to)
{
	uint8_t payload[FRAME_PAYLOAD_MAX];
	struct frame_addr self = addr_of(to, 0);
	struct frame_info info;
	struct netdev_buf *kept;

	if (rig.kept_count == 0)
		return false;
	kept = &rig.kept[rng_below(&f->rng, rig.kept_count)];
	if (frame_parse(kept->data, kept->bytes, &self, &info) != FRAME_UDP ||
	    info.payload_bytes < 40)
		return false;
	memcpy(payload, info.payload, info.payload_bytes);
	learn(f, payload, info.payload_bytes);
	if (!(f->kinds & kind_of(payload)))
		return false;
	for (uint64_t n = rng_below(&f->rng, 4); n > 0; n--)
		change(f, payload, info.payload_bytes);
	deliver(f, to, payload, info.payload_bytes, &info.source, &info.target);
	return true;
}

/* ---- the door -------------------------------------------------------------------------------- */

void forger_begin(struct forger *f, uint64_t seed, uint8_t kinds)
{
	*f = (struct forger) { .rng = rng_make(seed, 1), .kinds = kinds };
	if (rig.engine != ENGINE_RAFT)
		f->kinds &= (uint8_t)~FORGE_SHARDS;
}

void forger_listen(struct forger *f, uint8_t node)
{
	(void)f;
	for (uint32_t i = 0; i < rig.kept_count; i++)
		free(rig.kept[i].data);
	rig.kept_count = 0;
	rig.keeps = (uint8_t)(node + 1);
}

void forger_send(struct forger *f, uint8_t to)
{
	uint8_t from = (uint8_t)((to + 1 + rng_below(&f->rng, rig.count - 1u)) % rig.count), kind;

	if (rng_below(&f->rng, 2) == 0 && rig.keeps == to + 1 && replay(f, to))
		return;
	do
		kind = (uint8_t)(1u << rng_below(&f->rng, 5));
	while (!(f->kinds & kind));
	if (kind == FORGE_PATHS)
		make_path(f, from, to);
	else if (kind == FORGE_PEERS || kind == FORGE_REQUESTS)
		make_messages(f, kind == FORGE_PEERS ? WIRE_PEER : WIRE_REQUEST, from, to);
	else
		make_raft(f, from, to, kind == FORGE_SERVICE);
}
