/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_links.c: the paths to the peers: worker 0 asks where they are (neighbour.h) and how large
 * frames may be (path.h); all workers read what it finds from the board (links.h).
 */
#include "dataplane/worker_priv.h"
#include "replication/core/squeeze.h"

#define ANNOUNCES	 3u
#define ANNOUNCE_WAIT_NS 200000000ull /* after the first; then five times as long */
#define NOTE_AGAIN_NS	 60000000000ull

/* The body of a path frame, behind the header; a probe goes on with zeros. */
#define PROBE_KIND   (WIRE_HEADER_BYTES + 0)
#define PROBE_BYTES  (WIRE_HEADER_BYTES + 2)
#define PROBE_PORT   (WIRE_HEADER_BYTES + 4)
#define PROBE_ROUND  (WIRE_HEADER_BYTES + 8)
#define PROBE_IS     1u
#define PROBE_ANSWER 2u

_Static_assert(PATH_PROBE_MIN == WIRE_HEADER_BYTES + 16, "the smallest ask is its body");

/* is_direct: on our own segment, or nobody said how to get elsewhere. */
static bool is_direct(const struct worker *w, uint32_t ip)
{
	return w->config.gateway == 0 || ((ip ^ w->self.ip) & w->config.netmask) == 0;
}

static uint32_t link_of(const struct worker *w, uint8_t node)
{
	return is_direct(w, w->config.ip[node]) ? node : LINKS_GATEWAY;
}

const uint8_t *worker_links_mac(const struct worker *w, const struct frame_addr *to)
{
	return is_direct(w, to->ip) || !w->gateway_known ? to->mac : w->gateway_mac;
}

/* ---- what is heard --------------------------------------------------------------------------- */

static void take(struct worker *w, uint32_t link, uint64_t mac, bool by_frame)
{
	struct neighbour *n = &w->keeper.neighbour[link];

	if (by_frame)
		neighbour_frame(n, mac, w->now_ns);
	else
		neighbour_claim(n, mac, w->now_ns);
}

/* tell: worker 0 may be in the midst of anything: it looks when it keeps house. */
static void tell(struct worker *w, uint32_t link, uint64_t mac, bool by_frame)
{
	_Atomic uint64_t *heard = &w->links->heard[w->config.worker_index].link[link];
	uint64_t before = atomic_load_explicit(heard, memory_order_relaxed);

	before &= ~(LINKS_MAC_MASK | LINKS_BY_FRAME);
	atomic_store_explicit(heard,
			      (before + LINKS_NUMBER_ONE) | mac | (by_frame ? LINKS_BY_FRAME : 0),
			      memory_order_relaxed);
}

void worker_links_claim(struct worker *w, const struct frame_addr *source)
{
	uint64_t mac = neighbour_number(source->mac);

	if (source->ip == 0 || source->ip == w->self.ip)
		return;
	for (uint32_t i = 0; i < LINKS_COUNT; i++) {
		uint32_t ip = i == LINKS_GATEWAY ? w->config.gateway : w->config.ip[i];

		if (ip != source->ip || i == w->sb.node)
			continue;
		if (w->config.worker_index == 0)
			take(w, i, mac, false);
		else
			tell(w, i, mac, false);
	}
}

void worker_links_frame(struct worker *w, uint8_t from, const struct frame_addr *source)
{
	uint32_t link = link_of(w, from);

	if (w->config.worker_index == 0 && link == LINKS_GATEWAY)
		neighbour_heard(&w->keeper.neighbour[link], w->now_ns);
	else if (w->config.worker_index == 0)
		take(w, from, neighbour_number(source->mac), true);
	else if (link != LINKS_GATEWAY && memcmp(source->mac, w->peer[from].mac, 6) != 0)
		tell(w, from, neighbour_number(source->mac), true);
}

/* ---- frames ---------------------------------------------------------------------------------- */

/* send: a path frame of that many bytes, to whom it may concern. */
static void send(struct worker *w, uint8_t kind, uint32_t round, uint32_t asked, uint8_t node,
		 const struct frame_addr *to)
{
	struct wire_header header = {
		.kind = WIRE_PATH, .cluster = w->sb.cluster, .from = w->sb.node, .to = node
	};
	uint32_t bytes = kind == PROBE_IS ? asked : PATH_PROBE_MIN;
	struct frame_addr source = w->self;
	struct netdev_buf buf;
	uint8_t *payload;

	if (w->apart)
		return;
	if (!netdev_alloc(w->net, &buf)) {
		w->count.drop_no_buffer++;
		return;
	}
	payload = buf.data + FRAME_HEADERS_BYTES;
	wire_header_encode(payload, &header);
	memset(payload + WIRE_HEADER_BYTES, 0, bytes - WIRE_HEADER_BYTES);
	payload[PROBE_KIND] = kind;
	store_u16(payload + PROBE_BYTES, (uint16_t)asked);
	store_u16(payload + PROBE_PORT, w->port_bytes);
	store_u32(payload + PROBE_ROUND, round);
	wire_seal(payload, bytes);
	source.port = w->config.port_base;
	buf.bytes = frame_udp_finish(buf.data, bytes, &source, to);
	worker_tx_buf(w, &buf);
}

void worker_links_receive(struct worker *w, const struct frame_info *info,
			  const struct wire_header *h)
{
	const uint8_t *payload = info->payload;
	uint32_t asked, round;

	if (h->to != w->sb.node || h->from == w->sb.node || h->cluster != w->sb.cluster ||
	    w->config.ip[h->from] != info->source.ip || w->config.worker_index != 0) {
		w->count.drop_unknown_peer++;
		return;
	}
	if (info->payload_bytes < PATH_PROBE_MIN) {
		w->count.drop_wire[WIRE_SHORT]++;
		return;
	}
	asked = load_u16(payload + PROBE_BYTES);
	round = load_u32(payload + PROBE_ROUND);
	worker_links_frame(w, h->from, &info->source);
	path_told(&w->keeper.path[h->from], load_u16(payload + PROBE_PORT), w->now_ns);
	if (payload[PROBE_KIND] == PROBE_ANSWER)
		path_answer(&w->keeper.path[h->from], round, asked, w->now_ns);
	else if (payload[PROBE_KIND] == PROBE_IS && asked == info->payload_bytes)
		send(w, PROBE_ANSWER, round, asked, h->from, &info->source);
}

static void send_arp(struct worker *w, uint32_t ip, const uint8_t *to)
{
	struct netdev_buf buf;

	if (!netdev_alloc(w->net, &buf)) {
		w->count.drop_no_buffer++;
		return;
	}
	buf.bytes = frame_arp_request(buf.data, &w->self, ip);
	if (to)
		frame_send_to(buf.data, to);
	worker_tx_buf(w, &buf);
}

/* ---- worker 0 keeps the board ---------------------------------------------------------------- */

static void put(struct worker *w, _Atomic uint64_t *word, uint64_t value)
{
	if (atomic_load_explicit(word, memory_order_relaxed) == value)
		return;
	atomic_store_explicit(word, value, memory_order_relaxed);
	atomic_fetch_add_explicit(&w->links->version, 1, memory_order_release);
	w->news = true;
}

/* collect: what the other workers have heard since. */
static void collect(struct worker *w)
{
	for (uint32_t i = 1; i < w->config.worker_count; i++) {
		for (uint32_t link = 0; link < LINKS_COUNT; link++) {
			uint64_t heard = atomic_load_explicit(&w->links->heard[i].link[link],
							      memory_order_relaxed);

			if (heard == w->keeper.heard[i][link])
				continue;
			w->keeper.heard[i][link] = heard;
			take(w, link, heard & LINKS_MAC_MASK, (heard & LINKS_BY_FRAME) != 0);
		}
	}
}

/* announce: where we are, to whom it may concern: at the start, and when the port comes back. */
static void announce(struct worker *w, const struct netdev_link *link)
{
	struct links_keeper *k = &w->keeper;

	if (link->up && (!k->up || memcmp(link->mac, w->self.mac, 6) != 0)) {
		k->announced = 0;
		k->announce_ns = w->now_ns;
		for (uint32_t i = 0; i < LINKS_COUNT; i++)
			neighbour_request_now(&k->neighbour[i], w->now_ns);
	}
	k->up = link->up;
	memcpy(w->self.mac, link->mac, sizeof(link->mac));
	if (!k->up || k->announced == ANNOUNCES || w->now_ns < k->announce_ns)
		return;
	k->announce_ns = w->now_ns + (k->announced == 0 ? 1 : 5) * ANNOUNCE_WAIT_NS;
	k->announced++;
	send_arp(w, w->self.ip, NULL);
}

void worker_links_asked(struct worker *w, uint8_t from, const struct frame_addr *source)
{
	uint32_t link = link_of(w, from);

	worker_links_frame(w, from, source);
	if (!w->peer_known[from])
		return; /* nor how large a frame to it may be: that takes a round */
	put(w, &w->links->mac[link], w->keeper.neighbour[link].mac);
	worker_links_look(w);
}

static void keep_neighbour(struct worker *w, uint32_t link)
{
	struct neighbour *n = &w->keeper.neighbour[link];
	uint32_t ip = link == LINKS_GATEWAY ? w->config.gateway : w->config.ip[link];
	uint8_t mac[8];

	if (link == w->sb.node || ip == 0 || (link != LINKS_GATEWAY && !is_direct(w, ip)))
		return;
	switch (neighbour_tick(n, w->now_ns)) {
	case NEIGHBOUR_BROADCAST:
		send_arp(w, ip, NULL);
		break;
	case NEIGHBOUR_UNICAST:
		store_u64(mac, n->mac);
		send_arp(w, ip, mac);
		break;
	case NEIGHBOUR_NO_REQUEST:
		break;
	}
	put(w, &w->links->mac[link], n->mac);
}

static void keep_path(struct worker *w, uint8_t node, bool heard)
{
	struct path *p = &w->keeper.path[node];
	struct links_path path;
	struct path_probes probes;

	if (node == w->sb.node || !w->peer_known[node])
		return;
	path_set_port(p, w->port_bytes, w->now_ns);
	path_heard(p, heard, w->now_ns);
	if (path_tick(p, w->now_ns, &probes)) {
		struct frame_addr to = w->peer[node];

		to.port = w->config.port_base;
		for (uint32_t i = 0; i < probes.count; i++)
			send(w, PROBE_IS, probes.round, probes.bytes[i], node, &to);
	}
	path = (struct links_path) { p->size, (uint16_t)path_carries(p), (uint16_t)path_sure(p),
				     path_knows(p), path_silent(p) };
	put(w, &w->links->path[node], links_path_word(&path));
}

uint16_t worker_links_mtu(const struct worker *w, uint8_t node)
{
	uint32_t carries = w->path[node].carries;

	return w->peer_known[node] && carries < FRAME_PAYLOAD_MAX
		       ? (uint16_t)(carries + PATH_HEADERS)
		       : 0;
}

/* note: what has changed, and what could not be sent, for the operator. */
static void note(struct worker *w, uint8_t node)
{
	struct links_keeper *k = &w->keeper;
	uint16_t mtu = worker_links_mtu(w, node);
	uint32_t refused =
		atomic_exchange_explicit(&w->links->refused[node], 0, memory_order_relaxed);

	/* While it is being found out nothing new is said. */
	if (mtu != k->told[node] && (mtu != 0 || w->path[node].size >= FRAME_PAYLOAD_MAX)) {
		control_note(w->config.control, worker_shown_ns(w), NOTE_FRAMES, node,
			     mtu != 0 ? mtu : NETDEV_MTU_MAX);
		k->told[node] = mtu;
	}
	if (refused == 0 && w->now_ns >= k->noted_ns[node] + NOTE_AGAIN_NS)
		k->refused[node] = 0;
	if (refused == 0)
		return;
	if (k->refused[node] == 0) {
		k->noted_ns[node] = w->now_ns;
		control_note(w->config.control, worker_shown_ns(w), NOTE_TOO_LARGE, node, refused);
	}
	k->refused[node] = refused;
}

#define DOUBT_NS 2000000000ull

/* What a client has sent to open its session it can receive, whatever it says: its answer is as
 * long. */
#define CLIENT_BYTES_MIN (WIRE_HEADER_BYTES + WIRE_MESSAGE_BYTES + WIRE_OPEN_BYTES)

/* ---- how large an update may be -------------------------------------------------------------- */

/* What stands in front of key and value, with what the receiver does not know. */
#define INV_HEADS    (WIRE_HEADER_BYTES + WIRE_MESSAGE_BYTES + WIRE_REQUEST_ID_BYTES)
#define APPEND_HEADS (WIRE_HEADER_BYTES + RAFT_HEAD_BYTES + RAFT_ENTRY_BYTES_MAX - UPDATE_BYTES_MAX)

/* room_to: bytes of key and value that get to that node; sure: certainly, else perhaps. */
static uint32_t room_to(const struct worker *w, uint8_t node, bool sure)
{
	const struct links_path *path = &w->path[node];
	uint32_t carries = sure ? path->sure : path->carries;
	bool raft = w->sb.engine == ENGINE_RAFT;
	uint32_t heads = raft ? APPEND_HEADS : INV_HEADS;

	if (carries >= FRAME_PAYLOAD_MAX)
		return UPDATE_BYTES_MAX;
	if (path->knows || (!sure && !path->silent))
		heads -= raft ? SQUEEZE_APPEND_SAVES : SQUEEZE_PEER_SAVES;
	return carries > heads ? carries - heads : 0;
}

/*
 * carry: an update of a larger key and value would not get to most of the others: it is refused at
 * once. One that only a few cannot get is made: they are left out, as when they are cut off.
 */
static uint32_t carry(const struct worker *w, uint8_t others, uint32_t wanted, bool sure)
{
	uint32_t largest = UPDATE_BYTES_MAX;

	while (wanted > 0 && others != 0) {
		uint8_t best = (uint8_t)__builtin_ctz(others);

		for (uint32_t left = others; left != 0; left &= left - 1) {
			uint8_t n = (uint8_t)__builtin_ctz(left);

			if (room_to(w, n, sure) > room_to(w, best, sure))
				best = n;
		}
		largest = room_to(w, best, sure);
		others &= (uint8_t) ~(1u << best);
		wanted--;
	}
	return largest;
}

/*
 * limit_updates: what is in doubt waits for the paths to be measured, which takes some round trips.
 * Whoever has not answered by then does not, and holds nothing up.
 */
static void limit_updates(struct worker *w)
{
	bool patient, doubt = false;

	if (w->measured_ns == 0)
		w->measured_ns = w->now_ns;
	patient = w->now_ns - w->measured_ns <= DOUBT_NS;
	for (uint16_t i = 0; i < w->shard_count; i++) {
		struct replica *r = w->replica[w->shards[i]];
		uint8_t holders = replica_holders(r), there = holders & replica_there(r);
		uint32_t majority = (uint32_t)__builtin_popcount(holders) / 2;
		uint32_t perhaps, sure;

		/* Who is off has no say in what gets to the others. */
		perhaps = carry(w, there, majority, false);
		replica_set_carry(r, perhaps, w->port_bytes);
		if ((uint32_t)__builtin_popcount(there) < majority)
			there = holders & (uint8_t) ~(1u << w->sb.node);
		sure = carry(w, there, majority, true);
		doubt |= sure < perhaps;
		replica_set_sure(r, patient ? sure : perhaps);
	}
	if (!doubt)
		w->measured_ns = w->now_ns;
}

/* heard: the peers that any of our shards hears. */
static uint8_t heard(const struct worker *w)
{
	uint8_t nodes = 0;

	for (uint16_t i = 0; i < w->shard_count; i++)
		nodes |= replica_there(w->replica[w->shards[i]]);
	return nodes;
}

void worker_links_keep(struct worker *w)
{
	struct netdev_link link = netdev_link(w->net);

	w->port_bytes = (uint16_t)(link.mtu - PATH_HEADERS);
	if (w->config.worker_index == 0) {
		collect(w);
		announce(w, &link);
		for (uint32_t i = 0; i < LINKS_COUNT; i++)
			keep_neighbour(w, i);
		worker_links_look(w);
		for (uint8_t n = 0; n < NODES_MAX; n++)
			keep_path(w, n, heard(w) >> n & 1);
		worker_links_look(w);
		for (uint8_t n = 0; n < NODES_MAX && w->config.control; n++)
			note(w, n);
	}
	memcpy(w->self.mac, link.mac, sizeof(link.mac));
	limit_updates(w);
}

/* ---- what all workers use -------------------------------------------------------------------- */

static void look(struct worker *w)
{
	uint8_t mac[8];

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		uint64_t path = atomic_load_explicit(&w->links->path[n], memory_order_relaxed);
		uint64_t number =
			atomic_load_explicit(&w->links->mac[link_of(w, n)], memory_order_relaxed);

		store_u64(mac, number);
		memcpy(w->peer[n].mac, mac, sizeof(w->peer[n].mac));
		w->peer_known[n] = number != 0 && w->config.ip[n] != 0 && n != w->sb.node;
		if (path != 0)
			w->path[n] = links_path_of(path);
	}
	store_u64(mac, atomic_load_explicit(&w->links->mac[LINKS_GATEWAY], memory_order_relaxed));
	memcpy(w->gateway_mac, mac, sizeof(w->gateway_mac));
	w->gateway_known = load_u64(mac) != 0;
}

void worker_links_look(struct worker *w)
{
	uint32_t version = atomic_load_explicit(&w->links->version, memory_order_acquire);

	if (version == w->links_version)
		return;
	w->links_version = version;
	look(w);
}

void worker_set_peers(struct worker *w, const uint32_t *ip)
{
	for (uint8_t n = 0; n < w->sb.node_count; n++) {
		if (n == w->sb.node || w->config.ip[n] == ip[n])
			continue;
		w->config.ip[n] = w->peer[n].ip = ip[n];
		if (w->config.worker_index == 0) {
			neighbour_init(&w->keeper.neighbour[n], w->config.hello_ns);
			path_init(&w->keeper.path[n], w->config.hello_ns);
			put(w, &w->links->mac[n], 0);
		}
		look(w);
	}
}

static uint32_t place_of(uint32_t ip)
{
	return ip * 0x9e3779b1u >> 16 & (CLIENT_PATHS - 1);
}

void worker_links_client(struct worker *w, uint32_t ip, uint32_t bytes)
{
	uint32_t place = place_of(ip);

	if (bytes != 0 && bytes < FRAME_PAYLOAD_MAX) {
		w->client_ip[place] = ip;
		w->client_bytes[place] = (uint16_t)max_u32(bytes, CLIENT_BYTES_MIN);
	} else if (w->client_ip[place] == ip) {
		w->client_ip[place] = 0;
	}
}

uint32_t worker_links_client_bytes(const struct worker *w, uint32_t ip)
{
	uint32_t place = place_of(ip);

	return w->client_ip[place] == ip ? (uint32_t)min_u64(w->client_bytes[place], w->port_bytes)
					 : w->port_bytes;
}

void worker_links_init(struct worker *w)
{
	uint16_t bytes = (uint16_t)(netdev_link(w->net).mtu - PATH_HEADERS);

	must(w->config.board || w->config.worker_count == 1);
	w->port_bytes = bytes;
	w->links = w->config.board ? &w->config.board->links : &w->own_links;
	for (uint32_t i = 0; i < LINKS_COUNT; i++)
		neighbour_init(&w->keeper.neighbour[i], w->config.hello_ns);
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		path_init(&w->keeper.path[n], w->config.hello_ns);
		w->path[n] =
			(struct links_path) { bytes, bytes, (uint16_t)path_sure(&w->keeper.path[n]),
					      false, false };
		w->peer[n].ip = w->config.ip[n];
	}
}
