/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The definitions of all hosted databases. They share the key HOSTED_CATALOG_KEY, so that one
 * compare-and-set keeps their names, ports and reserved space consistent. Only `cairnctl hosted`
 * writes it. The key is absent while there is no database.
 */
#ifndef CAIRN_MGMT_HOSTED_HOSTED_CATALOG_H
#define CAIRN_MGMT_HOSTED_HOSTED_CATALOG_H

#include "mgmt/common/announce.h"
#include "mgmt/common/config.h"
#include "replication/core/space/hosted_space.h"

#define HOSTED_NAME_BYTES 32u /* with the terminator */
#define HOSTED_TEXT_BYTES 64u /* of a log name or key that is derived from a name */
#define HOSTED_MEMORY_MIN (16ull << 20)
#define HOSTED_MEMORY_MAX (64ull << 30)
#define HOSTED_ANY_NODE	  0xffu

#define HOSTED_EVENT_LETTERS "KEg$lshzxetdmnA" /* of the server's notify-keyspace-events */
#define HOSTED_EVENTS_BYTES  sizeof(HOSTED_EVENT_LETTERS)

#define HOSTED_APPLICATION "cairn-host" /* of the databases' logs */
#define HOSTED_USER_RULE   "hosted="	/* with a name, the ACL rule that limits a user to it */

/*
 *     (absent) ---> CREATING ---> READY ---> DELETING ---> (absent)
 *                       |                       ^
 *                       +-----------------------+
 *
 * Hosts run only while a database is READY. Its space is reserved in every phase.
 */
enum hosted_phase { HOSTED_CREATING = 1, HOSTED_READY = 2, HOSTED_DELETING = 3 };

enum hosted_pops { HOSTED_POPS_AT_LEAST_ONCE = 0, HOSTED_POPS_HELD = 1 };

/* This structure is the stored format, little-endian. */
struct hosted_definition {
	uint64_t reserved_bytes, reserved_keys; /* on every node; see hosted_set_memory */
	char name[HOSTED_NAME_BYTES];
	uint64_t id;	       /* random; a database that is created again gets another */
	uint64_t memory_bytes; /* the server's maxmemory */
	uint64_t created_s;    /* Unix time; while DELETING, the start of that */
	/*
	 * The owner with this instance ID hands over to handover_node, or to the best standby if
	 * that is HOSTED_ANY_NODE.
	 */
	uint64_t handover_instance;
	uint16_t port, tls_port; /* 0: no such listener */
	uint8_t handover_node;
	uint8_t phase;		/* enum hosted_phase */
	uint8_t pops;		/* enum hosted_pops */
	uint8_t ignores_errors; /* 1: until outdated_snapshot is replaced, load whatever is possible
				 */
	uint32_t outdated_snapshot;    /* the hosted_snapshot_tag() of one to be replaced, or 0 */
	uint8_t compare_request;       /* a change makes the owner compare its standbys */
	uint8_t eviction;	       /* for hosted_eviction_name() */
	uint16_t keyspace_events : 15; /* a bit for each letter of HOSTED_EVENT_LETTERS */
	uint16_t has_short_log : 1;    /* halves hosted_log_bytes_max */
};

_Static_assert(sizeof(struct hosted_definition) == HOSTED_RECORD_BYTES, "the stored format");
_Static_assert(offsetof(struct hosted_definition, memory_bytes) == HOSTED_BUDGET_AT,
	       "workers read the budget");

/* The stored value is database[0..count). */
struct hosted_catalog {
	uint32_t count;
	struct hosted_definition database[HOSTED_MAX];
};

/* Returns false, and leaves the result unchanged, if the value is malformed. It may be empty. */
bool hosted_catalog_decode(const void *value, size_t bytes, struct hosted_catalog *ret_catalog);

/* Returns the definition, or NULL. Like strchr, it returns a pointer into its argument. */
struct hosted_definition *hosted_catalog_find(const struct hosted_catalog *c, const char *name);

/* A name has 1 to 31 lowercase letters, digits, '-' and '_', and starts with a letter. */
bool hosted_name_is_valid(const char *name);

/* Returns the server's name for a maxmemory-policy, or NULL. 0 is "noeviction". */
const char *hosted_eviction_name(uint8_t eviction);

/* Returns `out`, filled with the letters of keyspace_events. */
const char *hosted_events_text(const struct hosted_definition *d, char out[HOSTED_EVENTS_BYTES]);

/* Returns `out`, filled with "hosted.NAME". */
const char *hosted_log_name(const char *name, char out[HOSTED_TEXT_BYTES]);

/*
 * The reserved space holds two snapshots of memory_bytes, and twice the following amounts of
 * untrimmed log. The owner starts a snapshot before the log exceeds either amount, and delays
 * writes at twice the amount.
 */
uint64_t hosted_log_bytes_max(const struct hosted_definition *d);
uint64_t hosted_entries_max(const struct hosted_definition *d);

/* Identifies the snapshot at a position, or the absence of one at position 0. It is never 0. */
static inline uint32_t hosted_snapshot_tag(uint64_t position)
{
	return (uint32_t)(position % UINT32_MAX) + 1;
}

/* Returns the server's RAM. While it writes a snapshot, its child may copy all of its pages. */
static inline uint64_t hosted_server_bytes(const struct hosted_definition *d)
{
	return 2 * d->memory_bytes + (32u << 20);
}

/* Sets memory_bytes and the space that it reserves, which also depends on has_short_log. */
void hosted_set_memory(struct hosted_definition *d, uint64_t memory_bytes);

/*
 * Returns the address on which this node serves `port`: [hosted] listen, or else the gateway's
 * address. If that is 127.0.0.1 or there is no gateway, node N uses 127.0.0.(N + 1), so that the
 * nodes of a lab do not compete for the port.
 */
struct config_endpoint hosted_listen_address(const struct config *c, uint16_t port);

/* Returns true if hosted databases listen wherever [redis] tls_listen does. */
bool hosted_shares_tls_address(const struct config *c);

/* Returns `out`, filled with the host at which clients reach hosted databases on this node. */
const char *hosted_announced_host(const struct config *c, bool tls, char out[ANNOUNCE_HOST_BYTES]);

/*
 * Finds [hosted] server, or else valkey-server or redis-server in PATH and the system's
 * directories. Returns 0, or a negative errno with *p filled.
 */
int hosted_find_server(const struct config *c, char out[CONFIG_PATH_BYTES], struct problem *p);

#endif
