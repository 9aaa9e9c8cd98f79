/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A node's response to GET /v1/status, parsed into a structure. mgmt/common/ctl_proto.h describes
 * the fields.
 *
 * Parsing cannot fail. A field that is missing or has the wrong type is "", 0, false or NULL, or
 * STATUS_UNKNOWN where its comment says "optional". Sections that belong to one feature, or that
 * commands print as they are, stay JSON. All pointers are valid as long as the status is.
 */
#ifndef CAIRN_MGMT_STATUS_NODE_STATUS_H
#define CAIRN_MGMT_STATUS_NODE_STATUS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "mgmt/common/problem.h"
#include "mgmt/common/service_address.h"
#include "replication/core/types.h"

#define STATUS_UNKNOWN UINT64_MAX

/* A node of the cluster, as the responding node sees it. */
struct member_status {
	bool exists; /* false only after the last member, and for member_status_or_empty(NULL) */
	uint64_t node;
	const char *name, *address, *role, *state, *version;
	const char *space;			 /* "OK", "LOW", "FULL" or "" */
	bool is_data_member, is_witness, is_out; /* by its role; a shadow is none of these */
	bool is_heard, is_leader, is_voter, has_joined, has_exited;
	bool is_drained, is_leaving, is_pending, is_changing;
	uint64_t incarnation, evictions;
	uint64_t replaces, epoch, heard_ms, rtt_us, disk_us, keys, uptime_ms; /* optional */
	json_t *load, *catch_up, *too_small;
};

/* The cluster, as the responding node sees it. */
struct cluster_status {
	json_t *json;
	const char *id, *name, *state, *engine, *version, *leader_name;
	bool is_raft, has_quorum, is_changing;
	uint64_t revision; /* 0 if the node knows nothing about its cluster */
	uint64_t epoch, term, copies_min;
	uint64_t voters, voters_heard, members, members_wanted;
	uint64_t leader; /* optional */
};

/* A service address, as the responding node sees it. */
struct address_status {
	json_t *json;
	const char *address;
	const char *database; /* NULL for the gateway's address */
	uint64_t holder;      /* optional */
	bool is_missing;
};

struct node_status {
	json_t *json; /* the whole response */
	uint32_t references;

	/* The caller adds these two to the response. The reason is NULL if the node responded. */
	const char *socket, *unreachable_reason;
	const char *trouble; /* the text of cairnd's error, or else that reason */

	const char *state;
	bool is_healthy;
	struct {
		bool exists; /* false if there was no response, or only an error */
		uint64_t id, port, incarnation;
		const char *name, *address;
	} node;
	struct cluster_status cluster;

	size_t member_count;
	struct member_status member[NODES_MAX + 1];

	size_t address_count;
	struct address_status address[SERVICE_ADDRESSES_MAX];

	uint64_t shard_count;
	bool has_leaders, has_lag; /* only with the Raft engine; has_lag only at a shard's leader */
	size_t leader_count;
	uint64_t leader[SHARDS_MAX], lag[NODES_MAX]; /* optional */

	struct {
		json_t *json;
		const char *device, *path, *version;
		uint64_t workers, uptime_ms;
		uint64_t pid; /* optional */
	} dataplane;
	struct {
		const char *space;
		uint64_t tombstones;
		uint64_t keys, percent; /* optional */
	} store;
	struct {
		uint64_t percent, waits_ms; /* optional */
	} log;
	struct {
		bool exists;
		const char *place;
		uint64_t port[NODES_MAX]; /* 0 if no port on 127.0.0.1 leads to that node */
	} local;
	struct {
		json_t *json;		       /* NULL without a gateway */
		bool is_healthy, is_unhealthy; /* both are false without a gateway */
		const char *operator_socket;
		uint64_t connections;
	} redis;
	struct {
		json_t *json, *revision, *peers;
		bool is_enabled, requires_clients;
		const char *key_file, *state_file, *local_credential;
		uint64_t fingerprint;
	} auth;
	struct {
		bool exists;
		uint64_t revision;
		json_t *hosts;
	} shared;
	uint64_t backup_loss_s, backup_age_s; /* optional */

	json_t *warnings, *notices, *slow, *ports, *certificates, *hosted; /* arrays */
	json_t *backups, *capacity, *read_mode;				   /* objects */
};

/* Declares `m`, and visits each member. A NULL status has none. */
#define MEMBER_STATUS_FOREACH(m, status)                                                          \
	for (const struct member_status *(m) = node_status_or_empty(status)->member; (m)->exists; \
	     (m)++)

/* Returns a new status, which takes its own reference to `json`. That may be NULL. */
const struct node_status *node_status_parse(json_t *json);

/* Add and drop a reference. Both accept NULL, and the first returns its argument. */
const struct node_status *node_status_ref(const struct node_status *status);
void node_status_unref(const struct node_status *status);

/* Return their argument, or for NULL a constant in which every field is missing. */
const struct node_status *node_status_or_empty(const struct node_status *status);
const struct member_status *member_status_or_empty(const struct member_status *member);

/* Returns `text`, or `otherwise` if that field was missing. */
const char *node_status_text_or(const char *text, const char *otherwise);

/* Both return false for NULL. */
bool node_status_is(const struct node_status *status, const char *state);
bool node_status_has_warning(const struct node_status *status, enum problem_id id);

#endif
