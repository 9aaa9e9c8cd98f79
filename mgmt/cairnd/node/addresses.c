/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/addresses.h"

#include <stdio.h>
#include <unistd.h>

#include "mgmt/cairnd/cluster/events.h"
#include "mgmt/cairnd/node/address_kernel.h"
#include "mgmt/cairnd/node/hosted.h"
#include "mgmt/os/clock.h"

#define POLL_NS	    40000000ull
#define INTERVAL_NS (SERVICE_LINK_INTERVAL_MS * 1000000ull)
#define RECENT_NS   (5 * INTERVAL_NS / 2) /* allows for one lost announcement or probe */
#define MOVE_NS	    5000000000ull	  /* longer than a move, and than an address's lifetime */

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
	while (all->count > 0)
		close_address(&all->address[--all->count]);
}

static struct address take_or_create(struct addresses *all, const struct service_address *setting,
				     uint64_t now_ns)
{
	struct address a = { .setting = *setting, .fd = -1, .expected_ns = now_ns };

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
}

static void observe(struct address *a, const struct api_view *view, uint8_t live)
{
	struct service_link_news news = service_link_receive(a->fd, view->config);
	uint64_t now_ns = view->now_ns;

	if (now_ns - a->refreshed_ns >= INTERVAL_NS)
		refresh_link(a, now_ns);
	if (a->obstacle || !view->redis->node_serves)
		a->expected_ns = now_ns;
	if (news.announcer >= 0) {
		a->announcer = (uint8_t)news.announcer;
		a->is_hidden = !(live >> a->announcer & 1);
		a->announced_ns = a->held_ns = now_ns;
	}
	/* The holder's kernel sends ordinary ARP packets too, so only the holder can judge claims.
	 */
	if (!news.claimant[0] || a->wanted_ns == 0)
		return;
	if (!is_within(a->last_claim_ns, RECENT_NS, now_ns))
		a->first_claim_ns = now_ns;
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
static bool is_free(const struct address *a, uint64_t now_ns)
{
	return is_within(a->held_ns, MOVE_NS, now_ns) ||
	       now_ns - max_u64(a->wanted_ns, a->last_claim_ns) >= RECENT_NS;
}

static void enforce(struct address *a, const struct api_view *view, bool is_wanted)
{
	uint64_t now_ns = view->now_ns;
	bool is_due = a->refreshed_ns == now_ns || a->wanted_ns == 0;

	if (!is_wanted) {
		if (a->is_held)
			address_kernel_remove(&a->link);
		a->is_held = false;
		a->wanted_ns = 0;
		return;
	}
	if (a->wanted_ns == 0)
		a->wanted_ns = now_ns;
	if (is_due)
		service_link_probe(&a->link, a->fd);
	if (a->is_held ? !is_due : !is_free(a, now_ns))
		return;
	a->is_held = address_kernel_renew(&a->link) == 0;
	if (!a->is_held) {
		a->failed_ns = now_ns;
		return;
	}
	a->held_ns = now_ns;
	service_link_announce(&a->link, a->fd, view->config);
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
	bool is_hidden = a && a->is_hidden && is_within(a->announced_ns, RECENT_NS, view->now_ns);

	/* After the settings are removed, one more round withdraws this node. */
	if (a || config_has_redis_cluster(c) || all->primary.own.flags != 0)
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
	elect(all, view, monitor);
	for (struct address *a = all->address; a < all->address + all->count; a++) {
		bool was_held = a->is_held;

		enforce(a, view,
			a->setting.database[0] ? !a->obstacle && owns_database(a, view)
					       : all->primary.is_elected);
		must(!a->is_held || !a->obstacle);
		if (a->is_held != was_held)
			add_event(a, view, events);
	}
	all->due_ns = all->count > 0 || config_has_redis_cluster(view->config)
			      ? view->now_ns + POLL_NS
			      : UINT64_MAX;
}

int addresses_holder(const struct address *a, const struct api_view *view)
{
	if (a->is_held)
		return (int)view->config->node_id;
	return is_within(a->announced_ns, RECENT_NS, view->now_ns) ? a->announcer : -1;
}

bool addresses_problem(const struct address *a, const struct api_view *view, struct problem *p)
{
	const char *database = a->setting.database;
	char ip[16];

	config_ip_text(a->setting.ip, ip);
	if (a->obstacle) {
		problem_set(p, PROBLEM_ADDRESS_UNUSABLE,
			    "this node cannot hold the service address %s, because %s", ip,
			    a->obstacle);
	} else if (is_within(a->last_claim_ns, RECENT_NS, view->now_ns) &&
		   (!a->is_held || a->last_claim_ns - a->first_claim_ns >= MOVE_NS) &&
		   !is_within(a->announced_ns, RECENT_NS, view->now_ns)) {
		problem_set(p, PROBLEM_ADDRESS_FOREIGN,
			    "the foreign machine %s uses the service address %s", a->claim.claimant,
			    ip);
	} else if (view->now_ns - max_u64(a->held_ns, a->expected_ns) < MOVE_NS) {
		return false;
	} else if (database[0] && !hosted_catalog_find(&view->hosted->catalog, database)) {
		problem_set(p, PROBLEM_ADDRESS_UNUSABLE,
			    "the service address %s belongs to %s, which is not a hosted database",
			    ip, database);
		problem_cure(p, "create the database, or remove it from hosted.addresses");
	} else {
		problem_set(p, PROBLEM_ADDRESS_UNUSABLE, "no node announces the service address %s",
			    ip);
	}
	return true;
}
