/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/auth/access.h"

#include "replication/core/expiry/lease_record.h"
#include "replication/core/transfer/splice.h"
#include "replication/core/txn/get_many.h"
#include "replication/core/txn/lock.h"
#include "replication/core/wire/range.h"

#define READ_WRITE     (KEYRING_READ | KEYRING_WRITE)
#define NEVER	       0x80u /* a right that no rule grants */
#define GATEWAY_PREFIX ".redis/"
#define SCAN_FLAGS     (WIRE_COUNT | WIRE_SUMS | WIRE_EXCEPT | WIRE_HIDDEN | RANGE_FLAGS)

static bool starts_with(const struct wire_message *m, const void *prefix, size_t bytes)
{
	const uint8_t *expected = prefix;
	size_t i = 0;

	if (m->key_bytes < bytes)
		return false;
	/* Prefixes are short or differ early, so this is faster than calling memcmp. */
	while (i < bytes && m->key[i] == expected[i])
		i++;
	return i == bytes;
}

/*
 * The Redis gateway stores its users under GATEWAY_PREFIX. A shorter prefix, such as the empty
 * one, grants no write access there.
 */
static uint32_t rights_by_prefix(const struct keyring *k, const struct keyring_identity *client,
				 const struct wire_message *m)
{
	size_t write_min =
		starts_with(m, GATEWAY_PREFIX, strlen(GATEWAY_PREFIX)) ? strlen(GATEWAY_PREFIX) : 0;
	uint32_t rights = 0;

	for (uint32_t at = client->rules_at; at < client->rules_end;) {
		struct keyring_rule rule = keyring_next_rule(k, &at);

		if (starts_with(m, rule.prefix, rule.bytes) &&
		    (rule.right == KEYRING_READ || rule.bytes >= write_min))
			rights |= rule.right;
	}
	return rights;
}

static uint32_t edit_needs(const struct wire_message *m)
{
	struct edit edit = edit_of(m);

	if (edit.guard > EDIT_IF_VALUE || edit.change > EDIT_ADD)
		return NEVER;
	return edit.guard == EDIT_IF_VALUE || edit_counts(&edit) ? READ_WRITE : KEYRING_WRITE;
}

/* An update also needs read access if its result depends on the old value. */
static uint32_t rights_needed(const struct wire_message *m)
{
	switch ((int)m->type) {
	case WIRE_OPEN:
	case WIRE_TXN:	/* the sequencer checks each key of the program */
	case WIRE_WANT: /* limited to the results of permitted reads by guard_may_fetch */
		return 0;
	case WIRE_PIECE:
		/*
		 * A fragment has no effect without a permitted update. The outcome of a splice
		 * reveals its base, and it names no key, so the client must be able to read all
		 * keys.
		 */
		return m->id == SPLICE_PIECE_ID ? KEYRING_READ : 0;
	case WIRE_CHANGES:
	case WIRE_GET:
		return KEYRING_READ;
	case WIRE_SCAN:
		return m->flags & ~SCAN_FLAGS ? NEVER : KEYRING_READ;
	case WIRE_PUT:
	case WIRE_DEL:
	case WIRE_CAS:
	case WIRE_DELV:
	case WIRE_UNLOCK:
		return KEYRING_WRITE;
	case WIRE_INCR:
	case WIRE_CASV:
		return READ_WRITE;
	case WIRE_EDIT:
	case WIRE_EDIT_DEL:
		return edit_needs(m);
	default:
		return NEVER;
	}
}

/* Returns the rights that the client has for any key. */
static uint32_t rights_anywhere(const struct keyring *k, const struct keyring_identity *client)
{
	uint32_t rights = 0;

	for (uint32_t at = client->rules_at; at < client->rules_end;)
		rights |= keyring_next_rule(k, &at).right;
	return rights;
}

static bool owns_lease(const struct keyring_identity *client, const struct wire_message *m)
{
	uint64_t owner;

	return lease_get_digits(m->key, m->key_bytes, LEASE_OWNER_DIGITS, &owner) &&
	       owner == client->credential.principal;
}

/* The records of a lock need the rights for a key that has the lock's name. */
static uint32_t rights_for_name(const struct keyring *k, const struct keyring_identity *client,
				const struct wire_message *m, uint32_t at)
{
	if (m->key_bytes < at)
		return 0;
	return rights_by_prefix(
		k, client,
		&(struct wire_message) { .key = m->key + at,
					 .key_bytes = (uint16_t)(m->key_bytes - at) });
}

static uint32_t rights_granted(const struct keyring *k, const struct keyring_identity *client,
			       const struct wire_message *m)
{
	uint32_t rights = rights_by_prefix(k, client, m);

	switch (lease_record_of(m->key, m->key_bytes)) {
	case LEASE_RECORD_TIMER:
	case LEASE_RECORD_LIST:
		return owns_lease(client, m) && (rights_anywhere(k, client) & KEYRING_WRITE)
			       ? READ_WRITE
			       : rights;
	case LEASE_RECORD_WAITER:
		return rights | (rights_for_name(k, client, m, LEASE_NAME_AT) &
				 (owns_lease(client, m) ? READ_WRITE : KEYRING_READ));
	case LEASE_RECORD_QUEUE:
		return rights | rights_for_name(k, client, m, LEASE_HEAD_BYTES);
	default:
		return rights;
	}
}

/*
 * The owner of a lease needs no rule to revoke it or to withdraw from a lock. Reading a waiter
 * record does need one, so that a holder whose rule is revoked loses the lock.
 */
static bool cleans_up_lease(const struct keyring_identity *client, const struct wire_message *m)
{
	uint8_t record = lease_record_of(m->key, m->key_bytes);
	struct edit edit;

	if (record == LEASE_RECORD_NONE || !owns_lease(client, m))
		return false;
	if (m->type == WIRE_GET)
		return record == LEASE_RECORD_LIST;
	if (!wire_is_edit(m->type) || edit_needs(m) != KEYRING_WRITE)
		return false;
	edit = edit_of(m);
	if (record == LEASE_RECORD_LIST) /* a touch, which notifies the expirer */
		return edit.change == EDIT_NONE && edit.timing == EDIT_KEEP;
	return edit.change == EDIT_DELETE &&
	       (record == LEASE_RECORD_TIMER || record == LEASE_RECORD_WAITER);
}

/* A record has no prefix to check. Its writes take effect only under the owner's write locks. */
static bool allows_txn_step(const struct keyring *k, const struct keyring_identity *client,
			    const struct wire_message *m, enum lock_access access)
{
	bool commits = wire_is_edit(m->type) && edit_of(m).change == EDIT_RECORD;

	if (access == LOCK_ACCESS_OWN)
		return rights_anywhere(k, client) & (commits ? KEYRING_WRITE : READ_WRITE);
	return rights_granted(k, client, m) &
	       (access == LOCK_ACCESS_READ ? KEYRING_READ : KEYRING_WRITE);
}

/* An inverted scan selects the keys outside its prefix, so it is checked like the empty prefix. */
static const struct wire_message *scope_of(const struct wire_message *m)
{
	static const struct wire_message all_keys = { .key = (const uint8_t *)"" };

	return m->type == WIRE_SCAN && (m->flags & WIRE_EXCEPT) ? &all_keys : m;
}

/* Finds a rule that lets the client read the key. */
static inline bool find_read_rule(const struct keyring *k, const struct keyring_identity *client,
				  const struct wire_message *m, struct keyring_rule *ret_rule)
{
	for (uint32_t at = client->rules_at; at < client->rules_end;) {
		struct keyring_rule rule = keyring_next_rule(k, &at);

		if (rule.right == KEYRING_READ && starts_with(m, rule.prefix, rule.bytes)) {
			*ret_rule = rule;
			return true;
		}
	}
	return false;
}

static bool allows_each_read(const struct keyring *k, const struct keyring_identity *client,
			     const struct wire_message *m)
{
	struct keyring_rule rule = { 0 };
	bool has_rule = false; /* the previous key's rule usually covers the next one */

	for (uint32_t at = 0; at < m->value_bytes && !(has_rule && rule.bytes == 0);) {
		struct get_many_key key = get_many_next_key(m->value, &at);
		const struct wire_message get = { .key = key.data, .key_bytes = key.bytes };

		if (!has_rule || !starts_with(&get, rule.prefix, rule.bytes))
			has_rule = find_read_rule(k, client, &get, &rule);
		if (!has_rule && !(rights_granted(k, client, &get) & KEYRING_READ))
			return false;
		if (lock_is_record(m->key, m->key_bytes)) /* an excerpt is of the first key only */
			break;
	}
	return true;
}

/* Whether a transaction has committed reveals no data. Its record does, so others get excerpts. */
static bool allows_consulting(const struct keyring *k, const struct keyring_identity *client,
			      const struct wire_message *m)
{
	return lock_is_query(m->ts) && (rights_anywhere(k, client) & KEYRING_READ);
}

static __attribute__((noinline)) bool allows_request(const struct keyring *k,
						     const struct keyring_identity *client,
						     const struct wire_message *m)
{
	uint64_t id = 0;
	enum lock_access access = lock_access_of(m, &id);

	if (m->type == WIRE_GET_MANY)
		return allows_each_read(k, client, m);
	if (access == LOCK_ACCESS_OWN && m->type == WIRE_GET && allows_consulting(k, client, m))
		return true;
	if (access != LOCK_ACCESS_NONE)
		return lock_owner(id) == client->credential.principal &&
		       allows_txn_step(k, client, m, access);
	return (rights_needed(m) & ~rights_granted(k, client, scope_of(m))) == 0 ||
	       cleans_up_lease(client, m);
}

bool access_allows(const struct keyring *k, const struct keyring_identity *client,
		   const struct wire_message *m)
{
	struct keyring_rule rule;

	/* Most requests are ordinary reads that a rule allows. */
	if (m->type == WIRE_GET && m->get.mode != WIRE_READ_HELD &&
	    find_read_rule(k, client, m, &rule))
		return true;
	return allows_request(k, client, m);
}
