/* SPDX-License-Identifier: Apache-2.0 */
/* Next hops, payload limits and address validation. */
#include "dataplane/tx/seal.h"
#include "replication/core/session/session_id.h"

_Static_assert((SESSION_MASKS & (SESSION_MASKS - 1)) == 0, "a mask");

uint64_t routes_session(struct tx *tx, uint64_t number, uint32_t ip, uint16_t port)
{
	uint64_t addr = (uint64_t)port << 32 | ip;
	struct session_mask *p = &tx->session_masks[(ip * 0x9e3779b1u ^ port * 0x85ebca6bu) >> 16 &
						    (SESSION_MASKS - 1)];

	if (p->addr != addr) {
		p->addr = addr;
		p->bits = session_id_of(tx->base->config.secret, addr, 0) << 32;
	}
	return number ^ p->bits;
}

/* Whatever it announces, a client can receive a datagram as large as its own OPEN. */
#define CLIENT_BYTES_MIN (WIRE_HEADER_BYTES + WIRE_MESSAGE_BYTES + WIRE_OPEN_BYTES)

static uint32_t slot_of(uint32_t ip)
{
	return ip * 0x9e3779b1u >> 16 & (CLIENT_PATHS - 1);
}

void routes_set_client(struct tx *tx, uint32_t ip, uint32_t bytes)
{
	uint32_t slot = slot_of(ip);

	if (bytes != 0 && bytes < FRAME_PAYLOAD_MAX) {
		tx->client_ip[slot] = ip;
		tx->client_bytes[slot] =
			(uint16_t)max_u32(bytes, CLIENT_BYTES_MIN + tx->trailer_bytes);
	} else if (tx->client_ip[slot] == ip) {
		tx->client_ip[slot] = 0;
	}
}

uint32_t routes_client_bytes(const struct tx *tx, uint32_t ip)
{
	uint32_t slot = slot_of(ip);
	uint32_t bytes = tx->client_ip[slot] == ip ? min_u32(tx->client_bytes[slot], tx->port_bytes)
						   : tx->port_bytes;

	return bytes - tx->trailer_bytes;
}

bool routes_addressed(struct tx *tx, const struct frame_info *info, const struct wire_header *h)
{
	bool asks = info->payload_bytes > WIRE_HEADER_BYTES;

	tx->peer_disk_id[h->from] = h->disk_id;
	if (h->to_disk_id == tx->base->config.membership.disk_id)
		return true;
	tx->base->count.drop_other_disk++;
	/* Never respond to an empty frame, or two mismatched nodes would loop forever. */
	if (asks)
		tx_introduce(tx, h->shard, h->from);
	return false;
}

bool routes_is_direct(const struct tx *tx, uint32_t ip)
{
	return tx->base->config.gateway == 0 ||
	       ((ip ^ tx->base->self.ip) & tx->base->config.netmask) == 0;
}

const uint8_t *routes_mac(const struct tx *tx, const struct frame_addr *to)
{
	return routes_is_direct(tx, to->ip) || !tx->gateway_known || seal_is_handle(to->mac)
		       ? to->mac
		       : tx->gateway_mac;
}
