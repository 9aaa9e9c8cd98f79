/* SPDX-License-Identifier: Apache-2.0 */
/* Frames in: checked, and handed to whom they are for, or kept until the log has room. */
#include "dataplane/rx/rx.h"

#define VAIN_MAX 4096u /* rounds that a frame may have to wait when there seems to be room */

void rx_init(struct rx *rx, struct large *large, struct view_service *service)
{
	rx->base = large->base;
	rx->tx = large->tx;
	rx->links = service->links;
	rx->log = large->log;
	rx->shards = large->shards;
	rx->large = large;
	rx->service = service;
	rx->burst.base = large->base;
	rx->burst.store = large->log->store;
}

/* accept_header: the frame is for a shard of ours, and says truly where it comes from. */
static bool accept_header(struct rx *rx, const struct frame_info *info, const struct wire_header *h)
{
	if (h->to != rx->base->sb.node || h->shard >= rx->base->sb.shard_count ||
	    !rx->base->replica[h->shard]) {
		rx->base->count.drop_shard++;
		return false;
	}
	if (h->kind == WIRE_REQUEST)
		return true;
	if (h->kind != WIRE_PEER || h->from >= rx->base->sb.node_count ||
	    h->from == rx->base->sb.node || info->source.ip != rx->base->config.ip[h->from]) {
		rx->base->count.drop_unknown_peer++;
		return false;
	}
	if (!view_service_owns(rx->service, h->from, 0)) {
		rx->base->count.drop_other_disk++;
		return false;
	}
	if (h->cluster == rx->base->sb.cluster)
		arp_frame(rx->links, h->from, &info->source);
	return true;
}

/* tell_moved: once for each frame, which is longer than that. */
static void tell_moved(struct rx *rx, const struct burst_frame *f)
{
	struct keyed_message *in;
	bool told = false;

	while ((in = burst_next(&rx->burst)) != NULL) {
		struct wire_message lost = { .type = WIRE_RESULT,
					     .status = STATUS_NO_SESSION,
					     .id = in->m.id };

		if (told || !wire_is_operation(in->m.type))
			continue;
		tx_reply(rx->tx, f->header.shard, f->header.session, &f->info.source, &lost);
		told = true;
	}
	rx->base->count.drop_unknown_peer++;
}

/*
 * accept_session: a client's header has the replica's number of its session from here on. False:
 * the number was told to another address, so the client has moved, or is somebody else. It hears
 * that its session is lost, in no incarnation: it opens it again, and asks what became of its
 * updates. The session itself goes on.
 */
static bool accept_session(struct rx *rx, struct burst_frame *f)
{
	struct wire_header *h = &f->header;

	if (h->kind != WIRE_REQUEST || h->session == 0)
		return true;
	h->session = routes_session(rx->tx, h->session, f->info.source.ip, f->info.source.port);
	if (!replica_client(rx->base->replica[h->shard], h->session).moved)
		return true;
	tell_moved(rx, f);
	return false;
}

/* accept_raft: as accept_header; where its sender may be the view service decides, for its frames.
 */
static bool accept_raft(struct rx *rx, const struct frame_info *info, const struct wire_header *h)
{
	bool view = h->shard == WIRE_SHARD_VIEW;

	if (h->to != rx->base->sb.node ||
	    (!view && (h->shard >= rx->base->sb.shard_count || !rx->base->replica[h->shard] ||
		       rx->base->sb.engine != ENGINE_RAFT))) {
		rx->base->count.drop_shard++;
		return false;
	}
	if (h->cluster != rx->base->sb.cluster || h->from >= rx->base->sb.node_count ||
	    h->from == rx->base->sb.node ||
	    (!view && info->source.ip != rx->base->config.ip[h->from])) {
		rx->base->count.drop_unknown_peer++;
		return false;
	}
	if (!view && !view_service_owns(rx->service, h->from, h->disk_id)) {
		rx->base->count.drop_other_disk++;
		return false;
	}
	/*
	 * Who is not known as that node yet, or not at this address, shows nobody where it is (a
	 * cloned disk, a stray frame).
	 */
	if (info->source.ip == rx->base->config.ip[h->from] &&
	    (!view || !membership_asks(info->payload + WIRE_HEADER_BYTES,
				       info->payload_bytes - WIRE_HEADER_BYTES)))
		arp_frame(rx->links, h->from, &info->source);
	return true;
}

/*
 * time_burst: what this node promises others from here on counts from a clock read after their
 * frames came in: this thread may have been stopped in between (M-LEASE-GAP).
 */
static void time_burst(struct rx *rx)
{
	if (rx->burst_timed || !rx->base->config.clock_ns)
		return;
	rx->burst_timed = true;
	rx->base->now_ns = max_u64(rx->base->now_ns, base_clock_ns(rx->base));
}

/* follow_match: engine raft: the sender has the log durably up to an index. */
static void follow_match(struct rx *rx, const struct wire_header *h, const struct raft_message *m)
{
	if ((m->type == RAFT_APPEND_ACK || m->type == RAFT_HEARTBEAT_ACK) && m->flags == 0)
		follow_ack(&rx->base->follow, rx->base->now_ns, h->from, h->shard,
			   min_u64(m->index, rx->base->follow.update.id));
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
static bool is_refused(const struct rx *rx, const struct wire_header *h, enum wire_type type)
{
	return rx->burst.sift == BURST_LIGHT &&
	       (rx->shards->takes == 0 || rx->base->count.space != SPACE_OK) &&
	       h->kind == WIRE_REQUEST && type != WIRE_PIECE;
}

/* shard_waits: the frame's shard can make no step at all: nothing of the frame is handled. */
static bool shard_waits(struct rx *rx, const struct wire_header *h)
{
	struct burst *b = &rx->burst;

	if (rx->base->apart || h->shard >= SHARDS_MAX || !rx->base->replica[h->shard])
		return false;
	if (!(rx->shards->stalled >> h->shard & 1) &&
	    space_fits(rx->log, ACTIONS_MAX, APPEND_IN_FLIGHT))
		return false;
	b->left = b->whole = true;
	return true;
}

/* put_off: what is left of the frame at hand waits. */
static __attribute__((noinline)) void put_off(struct rx *rx, const struct netdev_buf *buf)
{
	struct rx_wait *wait = &rx->wait;
	struct wait_frame *f = &wait->frame[wait->tail % WAIT_FRAMES];

	if (wait->tail - wait->head == WAIT_FRAMES) {
		rx->base->count.drop_no_room++;
	} else {
		wait->tail++;
		f->bytes = buf->bytes;
		f->whole = rx->burst.whole;
		memcpy(f->data, buf->data, buf->bytes);
	}
	rx->burst.left = rx->burst.whole = false;
}

/*
 * no_room: for a message at hand. If the log lacks it, which had it when the burst began, the frame
 * waits; what of it has been done is done again then, as if it had been sent twice.
 */
static __attribute__((noinline)) void no_room(struct rx *rx)
{
	if (rx->base->failed || space_fits(rx->log, ACTIONS_MAX, APPEND_NEW))
		rx->base->count.drop_no_room++;
	else
		rx->burst.left = true;
}

/* ---- frames ---------------------------------------------------------------------------------- */

static void on_raft(struct rx *rx, const struct frame_info *info, const struct wire_header *h)
{
	uint32_t offset = WIRE_HEADER_BYTES;

	if (!accept_raft(rx, info, h))
		return;
	time_burst(rx);
	if (h->shard == WIRE_SHARD_VIEW) {
		view_service_receive(rx->service, info, h);
		return;
	}
	if (rx->base->apart || !routes_addressed(rx->tx, info, h))
		return;
	while (offset < info->payload_bytes) {
		struct raft_message m;
		struct event ev = { .kind = EVENT_RAFT, .header = h, .raft = &m };
		enum wire_verdict verdict =
			raft_message_decode(info->payload, info->payload_bytes, &offset, &m);

		if (verdict != WIRE_OK) {
			rx->base->count.drop_wire[verdict]++;
			return;
		}
		if (rx->burst.sift != BURST_ALL && passes_over(&rx->burst, raft_fills_log(&m)))
			continue;
		rx->base->count.rx_messages++;
		follow_match(rx, h, &m);
		if (large_holds(rx->large, info, h, &m))
			continue;
		if (!shards_step(rx->shards, h->shard, &ev))
			no_room(rx);
	}
}

#define RARE                                                                               \
	(1ull << WIRE_OFFER | 1ull << WIRE_WANT | 1ull << WIRE_PIECE | 1ull << WIRE_SCAN | \
	 1ull << WIRE_CLOCKS | 1ull << WIRE_EDIT)

/* on_rare: of these types, or with metadata. False: it goes to its replica like any other. */
static __attribute__((noinline)) bool on_rare(struct rx *rx, const struct burst_frame *f,
					      const struct client_addr *from,
					      const struct wire_message *m)
{
	if (wire_moves_body(m->type)) {
		large_receive(rx->large, &f->info, &f->header, m);
		return true;
	}
	if (m->type == WIRE_SCAN) {
		shards_scan(rx->shards, from, &f->header, m);
		return true;
	}
	if (m->type >= WIRE_EDIT || m->type == WIRE_CLOCKS ||
	    (f->header.kind == WIRE_PEER && !(m->flags & WIRE_STUB) &&
	     value_is_timed(m->flags, m->value)))
		time_burst(rx); /* or a deadline would count from before it was asked for */
	return (m->flags & WIRE_META) && large_awaits(rx->large, &f->info, &f->header, m);
}

static void on_messages(struct rx *rx, struct burst_frame *f)
{
	const struct wire_header *h = &f->header;
	struct client_addr from = client_addr_of(&f->info.source);
	struct keyed_message *in;

	if (follow_wants_read(&rx->base->follow, rx->base->now_ns) && h->kind == WIRE_REQUEST &&
	    rx->burst.sift != BURST_REST)
		follow_frame(&rx->base->follow, rx->base->now_ns, h->session, f->info.payload,
			     f->info.payload_bytes);
	while ((in = burst_next(&rx->burst)) != NULL) {
		const struct wire_message *m = &in->m;

		if (rx->burst.sift != BURST_ALL && !is_refused(rx, h, m->type) &&
		    passes_over(&rx->burst, fills_log(h, m->type)))
			continue;
		rx->base->count.rx_messages++;
		if (((RARE >> m->type & 1) || (m->flags & WIRE_META)) && on_rare(rx, f, &from, m))
			continue;
		if (h->kind == WIRE_PEER
			    ? !deliver_peer(rx->shards, h, in)
			    : !deliver_request(rx->shards, &from, h, in, rx->shards->takes == 0))
			no_room(rx);
	}
	if (f->bad != WIRE_OK)
		rx->base->count.drop_wire[f->bad]++;
}

/* pass_by: the frame's messages were read ahead in vain. */
static void pass_by(struct rx *rx)
{
	while (burst_next(&rx->burst))
		;
}

static void on_udp(struct rx *rx, struct burst_frame *f)
{
	if (f->wire != WIRE_OK)
		rx->base->count.drop_wire[f->wire]++;
	else if (f->header.kind == WIRE_PATH)
		links_receive(rx->links, &f->info, &f->header);
	else if (rx->burst.sift == BURST_LIGHT && shard_waits(rx, &f->header))
		pass_by(rx);
	else if (f->header.kind == WIRE_RAFT)
		on_raft(rx, &f->info, &f->header);
	else if (!accept_header(rx, &f->info, &f->header) || rx->base->apart)
		pass_by(rx);
	else if (accept_session(rx, f))
		on_messages(rx, f);
}

/* on_frame: returns true when the buffer became an answer and is on its way out. */
static bool on_frame(struct rx *rx, struct burst_frame *f, struct netdev_buf *buf)
{
	switch (f->verdict) {
	case FRAME_UDP:
		on_udp(rx, f);
		return false;
	case FRAME_ARP_REQUEST:
		arp_answer(rx->links, &f->info.source, buf);
		return true;
	case FRAME_PING:
		rx->base->count.pings_answered++;
		buf->bytes = frame_ping_reply(buf->data, buf->bytes, &rx->base->self);
		return true;
	case FRAME_ARP_REPLY:
		arp_claim(rx->links, &f->info.source);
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
	rx->base->count.drop_frame[f->verdict]++;
	return false;
}

/* ---- the burst ------------------------------------------------------------------------------- */

static uint32_t waiting(const struct rx *rx)
{
	return rx->wait.tail - rx->wait.head;
}

bool rx_due(const struct rx *rx)
{
	return waiting(rx) != 0 && admission_frames(rx->shards) != 0;
}

static void begin(struct rx *rx, uint32_t count)
{
	if (count > 0)
		admission_count(rx->shards);
	rx->burst_timed = false;
	burst_begin(&rx->burst, count);
}

/* waits_on: there was no room for the frame after all. One that finds none for too long is lost. */
static bool waits_on(struct rx *rx)
{
	bool left = rx->burst.left;

	rx->burst.left = false;
	if (left && ++rx->wait.vain < VAIN_MAX)
		return true;
	rx->base->count.drop_no_room += left;
	rx->wait.vain = 0;
	return false;
}

/* take_waiting: as many of the frames that wait as there is room for. */
static uint32_t take_waiting(struct rx *rx, uint32_t count)
{
	struct rx_wait *wait = &rx->wait;
	struct burst *b = &rx->burst;

	count = min_u32(count, waiting(rx));
	for (uint32_t i = 0; i < count; i++) {
		struct wait_frame *f = &wait->frame[(wait->head + i) % WAIT_FRAMES];

		b->bufs[i] = (struct netdev_buf) { f->data, f->bytes, NULL };
	}
	for (begin(rx, count); b->turn < count && rx->shards->stalled == 0; b->turn++) {
		b->sift = wait->frame[wait->head % WAIT_FRAMES].whole ? BURST_ALL : BURST_REST;
		(void)on_frame(rx, burst_frame(b), &b->bufs[b->turn]);
		if (waits_on(rx))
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
static __attribute__((noinline)) uint32_t take_short(struct rx *rx, uint32_t frames)
{
	uint32_t did = 0;

	if (frames != 0) {
		rx->shards->waits_since_ns = 0;
		did = take_waiting(rx, frames);
	} else if (rx->shards->waits_since_ns == 0) {
		rx->shards->waits_since_ns = rx->base->now_ns;
	}
	if (admission_frames(rx->shards) < NETDEV_BURST || waiting(rx) != 0)
		rx->burst.sift = BURST_LIGHT;
	return did;
}

uint32_t rx_turn(struct rx *rx)
{
	struct burst *b = &rx->burst;
	uint32_t frames = admission_frames(rx->shards), kept = 0, did = 0, count;

	if (frames < NETDEV_BURST || waiting(rx) != 0 || rx->shards->waits_since_ns != 0)
		did = take_short(rx, frames);
	count = netdev_receive(rx->base->net, b->bufs, NETDEV_BURST);
	if (rx->base->tap.want)
		tapping_frames(rx->base, TAP_CAME, b->bufs, count);
	for (begin(rx, count); b->turn < count; b->turn++) {
		struct netdev_buf *buf = &b->bufs[b->turn];

		if (on_frame(rx, burst_frame(b), buf)) {
			tx_buf(rx->tx, buf);
			continue;
		}
		if (b->left)
			put_off(rx, buf);
		b->bufs[kept++] = *buf;
	}
	b->sift = BURST_ALL;
	if (kept > 0)
		netdev_free(rx->base->net, b->bufs, kept);
	return count + did;
}
