/* SPDX-License-Identifier: Apache-2.0 */
/*
 * owners.h: the addresses of the hosted databases, for Sentinel clients. A round reads the catalog
 * and then the owner record of each database. Rounds run on demand, and repeat while a client
 * listens for changes.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_ADMIN_OWNERS_H
#define CAIRN_MGMT_REDIS_GATEWAY_ADMIN_OWNERS_H

#include "mgmt/hosted/hosted_catalog.h"
#include "mgmt/hosted/owner.h"
#include "mgmt/redis/store/bus.h"

struct owner_entry {
	char name[HOSTED_NAME_BYTES]; /* empty if the entry is free */
	bool is_known;
	struct hosted_owner owner; /* the last one that was seen serving */

	struct owners *all;
	struct job job;
	char key[HOSTED_TEXT_BYTES];
	bool was_read;
	struct hosted_owner read;
};

struct owners {
	struct queues *queues;
	bool (*is_wanted)(struct owners *o); /* returns true if a client listens for changes */
	void (*moved)(struct owners *o, const struct owner_entry *e,
		      const struct hosted_owner *old);

	struct owner_entry entry[HOSTED_MAX];
	struct hosted_catalog catalog;
	struct list waiting, taken;
	struct job job;
	struct alarm alarm;
	uint32_t pending; /* jobs of the current round */
	enum outcome outcome;
	bool has_failed;  /* the last round did */
	bool has_catalog; /* some round has read it */
};

/* Set `queues` and the callbacks, and zero the rest, first. No job may be queued when freeing. */
void owners_init(struct owners *o);
void owners_free(struct owners *o);

/* Call w->done after a round that starts after this call. */
void owners_refresh(struct owners *o, struct bus_waiter *w);

/* Start repeating rounds, until is_wanted() is false. */
void owners_follow(struct owners *o);

/* Return true if the last catalog that was read has this database, with or without an owner. */
bool owners_has(const struct owners *o, struct text name);

/* Return the entry of a database whose owner is known, or NULL. */
const struct owner_entry *owners_find(const struct owners *o, struct text name);

#endif
