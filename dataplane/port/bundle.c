/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/bundle.h"

#include "replication/core/session/session_id.h"

#define KIND_MASK	0x7fu /* without the bit that marks a sealed frame */
#define SEARCH_PROBES	25u   /* intervals between searches for a larger size */
#define TOKEN_TIME_BITS 10u   /* a token counts time in units of about a microsecond */
#define LOSS_RATIO	8u    /* trains are suspended if more than one packet in 8 is lost */
#define BACKOFF_MAX	6u

#define CONGESTED_PROBES 25u /* intervals for which a confirmation lasts at a congested end */

/* Layout of a control datagram. */
#define BYTES_AT     4u
#define BYTES_MAX_AT 6u
#define TOKEN_AT     8u
#define ECHO_AT	     16u
#define SENT_AT	     24u
#define FROM_AT	     28u
#define GROUP_AT     32u

_Static_assert(BUNDLE_BURST <= 64, "a burst fits a bit set");
_Static_assert(((WIRE_MAGIC ^ BUNDLE_MARK) > FRAME_PAYLOAD_MAX) &&
		       ((BUNDLE_CONTROL_MAGIC ^ BUNDLE_MARK) > FRAME_PAYLOAD_MAX),
	       "no magic number is a marked length");

bool bundle_may_contain(const uint8_t *payload, uint32_t bytes)
{
	if (bytes < WIRE_HEADER_BYTES || bytes > FRAME_PAYLOAD_MAX ||
	    load_u16(payload) != WIRE_MAGIC)
		return false;
	uint8_t kind = payload[WIRE_KIND_AT] & KIND_MASK;

	return kind >= WIRE_PEER && kind <= WIRE_RAFT &&
	       load_u16(payload + BUNDLE_SHARD_AT) < SHARDS_MAX;
}

/* ---- control datagrams ----------------------------------------------------------------------- */

static uint32_t control_bytes(const struct bundle_control *c)
{
	return c->kind == BUNDLE_CONFIRM ? BUNDLE_CONTROL_BYTES : c->bytes;
}

uint32_t bundle_control_encode(const struct bundle_control *c, uint8_t *payload)
{
	memset(payload, 0, control_bytes(c));
	store_u16(payload, BUNDLE_CONTROL_MAGIC);
	payload[BUNDLE_KIND_AT] = c->kind;
	payload[BUNDLE_FLAGS_AT] = c->flags;
	store_u16(payload + BYTES_AT, c->bytes);
	store_u16(payload + BYTES_MAX_AT, c->bytes_max);
	store_u64(payload + TOKEN_AT, c->token);
	store_u64(payload + ECHO_AT, c->echo);
	store_u32(payload + SENT_AT, c->sent);
	payload[FROM_AT] = c->from;
	store_u16(payload + BUNDLE_SHARD_AT, c->shard);
	store_u64(payload + GROUP_AT, c->group);
	return control_bytes(c);
}

bool bundle_control_decode(const uint8_t *payload, uint32_t bytes,
			   struct bundle_control *ret_control)
{
	if (bytes < BUNDLE_CONTROL_BYTES || !bundle_is_control(payload, bytes))
		return false;
	struct bundle_control c = { .token = load_u64(payload + TOKEN_AT),
				    .echo = load_u64(payload + ECHO_AT),
				    .group = load_u64(payload + GROUP_AT),
				    .bytes = load_u16(payload + BYTES_AT),
				    .bytes_max = load_u16(payload + BYTES_MAX_AT),
				    .shard = load_u16(payload + BUNDLE_SHARD_AT),
				    .sent = load_u32(payload + SENT_AT),
				    .kind = payload[BUNDLE_KIND_AT],
				    .flags = payload[BUNDLE_FLAGS_AT],
				    .from = payload[FROM_AT] };

	if (c.kind < BUNDLE_PROBE || c.kind > BUNDLE_CONFIRM || bytes != control_bytes(&c) ||
	    c.bytes < BUNDLE_CONTROL_BYTES || c.bytes > BUNDLE_BYTES_MAX || c.bytes_max < c.bytes ||
	    c.shard >= SHARDS_MAX || (c.from >= NODES_MAX && c.from != WIRE_NODE_CLIENT))
		return false;
	*ret_control = c;
	return true;
}

/* A token proves its own route, size and time, so that answering a probe needs no state. */
static uint64_t token_of(const struct bundle_end *end, const struct bundle_route *route,
			 uint16_t bytes, uint32_t time)
{
	uint64_t hash = session_id_of(end->secret, route->remote | (uint64_t)route->shard << 48,
				      (uint64_t)bytes << 32 | time);

	return hash << 32 | time;
}

static bool wants_trains(const struct bundle_route *route, uint64_t now_ns)
{
	return route->offload && now_ns >= route->path->trains.resume_ns;
}

static struct bundle_control control_of(const struct bundle_end *end,
					const struct bundle_route *route, uint8_t kind,
					uint16_t bytes, uint64_t now_ns)
{
	return (struct bundle_control) {
		.token = token_of(end, route, bytes, (uint32_t)(now_ns >> TOKEN_TIME_BITS)),
		.group = session_id_of(end->secret, route->remote, 0),
		.bytes = bytes,
		.bytes_max = route->bytes_max,
		.shard = route->shard,
		.sent = route->path->trains.sent,
		.kind = kind,
		.flags = wants_trains(route, now_ns) ? BUNDLE_OFFLOAD : 0,
		.from = end->node,
	};
}

/*
 * A probe is a short train, so a path may pass probes and still drop longer trains. A control
 * datagram follows the trains that it counts on the same ports, which reveals such a loss.
 */
static void check_loss(const struct bundle_end *end, struct bundle_path *path,
		       const struct bundle_control *c, uint64_t now_ns)
{
	struct bundle_trains *t = &path->trains;
	uint64_t search_ns = SEARCH_PROBES * end->timing.probe_ns;
	int64_t sent = (int32_t)(c->sent - t->remote_sent), lost = sent - t->received;
	bool continuous = now_ns < path->valid_ns && c->group == path->group;

	t->remote_sent = c->sent;
	t->received = 0;
	if (!continuous || lost <= 0 || lost * LOSS_RATIO <= sent || now_ns < t->resume_ns)
		return;
	if (now_ns - t->resume_ns > search_ns << t->backoff)
		t->backoff = 0;
	t->resume_ns = now_ns + (search_ns << t->backoff);
	if (t->backoff < BACKOFF_MAX)
		t->backoff++;
}

/* Returns false if the datagram does not echo a recent token. */
static bool confirm(const struct bundle_end *end, const struct bundle_route *route,
		    const struct bundle_control *c, uint64_t now_ns)
{
	uint32_t time = (uint32_t)c->echo, age = (uint32_t)(now_ns >> TOKEN_TIME_BITS) - time;
	uint64_t age_ns = (uint64_t)age << TOKEN_TIME_BITS, valid_ns = end->timing.probe_ns * 5 / 2;
	struct bundle_path *path = route->path;

	if (end->is_congested)
		valid_ns = end->timing.probe_ns * CONGESTED_PROBES;
	if (age_ns >= valid_ns || c->echo != token_of(end, route, c->bytes, time))
		return false;
	check_loss(end, path, c, now_ns);
	path->trains.remote_wants = c->flags & BUNDLE_OFFLOAD;
	bool trains = path->trains.remote_wants && wants_trains(route, now_ns);

	if (!trains || c->bytes > path->bytes || c->group != path->group)
		path->trains.valid_ns = 0;
	if (c->bytes_max != path->remote_max)
		path->search_ns = 0;
	path->remote_max = c->bytes_max;
	if (c->bytes < path->bytes && now_ns < path->valid_ns && c->group == path->group)
		return true;
	path->bytes = c->bytes;
	path->group = c->group;
	path->valid_ns = now_ns + valid_ns - age_ns;
	if (trains && (c->flags & BUNDLE_TRAIN))
		path->trains.valid_ns = path->valid_ns;
	/* An exchange confirms both directions, so only one end needs to start the next. */
	if (c->kind == BUNDLE_CONFIRM)
		path->probed_ns = now_ns;
	return true;
}

/* A train probe or answer takes effect when both of its copies have arrived. */
static bool is_complete(struct bundle_trains *t, const struct bundle_control *c)
{
	uint32_t half = (uint32_t)(c->token >> 32) | 1;

	if (c->kind == BUNDLE_CONFIRM || !(c->flags & BUNDLE_TRAIN))
		return true;
	t->half = t->half == half ? 0 : half;
	return t->half == 0;
}

bool bundle_control_receive(const struct bundle_end *end, const struct bundle_route *route,
			    const struct bundle_control *c, uint64_t now_ns,
			    struct bundle_control *ret_response)
{
	if (c->bytes > route->bytes_max || !is_complete(&route->path->trains, c))
		return false;
	if (c->kind != BUNDLE_PROBE && !confirm(end, route, c, now_ns))
		return false;
	if (c->kind == BUNDLE_CONFIRM)
		return false;
	*ret_response = control_of(end, route, c->kind + 1, c->bytes, now_ns);
	ret_response->echo = c->token;
	if (ret_response->flags & BUNDLE_OFFLOAD)
		ret_response->flags |= c->flags & BUNDLE_TRAIN;
	return true;
}

void bundle_elect(const struct bundle_end *end, struct bundle_path *const paths[SHARDS_MAX],
		  uint16_t shard, uint64_t now_ns)
{
	uint64_t members = 0, best = 0;
	uint8_t lead = 0;

	for (uint8_t s = 0; paths[shard] && s < SHARDS_MAX; s++) {
		if (!paths[s] || paths[s]->group != paths[shard]->group ||
		    now_ns >= paths[s]->valid_ns)
			continue;
		uint64_t rank = session_id_of(end->secret, s, 1);

		members |= 1ull << s;
		if (rank >= best) {
			best = rank;
			lead = s;
		}
	}
	for (; members != 0; members &= members - 1)
		paths[__builtin_ctzll(members)]->trains.lead = lead;
}

/* ---- probing --------------------------------------------------------------------------------- */

/* Returns the next smaller size to try, or 0. The sizes suit common MTUs and tunnels. */
static uint16_t size_below(uint16_t bytes)
{
	static const uint16_t sizes[] = { 8772, 5972, 3972, 2972, 1472, 1372, 1232, 972, 548 };

	for (uint32_t i = 0; i < ARRAY_LEN(sizes); i++)
		if (sizes[i] < bytes)
			return sizes[i];
	return 0;
}

static bool has_company(const struct bundle_item *items, uint32_t count,
			const struct bundle_item *item)
{
	/* Datagrams of any size can share a train. */
	uint32_t bytes_max = item->route.offload ? UINT32_MAX : item->route.bytes_max;

	if (item->bytes + WIRE_HEADER_BYTES > bytes_max)
		return false;
	for (const struct bundle_item *other = items; other < items + count; other++)
		if (other != item && other->route.remote == item->route.remote &&
		    other->route.path && other->bytes + item->bytes <= bytes_max)
			return true;
	return false;
}

static bool is_due(const struct bundle_end *end, const struct bundle_path *path, uint64_t now_ns)
{
	uint64_t probe_ns = end->timing.probe_ns;

	if (!path || now_ns < path->probed_ns + probe_ns)
		return false;
	return !end->is_congested || now_ns + probe_ns * CONGESTED_PROBES / 5 >= path->valid_ns;
}

/* A train probe confirms bundles too. Unless the last one succeeded, a plain one accompanies it. */
static uint32_t renew(const struct bundle_end *end, const struct bundle_route *route,
		      uint64_t now_ns, struct bundle_control *ret_probes)
{
	const struct bundle_path *path = route->path;
	struct bundle_control probe = control_of(end, route, BUNDLE_PROBE, path->bytes, now_ns);
	bool trains = path->trains.remote_wants && wants_trains(route, now_ns);
	uint32_t probes = 0;

	if (!trains || now_ns + end->timing.probe_ns >= path->trains.valid_ns)
		ret_probes[probes++] = probe;
	probe.flags |= BUNDLE_TRAIN;
	if (trains)
		ret_probes[probes++] = probe;
	return probes;
}

uint32_t bundle_want(const struct bundle_end *end, const struct bundle_route *route,
		     uint64_t now_ns, struct bundle_control ret_probes[BUNDLE_PROBES_MAX])
{
	struct bundle_path *path = route->path;
	uint32_t probes = 0;

	if (!is_due(end, path, now_ns))
		return 0;
	if (now_ns >= path->wanted_ns + end->timing.probe_ns) {
		path->wanted_ns = now_ns;
		path->wanted = 0;
	}
	if (++path->wanted < end->timing.wanted_min)
		return 0;
	path->probed_ns = now_ns;
	if (path->bytes != 0 && (now_ns >= path->valid_ns || path->bytes > route->bytes_max)) {
		path->bytes = 0;
		path->search_ns = 0;
	}
	if (now_ns >= path->search_ns) {
		path->search_ns = now_ns + SEARCH_PROBES * end->timing.probe_ns;
		path->candidate = path->remote_max != 0 ? path->remote_max : FRAME_PAYLOAD_MAX;
	}
	if (path->bytes != 0)
		probes = renew(end, route, now_ns, ret_probes);
	uint16_t candidate = (uint16_t)min_u32(path->candidate, route->bytes_max);

	if (candidate > path->bytes) {
		ret_probes[probes++] = control_of(end, route, BUNDLE_PROBE, candidate, now_ns);
		path->candidate = size_below(candidate);
	}
	return probes;
}

uint32_t bundle_probe(const struct bundle_end *end, const struct bundle_item *items, uint32_t count,
		      uint32_t index, uint64_t now_ns,
		      struct bundle_control ret_probes[BUNDLE_PROBES_MAX])
{
	const struct bundle_item *item = &items[index];

	if (!is_due(end, item->route.path, now_ns) || !has_company(items, count, item))
		return 0;
	return bundle_want(end, &item->route, now_ns, ret_probes);
}

/* ---- packing --------------------------------------------------------------------------------- */

struct packer {
	struct bundle_item *items;
	uint64_t carriers;	      /* items that may be extended */
	uint16_t limit[BUNDLE_BURST]; /* of each item's path, or 0 if it must travel alone */
	uint16_t last[BUNDLE_BURST];  /* offset of the last datagram in each item */
};

static uint32_t lowest(uint64_t set)
{
	return (uint32_t)__builtin_ctzll(set);
}

static void append(struct packer *p, uint32_t carrier, uint32_t index)
{
	struct bundle_item *to = &p->items[carrier], *item = &p->items[index];
	uint32_t last = p->last[carrier];

	store_u16(to->payload + last, (uint16_t)((to->bytes - last) | BUNDLE_MARK));
	memcpy(to->payload + to->bytes, item->payload, item->bytes);
	p->last[carrier] = (uint16_t)to->bytes;
	to->bytes += item->bytes;
	item->bytes = 0;
}

/*
 * Moves the datagrams of one path into a packet of another shard, but only if they all fit. A
 * receiver may read each port separately, and would reorder datagrams that used different ports.
 */
static bool join_other_shard(struct packer *p, uint64_t members)
{
	const struct bundle_route *route = &p->items[lowest(members)].route;
	uint32_t bytes = 0;

	for (uint64_t left = members; left != 0; left &= left - 1) {
		if (p->limit[lowest(left)] == 0)
			return false;
		bytes += p->items[lowest(left)].bytes;
	}
	for (uint64_t left = p->carriers; left != 0; left &= left - 1) {
		uint32_t carrier = lowest(left);
		const struct bundle_item *to = &p->items[carrier];

		if (to->route.remote != route->remote ||
		    to->route.path->group != route->path->group ||
		    to->bytes + bytes > p->limit[carrier])
			continue;
		for (; members != 0; members &= members - 1)
			append(p, carrier, lowest(members));
		return true;
	}
	return false;
}

static void join_own_shard(struct packer *p, uint64_t members)
{
	uint32_t carrier = lowest(members);

	for (; members != 0; members &= members - 1) {
		uint32_t i = lowest(members);

		if (i != carrier && p->limit[i] != 0 &&
		    p->items[carrier].bytes + p->items[i].bytes <= p->limit[carrier]) {
			append(p, carrier, i);
			continue;
		}
		carrier = i;
		p->carriers |= (uint64_t)(p->limit[i] != 0) << i;
	}
}

/* Returns the items in the set that are for the same shard and receiver as `first`. */
static uint64_t same_path(const struct packer *p, uint64_t set, const struct bundle_route *first)
{
	uint64_t members = 0;

	for (; set != 0; set &= set - 1) {
		const struct bundle_route *route = &p->items[lowest(set)].route;

		if (route->remote == first->remote && route->shard == first->shard)
			members |= 1ull << lowest(set);
	}
	return members;
}

static bool may_follow_lead(const struct bundle_item *item, uint64_t now_ns)
{
	const struct bundle_path *path = item->route.path, *lead = item->lead;

	return path && lead && now_ns < path->valid_ns && now_ns < lead->trains.valid_ns &&
	       lead->group == path->group &&
	       item->bytes <= min_u32(lead->bytes, item->route.bytes_max);
}

/*
 * Moves items to their lead paths, and returns them. If one datagram of a path cannot move, none
 * does, because the two parts of a split frame must arrive in order.
 */
static uint64_t follow_leads(struct packer *p, uint32_t count, uint64_t now_ns)
{
	uint64_t moved = 0, others = 0;

	for (uint32_t i = 0; i < count; i++)
		*(may_follow_lead(&p->items[i], now_ns) ? &moved : &others) |= 1ull << i;
	for (; moved != 0 && others != 0; others &= others - 1) {
		const struct bundle_item *other = &p->items[lowest(others)];

		if (!bundle_is_control(other->payload, other->bytes))
			moved &= ~same_path(p, moved, &other->route);
	}
	for (uint64_t left = moved; left != 0; left &= left - 1) {
		struct bundle_item *item = &p->items[lowest(left)];

		item->route.shard = item->route.path->trains.lead;
		item->route.path = item->lead;
	}
	return moved;
}

static void terminate(struct packer *p, uint32_t index)
{
	struct bundle_item *item = &p->items[index];
	uint32_t last = p->last[index];

	store_u16(item->payload + last, (uint16_t)((item->bytes - last) | BUNDLE_MARK));
	item->terminated = true;
	item->route.path->trains.sent++;
}

void bundle_pack(struct bundle_item *items, uint32_t count, uint64_t now_ns)
{
	struct packer p = { .items = items };
	uint64_t left = 0, moved;

	must_dbg(count <= BUNDLE_BURST);
	moved = follow_leads(&p, count, now_ns);
	for (uint32_t i = 0; i < count; i++) {
		const struct bundle_path *path = items[i].route.path;

		if (path && now_ns < path->valid_ns)
			p.limit[i] = (uint16_t)min_u32(path->bytes, items[i].route.bytes_max);
		/* A datagram that must travel alone still separates those around it. */
		left |= (uint64_t)(p.limit[i] != 0 || !path) << i;
	}
	while (left != 0) {
		uint64_t members = same_path(&p, left, &items[lowest(left)].route);

		left &= ~members;
		if (!join_other_shard(&p, members))
			join_own_shard(&p, members);
	}
	for (; moved != 0; moved &= moved - 1)
		if (items[lowest(moved)].bytes != 0)
			terminate(&p, lowest(moved));
}
