/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/tx/seal.h"

#include "dataplane/auth/guard.h"
#include "dataplane/base/key_board.h"
#include "replication/core/since.h"
#include "replication/core/value_meta.h"
#include "replication/core/wire/squeeze.h"

#define OFFERS_PER_HELLO 4u
#define TO_AT		 offsetof(struct handshake, to)

/* Sealing drops some frames and adds others, so the output is batched again. */
struct sealed_burst {
	struct tx *tx;
	struct guard *guard;
	uint32_t count;
	struct netdev_buf bufs[NETDEV_BURST];
};

/* ---- keys ------------------------------------------------------------------------------------ */

static struct guard_config guard_config_of(const struct worker_config *c,
					   const struct superblock *sb)
{
	return (struct guard_config) {
		.cipher = c->keys->cipher,
		.seed = c->key_seed,
		.old_uses = c->keys->exchange ? c->keys->exchange->old_uses : NULL,
		.retry_ns = c->hello_ns / OFFERS_PER_HELLO,
		.sessions = max_u32(c->clients_max, 2 * c->sessions_max),
		.shard_count = sb->shard_count,
		.worker_index = c->worker_index,
		.worker_count = c->worker_count,
		.node = sb->node,
	};
}

uint64_t seal_size(const struct worker_config *config, const struct superblock *sb)
{
	struct guard_config c;

	if (!config->keys)
		return 0;
	c = guard_config_of(config, sb);
	return guard_size(&c);
}

void seal_refresh(struct tx *tx)
{
	const struct key_board *board = tx->base->config.keys;
	struct guard *g = tx->base->guard;
	/* Read first, because it applies to the keys that were posted before it. */
	uint64_t until_ns = board->exchange
				    ? atomic_load_explicit(&board->exchange->current_until_ns,
							   memory_order_acquire)
				    : UINT64_MAX;

	if (seqlock_version(&board->version) != tx->keys_version) {
		if (!seqlock_read(&board->version, board->words, guard_next_keys(g),
				  sizeof(struct keyring), &tx->keys_version))
			until_ns = 0;
		else
			guard_switch_keys(g);
	}
	g->outdated = tx->base->now_ns >= until_ns;
	if (board->exchange)
		g->fenced_peers =
			atomic_load_explicit(&board->exchange->fenced_peers, memory_order_relaxed);
}

static void adopt_keys(struct tx *tx)
{
	struct key_exchange *x = tx->base->config.keys->exchange;
	struct guard *g = tx->base->guard;

	seal_refresh(tx);
	guard_publish(g);
	since_note(&tx->base->extra.keys_lapsed_ns, g->outdated, base_shown_ns(tx->base));
	if (!x || tx->base->config.worker_index != 0)
		return;
	atomic_store_explicit(&x->keyless_peers, g->keyless_peers, memory_order_relaxed);
}

void seal_init(struct tx *tx, void *mem)
{
	struct guard_config c;

	if (!tx->base->config.keys)
		return;
	c = guard_config_of(&tx->base->config, &tx->base->sb);
	c.stats = &tx->base->extra.auth;
	tx->base->guard = guard_init(mem, &c);
	tx->trailer_bytes = FRAME_TAG_BYTES;
	adopt_keys(tx);
}

/* ---- frames ---------------------------------------------------------------------------------- */

static void flush(struct sealed_burst *b)
{
	if (b->count != 0)
		bundler_send(b->tx, b->bufs, b->count);
	b->count = 0;
}

static inline void emit(struct sealed_burst *b, const struct netdev_buf *buf)
{
	tx_copy_buf(&b->bufs[b->count++], buf);
	if (b->count == NETDEV_BURST)
		flush(b);
}

/* Emits an additional datagram with the addresses of `like`. */
static void emit_like(struct sealed_burst *b, const struct netdev_buf *like, const uint8_t *payload,
		      uint32_t bytes)
{
	struct netdev_buf buf;

	if (!netdev_alloc(b->tx->base->net, &buf)) {
		b->tx->base->count.drop_no_buffer++;
		return;
	}
	memcpy(buf.data, like->data, FRAME_HEADERS_BYTES);
	memcpy(buf.data + FRAME_HEADERS_BYTES, payload, bytes);
	buf.bytes = frame_udp_resize(buf.data, bytes);
	emit(b, &buf);
}

/* Returns false if the frame must be dropped because there is no channel yet. */
static bool seal_for_peer(struct sealed_burst *b, struct netdev_buf *buf, uint16_t shard,
			  uint8_t squeezed_to)
{
	uint8_t *frame = buf->data + FRAME_HEADERS_BYTES, extra[sizeof(struct handshake)];
	uint32_t bytes = buf->bytes - FRAME_HEADERS_BYTES;
	bool squeezed = squeeze_is(frame, bytes);
	uint8_t node = squeezed ? squeezed_to : frame[TO_AT];
	uint64_t now_ns = b->tx->base->now_ns;
	struct guard *g = b->guard;
	struct channel *ch;

	if (initiator_due(&g->outbound[shard][node].initiator, now_ns))
		emit_like(b, buf, extra, guard_offer(g, shard, node, extra, now_ns));
	ch = guard_outbound(g, shard, node);
	if (!ch) {
		if (!squeezed)
			wire_seal(frame, bytes);
		return !g->keys->nodes_required;
	}
	/* A path probe must keep its length. */
	if ((bytes > b->tx->path[node].size || frame[WIRE_KIND_AT] == WIRE_PATH) &&
	    bytes >= sizeof(extra)) {
		uint32_t tail_bytes = guard_seal_split(g, ch, frame, bytes, extra);

		if (tail_bytes != 0)
			emit_like(b, buf, extra, tail_bytes);
		return true;
	}
	buf->bytes =
		frame_udp_resize(buf->data, channel_seal(ch, &g->cache, frame, bytes, g->flags));
	return true;
}

static struct inbound *channel_of(struct guard *g, const uint8_t *mac)
{
	return seal_is_handle(mac) ? guard_inbound(g, load_u32(mac + 2)) : NULL;
}

/* Returns false if the frame must be dropped because its channel is gone. */
static bool seal_for_client(struct sealed_burst *b, struct netdev_buf *buf)
{
	uint8_t *frame = buf->data + FRAME_HEADERS_BYTES;
	uint32_t bytes = buf->bytes - FRAME_HEADERS_BYTES;
	struct guard *g = b->guard;
	struct inbound *in = channel_of(g, buf->data);

	if (!seal_is_handle(buf->data)) {
		wire_seal(frame, bytes);
		return true;
	}
	if (!in || !channel_can_send(&in->channel))
		return false;
	frame_send_to(buf->data, routes_mac(b->tx, &in->address));
	buf->bytes = frame_udp_resize(
		buf->data, channel_seal(&in->channel, &g->cache, frame, bytes, g->flags));
	return true;
}

void seal_send(struct tx *tx)
{
	struct sealed_burst b;

	b.tx = tx;
	b.guard = tx->base->guard;
	b.count = 0;
	for (uint32_t i = 0; i < tx->out_count; i++) {
		struct netdev_buf *buf = &tx->out[i];
		uint16_t port = frame_udp_source_port(buf->data);
		uint8_t kind = port != 0 ? buf->data[FRAME_HEADERS_BYTES + WIRE_KIND_AT] : 0;
		bool keep = true;

		if (kind == WIRE_REPLY)
			keep = seal_for_client(&b, buf);
		else if (port != 0 && !handshake_is(kind))
			keep = seal_for_peer(&b, buf, (uint16_t)(port - tx->base->config.port_base),
					     tx->squeezed_to[i]);
		if (keep)
			emit(&b, buf);
		else
			netdev_free(tx->base->net, buf, 1);
	}
	flush(&b);
}

/* ---- handshakes ------------------------------------------------------------------------------ */

/* Sends the first OFFER before a frame needs the channel. Only traffic causes retransmissions. */
static void offer_early(struct tx *tx, uint16_t shard, uint8_t node)
{
	struct base *base = tx->base;
	const struct initiator *in = &base->guard->outbound[shard][node].initiator;
	struct frame_addr source = base->self, target = tx->peer[node];
	struct netdev_buf buf;
	uint32_t bytes;

	if (in->offers != 0 || !initiator_due(in, base->now_ns) || !netdev_alloc(base->net, &buf))
		return;
	source.port = target.port = (uint16_t)(base->config.port_base + shard);
	bytes = guard_offer(base->guard, shard, node, buf.data + FRAME_HEADERS_BYTES, base->now_ns);
	buf.bytes = frame_udp_finish(buf.data, bytes, &source, &target);
	tx_buf(tx, &buf);
}

void seal_housekeep(struct tx *tx)
{
	const struct worker_config *c = &tx->base->config;

	adopt_keys(tx);
	for (uint16_t s = c->worker_index; s < tx->base->sb.shard_count; s += c->worker_count)
		for (uint8_t n = 0; n < NODES_MAX; n++)
			if (tx->peer_known[n])
				offer_early(tx, s, n);
}

/* ---- named clients --------------------------------------------------------------------------- */

const struct credential *seal_credential(struct tx *tx, const struct action *reply)
{
	const struct inbound *in =
		tx->base->guard ? channel_of(tx->base->guard, reply->client.mac) : NULL;

	return in ? &in->identity->credential : NULL;
}

void seal_allow_fetch(struct tx *tx, const struct action *reply)
{
	const struct inbound *in = channel_of(tx->base->guard, reply->client.mac);
	struct reference r;

	if (in && in->principal != PRINCIPAL_LOCAL && reference_decode(reply->message.value, &r))
		guard_allow_fetch(tx->base->guard, in, r.name);
}

void seal_opened(struct tx *tx, struct wire_message *opened)
{
	guard_set_owner(tx->base->guard, tx->opening.client, load_u64(opened->value));
	opened->id = tx->opening.id;
}
