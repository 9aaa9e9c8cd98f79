/* SPDX-License-Identifier: Apache-2.0 */
/* Exchanges a handle's packets through the application's callbacks (cairn_transport.h). */
#include "dataplane/client/handle/client_priv.h"

#include <errno.h>

#define HEADERS_BYTES	      28u /* IPv4 and UDP */
#define QUEUE_PACKETS_DEFAULT 256u

_Static_assert(BATCH == CAIRN_TRANSPORT_BURST, "a batch is sent in one call");
_Static_assert(CAIRN_TRANSPORT_MTU_MAX == BUNDLE_BYTES_MAX + HEADERS_BYTES, "same limit");

void cairn_set_polling(struct cairn *c, uint64_t poll_ns)
{
	c->poll_ns = poll_ns;
	if (poll_ns != 0)
		credential_file_accelerate(c);
}

int cairn_set_transport(struct cairn *c, const struct cairn_transport *transport)
{
	uint32_t mtu = transport->mtu ? transport->mtu : FRAME_PAYLOAD_MAX + HEADERS_BYTES;

	if (!transport->send || !transport->receive || mtu < CAIRN_TRANSPORT_MTU_MIN ||
	    mtu > CAIRN_TRANSPORT_MTU_MAX)
		return -EINVAL;
	client_check_fork(c);
	/* A session is tied to the client's address, which changes with the transport. */
	if (client_has_transport(c) || c->open != 0 ||
	    client_core_counters(c->core)->datagrams_sent != 0)
		return -EBUSY;
	c->transport = *transport;
	c->transport_bytes = mtu - HEADERS_BYTES;
	c->gso = GSO_OFF;
	c->rings->disabled = true;
	client_core_buffers(c->core, transport->queue_packets ? transport->queue_packets
							      : QUEUE_PACKETS_DEFAULT);
	credential_file_accelerate(c);
	c->mtu_checked_ns = 0;
	server_list_poll(c);
	return 0;
}

void transport_send(struct cairn *c, const struct client_datagram *d, uint32_t count)
{
	struct cairn_packet packets[BATCH];
	uint32_t kept = 0;

	for (uint32_t i = 0; i < count; i++) {
		const struct endpoint *e = &c->server[d[i].server];

		if (d[i].bytes > c->transport_bytes)
			c->send_errors++;
		else if (d[i].bytes != 0)
			packets[kept++] = (struct cairn_packet) { d[i].payload, d[i].bytes, e->ip,
								  datagrams_port(e, d[i].shard) };
	}
	if (kept != 0)
		c->send_errors += kept - c->transport.send(c->transport.context, packets, kept);
}

bool transport_receive(struct cairn *c, uint32_t batches_max)
{
	struct cairn_packet packets[BATCH];
	uint32_t count = BATCH, total = 0;

	for (; count == BATCH && batches_max > 0; batches_max--) {
		count = c->transport.receive(c->transport.context, packets, BATCH);
		must(count <= BATCH);
		c->now_ns = client_clock_ns();
		for (uint32_t i = 0; i < count; i++)
			datagrams_input_packet(c, &packets[i]);
		total += count;
	}
	return total != 0;
}
