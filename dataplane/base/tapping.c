/* SPDX-License-Identifier: Apache-2.0 */
/* Writes frames and log events to the worker's tap (tap.h). Runs only while the tap is enabled. */
#include "dataplane/base/base.h"

#include "dataplane/auth/guard.h"
#include "replication/replica_inspect.h"

static void count(_Atomic uint64_t *counter)
{
	atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + 1,
			      memory_order_relaxed);
}

static bool has_recordable_size(const struct frame_info *info)
{
	return info->payload_bytes > WIRE_HEADER_BYTES && info->payload_bytes <= TAP_DATA_MAX;
}

static bool is_wanted(const struct base *b, uint8_t kind)
{
	if (kind == WIRE_REQUEST || kind == WIRE_REPLY)
		return true;
	return b->tap.want == TAP_ALL && (kind == WIRE_PEER || kind == WIRE_RAFT);
}

static struct tap_client client_of(const struct base *b, const struct frame_info *info)
{
	const struct usage_session *s = NULL;
	struct wire_header h;

	if (wire_header_parse(info->payload, info->payload_bytes, &h) == WIRE_OK &&
	    (h.kind == WIRE_REQUEST || h.kind == WIRE_REPLY))
		s = usage_find_session(&b->usage, h.shard, h.session);
	return s ? (struct tap_client) { s->user, s->role } : (struct tap_client) { 0 };
}

static void put_name(struct base *b, const struct tap_record *frame)
{
	const struct keyring_identity *identity =
		b->guard && b->guard->keys && frame->client.user != TAP_LOCAL
			? keyring_find(b->guard->keys, frame->client.user)
			: NULL;
	struct tap_record r = { .at_ns = frame->at_ns, .value = frame->value, .kind = TAP_NAME };

	if (!identity)
		return;
	r.bytes = strnlen(identity->credential.name, KEYRING_NAME_BYTES) & 0xfff;
	(void)tap_put(b->config.tap, &r, identity->credential.name);
}

void tapping_frames(struct base *b, enum tap_kind kind, const struct netdev_buf *bufs,
		    uint32_t frames)
{
	struct tap_ring *ring = b->config.tap;
	uint64_t now_ns = frames != 0 ? base_shown_ns(b) : 0;
	uint16_t named = TAP_ANONYMOUS;

	for (uint32_t i = 0; i < frames; i++) {
		struct frame_info info;
		const struct frame_addr *other = kind == TAP_RX ? &info.source : &info.target;
		struct tap_record r = { .at_ns = now_ns, .kind = kind & 0xf };
		bool taken;

		if (!frame_is_udp(bufs[i].data, bufs[i].bytes, &info) ||
		    !has_recordable_size(&info) || !is_wanted(b, info.payload[WIRE_KIND_AT]))
			continue;
		r.ip = other->ip;
		r.port = other->port;
		r.bytes = info.payload_bytes & 0xfff;
		r.client = client_of(b, &info);
		if (kind == TAP_RX && r.client.user != TAP_ANONYMOUS && r.client.user != named) {
			named = r.client.user;
			put_name(b, &r);
		}
		taken = tap_put(ring, &r, info.payload);
		if (info.payload[WIRE_KIND_AT] == WIRE_REQUEST)
			count(taken ? &ring->taken : &ring->missed);
	}
}

void tapping_logged(struct base *b, uint16_t shard, const struct action *a)
{
	struct tap_record r = { .value = a->persist_seq, .kind = TAP_LOGGED };
	struct wire_message m;
	struct {
		struct tap_update update;
		uint8_t key[KEY_BYTES_MAX];
	} data;

	data.update = (struct tap_update) { .shard = shard };
	if (a->kind == ACTION_PERSIST) {
		m = (struct wire_message) { .request_id = a->request_id,
					    .key = a->entry->blob,
					    .key_bytes = a->entry->key_bytes };
	} else {
		const struct raft_message carrier = { .type = RAFT_APPEND,
						      .entry = a->record->entry };

		if (a->record->kind != RAFT_RECORD_ENTRY || !replica_carried(&carrier, &m))
			return;
		data.update.index = a->record->entry.index;
	}
	data.update.request_id = m.request_id;
	memcpy(data.key, m.key, m.key_bytes);
	r.at_ns = base_shown_ns(b);
	r.bytes = (sizeof(data.update) + m.key_bytes) & 0xfff;
	(void)tap_put(b->config.tap, &r, &data);
}

static void put_mark(struct base *b, enum tap_kind kind, uint64_t seq, uint64_t *last)
{
	struct tap_record r = { .value = seq, .kind = kind & 0xf };

	if (seq == *last)
		return;
	*last = seq;
	r.at_ns = base_shown_ns(b);
	(void)tap_put(b->config.tap, &r, NULL);
}

void tapping_log(struct base *b, uint64_t submitted, uint64_t durable)
{
	put_mark(b, TAP_SUBMITTED, submitted, &b->tap.submitted);
	put_mark(b, TAP_DURABLE, durable, &b->tap.durable);
}
