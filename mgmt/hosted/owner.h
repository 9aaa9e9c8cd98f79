/* SPDX-License-Identifier: Apache-2.0 */
/*
 * owner.h: the records in which the hosts of a database publish their state.
 *
 *   .redis/hosted/NAME/owner       written by the owner, five times per second
 *   .redis/hosted/NAME/standby/N   written by the standby on node N, twice per second
 *
 * Gateways read the owner record to answer Sentinel clients, and hosts use the records to agree on
 * a preferred successor. The log decides which host is the owner, so safety does not depend on
 * them. A record outlives a host that dies, and then `beat` stops changing. While the database
 * is idle, the hosts write only changes (host/rest.h).
 */
#ifndef CAIRN_MGMT_HOSTED_OWNER_H
#define CAIRN_MGMT_HOSTED_OWNER_H

#include <stddef.h>

#include "mgmt/common/announce.h"

#define HOSTED_OWNER_KEY    ".redis/hosted/%s/owner"
#define HOSTED_STANDBY_KEY  ".redis/hosted/%s/standby/%u"
#define HOSTED_OWNER_BYTES  352u /* of an encoded record; later releases may append fields */
#define HOSTED_SERVER_BYTES 32u
#define HOSTED_NO_NODE	    0xffu

/* The numeric values are stored. */
enum hosted_role {
	HOSTED_ROLE_STARTING = 0, /* waiting for the server, the cluster or the definition */
	HOSTED_ROLE_LOADING = 1,  /* loading the snapshot, or far behind the end of the log */
	HOSTED_ROLE_STANDBY = 2,  /* ready to take over */
	HOSTED_ROLE_CLAIMING = 3, /* elected, but not listening yet */
	HOSTED_ROLE_OWNER = 4,
	HOSTED_ROLE_LEAVING = 5, /* has stopped serving; a standby takes over without a timeout */
};

/* The result of the owner's latest comparison of the standbys with its own data. */
struct hosted_comparison {
	bool is_supported;	     /* the owner compares; false if there is no result */
	uint8_t request;	     /* the definition's compare_request when it started */
	uint8_t compared, differing; /* bitmaps of nodes */
};

struct hosted_owner {
	uint64_t instance; /* random and nonzero; identifies the cairn-host process */
	uint64_t epoch;	   /* the log's term, which increases with every takeover */
	uint64_t beat;	   /* increases with every write by this instance */
	uint64_t time_ms;  /* the writer's Unix time */
	uint64_t release;  /* the server's redis_version << 32 | valkey_version, a byte per part */
	enum hosted_role role;
	uint8_t node;
	uint8_t standbys;	 /* owner only: a bitmap of the nodes that are ready to take over */
	uint8_t successor;	 /* owner only: the preferred standby, or HOSTED_NO_NODE */
	uint16_t port, tls_port; /* 0 if there is none */
	char server[HOSTED_SERVER_BYTES];   /* such as "valkey 9.1.0" */
	char host[ANNOUNCE_HOST_BYTES];	    /* for clients; an IPv6 address has no brackets */
	char tls_host[ANNOUNCE_HOST_BYTES]; /* likewise for tls_port; `host` if both do not fit */
	/*
	 * Standby: what its server has applied, or where it first differed from the owner. Owner:
	 * the position of the snapshot that `repairable` can load.
	 */
	uint64_t position;
	bool differs;	    /* standby only */
	uint8_t repairable; /* owner only: a bitmap of the nodes that differ and must start again */
	struct hosted_comparison comparison; /* owner only */
	bool lacks_link;		     /* to the subnet of the database's service address */
};

void hosted_owner_encode(const struct hosted_owner *owner, uint8_t out[HOSTED_OWNER_BYTES]);

/* Returns false if the value is not a record. The strings in the result are printable. */
bool hosted_owner_decode(const void *value, size_t bytes, struct hosted_owner *ret_owner);

/* Returns "starting", "loading", "standby", "claiming", "owner" or "leaving". */
const char *hosted_role_name(enum hosted_role role);

#endif
