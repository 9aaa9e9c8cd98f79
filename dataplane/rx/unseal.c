/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/rx/unseal.h"

#include "dataplane/auth/access.h"
#include "dataplane/auth/guard.h"
#include "dataplane/service/notices.h"
#include "dataplane/tx/seal.h"
#include "replication/replica_deny.h"
#include "replication/replica_inspect.h"

static void respond(struct rx *rx, struct netdev_buf *buf, const struct frame_info *info)
{
	struct frame_addr target = info->source;

	memcpy(target.mac, routes_mac(rx->tx, &info->source), sizeof(target.mac));
	buf->bytes = frame_udp_finish(buf->data, info->payload_bytes, &info->target, &target);
	tx_buf(rx->tx, buf);
}

/* The sender is a cairnd, which has no channel. Outdated keys may include a revoked secret. */
static __attribute__((noinline)) void on_down_notice(struct rx *rx, const struct frame_info *info)
{
	struct guard *g = rx->base->guard;

	if (g->keys && !g->outdated && !notices_receive(rx->service, g->keys, info->payload))
		guard_reject(g, GUARD_unauthenticated, info->source.ip);
}

/* Returns false if the buffer was consumed. */
static bool unseal(struct rx *rx, struct netdev_buf *buf, struct frame_info *info)
{
	uint32_t shard = (uint32_t)info->target.port - rx->base->config.port_base;
	enum guard_verdict verdict = GUARD_DROP;
	struct wire_header h;

	if (down_notice_is_signed(info->payload, info->payload_bytes))
		on_down_notice(rx, info);
	else
		verdict = guard_receive(rx->base->guard, shard, info);
	if (verdict == GUARD_MALFORMED)
		rx->base->count
			.drop_wire[wire_header_decode(info->payload, info->payload_bytes, &h)]++;
	if (verdict == GUARD_DROP || verdict == GUARD_MALFORMED) {
		netdev_free(rx->base->net, buf, 1);
		return false;
	}
	if (verdict == GUARD_RESPOND) {
		respond(rx, buf, info);
		return false;
	}
	burst_mark(info, verdict == GUARD_OPENED);
	return true;
}

uint32_t unseal_burst(struct rx *rx, uint32_t count)
{
	struct burst *b = &rx->burst;
	uint32_t kept = 0;

	if (count != 0)
		seal_refresh(rx->tx);
	for (uint32_t i = 0; i < count; i++) {
		struct burst_frame *f = &b->frame[i];

		f->verdict =
			frame_parse(b->bufs[i].data, b->bufs[i].bytes, &rx->base->self, &f->info);
		if (f->verdict == FRAME_UDP)
			guard_prefetch_channel(rx->base->guard, &f->info);
	}
	for (uint32_t i = 0; i < count; i++) {
		struct burst_frame *f = &b->frame[i];

		if (i + 1 < count && f[1].verdict == FRAME_UDP)
			guard_prefetch_key(rx->base->guard, &f[1].info);
		if (f->verdict == FRAME_UDP && !unseal(rx, &b->bufs[i], &f->info))
			continue;
		if (kept != i) {
			b->frame[kept] = *f;
			b->bufs[kept] = b->bufs[i];
		}
		kept++;
	}
	b->parsed = true;
	return kept;
}

/*
 * Refuses an OPEN with DENIED, which all releases of libcairn report. A request gets NO_SESSION
 * instead, because an earlier copy may have been executed. No reply is larger than its message.
 */
static void refuse_anonymous(struct rx *rx, const struct burst_frame *f,
			     const struct wire_message *m)
{
	static const uint8_t zeros[WIRE_OPEN_BYTES];
	struct wire_message reply = { .type = WIRE_RESULT,
				      .status = STATUS_NO_SESSION,
				      .id = m->id };
	const struct frame_addr *source = &f->info.source;
	uint64_t session = 0;

	if (m->type == WIRE_OPEN) {
		reply.type = WIRE_OPENED;
		reply.status = STATUS_DENIED;
		reply.value = zeros;
		reply.value_bytes = sizeof(zeros);
	} else {
		session = routes_session(rx->tx, f->header.session, source->ip, source->port);
	}
	guard_reject(rx->base->guard, GUARD_unauthenticated, source->ip);
	tx_reply(rx->tx, f->header.shard, session, source, &reply);
}

enum unseal_client unseal_identify(struct rx *rx, struct burst_frame *f,
				   const struct inbound **ret_client)
{
	struct guard *g = rx->base->guard;

	if (burst_is_authentic(&f->info)) {
		uint32_t id = load_u32(f->info.payload + offsetof(struct handshake, checksum));
		const struct inbound *in = guard_inbound(g, id);

		/* The client may have been revoked while the frame was in the backlog. */
		if (in) {
			seal_make_handle(f->info.source.mac, id);
			*ret_client = in;
			return in->principal == PRINCIPAL_LOCAL ? UNSEAL_UNRESTRICTED
								: UNSEAL_NAMED;
		}
	} else if (g->outdated) {
		/* The cluster may have changed whether it admits anonymous clients. */
	} else if (!g->keys->clients_required) {
		rx->base->extra.auth.anonymous++;
		return UNSEAL_UNRESTRICTED;
	} else {
		const struct keyed_message *first = burst_next(&rx->burst);

		if (first)
			refuse_anonymous(rx, f, &first->m);
	}
	while (burst_next(&rx->burst))
		;
	return UNSEAL_REFUSED;
}

bool unseal_foreign_session(struct rx *rx, const struct burst_frame *f,
			    const struct inbound *client)
{
	const struct wire_header *h = &f->header;

	return !guard_is_owner(rx->base->guard, client, h->session) &&
	       replica_client(rx->base->replica[h->shard], h->session).known;
}

/* The replica replies within the step, and seal_opened then reverses the translation. */
static __attribute__((noinline)) void open_session(struct rx *rx, const struct burst_frame *f,
						   const struct inbound *client,
						   struct keyed_message *in)
{
	struct client_addr from = client_addr_of(&f->info.source);

	rx->tx->opening.client = client;
	rx->tx->opening.id = in->m.id;
	in->m.id = guard_client_id(client->principal, in->m.id);
	rx->base->count.drop_no_room += !deliver_request(rx->shards, &from, &f->header, in, false);
	rx->tx->opening.client = NULL;
}

static __attribute__((noinline)) void deny(struct rx *rx, const struct burst_frame *f,
					   const struct inbound *client,
					   const struct wire_message *m)
{
	struct wire_message reply = { .type = WIRE_RESULT, .status = STATUS_DENIED, .id = m->id };

	reply.refusal.is_final = replica_deny(rx->base->replica[f->header.shard], &f->header, m);
	if (m->type == WIRE_WANT) /* report the payload as gone, so that the read is repeated */
		reply = (struct wire_message) { .type = WIRE_PIECE, .payload = m->payload };
	guard_reject(rx->base->guard, GUARD_denied, f->info.source.ip);
	rx->base->extra.auth.denied_principal = client->principal;
	tx_reply(rx->tx, f->header.shard, f->header.session, &f->info.source, &reply);
}

bool unseal_permits(struct rx *rx, const struct burst_frame *f, const struct inbound *client,
		    struct keyed_message *in)
{
	const struct guard *g = rx->base->guard;
	const struct wire_message *m = &in->m;

	if (!access_allows(g->keys, client->identity, m) ||
	    (m->type == WIRE_WANT && !guard_may_fetch(g, client, m->payload))) {
		deny(rx, f, client, m);
		return false;
	}
	if (m->type == WIRE_UNLOCK) /* T-OWNER: the engine compares the whole ID */
		in->m.unlock.holder = (uint64_t)client->principal << LOCK_OWNER_SHIFT |
				      (m->unlock.holder & LOCK_NONCE_MASK);
	if (m->type != WIRE_OPEN)
		return true;
	open_session(rx, f, client, in);
	return false;
}
