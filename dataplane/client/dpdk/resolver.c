/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/dpdk/resolver.h"

#define BEAT_NS 50000000u /* refreshes an entry every 10 s, and retries at least every 2 s */

void resolver_init(struct resolver *r)
{
	*r = (struct resolver) { .mutex = PTHREAD_MUTEX_INITIALIZER };
}

/* Returns the address's entry, or else the one to evict. */
static struct resolver_entry *find(struct resolver *r, uint32_t ip)
{
	struct resolver_entry *oldest = r->entry;

	for (struct resolver_entry *e = r->entry; e < r->entry + RESOLVER_ENTRIES; e++) {
		if (e->ip == ip || e->ip == 0)
			return e;
		if (e->used_ns < oldest->used_ns)
			oldest = e;
	}
	return oldest;
}

uint64_t resolver_lookup(struct resolver *r, uint32_t ip, uint64_t now_ns,
			 enum neighbour_request *ret_request)
{
	pthread_mutex_lock(&r->mutex);
	struct resolver_entry *e = find(r, ip);

	if (e->ip != ip)
		neighbour_init(&e->neighbour, BEAT_NS);
	e->ip = ip;
	e->used_ns = now_ns;
	*ret_request = neighbour_tick(&e->neighbour, now_ns);
	uint64_t mac = e->neighbour.mac;

	pthread_mutex_unlock(&r->mutex);
	return mac;
}

void resolver_claim(struct resolver *r, uint32_t ip, uint64_t mac, uint64_t now_ns)
{
	pthread_mutex_lock(&r->mutex);
	struct resolver_entry *e = find(r, ip);
	uint64_t before = e->neighbour.mac;

	if (e->ip == ip && ip != 0)
		neighbour_claim(&e->neighbour, mac, now_ns);
	if (e->neighbour.mac != before)
		r->changes++;
	pthread_mutex_unlock(&r->mutex);
}

void resolver_heard(struct resolver *r, uint32_t ip, uint64_t now_ns)
{
	pthread_mutex_lock(&r->mutex);
	struct resolver_entry *e = find(r, ip);

	if (e->ip == ip)
		neighbour_heard(&e->neighbour, now_ns);
	pthread_mutex_unlock(&r->mutex);
}
