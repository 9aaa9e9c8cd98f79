/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/peers.h"

#include <stdio.h>
#include <stdlib.h>

#include "mgmt/hosted/host/host.h"
#include "replication/core/time_units.h"

#define OWNER_NS   (200 * NSEC_PER_MSEC)
#define STANDBY_NS (500 * NSEC_PER_MSEC)
#define READ_NS	   (250 * NSEC_PER_MSEC)
#define LIVE_NS	   (1500 * NSEC_PER_MSEC)
#define KEY_BYTES  96u

/* ---- reading ---- */

void peers_take_beat(const struct host *h, struct peer *p, uint64_t time_ms)
{
	for (size_t i = PEERS_SAMPLES - 1; i > 0; i--)
		p->skew_ms[i] = p->changed_ns != 0 ? p->skew_ms[i - 1] : INT64_MAX;
	p->skew_ms[0] = (int64_t)(host_unix_ms() - time_ms);
	p->changed_ns = h->now_ns;
}

static void take_record(struct host *h, struct cluster_request *r,
			const struct cairn_result *result)
{
	struct peer *p = CONTAINER(r, struct peer, request);
	struct hosted_owner record;

	if (result->status != CAIRN_OK ||
	    !hosted_owner_decode(result->value, result->value_bytes, &record))
		return;
	bool is_same = record.instance == p->record.instance;

	if (is_same && record.beat != p->record.beat)
		peers_take_beat(h, p, record.time_ms);
	else if (!is_same)
		p->changed_ns = 0;
	p->record = record;
}

/* A former owner must not replace its successor's record, so it checks the log after each read. */
static void take_owner(struct host *h, struct cluster_request *r, const struct cairn_result *result)
{
	struct peers *p = &h->peers;

	take_record(h, r, result);
	if (!h->primary.is_attached ||
	    (result->status != CAIRN_OK && result->status != CAIRN_NOT_FOUND))
		return;
	p->version = result->status == CAIRN_OK ? result->version : (struct cairn_version) { 0 };
	p->ticket = cairn_log_confirm(h->log);
	p->has_version = true;
	h->primary.is_dirty = true;
}

static bool is_live(const struct host *h, const struct peer *p)
{
	return p->changed_ns != 0 && h->now_ns - p->changed_ns < LIVE_NS &&
	       p->record.instance != h->instance;
}

/* Each sample is too high by the record's age, so the lowest is the best. */
static int64_t skew_of(const struct peer *p)
{
	int64_t skew_ms = INT64_MAX;

	for (size_t i = 0; i < PEERS_SAMPLES; i++)
		skew_ms = min_i64(skew_ms, p->skew_ms[i]);
	return skew_ms;
}

const struct hosted_owner *peers_owner(const struct host *h)
{
	const struct peer *p = &h->peers.owner;

	return !h->primary.is_attached && is_live(h, p) && p->record.role == HOSTED_ROLE_OWNER
		       ? &p->record
		       : NULL;
}

int64_t peers_skew_ms(const struct host *h)
{
	const struct peer *p = &h->peers.owner;

	/* A single sample may only reflect a slow request. */
	return peers_owner(h) && p->skew_ms[1] != INT64_MAX ? skew_of(p) : 0;
}

uint8_t peers_standbys(const struct host *h)
{
	uint8_t nodes = 0;

	for (uint32_t node = 0; node < NODES_MAX; node++) {
		const struct peer *p = &h->peers.standby[node];

		if (is_live(h, p) && p->record.role == HOSTED_ROLE_STANDBY)
			nodes |= (uint8_t)(1u << node);
	}
	return nodes;
}

static bool is_better(const struct peer *a, const struct peer *b)
{
	uint64_t rank_a = writers_rank(writers_release_of(a->record.release));
	uint64_t rank_b = writers_rank(writers_release_of(b->record.release));

	if (a->record.differs != b->record.differs)
		return b->record.differs;
	if (rank_a != rank_b)
		return rank_a < rank_b;
	if (a->record.lacks_link != b->record.lacks_link)
		return b->record.lacks_link;
	return llabs(skew_of(a)) <= HOSTED_SKEW_MS && llabs(skew_of(b)) > HOSTED_SKEW_MS;
}

uint8_t peers_successor(const struct host *h)
{
	const struct peer *standby = h->peers.standby;
	uint8_t nodes = peers_standbys(h), best = HOSTED_NO_NODE;

	for (uint8_t node = 0; node < NODES_MAX; node++)
		if ((nodes >> node & 1) &&
		    (best == HOSTED_NO_NODE || is_better(&standby[node], &standby[best])))
			best = node;
	return best;
}

bool peers_prefer_self(const struct host *h)
{
	const struct hosted_owner *last = &h->peers.owner.record;

	return last->instance == 0 || last->successor == HOSTED_NO_NODE ||
	       last->successor == h->config->node_id;
}

static void read_record(struct host *h, struct peer *p, const char *key, uint64_t interval_ns)
{
	if (cluster_is_due(&p->request, h->now_ns))
		cluster_submit(h, &p->request,
			       (struct cairn_op) { .kind = CAIRN_GET, .key = cairn_text(key) },
			       interval_ns);
}

/* ---- writing ---- */

static void take_written(struct host *h, struct cluster_request *r,
			 const struct cairn_result *result)
{
	struct peers *p = &h->peers;

	(void)r;
	p->is_stored = result->status == CAIRN_OK;
	if (result->status == CAIRN_OK)
		p->stored_role = p->own.role;
	if (result->kind != CAIRN_CAS)
		return;
	p->version = result->version;
	p->has_version = result->status == CAIRN_OK;
	p->owner.request.due_ns = 0;
	if (result->status == CAIRN_CONFLICT)
		p->write.due_ns = 0;
}

static void describe(struct host *h)
{
	struct hosted_owner *own = &h->peers.own;

	own->epoch = cairn_log_status(h->log)->term;
	own->beat++;
	own->time_ms = host_unix_ms();
	own->release = h->admin.info.published_release;
	own->role = host_role(h);
	own->standbys = peers_standbys(h);
	own->successor =
		handover_has_started(&h->handover) ? h->handover.successor : peers_successor(h);
	own->differs = h->standby.diverged != 0;
	own->position = h->primary.is_attached ? h->primary.compare.repaired
			: own->differs	       ? h->standby.diverged
					       : h->standby.checked.offset;
	own->repairable = h->primary.compare.repairable;
	own->comparison = h->primary.compare.result;
	own->lacks_link = h->listeners.lacks_link;
	/* Sentinel must not send the clients to another program that has the port. */
	own->port = h->listeners.is_refused[LISTENERS_PLAIN] ? 0 : h->definition.port;
	own->tls_port = h->listeners.is_refused[LISTENERS_TLS] ? 0 : h->definition.tls_port;
	memcpy(own->server, h->admin.info.server, sizeof(own->server));
	if (own->beat % 16 != 1)
		return;
	bool has_tls_host = h->definition.port == 0 || hosted_shares_tls_address(h->config);

	hosted_announced_host(h->config, h->definition.port == 0, own->host);
	hosted_announced_host(h->config, has_tls_host, own->tls_host);
}

/* Returns true if the stored record differs from the host's own only in its beat and time. */
static bool is_current(const struct peers *p)
{
	struct hosted_owner own = p->own;
	uint8_t before[HOSTED_OWNER_BYTES], now[HOSTED_OWNER_BYTES];

	own.beat = p->sent.beat;
	own.time_ms = p->sent.time_ms;
	hosted_owner_encode(&p->sent, before);
	hosted_owner_encode(&own, now);
	return p->is_stored && memcmp(before, now, sizeof(now)) == 0;
}

void peers_step(struct host *h)
{
	struct peers *p = &h->peers;
	struct cairn_op op = { .kind = CAIRN_PUT };
	uint8_t value[HOSTED_OWNER_BYTES];
	char key[KEY_BYTES];

	if (!h->log || p->write.is_open ||
	    (h->now_ns < p->write.due_ns && p->own.role == host_role(h)))
		return;
	if (!h->primary.is_attached) {
		snprintf(key, sizeof(key), HOSTED_STANDBY_KEY, h->name, p->own.node);
	} else if (p->has_version && cairn_log_status(h->log)->confirmed >= p->ticket) {
		snprintf(key, sizeof(key), HOSTED_OWNER_KEY, h->name);
		op = (struct cairn_op) { .kind = CAIRN_CAS, .expected = p->version };
	} else {
		return;
	}
	uint64_t interval_ns = h->primary.is_attached ? OWNER_NS : STANDBY_NS;

	describe(h);
	if (h->rest.is_resting && is_current(p)) {
		p->write.due_ns = h->now_ns + interval_ns;
		return;
	}
	p->sent = p->own;
	hosted_owner_encode(&p->own, value);
	op.key = cairn_text(key);
	op.value = (struct cairn_bytes) { value, sizeof(value) };
	cluster_submit(h, &p->write, op, interval_ns);
}

bool peers_are_informed(const struct host *h)
{
	return !h->log || h->primary.is_attached || h->peers.stored_role == host_role(h);
}

void peers_init(struct host *h)
{
	struct peers *p = &h->peers;

	p->own = (struct hosted_owner) { .instance = h->instance,
					 .node = (uint8_t)h->config->node_id };
	p->write.done = take_written;
	p->owner.request.done = take_owner;
	for (size_t node = 0; node < NODES_MAX; node++)
		p->standby[node].request.done = take_record;
}

void peers_tick(struct host *h)
{
	struct peers *p = &h->peers;
	char key[KEY_BYTES];

	if (!h->log)
		return;
	snprintf(key, sizeof(key), HOSTED_OWNER_KEY, h->name);
	if (h->primary.is_attached && p->own.role != HOSTED_ROLE_OWNER)
		p->owner.request.due_ns = 0;
	if (!p->has_version && !(h->primary.is_attached && handover_has_started(&h->handover)))
		read_record(h, &p->owner, key, READ_NS);
	for (uint32_t node = 0; node < NODES_MAX; node++) {
		snprintf(key, sizeof(key), HOSTED_STANDBY_KEY, h->name, node);
		if (node != p->own.node)
			read_record(h, &p->standby[node], key, READ_NS);
	}
}
