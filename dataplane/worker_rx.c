/* SPDX-License-Identifier: Apache-2.0 */
/* Frames in: checked, and their messages handed to the replica that they are for. */
#include "dataplane/worker_priv.h"
#include "replication/core/slot.h"

#define SCAN_LOOKS 512u	 /* places of the store that one question looks at: some 10 us */
#define SPARED	   128u	 /* records, at most */
#define VAIN_MAX   4096u /* rounds that a frame may have to wait when there seems to be room */

_Static_assert(SCAN_END == STORE_END, "the store's cursor is the protocol's");

static inline struct entry *entry_of(struct worker *w, const struct burst_message *rx)
{
	return store_find_likely(w->store, rx->likely, rx->hash, rx->m.key, rx->m.key_bytes);
}

/* entry_with_room: the key's entry, with room for a value; *makes: so many new ones may come. */
static struct entry *entry_with_room(struct worker *w, const struct burst_message *rx,
				     uint32_t value_bytes, uint32_t *makes)
{
	const struct wire_message *m = &rx->m;
	struct entry *e = entry_of(w, rx);

	must(w->actions.count == 0); /* they point into blobs, and these may move now */
	if (e)
		return store_reserve(w->store, e, value_bytes) ? e : NULL;
	if (*makes == 0)
		return NULL;
	e = store_insert(w->store, rx->hash, m->key, m->key_bytes, value_bytes);
	*makes -= e != NULL;
	return e;
}

/* walk: what a FETCH is answered with. */
static void walk(struct worker *w, uint16_t shard, struct event *ev)
{
	const struct wire_message *m = ev->message;
	uint64_t above = 0;
	uint32_t max;

	ev->walk = w->walk;
	ev->walk_count = 0;
	ev->walk_next = (uint32_t)m->id;
	max = replica_walk(w->replica[shard], m, &above);
	if (max != 0)
		ev->walk_count = store_walk(w->store, shard, above, &ev->walk_next, w->walk, max);
}

/* prepare: what the replica needs for any message but ACK and VAL; false: there is no room. */
static bool prepare(struct worker *w, uint16_t shard, const struct burst_message *rx,
		    struct event *ev)
{
	const struct wire_message *m = &rx->m;
	uint32_t makes = 1;

	if (!worker_step_fits(w, shard, ev))
		return false;
	if (m->type == WIRE_FETCH)
		walk(w, shard, ev);
	else if (m->type == WIRE_INV || m->type == WIRE_COPY)
		ev->entry = entry_with_room(w, rx, m->value_bytes, &makes);
	else if (m->key_bytes)
		ev->entry = entry_of(w, rx);
	return ev->entry || (m->type != WIRE_INV && m->type != WIRE_COPY);
}

/* on_peer_message: false: it found no room, as if it had been lost: its sender sends it again. */
static bool on_peer_message(struct worker *w, const struct wire_header *h,
			    const struct burst_message *rx)
{
	const struct wire_message *m = &rx->m;
	struct event ev = { .kind = EVENT_PEER, .header = h, .message = m };

	/* What a key is busy with only its own shard knows. */
	if (m->key_bytes && w->shard_count > 1 &&
	    slot_shard_of_key(m->key, m->key_bytes, w->sb.shard_count) != h->shard) {
		w->count.drop_shard++;
		return true;
	}
	if (m->type == WIRE_ACK)
		follow_ack(&w->follow, w->now_ns, h->from, h->shard, m->id);
	if (m->type > WIRE_VAL || m->type == WIRE_INV) {
		if (!prepare(w, h->shard, rx, &ev))
			return false;
	} else if (m->key_bytes) {
		ev.entry = entry_of(w, rx);
	}
	return worker_step(w, h->shard, &ev);
}

/*
 * scan: what the store has for this question from its cursor on; NULL: nothing that the replica
 * would pass on.
 */
static const struct scan_answer *scan(struct worker *w, const struct wire_header *h,
				      const struct wire_message *m, uint32_t client_ip)
{
	uint32_t heads = WIRE_HEADER_BYTES + WIRE_MESSAGE_BYTES, looks = SCAN_LOOKS, place;
	struct replica *r = w->replica[h->shard];
	const struct entry *e;

	if (!replica_session_known(r, h) || !replica_scan(r, m, &place))
		return NULL;
	scan_begin(&w->scan, m->flags, worker_links_client_bytes(w, client_ip) - heads);
	do {
		e = store_next_key(w->store, h->shard, m->key, m->key_bytes, &place, &looks);
	} while (e && scan_add(&w->scan, e, place));
	if (!e)
		w->scan.place = place;
	return &w->scan;
}

/* room_wanted: how large a value may become by this update. */
static uint32_t room_wanted(const struct wire_message *m)
{
	uint32_t expected;

	if (m->type == WIRE_INCR)
		return INCR_BYTES_MAX;
	if (m->type != WIRE_CASV)
		return m->value_bytes;
	expected = (uint32_t)min_u64(m->ts.version, m->value_bytes);
	return (uint32_t)max_u64(expected, m->value_bytes - expected);
}

static struct client_addr client_of(const struct frame_info *info)
{
	struct client_addr from = { .port = info->source.port, .ip = info->source.ip };

	memcpy(from.mac, info->source.mac, sizeof(from.mac));
	return from;
}

static void on_scan(struct worker *w, const struct client_addr *from, const struct wire_header *h,
		    const struct wire_message *m)
{
	struct event ev = {
		.kind = EVENT_REQUEST,
		.header = h,
		.message = m,
		.from = *from,
		.scan = scan(w, h, m, from->ip),
	};

	w->count.drop_no_room += !worker_step(w, h->shard, &ev);
}

/* on_request_message: false: as on_peer_message. crowded: no update may begin to wait now. */
static bool on_request_message(struct worker *w, const struct client_addr *from,
			       const struct wire_header *h, const struct burst_message *rx,
			       bool crowded)
{
	const struct wire_message *m = &rx->m;
	struct event ev = { .kind = EVENT_REQUEST, .header = h, .message = m, .from = *from };
	struct replica *r = w->replica[h->shard];
	uint32_t ops_before = replica_ops(r), ops;
	bool done;

	if (m->key_bytes &&
	    slot_shard_of_key(m->key, m->key_bytes, w->sb.shard_count) != h->shard) {
		w->count.drop_shard++;
		return true;
	}
	if (m->type == WIRE_OPEN)
		worker_links_client(w, from->ip, load_u16(m->value + WIRE_OPEN_PAYLOAD));
	if (m->type == WIRE_GET || m->type == WIRE_DEL || m->type == WIRE_DELV) {
		ev.entry = entry_of(w, rx);
	} else if (w->sb.engine == ENGINE_RAFT || crowded) {
		ev.entry = NULL; /* not before the update is agreed on, or not at all */
	} else if (m->type != WIRE_OPEN && replica_session_known(r, h)) {
		bool none = w->makes == 0;

		ev.entry = entry_with_room(w, rx, room_wanted(m), &w->makes);
		if (!ev.entry && none && w->count.space == SPACE_OK)
			return false; /* until what is under way is done */
	}
	if (m->type >= WIRE_PUT && m->type <= WIRE_DELV)
		follow_request(&w->follow, w->now_ns, h->session, m);
	ev.crowded = crowded;
	done = worker_step(w, h->shard, &ev);
	ops = replica_ops(r);
	if (ops > ops_before)
		w->takes -= min_u32(w->takes, ops - ops_before);
	return done;
}

bool worker_rx_resume(struct worker *w, const struct frame_info *info, const struct wire_header *h,
		      const struct wire_message *m)
{
	struct burst_message rx = { .m = *m, .hash = store_hash(w->store, m->key, m->key_bytes) };
	struct client_addr from = client_of(info);

	return h->kind == WIRE_PEER ? on_peer_message(w, h, &rx)
				    : on_request_message(w, &from, h, &rx, false);
}

/* accept_header: the frame is for a shard of ours, and says truly where it comes from. */
static bool accept_header(struct worker *w, const struct frame_info *info,
			  const struct wire_header *h)
{
	if (h->to != w->sb.node || h->shard >= w->sb.shard_count || !w->replica[h->shard]) {
		w->count.drop_shard++;
		return false;
	}
	if (h->kind == WIRE_REQUEST)
		return true;
	if (h->kind != WIRE_PEER || h->from >= w->sb.node_count || h->from == w->sb.node ||
	    info->source.ip != w->config.ip[h->from]) {
		w->count.drop_unknown_peer++;
		return false;
	}
	if (!worker_service_owns(w, h->from, 0)) {
		w->count.drop_other_disk++;
		return false;
	}
	if (h->cluster == w->sb.cluster)
		worker_links_frame(w, h->from, &info->source);
	return true;
}

/* accept_raft: likewise; where its sender may be the view service decides, for its frames. */
static bool accept_raft(struct worker *w, const struct frame_info *info,
			const struct wire_header *h)
{
	bool view = h->shard == WIRE_SHARD_VIEW;

	if (h->to != w->sb.node ||
	    (!view && (h->shard >= w->sb.shard_count || !w->replica[h->shard] ||
		       w->sb.engine != ENGINE_RAFT))) {
		w->count.drop_shard++;
		return false;
	}
	if (h->cluster != w->sb.cluster || h->from >= w->sb.node_count || h->from == w->sb.node ||
	    (!view && info->source.ip != w->config.ip[h->from])) {
		w->count.drop_unknown_peer++;
		return false;
	}
	if (!view && !worker_service_owns(w, h->from, h->disk_id)) {
		w->count.drop_other_disk++;
		return false;
	}
	/*
	 * Who is not known as that node yet, or not at this address, shows nobody where it is (a
	 * cloned disk, a stray frame).
	 */
	if (info->source.ip == w->config.ip[h->from] &&
	    (!view || !membership_asks(info->payload + WIRE_HEADER_BYTES,
				       info->payload_bytes - WIRE_HEADER_BYTES)))
		worker_links_frame(w, h->from, &info->source);
	return true;
}

bool worker_addressed(struct worker *w, const struct frame_info *info, const struct wire_header *h)
{
	bool asks = info->payload_bytes > WIRE_HEADER_BYTES;

	w->peer_disk_id[h->from] = h->disk_id;
	if (h->to_disk_id == w->config.membership.disk_id)
		return true;
	w->count.drop_other_disk++;
	/* Frames without messages are not answered: two strangers would never end. */
	if (asks)
		worker_tx_introduce(w, h->shard, h->from);
	return false;
}

/*
 * time_burst: what this node promises others from here on counts from a clock read after their
 * frames came in: this thread may have been stopped in between (M-LEASE-GAP).
 */
static void time_burst(struct worker *w)
{
	if (w->burst_timed || !w->config.clock_ns)
		return;
	w->burst_timed = true;
	w->now_ns = max_u64(w->now_ns, worker_clock_ns(w));
}

/* follow_match: engine raft: the sender has the log durably up to an index. */
static void follow_match(struct worker *w, const struct wire_header *h,
			 const struct raft_message *m)
{
	if ((m->type == RAFT_APPEND_ACK || m->type == RAFT_HEARTBEAT_ACK) && m->flags == 0)
		follow_ack(&w->follow, w->now_ns, h->from, h->shard,
			   min_u64(m->index, w->follow.update.id));
}

/* ---- what the log has no room for ------------------------------------------------------------ */

/*
 * fills_log: the message brings records of its own. All others bring none, or as few as the log
 * always has room for: reads, acknowledgements, whatever says who is there and how far he is.
 */
static bool fills_log(const struct wire_header *h, enum wire_type type)
{
	if (h->kind == WIRE_REQUEST)
		return type != WIRE_OPEN && type != WIRE_GET && type != WIRE_SCAN &&
		       type != WIRE_WANT;
	return type == WIRE_INV || (type >= WIRE_COPY && type <= WIRE_OFFER) || type == WIRE_PIECE;
}

static bool raft_fills_log(const struct raft_message *m)
{
	return m->entry.index != 0 || m->type == RAFT_SNAPSHOT || m->type >= RAFT_TYPE_USER;
}

/* passes_over: this message is not to be handled now. */
static bool passes_over(struct burst *b, bool fills)
{
	if (b->sift == BURST_REST)
		return !fills;
	b->left |= fills;
	return fills;
}

/* is_refused: an update that is told BUSY, or NO_SPACE, needs no room. */
static bool is_refused(const struct worker *w, const struct wire_header *h, enum wire_type type)
{
	return w->burst.sift == BURST_LIGHT && (w->takes == 0 || w->count.space != SPACE_OK) &&
	       h->kind == WIRE_REQUEST && type != WIRE_PIECE;
}

/* shard_waits: the frame's shard can make no step at all: nothing of the frame is handled. */
static bool shard_waits(struct worker *w, const struct wire_header *h)
{
	struct burst *b = &w->burst;

	if (w->apart || h->shard >= SHARDS_MAX || !w->replica[h->shard])
		return false;
	if (!(w->stalled >> h->shard & 1) && worker_room_fits(w, ACTIONS_MAX, ROOM_GOES_ON))
		return false;
	b->left = b->whole = true;
	return true;
}

/* put_off: what is left of the frame at hand waits. */
static __attribute__((noinline)) void put_off(struct worker *w, const struct netdev_buf *buf)
{
	struct worker_wait *wait = &w->wait;
	struct wait_frame *f = &wait->frame[wait->tail % WAIT_FRAMES];

	if (wait->tail - wait->head == WAIT_FRAMES) {
		w->count.drop_no_room++;
	} else {
		wait->tail++;
		f->bytes = buf->bytes;
		f->whole = w->burst.whole;
		memcpy(f->data, buf->data, buf->bytes);
	}
	w->burst.left = w->burst.whole = false;
}

/*
 * no_room: for a message at hand. If the log lacks it, which had it when the burst began, the frame
 * waits; what of it has been done is done again then, as if it had been sent twice.
 */
static __attribute__((noinline)) void no_room(struct worker *w)
{
	if (w->failed || worker_room_fits(w, ACTIONS_MAX, ROOM_BEGINS))
		w->count.drop_no_room++;
	else
		w->burst.left = true;
}

/* ---- frames ---------------------------------------------------------------------------------- */

static void on_raft(struct worker *w, const struct frame_info *info, const struct wire_header *h)
{
	uint32_t offset = WIRE_HEADER_BYTES;

	if (!accept_raft(w, info, h))
		return;
	time_burst(w);
	if (h->shard == WIRE_SHARD_VIEW) {
		worker_service_receive(w, info, h);
		return;
	}
	if (w->apart || !worker_addressed(w, info, h))
		return;
	while (offset < info->payload_bytes) {
		struct raft_message m;
		struct event ev = { .kind = EVENT_RAFT, .header = h, .raft = &m };
		enum wire_verdict verdict =
			raft_message_decode(info->payload, info->payload_bytes, &offset, &m);

		if (verdict != WIRE_OK) {
			w->count.drop_wire[verdict]++;
			return;
		}
		if (w->burst.sift != BURST_ALL && passes_over(&w->burst, raft_fills_log(&m)))
			continue;
		w->count.rx_messages++;
		follow_match(w, h, &m);
		if (worker_body_log_holds(w, info, h, &m))
			continue;
		if (!worker_step(w, h->shard, &ev))
			no_room(w);
	}
}

static void on_messages(struct worker *w, struct burst_frame *f)
{
	const struct wire_header *h = &f->header;
	struct client_addr from = client_of(&f->info);
	struct burst_message *rx;

	if (follow_wants_read(&w->follow, w->now_ns) && h->kind == WIRE_REQUEST &&
	    w->burst.sift != BURST_REST)
		follow_frame(&w->follow, w->now_ns, h->session, f->info.payload,
			     f->info.payload_bytes);
	while ((rx = burst_next(w, &w->burst)) != NULL) {
		const struct wire_message *m = &rx->m;

		if (w->burst.sift != BURST_ALL && !is_refused(w, h, m->type) &&
		    passes_over(&w->burst, fills_log(h, m->type)))
			continue;
		w->count.rx_messages++;
		if (wire_moves_body(m->type))
			worker_body_receive(w, &f->info, h, m);
		else if ((m->flags & WIRE_META) && worker_body_awaits(w, &f->info, h, m))
			continue;
		else if (m->type == WIRE_SCAN)
			on_scan(w, &from, h, m);
		else if (h->kind == WIRE_PEER ? !on_peer_message(w, h, rx)
					      : !on_request_message(w, &from, h, rx, w->takes == 0))
			no_room(w);
	}
	if (f->bad != WIRE_OK)
		w->count.drop_wire[f->bad]++;
}

/* pass_by: the frame's messages were read ahead in vain. */
static void pass_by(struct worker *w)
{
	while (burst_next(w, &w->burst))
		;
}

static void on_udp(struct worker *w, struct burst_frame *f)
{
	if (f->wire != WIRE_OK)
		w->count.drop_wire[f->wire]++;
	else if (f->header.kind == WIRE_PATH)
		worker_links_receive(w, &f->info, &f->header);
	else if (w->burst.sift == BURST_LIGHT && shard_waits(w, &f->header))
		pass_by(w);
	else if (f->header.kind == WIRE_RAFT)
		on_raft(w, &f->info, &f->header);
	else if (!accept_header(w, &f->info, &f->header) || w->apart)
		pass_by(w);
	else if (worker_session_accepts(w, f))
		on_messages(w, f);
}

/* on_frame: returns true when the buffer became an answer and is on its way out. */
static bool on_frame(struct worker *w, struct burst_frame *f, struct netdev_buf *buf)
{
	switch (f->verdict) {
	case FRAME_UDP:
		on_udp(w, f);
		return false;
	case FRAME_ARP_REQUEST:
		worker_links_claim(w, &f->info.source);
		w->count.arp_answered++;
		buf->bytes = frame_arp_reply(buf->data, &w->self);
		return true;
	case FRAME_PING:
		w->count.pings_answered++;
		buf->bytes = frame_ping_reply(buf->data, buf->bytes, &w->self);
		return true;
	case FRAME_ARP_REPLY:
		worker_links_claim(w, &f->info.source);
		return false;
	case FRAME_SHORT:
	case FRAME_NOT_OURS:
	case FRAME_BAD_ETHERTYPE:
	case FRAME_BAD_IP:
	case FRAME_FRAGMENT:
	case FRAME_BAD_PROTOCOL:
	case FRAME_BAD_UDP:
	case FRAME_BAD_ARP:
	case FRAME_VERDICT_COUNT:
		break;
	}
	w->count.drop_frame[f->verdict]++;
	return false;
}

/* ---- the burst ------------------------------------------------------------------------------- */

/*
 * While all other batches are being written, the one that is left must still take frames, if it is
 * large enough: with a slow disk it is always like that.
 */
void worker_rx_init(struct worker *w)
{
	const struct wal_config *c = &w->config.wal;
	uint32_t batch = c->batch_bytes_max / RECORD_BYTES_MAX, others = w->reserve + ACTIONS_MAX;

	if (batch <= others)
		batch *= c->batches_in_flight_max + 1;
	w->wait.spared = min_u32(SPARED, (batch - min_u32(batch, others)) / 2);
}

inline bool worker_rx_spares(const struct worker *w, uint32_t records)
{
	return wal_batches_fit(w->wal, w->reserve + ACTIONS_MAX + w->wait.spared + records);
}

/*
 * worker_rx_room: each frame makes at most as many bytes of records as two of the largest have.
 */
uint32_t worker_rx_room(const struct worker *w)
{
	uint32_t frames = NETDEV_BURST;

	if (w->failed)
		return frames;
	if (w->stalled != 0 || worker_room_pauses(w))
		return 0;
	while (frames > 0 && !worker_rx_spares(w, 2 * frames))
		frames /= 2;
	return frames;
}

static uint32_t waiting(const struct worker *w)
{
	return w->wait.tail - w->wait.head;
}

bool worker_rx_due(const struct worker *w)
{
	return waiting(w) != 0 && worker_rx_room(w) != 0;
}

/*
 * Updates that come faster than they are done would wait ever longer, while their
 * clients ask again. So all shards together let no more of them wait than one has places for; the
 * rest is told BUSY while that is still cheap. So are all when the log has stood still for long,
 * and who comes when what is under way may fill it.
 */
void worker_rx_count(struct worker *w)
{
	w->takes = min_u32(w->config.ops_max, w->begins);
	for (uint16_t i = 0; i < w->shard_count; i++)
		w->takes -= min_u32(w->takes, replica_ops(w->replica[w->shards[i]]));
	if (w->wait.since_ns != 0 && w->now_ns >= w->wait.since_ns + STATS_MOMENT_NS)
		w->takes = 0;
}

static void begin(struct worker *w, uint32_t count)
{
	if (count > 0)
		worker_rx_count(w);
	w->burst_timed = false;
	burst_begin(&w->burst, count);
}

/* waits_on: there was no room for the frame after all. One that finds none for too long is lost. */
static bool waits_on(struct worker *w)
{
	bool left = w->burst.left;

	w->burst.left = false;
	if (left && ++w->wait.vain < VAIN_MAX)
		return true;
	w->count.drop_no_room += left;
	w->wait.vain = 0;
	return false;
}

/* take_waiting: as many of the frames that wait as there is room for. */
static uint32_t take_waiting(struct worker *w, uint32_t count)
{
	struct worker_wait *wait = &w->wait;
	struct burst *b = &w->burst;

	count = min_u32(count, waiting(w));
	for (uint32_t i = 0; i < count; i++) {
		struct wait_frame *f = &wait->frame[(wait->head + i) % WAIT_FRAMES];

		b->bufs[i] = (struct netdev_buf) { f->data, f->bytes, NULL };
	}
	for (begin(w, count); b->turn < count && w->stalled == 0; b->turn++) {
		b->sift = wait->frame[wait->head % WAIT_FRAMES].whole ? BURST_ALL : BURST_REST;
		(void)on_frame(w, burst_frame(w), &b->bufs[b->turn]);
		if (waits_on(w))
			break;
		wait->head++;
	}
	b->sift = BURST_ALL;
	return b->turn;
}

/*
 * take_short: the log has not got room for a burst of anything. Who waits already comes first. What
 * comes now is taken in all the same: most of it needs no room, and some of it makes room.
 */
static __attribute__((noinline)) uint32_t take_short(struct worker *w, uint32_t frames)
{
	struct worker_wait *wait = &w->wait;
	uint32_t did = 0;

	if (frames != 0) {
		wait->since_ns = 0;
		did = take_waiting(w, frames);
	} else if (wait->since_ns == 0) {
		wait->since_ns = w->now_ns;
	}
	if (worker_rx_room(w) < NETDEV_BURST || waiting(w) != 0)
		w->burst.sift = BURST_LIGHT;
	return did;
}

uint32_t worker_rx(struct worker *w)
{
	struct burst *b = &w->burst;
	uint32_t frames = worker_rx_room(w), kept = 0, did = 0, count;

	if (frames < NETDEV_BURST || waiting(w) != 0 || w->wait.since_ns != 0)
		did = take_short(w, frames);
	count = netdev_receive(w->net, b->bufs, NETDEV_BURST);
	if (w->tap.want)
		worker_tap_frames(w, TAP_CAME, b->bufs, count);
	for (begin(w, count); b->turn < count; b->turn++) {
		struct netdev_buf *buf = &b->bufs[b->turn];

		if (on_frame(w, burst_frame(w), buf)) {
			worker_tx_buf(w, buf);
			continue;
		}
		if (b->left)
			put_off(w, buf);
		b->bufs[kept++] = *buf;
	}
	b->sift = BURST_ALL;
	if (kept > 0)
		netdev_free(w->net, b->bufs, kept);
	return count + did;
}
