/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/cable.h"

/* Offsets in a frame. */
#define SOURCE_MAC	6u
#define ETHERTYPE	12u
#define KEEPALIVE_IP	18u
#define KEEPALIVE_FLAGS 22u
#define IP_TARGET	30u
#define ARP_TARGET	38u

#define FLAG_RECEIVES	       1u
#define KEEPALIVES_PER_TIMEOUT 4u

static const uint8_t signature[] = {
	CABLE_ETHERTYPE >> 8, CABLE_ETHERTYPE & 0xff, 'C', 'B', 'L', '1'
};

static enum cable_health health_of(const struct cable *c, bool carrier)
{
	if (!carrier || c->far_ip == 0)
		return CABLE_DOWN;
	if (c->far_ip != c->config.peer_ip)
		return CABLE_MISWIRED;
	return c->receives && c->far_receives ? CABLE_UP : CABLE_SILENT;
}

bool cable_tick(struct cable *c, bool carrier, uint64_t now_ns)
{
	if (atomic_exchange(&c->arrived, false))
		c->expires_ns = now_ns + c->config.timeout_ns;
	c->receives = now_ns < c->expires_ns;
	c->health = health_of(c, carrier);
	if (!carrier || now_ns < c->keepalive_ns)
		return false;
	c->keepalive_ns = now_ns + c->config.timeout_ns / KEEPALIVES_PER_TIMEOUT;
	return true;
}

void cable_keepalive(const struct cable *c, const uint8_t mac[6], uint8_t *frame)
{
	memset(frame, 0, FRAME_BYTES_MIN);
	memset(frame, 0xff, 6);
	memcpy(frame + SOURCE_MAC, mac, 6);
	memcpy(frame + ETHERTYPE, signature, sizeof(signature));
	store_u32(frame + KEEPALIVE_IP, c->config.ip);
	frame[KEEPALIVE_FLAGS] = c->receives ? FLAG_RECEIVES : 0;
}

bool cable_receive(struct cable *c, const uint8_t *frame, uint32_t bytes)
{
	uint64_t mac = 0;

	if (bytes <= KEEPALIVE_FLAGS ||
	    memcmp(frame + ETHERTYPE, signature, sizeof(signature)) != 0)
		return false;
	memcpy(&mac, frame + SOURCE_MAC, 6);
	c->far_mac = mac;
	c->far_ip = load_u32(frame + KEEPALIVE_IP);
	c->far_receives = (frame[KEEPALIVE_FLAGS] & FLAG_RECEIVES) != 0;
	c->arrived = true;
	return true;
}

uint32_t cable_target(const uint8_t *frame)
{
	bool arp = frame[ETHERTYPE + 1] == 0x06;

	return __builtin_bswap32(load_u32(frame + (arp ? ARP_TARGET : IP_TARGET)));
}
