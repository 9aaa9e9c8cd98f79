/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/addresses.h"

#include <stdio.h>
#include <unistd.h>

#include "mgmt/cairnd/cluster/events.h"
#include "mgmt/cairnd/node/address_kernel.h"
#include "mgmt/cairnd/node/hosted.h"
#include "mgmt/cairnd/node/monitor.h"
#include "mgmt/os/clock.h"
#include "replication/core/time_units.h"

#define POLL_NS	    (40 * NSEC_PER_MSEC)
#define INTERVAL_NS (SERVICE_LINK_INTERVAL_MS * NSEC_PER_MSEC)
#define SPACING_NS  (SERVICE_LINK_SPACING_MS * NSEC_PER_MSEC)
#define MOVE_NS	    (5 * NSEC_PER_SEC)	   /* longer than a move, and than an address's lifetime */
#define OUTVOTED_NS (2500 * NSEC_PER_MSEC) /* outlasts the complaints about the previous holder */
#define PROBES_MIN  2u			   /* unanswered, before a node takes an address */
#define PAGE_NS	    (110 * NSEC_PER_MSEC)  /* lets the peers poll twice */
#define LIST_NS	    NSEC_PER_SEC

/* Allows for one lost announcement or probe. */
static uint64_t recent_ns(const struct api_view *view)
{
	return 5 * max_u64(INTERVAL_NS, (uint64_t)view->addresses->count * SPACING_NS) / 2;
}

static bool is_within(uint64_t at_ns, uint64_t limit_ns, uint64_t now_ns)
{
	return at_ns != 0 && now_ns - at_ns < limit_ns;
}

static void close_address(struct address *a)
{
	if (a->is_held)
		address_kernel_remove(&a->link);
	if (a->fd >= 0)
		close(a->fd);
	a->is_held = false;
	a->fd = -1;
}

void addresses_close(struct addresses *all)
{
	while (all->count > 0) {
		struct address *a = &all->address[--all->count];

		close_address(a);
		address_clients_free(&a->clients);
		address_wake_stop(&a->wake);
	}
}

static struct address take_or_create(struct addresses *all, const struct service_address *setting,
				     uint64_t now_ns)
{
	struct address a = {
		.setting = *setting, .fd = -1, .expected_ns = now_ns, .heard_ns = now_ns
	};

	for (int i = 0; i < all->count; i++) {
		if (memcmp(&all->address[i].setting, setting, sizeof(*setting)) != 0)
			continue;
		a = all->address[i];
		all->address[i] = all->address[--all->count];
		return a;
	}
	a.link = service_link_find(setting->ip);
	a.is_held = a.link.is_assigned;
	all->primary.is_elected |= a.is_held && !setting->database[0];
	return a;
}

static void follow_settings(struct addresses *all, const struct config *c, uint64_t now_ns)
{
	struct service_address list[SERVICE_ADDRESSES_MAX];
	struct address next[SERVICE_ADDRESSES_MAX];
	int count = c->node_witness ? 0 : service_address_list(c, list);

	for (int i = 0; i < count; i++)
		next[i] = take_or_create(all, &list[i], now_ns);
	addresses_close(all);
	for (; all->count < count; all->count++)
		all->address[all->count] = next[all->count];
}

static void refresh_link(struct address *a, uint64_t now_ns)
{
	struct service_link link = service_link_find(a->setting.ip);

	if (link.index != a->link.index)
		close_address(a);
	a->link = link;
	a->refreshed_ns = now_ns;
	a->obstacle = service_link_obstacle(&link);
	if (a->obstacle)
		return;
	if (a->fd < 0)
		a->fd = service_link_open(&link);
	if (!link.has_carrier)
		a->obstacle = "its interface has no carrier";
	else if (a->fd < 0)
		a->obstacle = "cairnd cannot open a packet socket";
	else if (is_within(a->failed_ns, MOVE_NS, now_ns))
		a->obstacle = "the kernel refuses to assign it";
	else if (a->yielded_ns != 0)
		a->obstacle = "the other nodes cannot reach it on that network";
}

/*
 * A link can fail without losing its carrier, and only the other nodes notice that. The holder then
 * yields, and stays out until another node has had time to take over and its own link works again.
 */
static void follow_complaints(struct address *a, const struct api_view *view, bool has_received)
{
	uint64_t now_ns = view->now_ns;

	if (has_received && now_ns - a->yielded_ns >= MOVE_NS)
		a->yielded_ns = 0;
	if (!a->is_held || !a->peers.is_outvoted)
		a->outvoted_ns = 0;
	else if (a->outvoted_ns == 0)
		a->outvoted_ns = now_ns;
	else if (now_ns - a->outvoted_ns >= OUTVOTED_NS)
		a->yielded_ns = now_ns;
}

static void observe(struct address *a, const struct api_view *view, uint8_t live)
{
	struct service_link_news news = service_link_receive(&a->link, a->fd, view->config);
	uint64_t now_ns = view->now_ns;
	bool is_heard = news.announcer >= 0 || news.claimant[0];

	a->peers = address_peers_poll(view, &a->setting);
	follow_complaints(a, view, is_heard || news.is_requested);
	if (now_ns - a->refreshed_ns >= INTERVAL_NS)
		refresh_link(a, now_ns);
	if ((a->obstacle && a->peers.has_holder) || !view->redis->node_serves)
		a->expected_ns = now_ns;
	if (is_heard || a->is_held || !a->peers.has_holder)
		a->heard_ns = now_ns;
	if (is_heard && a->peers.holder >= 0)
		a->confirmed_ns = now_ns;
	if (news.is_requested)
		a->requested_ns = now_ns;
	if (news.announcer >= 0) {
		a->announcer = (uint8_t)news.announcer;
		a->is_hidden = !(live >> a->announcer & 1);
		a->announced_ns = a->held_ns = now_ns;
	}
	/* The holder's kernel sends ordinary ARP packets too, so only the holder can judge claims.
	 */
	if (!news.claimant[0] || a->wanted_ns == 0)
		return;
	if (!is_within(a->last_claim_ns, recent_ns(view), now_ns))
		a->first_claim_ns = now_ns;
	a->probes = 0;
	a->last_claim_ns = now_ns;
	a->claim = news;
}

/* During a handover, the old owner keeps the address for its last replies. */
static bool owns_database(const struct address *a, const struct api_view *view)
{
	const struct hosted_report *r =
		hosted_report_of(hosted_find(view->hosted, a->setting.database));

	if (!r || r->cut_off || (r->role != HOSTED_ROLE_OWNER && r->role != HOSTED_ROLE_LEAVING))
		return false;
	return r->is_listening || (a->is_held && a->announced_ns <= a->wanted_ns);
}

/* An address that the cluster has not held recently may be another machine's by now. */
static bool is_free(const struct address *a, const struct api_view *view)
{
	uint64_t quiet_ns = view->now_ns - max_u64(a->wanted_ns, a->last_claim_ns);

	return is_within(a->held_ns, MOVE_NS, view->now_ns) ||
	       (a->probes >= PROBES_MIN && quiet_ns >= recent_ns(view));
}

static bool is_holder_silent(const struct address *a, const struct api_view *view)
{
	return !a->obstacle && view->now_ns - a->heard_ns >= recent_ns(view);
}

/* The request, from a client or a third node, proves that this node's own link is not at fault. */
static bool complains(const struct address *a, const struct api_view *view)
{
	if (a->wanted_ns != 0)
		return !a->is_held;
	return is_holder_silent(a, view) && is_within(a->requested_ns, MOVE_NS, view->now_ns);
}

static void note_sent(struct addresses *all, struct address *a, uint64_t now_ns)
{
	a->sent_ns = now_ns;
	all->send_ns = max_u64(all->send_ns, now_ns - POLL_NS / 2) + SPACING_NS;
}

static void enforce(struct addresses *all, struct address *a, const struct api_view *view,
		    bool is_wanted)
{
	uint64_t now_ns = view->now_ns;
	bool was_held = a->is_held;

	if (!is_wanted) {
		if (a->is_held)
			address_kernel_remove(&a->link);
		a->is_held = false;
		a->wanted_ns = 0;
		return;
	}
	if (a->wanted_ns == 0) {
		a->wanted_ns = now_ns;
		a->probes = 0;
	}
	if (a->is_held ? a->refreshed_ns != now_ns : !is_free(a, view))
		return;
	a->is_held = address_kernel_renew(&a->link) == 0;
	if (!a->is_held) {
		a->failed_ns = now_ns;
		return;
	}
	a->held_ns = now_ns;
	if (was_held)
		return;
	service_link_announce(&a->link, a->fd, view->config);
	note_sent(all, a, now_ns);
	address_wake_start(&a->wake, &a->clients);
}

/*
 * RFC 5227 forbids periodic probes. A node probes before it takes an address, and while another
 * machine claims the address.
 */
static bool needs_probe(const struct address *a, const struct api_view *view)
{
	if (a->is_held)
		return is_within(a->last_claim_ns, recent_ns(view), view->now_ns);
	return a->wanted_ns != 0;
}

/*
 * Switches with ARP suppression forward neither announcements nor probes. A node that has missed an
 * announcement therefore asks with an ordinary request, before it counts the holder as silent.
 */
static bool needs_request(const struct address *a, const struct api_view *view)
{
	return a->wanted_ns == 0 && !a->obstacle &&
	       view->now_ns - a->heard_ns >= recent_ns(view) / 2;
}

/* Serves the address that has waited longest. */
static void send_next(struct addresses *all, const struct api_view *view)
{
	uint64_t now_ns = view->now_ns;
	struct address *next = NULL;

	for (struct address *a = all->address; a < all->address + all->count; a++) {
		bool has_packet = a->is_held || needs_probe(a, view) || needs_request(a, view);
		bool is_due = has_packet && now_ns - a->sent_ns >= INTERVAL_NS;

		if (is_due && (!next || a->sent_ns < next->sent_ns))
			next = a;
	}
	if (!next || now_ns < all->send_ns)
		return;
	if (needs_probe(next, view)) {
		service_link_probe(&next->link, next->fd);
		next->probes++;
		note_sent(all, next, now_ns);
	}
	if (next->is_held) {
		service_link_announce(&next->link, next->fd, view->config);
		note_sent(all, next, now_ns);
	} else if (needs_request(next, view)) {
		service_link_request(&next->link, next->fd);
		note_sent(all, next, now_ns);
	}
}

static void receive_clients(struct addresses *all, const struct api_view *view,
			    struct monitor *monitor)
{
	struct address_page page;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (n == view->config->node_id || !monitor_receive_page(monitor, n, &page))
			continue;
		for (struct address *a = all->address; a < all->address + all->count; a++)
			if (a->setting.ip == page.ip && !a->is_held)
				address_clients_apply(&a->clients, &page);
	}
}

/* The addresses take turns. */
static void send_clients(struct addresses *all, const struct api_view *view,
			 struct monitor *monitor)
{
	for (int i = 0; i < all->count && view->now_ns - all->page_ns >= PAGE_NS; i++) {
		all->page_index = (all->page_index + 1) % all->count;
		struct address *a = &all->address[all->page_index];
		bool is_complete = a->clients.next == 0;

		if (!a->is_held || (is_complete && view->now_ns - a->listed_ns < LIST_NS))
			continue;
		if (is_complete) {
			address_kernel_list(&a->link, &a->clients);
			a->listed_ns = view->now_ns;
		}
		struct address_page page = address_clients_next_page(&a->clients, a->setting.ip);

		monitor_send_page(monitor, (uint8_t)view->config->node_id, &page);
		all->page_ns = view->now_ns;
	}
}

static void add_event(const struct address *a, const struct api_view *view, struct events *events)
{
	char text[EVENTS_TEXT_BYTES], ip[16];

	snprintf(text, sizeof(text), "%s %s the service address %s", api_name(view),
		 a->is_held ? "now holds" : "no longer holds", config_ip_text(a->setting.ip, ip));
	events_add(events, clock_unix_ns(), a->is_held ? "address_acquired" : "address_released",
		   (int)view->config->node_id, text);
	events_log(events);
}

static void elect(struct addresses *all, const struct api_view *view, struct monitor *monitor)
{
	const struct config *c = view->config;
	const struct address *a = all->count > 0 && c->redis_address != 0 ? all->address : NULL;
	bool is_hidden =
		a && a->is_hidden && is_within(a->announced_ns, recent_ns(view), view->now_ns);

	all->primary.complains = a && complains(a, view);
	/* After the settings are removed, one more round withdraws this node. */
	if (a || config_has_redis_cluster(c) || primary_has_published(&all->primary))
		primary_poll(&all->primary, view, monitor,
			     a ? !a->obstacle : config_has_redis_cluster(c),
			     is_hidden ? (uint8_t)(1u << a->announcer) : 0);
}

void addresses_poll(struct addresses *all, const struct api_view *view, struct monitor *monitor,
		    struct events *events)
{
	follow_settings(all, view->config, view->now_ns);
	for (int i = 0; i < all->count; i++)
		observe(&all->address[i], view, all->primary.live);
	receive_clients(all, view, monitor);
	elect(all, view, monitor);
	for (struct address *a = all->address; a < all->address + all->count; a++) {
		bool was_held = a->is_held;

		enforce(all, a, view,
			a->setting.database[0] ? !a->obstacle && owns_database(a, view)
					       : all->primary.is_elected);
		must(!a->is_held || !a->obstacle);
		if (a->is_held != was_held)
			add_event(a, view, events);
		if (a->is_held)
			address_wake_poll(&a->wake, a->setting.ip, view->now_ns);
	}
	send_clients(all, view, monitor);
	send_next(all, view);
	all->due_ns = all->count > 0 || config_has_redis_cluster(view->config)
			      ? view->now_ns + POLL_NS
			      : UINT64_MAX;
}

int addresses_holder(const struct address *a, const struct api_view *view)
{
	if (a->is_held)
		return (int)view->config->node_id;
	if (is_within(a->announced_ns, recent_ns(view), view->now_ns))
		return a->announcer;
	return is_within(a->confirmed_ns, recent_ns(view), view->now_ns) ? a->peers.holder : -1;
}

static bool is_overdue(const struct address *a, const struct api_view *view)
{
	uint64_t known_ns = max_u64(a->held_ns, a->confirmed_ns);

	return view->now_ns - max_u64(known_ns, a->expected_ns) >= MOVE_NS;
}

static bool lacks_database(const struct address *a, const struct api_view *view)
{
	return a->setting.database[0] &&
	       !hosted_catalog_find(&view->hosted->catalog, a->setting.database);
}

bool addresses_is_missing(const struct address *a, const struct api_view *view)
{
	return is_overdue(a, view) && !lacks_database(a, view);
}

bool addresses_complain(const struct api_view *view, const char *database)
{
	for (int i = 0; view->addresses && i < view->addresses->count; i++)
		if (strcmp(view->addresses->address[i].setting.database, database) == 0)
			return complains(&view->addresses->address[i], view);
	return false;
}

/* Writes the value of [hosted] addresses without this database's entry. */
static const char *list_others(const struct api_view *view, const struct address *omitted,
			       char *out, size_t bytes)
{
	const struct addresses *all = view->addresses;
	size_t used = 0;
	char ip[16];

	out[0] = '\0';
	for (const struct address *a = all->address; a < all->address + all->count; a++)
		if (a != omitted && a->setting.database[0] && used < bytes)
			used += (size_t)snprintf(out + used, bytes - used, "%s%s=%s",
						 used ? "," : "", a->setting.database,
						 config_ip_text(a->setting.ip, ip));
	return out;
}

bool addresses_problem(const struct address *a, const struct api_view *view, struct problem *p)
{
	const char *database = a->setting.database;
	char ip[16], others[sizeof(view->config->hosted_addresses)];

	config_ip_text(a->setting.ip, ip);
	if (a->obstacle) {
		problem_set(p, PROBLEM_ADDRESS_UNUSABLE,
			    "this node cannot hold the service address %s, because %s", ip,
			    a->obstacle);
	} else if (is_within(a->last_claim_ns, recent_ns(view), view->now_ns) &&
		   (!a->is_held || a->last_claim_ns - a->first_claim_ns >= MOVE_NS) &&
		   !is_within(a->announced_ns, recent_ns(view), view->now_ns)) {
		problem_set(p, PROBLEM_ADDRESS_FOREIGN,
			    "the foreign machine %s uses the service address %s", a->claim.claimant,
			    ip);
	} else if (!is_overdue(a, view)) {
		return false;
	} else if (lacks_database(a, view)) {
		problem_set(p, PROBLEM_ADDRESS_UNUSABLE,
			    "the service address %s belongs to %s, which is not a hosted database",
			    ip, database);
		problem_cure(p,
			     "create the database, or run: cairnctl config set hosted.addresses=%s",
			     list_others(view, a, others, sizeof(others)));
	} else {
		problem_set(p, PROBLEM_ADDRESS_UNUSABLE, "no node announces the service address %s",
			    ip);
	}
	return true;
}
