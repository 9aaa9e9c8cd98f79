/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/packets/sessions.h"

#include <sched.h>
#include <stdlib.h>
#include <sys/random.h>

#include "dataplane/auth/secret_file.h"
#include "perf/compare/outcome.h"

#define RETRY_NS   100000000u
#define TIMEOUT_NS 30000000000ull
#define SLOTS	   (4 * SESSIONS_COUNT_MAX)

struct session {
	struct initiator initiator;
	uint8_t header[WIRE_HEADER_BYTES];
	uint8_t flags;	  /* of the channel */
	uint64_t client;  /* the client's random number */
	uint64_t sent_ns; /* of the last OFFER or OPEN */
	bool is_open;
};

struct sessions {
	struct link *link;
	struct wire_header header; /* without a session */
	struct credential credential;
	struct crypto_generator generator;
	struct channel_cache cache;
	uint8_t *payload; /* of the datagram in progress */
	uint32_t count, open_count;
	struct session *by_channel[SLOTS]; /* open addressing */
	struct session session[SESSIONS_COUNT_MAX];
};

static struct session **slot_of(struct sessions *s, uint32_t channel)
{
	uint32_t at = channel % SLOTS;

	while (s->by_channel[at] && s->by_channel[at]->initiator.channel.id != channel)
		at = (at + 1) % SLOTS;
	return &s->by_channel[at];
}

uint8_t *sessions_begin(struct sessions *s, uint32_t index)
{
	s->payload = link_buffer(s->link);
	memcpy(s->payload, s->session[index].header, WIRE_HEADER_BYTES);
	return s->payload + WIRE_HEADER_BYTES;
}

void sessions_send(struct sessions *s, uint32_t index, const uint8_t *end)
{
	struct session *session = &s->session[index];

	if (!channel_can_send(&session->initiator.channel))
		outcome_fail("a channel's key is exhausted; measure for a shorter time");
	link_queue(s->link, channel_seal(&session->initiator.channel, &s->cache, s->payload,
					 (uint32_t)(end - s->payload), session->flags));
}

int sessions_receive(struct sessions *s, struct link_datagram *d)
{
	struct session *session;

	if (d->bytes < CHANNEL_FRAME_MIN || !(d->payload[WIRE_KIND_AT] & CHANNEL_SEALED))
		return -1;
	session = *slot_of(s, channel_trailer(d->payload, d->bytes).id);
	if (!session)
		return -1;
	if (channel_open(&session->initiator.channel, &s->cache, d->payload, d->bytes) !=
	    CHANNEL_OK)
		outcome_fail("a response is forged or replayed");
	d->bytes -= FRAME_TAG_BYTES;
	return (int)(session - s->session);
}

static void send_offer(struct sessions *s, struct session *session)
{
	struct handshake h = { .from = WIRE_NODE_CLIENT };

	initiator_offer(&session->initiator, &s->credential, &s->generator, &h);
	link_queue(s->link, handshake_encode(&h, link_buffer(s->link)));
}

static void send_open(struct sessions *s, uint32_t index)
{
	uint8_t value[WIRE_OPEN_BYTES] = { [WIRE_OPEN_RELEASE] = RELEASE_CURRENT };
	const struct wire_message m = { .type = WIRE_OPEN,
					.id = s->session[index].client,
					.value = value,
					.value_bytes = sizeof(value) };
	uint8_t *out = sessions_begin(s, index);

	store_u64(value, SESSIONS_FIRST_ID);
	wire_message_encode(out, &m);
	sessions_send(s, index, out + wire_message_bytes(&m));
}

static void on_handshake(struct sessions *s, const struct handshake *h)
{
	if (h->kind == HANDSHAKE_REJECT)
		outcome_fail("the node rejects the credential");
	for (uint32_t i = 0; i < s->count && h->kind == HANDSHAKE_ACCEPT; i++) {
		struct session *session = &s->session[i];

		if (!crypto_tags_equal(h->initiator, session->initiator.challenge) ||
		    initiator_receive(&session->initiator, &s->credential, h) < 0)
			continue;
		session->flags = h->flags & CHANNEL_ENCRYPTED;
		session->sent_ns = 0;
		*slot_of(s, session->initiator.channel.id) = session;
	}
}

static void on_opened(struct sessions *s, struct session *session, const struct link_datagram *d)
{
	struct wire_header header = s->header;
	uint32_t offset = WIRE_HEADER_BYTES;
	struct wire_message m;

	if (wire_message_decode(d->payload, d->bytes, WIRE_REPLY, &offset, &m) != WIRE_OK ||
	    m.type != WIRE_OPENED || m.status != STATUS_OK || session->is_open)
		return;
	if (load_u16(m.value + 12) != 1)
		outcome_fail("the cluster has %u shards; create it with one",
			     load_u16(m.value + 12));
	header.session = load_u64(m.value);
	header.to_incarnation = load_u32(m.value + 8);
	wire_header_encode(session->header, &header);
	session->is_open = true;
	s->open_count++;
}

/* Keeps at most LINK_BURST handshakes in progress, because a node limits unconfirmed channels. */
static void advance(struct sessions *s, uint64_t now_ns)
{
	struct link_datagram d[LINK_BURST];
	uint32_t count = link_receive(s->link, d);

	for (uint32_t i = 0; i < count; i++) {
		int index = sessions_receive(s, &d[i]);
		struct handshake h;

		if (index >= 0)
			on_opened(s, &s->session[index], &d[i]);
		else if (handshake_decode(d[i].payload, d[i].bytes, &h))
			on_handshake(s, &h);
	}
	for (uint32_t i = 0; i < min_u32(s->count, s->open_count + LINK_BURST); i++) {
		struct session *session = &s->session[i];

		if (session->is_open || now_ns < session->sent_ns + RETRY_NS)
			continue;
		session->sent_ns = now_ns;
		if (session->initiator.channel.id == 0)
			send_offer(s, session);
		else
			send_open(s, i);
	}
	link_flush(s->link);
	sched_yield();
}

struct sessions *sessions_open(struct link *link, uint64_t cluster, const char *credential_path,
			       uint32_t count)
{
	const struct cipher *cipher = crypto_fastest();
	uint64_t end_ns = outcome_clock_ns() + TIMEOUT_NS;
	struct sessions *s = calloc(1, sizeof(*s));
	char error[256];
	void *keys;

	if (!cipher)
		outcome_fail("cannot load " CRYPTO_LIBRARY "; install libnettle8");
	keys = malloc(channel_cache_size(cipher, (uint16_t)count));
	must(s && keys);
	if (secret_file_credential(credential_path, &s->credential, error, sizeof(error)) < 0)
		outcome_fail("%s", error);
	must(getrandom(s->generator.seed, CRYPTO_SECRET_BYTES, 0) == CRYPTO_SECRET_BYTES);
	channel_cache_init(&s->cache, cipher, (uint16_t)count, keys);
	s->link = link;
	s->count = count;
	s->header = (struct wire_header) { .kind = WIRE_REQUEST,
					   .cluster = cluster,
					   .from = WIRE_NODE_CLIENT };
	for (uint32_t i = 0; i < count; i++) {
		crypto_generate(&s->generator, &s->session[i].client, sizeof(uint64_t));
		wire_header_encode(s->session[i].header, &s->header);
	}
	while (s->open_count < count) {
		if (outcome_clock_ns() > end_ns)
			outcome_fail("the node opened only %u of %u sessions", s->open_count,
				     count);
		advance(s, outcome_clock_ns());
	}
	return s;
}
