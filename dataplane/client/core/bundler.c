/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/core/bundler.h"

#include "dataplane/client/core/core_priv.h"

#define SESSION_AT 16u /* in the wire header */

void client_bundler_init(struct client_bundler *b, struct bundle_timing timing)
{
	memset(b, 0, sizeof(*b));
	b->timing = timing;
	for (uint32_t i = 0; i < CLIENT_SERVERS_MAX; i++)
		b->bytes_max[i] = FRAME_PAYLOAD_MAX;
}

static struct bundle_end end_of(const struct client_bundler *b, const struct client_core *core)
{
	return (struct bundle_end) { { core->config.seed }, b->timing, WIRE_NODE_CLIENT };
}

static struct bundle_route route_of(struct client_bundler *b, const struct client_core *core,
				    uint8_t server, uint16_t shard)
{
	uint32_t known = datagram_max_bytes(core, server) + core->trailer_bytes;
	uint32_t bytes_max = b->bytes_max[server];

	/* The core knows about small MTUs at the node and at a relay, but not about large ones. */
	if (known < FRAME_PAYLOAD_MAX)
		bytes_max = min_u32(bytes_max, known);
	return (struct bundle_route) { &b->path[server][shard], server, shard,
				       (uint16_t)bytes_max };
}

static void enqueue(struct client_bundler *b, uint8_t server, const struct bundle_control *c)
{
	if (b->tail - b->head == CLIENT_BUNDLER_QUEUE)
		return;
	b->queue[b->tail % CLIENT_BUNDLER_QUEUE].control = *c;
	b->queue[b->tail++ % CLIENT_BUNDLER_QUEUE].server = server;
}

bool client_bundler_control(struct client_bundler *b, struct client_datagram *d)
{
	if (!client_bundler_has_control(b))
		return false;
	uint32_t at = b->head++ % CLIENT_BUNDLER_QUEUE;

	d->server = b->queue[at].server;
	d->shard = b->queue[at].control.shard;
	d->bytes = bundle_control_encode(&b->queue[at].control, d->payload);
	return true;
}

/* An OPEN has no session, and travels alone, because the node may have been replaced. */
static bool may_bundle(const struct client_core *core, const struct client_datagram *d)
{
	const struct server_session *ss = &core->sessions[d->server * core->shards_max + d->shard];

	return ss->state == SESSION_OPEN && release_supports(ss->release, FEATURE_BUNDLES) &&
	       bundle_may_contain(d->payload, d->bytes) && load_u64(d->payload + SESSION_AT) != 0;
}

void client_bundler_pack(struct client_bundler *b, const struct client_core *core,
			 struct client_datagram *d, uint32_t count, uint64_t now_ns)
{
	struct bundle_end end = end_of(b, core);
	struct bundle_item items[BUNDLE_BURST];

	if (count < 2)
		return;
	must(count <= BUNDLE_BURST);
	for (uint32_t i = 0; i < count; i++) {
		items[i] = (struct bundle_item) { route_of(b, core, d[i].server, d[i].shard),
						  d[i].payload, d[i].bytes };
		if (!may_bundle(core, &d[i]))
			items[i].route.path = NULL;
	}
	for (uint32_t i = 0; i < count; i++) {
		struct bundle_control probes[2];
		uint32_t n = bundle_probe(&end, items, count, i, now_ns, probes);

		for (uint32_t k = 0; k < n; k++)
			enqueue(b, d[i].server, &probes[k]);
	}
	bundle_pack(items, count, now_ns);
	for (uint32_t i = 0; i < count; i++)
		d[i].bytes = items[i].bytes;
}

uint32_t client_bundler_output(struct client_bundler *b, struct client_core *core,
			       struct client_datagram *d, uint32_t max, uint64_t now_ns)
{
	uint32_t count = 0;

	for (; count < max; count++) {
		struct client_datagram *next = &d[count];

		if (client_bundler_control(b, next))
			continue;
		next->bytes = client_core_output(core, next->payload, &next->server, &next->shard,
						 now_ns);
		if (next->bytes == 0)
			break;
	}
	client_bundler_pack(b, core, d, count, now_ns);
	return count;
}

bool client_bundler_receive(struct client_bundler *b, const struct client_core *core,
			    uint8_t server, const uint8_t *payload, uint32_t bytes, uint64_t now_ns)
{
	struct bundle_control c, response;

	/* A client answers no probes, so that its bundler stays idle unless it has work. */
	if (!bundle_control_decode(payload, bytes, &c) || c.kind != BUNDLE_ANSWER ||
	    server >= core->config.server_count || c.shard >= core->shards_max)
		return false;
	struct bundle_route route = route_of(b, core, server, c.shard);
	struct bundle_end end = end_of(b, core);

	if (bundle_control_receive(&end, &route, &c, now_ns, &response))
		enqueue(b, server, &response);
	return true;
}

void client_bundler_input(struct client_bundler *b, struct client_core *core, uint8_t server,
			  uint8_t *payload, uint32_t bytes, uint64_t now_ns)
{
	if (client_bundler_receive(b, core, server, payload, bytes, now_ns))
		return;
	do {
		uint32_t first = bundle_split(payload, bytes);

		if (first > FRAME_PAYLOAD_MAX)
			core->counters.drop_wire[WIRE_BAD_LENGTH]++;
		else
			client_core_input(core, server, payload, first, now_ns);
		payload += first;
		bytes -= first;
	} while (bytes != 0);
}
