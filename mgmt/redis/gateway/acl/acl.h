/* SPDX-License-Identifier: Apache-2.0 */
/*
 * acl.h: the cluster's Redis users, and access control for connections.
 *
 * The key .redis/users holds one line per user, and each gateway caches it. The cache is valid for
 * commands received within ACL_LEASE_NS of the start of the read. A change is acknowledged only
 * after the same interval, so every gateway applies the new rules to commands sent after that.
 *
 * Where the clock may stop, the lease proves nothing. Each input then also waits for a check of the
 * key that starts after the input has arrived. Normally that is a direct read after a barrier.
 *
 * The line "maxmemory=BYTES" in the same key is the gateways' limit. It thereby shares the cache,
 * and can be changed in a full cluster.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_ACL_H
#define CAIRN_MGMT_REDIS_GATEWAY_ACL_H

#include "mgmt/redis/gateway/acl/user.h"
#include "mgmt/redis/gateway/request.h"
#include "replication/core/time_units.h"

#define ACL_KEY	     LAYOUT_OWN "users"
#define ACL_LEASE_NS (200 * NSEC_PER_MSEC)

enum acl_refusal_kind { ACL_LOGIN_FAILED, ACL_DENIED, ACL_REFUSAL_KINDS };

/* Refusals that are not logged yet, and the details of the first. The logger resets `count`. */
struct acl_refusals {
	uint64_t count;
	const char *reason, *command;
	char address[64], user[128];
};

/* Either of these validates the cache for a connection's latest input. */
struct acl_check {
	uint64_t barrier;
	uint64_t read; /* the number of an ordinary read, or 0 if no check is needed */
};

struct acl {
	struct table users;
	struct user *root; /* the unrestricted user of the operator socket */
	struct buffer lines, fresh;
	uint64_t asked_ns;   /* start of the read that filled the cache; 0 if it is empty */
	uint64_t failed_ns;  /* when the last read failed; 0 if it succeeded */
	uint64_t reading_ns; /* start of the read in flight, or 0 */
	uint64_t reads;	     /* how many have started */
	struct acl_check passed;
	struct job job;
	struct list waiting;  /* connections waiting for that read */
	bool guards_loopback; /* clients on a loopback address need a password */
	struct acl_refusals refusals[ACL_REFUSAL_KINDS];
};

enum acl_state {
	ACL_CURRENT,
	ACL_WAIT,  /* the connection is woken when the read ends */
	ACL_STALE, /* the cluster is unavailable */
};

void acl_init(struct acl *a, uint64_t seed);
void acl_free(struct acl *a);

/* Start reloading the cache if half of its lease has elapsed. */
void acl_refresh(struct gateway *g);

/* Like acl_refresh(), for subscribers, who send no commands. Call it in every iteration. */
void acl_refresh_for_bus(struct gateway *g);

/* Call this when input arrives. */
void acl_on_input(struct connection *c);

/*
 * Check whether the cache is valid for the connection's latest input. Unless must_wait is set, an
 * earlier failure yields ACL_STALE without waiting for another attempt.
 */
enum acl_state acl_state(struct connection *c, bool must_wait);

/* Return true if any enabled user has a password. */
bool acl_has_passwords(const struct acl *a);

/*
 * acl_log_out() restores the user of a new connection. acl_log_in() returns false with an error
 * reply if the credentials are wrong. Unless the client has selected a database, both move the
 * connection to the user's home.
 */
void acl_log_out(struct connection *c);
bool acl_log_in(struct request *r, struct text name, struct text password);

/* Record a refusal for the log. `user` may be NULL. */
void acl_note_refusal(const struct request *r, enum acl_refusal_kind kind, const struct user *user,
		      const char *reason);

/* Authorize a request. Returns false with an error reply if it is denied. */
bool acl_allows(struct request *r);

/* Change the limit in the item of ACL_KEY. 0 removes it. */
void acl_store_maxmemory(struct item *item, uint64_t bytes);

/* Finish the request of a job on ACL_KEY, once every gateway applies its change. */
void acl_finish_job(struct job *j, enum outcome outcome);

request_function acl_setuser, acl_deluser, acl_show, acl_whoami, acl_cat, acl_genpass;

#endif
