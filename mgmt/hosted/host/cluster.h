/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster.h: the host's libcairn handles, and its copies of the catalog and the users. The log has
 * a handle of its own, because a handle's oldest request can delay later ones.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_CLUSTER_H
#define CAIRN_MGMT_HOSTED_HOST_CLUSTER_H

#include "dataplane/client/include/cairn.h"
#include "mgmt/redis/net/socket.h"
#include "mgmt/redis/resp/buffer.h"
#include "mgmt/redis/server/local_node.h"

struct host;

/* An operation that is repeated from time to time. */
struct cluster_request {
	void (*done)(struct host *h, struct cluster_request *r, const struct cairn_result *result);
	bool is_open;
	uint64_t due_ns; /* it is not started again earlier */
};

struct cluster_handle {
	struct cairn *cairn;
	struct socket socket;
};

struct host_cluster {
	struct local_node node;
	struct cluster_handle log, keys;
	uint8_t data_nodes;  /* a bitmap; 0 while no node is known */
	uint64_t contact_ns; /* when the catalog was last read */
	uint64_t counted_ns; /* when the number of replicas was last known exactly */
	struct cluster_request catalog_request, users_request;
	uint8_t *catalog_value, *users_value;
	struct buffer users;		    /* the stored value */
	struct cairn_version users_version; /* of that value */
	uint64_t users_revision;	    /* counts its changes; 0 before the first read */
	uint64_t users_ns;		    /* when the users were last read */
	bool are_users_outdated; /* a read has found another version, but not its value */
	bool has_users_failed;	 /* the latest read has not succeeded */
};

/* Returns 0, or -EINVAL with *p set. */
int cluster_start(struct host *h, struct problem *p);

/* Follow the node's endpoints, and read the catalog and the users when they are due. */
void cluster_tick(struct host *h);

/* Read the users if input waits for that (admission.h), or if they are due. */
void cluster_read_users(struct host *h);

/* Make the log use a lease if the cluster permits that. cluster_tick() does this too. */
void cluster_allow_lease(struct host *h);

/* Perform the handles' pending I/O, and complete requests. */
void cluster_step(struct host *h);

/* Send what has been appended to the log or requested from it, and receive the responses. */
void cluster_poll_log(struct host *h);

uint64_t cluster_timeout_ns(const struct host *h);

static inline bool cluster_is_due(const struct cluster_request *r, uint64_t now_ns)
{
	return !r->is_open && now_ns >= r->due_ns;
}

/* Start a request that is not open. If that fails, r->done is not called. */
void cluster_submit(struct host *h, struct cluster_request *r, struct cairn_op op,
		    uint64_t interval_ns);

#endif
