/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peers.h: publishes this host's record (hosted/owner.h) and reads those of the others, to choose
 * the next owner and to compare clocks.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_PEERS_H
#define CAIRN_MGMT_HOSTED_HOST_PEERS_H

#include "mgmt/hosted/host/cluster.h"
#include "mgmt/hosted/owner.h"

#define PEERS_SAMPLES 4u

struct peer {
	struct cluster_request request;
	struct hosted_owner record;	/* `instance` is 0 if there is none */
	uint64_t changed_ns;		/* when a new beat was last observed, or 0 */
	int64_t skew_ms[PEERS_SAMPLES]; /* our clock minus the record's, for the latest beats */
};

struct peers {
	struct peer owner, standby[NODES_MAX];
	struct cluster_request write;
	struct hosted_owner own, sent;
	bool is_stored; /* `sent` is the stored record */
	enum hosted_role stored_role;
	/* The owner record may be replaced once the ticket shows that we were still the writer. */
	bool has_version;
	struct cairn_version version;
	uint64_t ticket;
};

void peers_init(struct host *h);
void peers_tick(struct host *h);

/* Note a sign of life that the peer gave at time_ms on its clock. */
void peers_take_beat(const struct host *h, struct peer *p, uint64_t time_ms);

/* Write this host's record if that is due and possible. */
void peers_step(struct host *h);

/* Return true if the stored record shows this host's current role, or none is needed. */
bool peers_are_informed(const struct host *h);

/* Return the record of another host that is the owner, or NULL. */
const struct hosted_owner *peers_owner(const struct host *h);

/* Return this node's clock minus that owner's, or 0. */
int64_t peers_skew_ms(const struct host *h);

/* Return a bitmap of the other nodes that are ready to take over. */
uint8_t peers_standbys(const struct host *h);

/*
 * Return the best of them, or HOSTED_NO_NODE. The oldest server is preferred, because the others
 * can load what it writes, and then a clock that agrees with this node's.
 */
uint8_t peers_successor(const struct host *h);

/* Return true unless the last owner preferred another standby. */
bool peers_prefer_self(const struct host *h);

#endif
