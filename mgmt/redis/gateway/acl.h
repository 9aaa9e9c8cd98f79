/* SPDX-License-Identifier: Apache-2.0 */
/*
 * acl.h: the users of the cluster, and what a connection may do. They are the lines of one key,
 * .redis/users, of which each gateway has a copy.
 *
 * A copy is good for commands that came within ACL_LEASE_NS after it was asked for, and a change is
 * confirmed only that long after it was written. So whatever a client sends after the confirmation,
 * to any gateway, is judged by the new rules.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_ACL_H
#define CAIRN_MGMT_REDIS_GATEWAY_ACL_H

#include "mgmt/redis/gateway/request.h"
#include "mgmt/redis/gateway/user.h"

#define ACL_LEASE_NS (200 * ALARM_MS)

struct acl {
	struct table users;
	struct user *root; /* of the gateway's own socket: it may all, whatever is written */
	struct buffer lines, fresh;
	uint64_t asked_ns;   /* for the copy; 0: there is none yet */
	uint64_t failed_ns;  /* to read it, since; 0 */
	uint64_t reading_ns; /* since when; 0 */
	struct job job;
	struct list waiting; /* connections */
};

enum acl_state {
	ACL_CURRENT,
	ACL_WAIT,  /* the connection is woken when there is news */
	ACL_STALE, /* the cluster cannot be asked */
};

void acl_init(struct acl *a, uint64_t seed);
void acl_free(struct acl *a);

/* acl_refresh: the copy, if it is half as old as it may be. */
void acl_refresh(struct gateway *g);

/* acl_state: for what the connection has received. patient: else it does not wait twice in vain. */
enum acl_state acl_state(struct connection *c, bool patient);

/* acl_has_passwords: some user can log in with one. */
bool acl_has_passwords(const struct acl *a);

/* acl_log_out: it is whom a new one would be. acl_log_in: false: it has replied with an error. */
void acl_log_out(struct connection *c);
bool acl_log_in(struct request *r, struct text name, struct text password);

/* acl_allows: false: it has replied with an error. */
bool acl_allows(struct request *r);

request_function acl_setuser, acl_deluser, acl_show, acl_whoami, acl_cat, acl_genpass;

#endif
