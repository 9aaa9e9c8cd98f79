/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/telemetry/busiest.h"

#include <inttypes.h>
#include <stdlib.h>

#include "mgmt/telemetry/display.h"
#include "mgmt/telemetry/tap_users.h"
#include "replication/core/crc.h"
#include "replication/core/time_units.h"
#include "replication/core/txn/get_many.h"

#define WAYS		  8u /* associativity of the hash tables */
#define TALLY_SETS	  1024u
#define OPEN_SETS	  8192u
#define OWN_CLIENTS	  0u		     /* the identity of all of Cairn's own clients */
#define REQUEST_EXPIRY_NS (3 * NSEC_PER_SEC) /* a client that is still waiting retries sooner */

/*
 * Counters for one client or key. When a set is full, each miss reduces the weight of its lightest
 * entry until that entry is evicted, so heavy hitters stay.
 */
struct tally {
	uint64_t hash; /* 0: free */
	uint64_t strength;
	uint64_t requests, writes, bytes, oldest_us;
	uint16_t user;	/* of a key's first request */
	bool is_shared; /* other users have requested the key too */
	uint32_t name_bytes;
	uint8_t name[DISPLAY_KEY_BYTES];
};

struct open_request {
	uint64_t hash; /* 0: free */
	uint64_t identity, first_ns, last_ns;
};

struct busiest {
	struct packet_owner owner;
	struct tally clients[TALLY_SETS * WAYS], keys[TALLY_SETS * WAYS];
	struct open_request open[OPEN_SETS * WAYS];
	struct tap_users users;
};

struct busiest *busiest_new(const struct packet_owner *owner)
{
	struct busiest *b = calloc(1, sizeof(*b));

	if (b)
		b->owner = *owner;
	return b;
}

/* Find or insert an entry. Returns NULL if no entry can be evicted yet. */
static struct tally *tally_of(struct tally *table, const uint8_t *name, uint32_t bytes,
			      uint64_t weight)
{
	uint64_t hash = packet_hash(crc32c(name, bytes), bytes, 0);
	struct tally *set = table + hash % TALLY_SETS * WAYS, *weakest = set;

	for (struct tally *t = set; t < set + WAYS; t++) {
		if (t->hash == hash) {
			t->strength += weight;
			return t;
		}
		if (t->strength < weakest->strength)
			weakest = t;
	}
	if (weakest->strength > weight) {
		weakest->strength -= weight;
		return NULL;
	}
	*weakest = (struct tally) { .hash = hash, .strength = weight + 1, .name_bytes = bytes };
	memcpy(weakest->name, name, min_u32(bytes, sizeof(weakest->name)));
	return weakest;
}

/* Identifies a row of the report by its user, address and port. */
static uint64_t identity_of(const struct tap_record *r)
{
	if (r->client.role != WIRE_ROLE_APPLICATION)
		return OWN_CLIENTS;
	return (uint64_t)r->client.user << 48 | (uint64_t)r->ip << 16 | r->port;
}

static struct tally *client_tally(struct busiest *b, uint64_t identity, uint64_t weight)
{
	return tally_of(b->clients, (const uint8_t *)&identity, sizeof(identity), weight);
}

/* Return the request's slot, or the least recently seen slot in its set. */
static struct open_request *open_of(struct busiest *b, uint64_t hash)
{
	struct open_request *set = b->open + hash % OPEN_SETS * WAYS, *stalest = set;

	for (struct open_request *o = set; o < set + WAYS; o++) {
		if (o->hash == hash)
			return o;
		if (o->last_ns < stalest->last_ns)
			stalest = o;
	}
	return stalest;
}

/* The gateway and the hosts report their clients' keys themselves (sampled.h). */
static void count_key(struct busiest *b, struct tap_client client, const struct wire_message *m)
{
	if (client.role != WIRE_ROLE_APPLICATION || m->type == WIRE_SCAN || m->type == WIRE_TXN)
		return;
	struct tally *key = tally_of(b->keys, m->key, m->key_bytes, 1);

	if (!key)
		return;
	if (key->requests == 0)
		key->user = client.user;
	key->is_shared |= key->user != client.user;
	key->requests++;
	key->writes += m->type != WIRE_GET;
}

/* Counts each key of a multi-get as a GET. Returns their number. */
static uint32_t count_keys(struct busiest *b, struct tap_client client,
			   const struct wire_message *m)
{
	uint32_t count = 0;

	for (uint32_t at = 0; at < m->value_bytes; count++) {
		struct get_many_key key = get_many_next_key(m->value, &at);

		count_key(b, client,
			  &(struct wire_message) {
				  .type = WIRE_GET, .key = key.data, .key_bytes = key.bytes });
	}
	return count;
}

void busiest_add(struct busiest *b, const struct tap_record *r)
{
	uint64_t address = (uint64_t)r->ip << 16 | r->port, identity = identity_of(r), requests = 0;
	struct wire_message m;
	struct tally *client;
	struct packet p;

	tap_users_add(&b->users, r);
	if (!packet_open(r, &b->owner, &p) ||
	    (p.header.kind != WIRE_REQUEST && p.header.kind != WIRE_REPLY))
		return;
	while (packet_next(&p, &m)) {
		uint64_t hash = packet_hash(address, p.header.session, m.id);
		struct open_request *o = open_of(b, hash);

		if (m.type == WIRE_RESULT && o->hash == hash)
			*o = (struct open_request) { 0 };
		if (m.type == WIRE_GET_MANY)
			requests += count_keys(b, r->client, &m);
		if (!packet_is_request(&m) && m.type != WIRE_TXN)
			continue;
		o->last_ns = r->at_ns;
		if (o->hash == hash) /* a retransmission */
			continue;
		*o = (struct open_request) { hash, identity, r->at_ns, r->at_ns };
		count_key(b, r->client, &m);
		requests++;
	}
	client = client_tally(b, identity, 1 + requests);
	if (!client)
		return;
	client->requests += requests;
	client->bytes += r->bytes;
}

void busiest_gap(struct busiest *b)
{
	memset(b->open, 0, sizeof(b->open));
}

static void update_oldest(struct busiest *b, uint64_t now_ns)
{
	for (struct open_request *o = b->open; o < b->open + ARRAY_LEN(b->open); o++) {
		struct tally *client;

		if (o->hash == 0)
			continue;
		if (o->last_ns + REQUEST_EXPIRY_NS < now_ns) {
			*o = (struct open_request) { 0 };
			continue;
		}
		client = client_tally(b, o->identity, 1);
		if (client)
			client->oldest_us =
				max_u64(client->oldest_us,
					(now_ns - min_u64(o->first_ns, now_ns)) / NSEC_PER_USEC);
	}
}

/* Take the busiest remaining entry or, with `waiting`, the longest waiting. NULL if none. */
static struct tally *take(struct tally *table, bool waiting)
{
	struct tally *best = NULL;
	uint64_t most = 0;

	for (struct tally *t = table; t < table + TALLY_SETS * WAYS; t++) {
		uint64_t score = waiting ? t->oldest_us : t->requests;

		if (t->strength != 0 && score > most) {
			best = t;
			most = score;
		}
	}
	if (best)
		best->strength = 0;
	return best;
}

static json_int_t rate(uint64_t count, double per_second)
{
	return (json_int_t)((double)count * per_second + 0.5);
}

static const char *user_name(const struct busiest *b, uint16_t user)
{
	return tap_users_name(&b->users, (struct tap_client) { user, WIRE_ROLE_APPLICATION });
}

static json_t *client_json(const struct busiest *b, const struct tally *t, double per_second)
{
	uint64_t identity = load_u64(t->name);
	bool is_own = identity == OWN_CLIENTS;
	json_t *address = is_own ? json_string(USAGE_OWN)
				 : display_address((uint32_t)(identity >> 16), (uint16_t)identity);

	return json_pack("{s:o, s:o, s:s, s:s, s:I, s:I, s:I}", "id",
			 json_sprintf("%016" PRIx64, identity), "address", address, "user",
			 is_own ? USAGE_OWN : user_name(b, (uint16_t)(identity >> 48)), "interface",
			 "libcairn", "requests_s", rate(t->requests, per_second), "bytes_s",
			 rate(t->bytes, per_second), "oldest_us", (json_int_t)t->oldest_us);
}

static json_t *key_json(const struct busiest *b, const struct tally *t, double per_second)
{
	return json_pack("{s:o, s:o, s:s, s:s, s:I, s:I}", "hash",
			 json_sprintf("%016" PRIx64, t->hash), "key",
			 display_key(t->name, t->name_bytes), "user",
			 t->is_shared ? "(several)" : user_name(b, t->user), "interface",
			 "libcairn", "requests_s", rate(t->requests, per_second), "writes_s",
			 rate(t->writes, per_second));
}

json_t *busiest_report(struct busiest *b, uint64_t now_ns, double per_second)
{
	json_t *clients = json_array(), *keys = json_array();
	const struct tally *t;

	update_oldest(b, now_ns);
	for (int waiting = 0; waiting < 2; waiting++)
		for (uint32_t i = 0; i < BUSIEST_REPORTED && (t = take(b->clients, waiting)); i++)
			json_array_append_new(clients, client_json(b, t, per_second));
	for (uint32_t i = 0; i < BUSIEST_REPORTED && (t = take(b->keys, false)); i++)
		json_array_append_new(keys, key_json(b, t, per_second));
	memset(b->clients, 0, sizeof(b->clients));
	memset(b->keys, 0, sizeof(b->keys));
	return json_pack("{s:o, s:o}", "programs", clients, "keys", keys);
}
