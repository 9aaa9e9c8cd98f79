/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The handle's server list and node discovery. Configured endpoints come first, followed by one
 * slot per node ID for discovered nodes. Clients can outlive nodes, so discovery repeats
 * periodically.
 */
#include "dataplane/client/handle/client_priv.h"
#include "dataplane/client/handle/direct.h"
#include "replication/core/time_units.h"

#define CHECK_NS      NSEC_PER_SEC	 /* between MTU checks */
#define DISCOVER_NS   (5 * NSEC_PER_SEC) /* between discoveries; 1 s for a busy client */
#define BUSY_REQUESTS 64u		 /* requests that make a client busy */
#define SILENT_NS     NSEC_PER_SEC	 /* after this much silence the cluster may have moved */
#define RESOLVE_NS    (5 * NSEC_PER_SEC) /* between name resolutions */
#define STALE_NS      (60 * NSEC_PER_SEC)

/* Queries the kernel for the path MTU to each server, which can change. */
static void refresh_mtu(struct cairn *c)
{
	c->mtu_checked_ns = c->now_ns;
	c->bundler.offload = 0;
	client_core_fragments(c->core, !client_has_transport(c));
	for (uint32_t i = 0; i < c->place_count; i++) {
		if (c->server[i].ip == 0)
			continue;
		uint32_t bytes = client_has_transport(c) ? c->transport_bytes
							 : endpoint_carries(&c->server[i]);

		client_core_carries(c->core, (uint8_t)i, bytes);
		/* A relay forwards no jumbo frames and no trains. */
		c->bundler.offload |= (uint16_t)((c->gso != GSO_OFF && !c->server[i].gateway) << i);
		c->bundler.bytes_max[i] = (uint16_t)min_u32(
			bytes, c->server[i].gateway ? FRAME_PAYLOAD_MAX : BUNDLE_BYTES_MAX);
	}
}

static bool is_at(const struct endpoint *e, const struct client_peer *peer)
{
	return e->ip == peer->ip && e->port == peer->port;
}

/*
 * Applies one discovered node. A new address means that it has moved, and none that it was removed.
 */
static void apply_peer(struct cairn *c, const struct client_peer *peer)
{
	uint8_t place = (uint8_t)(c->server_count + peer->node);
	bool near = endpoint_is_near(c->server[peer->server].ip, peer->ip, peer->port);
	bool listed = false;

	if (!near && peer->ip != 0)
		return;
	for (uint8_t i = 0; i < c->server_count; i++) {
		if (is_at(&c->server[i], peer)) {
			client_core_use(c->core, i, peer->node);
			listed = true;
		} else if (client_core_is(c->core, i, peer->node)) {
			client_core_leave(c->core, i);
		}
	}
	if (listed || !near) {
		client_core_leave(c->core, place);
		return;
	}
	if (!is_at(&c->server[place], peer))
		c->mtu_checked_ns = 0;
	c->server[place] = (struct endpoint) { .ip = peer->ip,
					       .port = peer->port,
					       .entry = c->server[peer->server].entry };
	client_core_use(c->core, place, peer->node);
}

/* ---- the nodes that the process knows -------------------------------------------------------- */

/* Identifies the addresses of the configured endpoints, in any order. */
static uint64_t resolved_sum(const struct cairn *c)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < c->server_count; i++) {
		uint64_t mixed = c->server[i].ip * 0x9e3779b97f4a7c15ull;

		sum += mixed ^ mixed >> 32;
	}
	return sum;
}

static void share_peer(struct cairn *c, const struct client_peer *peer)
{
	if (c->known)
		known_nodes_add(c->known, client_core_cluster(c->core), resolved_sum(c), peer);
}

static void leave_discovered(struct cairn *c)
{
	for (uint32_t i = c->server_count; i < c->place_count; i++)
		client_core_leave(c->core, (uint8_t)i);
	c->known_cluster = 0;
}

/*
 * A handle that has no cluster yet adopts the nodes only if its names have the same addresses as
 * before, because the operator may have pointed them at another cluster.
 */
static void adopt_known(struct cairn *c)
{
	uint64_t own = client_core_cluster(c->core), cluster = c->known->cluster;
	struct client_peer peer = { 0 };

	c->known_changes = c->known->changes;
	if (own != 0 ? own != cluster : c->known->resolved != resolved_sum(c))
		return;
	while (peer.server + 1u < c->server_count && c->server[peer.server].ip == 0)
		peer.server++;
	c->known_cluster = cluster;
	client_core_hint(c->core, (uint16_t)(UINT16_MAX << c->server_count), cluster);
	for (uint8_t node = 0; node < NODES_MAX; node++)
		if (known_nodes_get(c->known, node, &peer))
			apply_peer(c, &peer);
}

static void follow_known(struct cairn *c)
{
	uint64_t own = client_core_cluster(c->core);

	if (own != 0 && c->known_cluster != 0 && own != c->known_cluster)
		leave_discovered(c);
	if (c->known && c->known->changes != c->known_changes)
		adopt_known(c);
}

void server_list_join(struct cairn *c, uint64_t cluster)
{
	client_core_assume_cluster(c->core, cluster);
	c->known_changes = 0;
	server_list_poll(c);
}

/* ---- discovery ------------------------------------------------------------------------------- */

static void end_discovery(struct cairn *c)
{
	client_core_peers_end(c->core);
	leave_discovered(c);
	if (c->known)
		known_nodes_forget(c->known);
	c->known = NULL;
}

/*
 * Applies discovery results. Advertised addresses are used only if some node was reached at its own
 * advertised address. Otherwise a gateway or NAT is in between.
 */
static void apply_peers(struct cairn *c)
{
	struct client_peer peer;

	while (client_core_peer(c->core, &peer)) {
		if (!peer.self) {
			apply_peer(c, &peer);
			share_peer(c, &peer);
		} else if (is_at(&c->server[peer.server], &peer)) {
			c->directly_reachable = true;
			share_peer(c, &peer);
		} else if (!c->directly_reachable) {
			end_discovery(c);
			return;
		}
	}
}

static void discover(struct cairn *c)
{
	uint64_t requests = client_core_counters(c->core)->requests_sent;
	uint64_t since_ns = c->now_ns - c->asked_ns;

	if (since_ns < CHECK_NS ||
	    (since_ns < DISCOVER_NS && requests - c->asked_for < BUSY_REQUESTS))
		return;
	bool is_idle = client_core_open(c->core) == 0 && c->open == 0;
	bool has_cluster = client_core_cluster(c->core) != 0 || c->known_cluster != 0;

	if (is_idle && !(c->follows_when_idle && has_cluster))
		return;
	c->asked_ns = c->now_ns;
	c->asked_for = requests;
	if (is_idle)
		client_core_follow_peers(c->core);
	else
		client_core_ask_peers(c->core);
}

/* Re-enables the configured endpoints, since a node may have returned. */
static void use_list(struct cairn *c)
{
	for (uint8_t i = 0; i < c->server_count; i++)
		if (c->server[i].ip != 0 && ((c->used | c->unwanted) & 1u << i) == 0)
			client_core_use(c->core, i, i);
}

/* Starts afresh like a new handle, with the configured endpoints and the cluster found there. */
static void switch_cluster(struct cairn *c)
{
	client_reset_identity(c, false);
	leave_discovered(c);
}

/* Applies the result of a name resolution. */
static void apply_names(struct cairn *c)
{
	struct endpoint list[CAIRN_SERVERS_MAX];

	lookup_end(c->lookup, list, false);
	c->lookup = NULL;
	if (c->now_ns - c->looked_up_ns > STALE_NS)
		return; /* the handle was idle and the result is stale */
	endpoint_keep_order(c->server, c->server_count, list);
	for (uint8_t i = 0; i < c->server_count; i++) {
		if (list[i].ip == 0 || list[i].ip == c->server[i].ip)
			continue;
		if (c->server[i].ip == 0)
			client_core_use(c->core, i, i);
		c->server[i] = list[i];
		c->mtu_checked_ns = 0;
		client_core_moved(c->core, i);
	}
}

static void resolve_names(struct cairn *c)
{
	if (c->lookup || (c->looked_up_ns != 0 && c->now_ns - c->looked_up_ns < RESOLVE_NS))
		return;
	c->looked_up_ns = c->now_ns;
	c->lookup = lookup_begin(c->endpoints);
}

static bool lacks_address(const struct cairn *c)
{
	for (uint32_t i = 0; i < c->entry_count; i++)
		if (c->server[i].named && c->server[i].ip == 0)
			return true;
	return false;
}

void server_list_poll(struct cairn *c)
{
	uint32_t listed = (1u << c->server_count) - 1;
	bool silent = client_core_silence_ns(c->core) >= SILENT_NS;

	credential_file_poll(c);
	follow_known(c);
	apply_peers(c);
	discover(c);
	if (c->lookup && lookup_done(c->lookup))
		apply_names(c);
	if (silent)
		use_list(c);
	if (c->named && (silent || (c->open != 0 && lacks_address(c))))
		resolve_names(c);
	if (silent && (client_core_successors(c->core) & listed) != 0)
		switch_cluster(c);
	if (c->mtu_checked_ns == 0 || c->now_ns - c->mtu_checked_ns > CHECK_NS)
		refresh_mtu(c);
	c->used = client_core_used(c->core);
}

bool direct_places(struct cairn *c, const struct endpoint *place)
{
	uint16_t wanted = 0;

	for (uint8_t i = 0; i < c->server_count; i++) {
		if (place[i].ip == 0)
			continue;
		wanted |= (uint16_t)(1u << i);
		if (place[i].ip != c->server[i].ip || place[i].port != c->server[i].port) {
			c->mtu_checked_ns = 0;
			client_core_moved(c->core, i);
		}
		c->server[i] = place[i];
		c->server[i].entry = i;
		if ((c->used & 1u << i) == 0)
			client_core_use(c->core, i, i);
	}
	if (wanted == 0)
		return false;
	for (uint8_t i = 0; i < c->server_count; i++)
		if ((wanted & 1u << i) == 0)
			client_core_leave(c->core, i);
	c->unwanted = (uint16_t)~wanted;
	c->used = client_core_used(c->core);
	if ((c->used & 1u << c->current) == 0)
		c->current = (uint32_t)__builtin_ctz(wanted);
	return true;
}
