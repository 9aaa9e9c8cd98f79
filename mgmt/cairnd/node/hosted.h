/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Supervises one cairn-host for each hosted database. The list of databases comes from the
 * dataplane's statistics. Hosts start while the node serves, and survive a crash of the dataplane.
 * They stop, after a handover, before a planned stop of the dataplane and when the node is drained.
 */
#ifndef CAIRN_MGMT_CAIRND_NODE_HOSTED_H
#define CAIRN_MGMT_CAIRND_NODE_HOSTED_H

#include "mgmt/cairnd/supervision/supervise.h"
#include "mgmt/hosted/hosted_catalog.h"
#include "mgmt/hosted/report.h"
#include "mgmt/telemetry/summary.h"

#define HOSTED_POLL_NS	  100000000ull
#define HOSTED_STALLED_NS 2000000000ull	  /* a host that is silent for this long is unhealthy */
#define HOSTED_HUNG_NS	  10000000000ull  /* a host that is silent for this long is restarted */
#define HOSTED_START_NS	  120000000000ull /* replaces HOSTED_HUNG_NS until the first report */

struct api_view;
struct events;

struct host {
	struct supervisor supervisor; /* its `database` is empty while the slot is free */
	struct problem trouble;	      /* what the host reports, or why it exited */
	int pid;		      /* the process that the following fields describe, or 0 */
	struct hosted_report_region *region;
	size_t region_bytes;
	struct hosted_report report;
	uint32_t seq; /* version of `report`, or 0 before the first one */
	uint64_t silent_ns;

	bool was_owner;
	uint64_t repairs;      /* of `report`, at the last poll */
	uint64_t ownerless_ns; /* how long no listening owner has been known while this node serves
				*/
	uint64_t alone_ns;     /* how long this host has been the owner without a standby */
};

/* The most that all databases together could reserve on a node. A figure may be negative. */
struct hosted_spare {
	int64_t bytes, keys, log_bytes;
};

struct hosted {
	bool has_catalog;
	struct hosted_catalog catalog; /* the last one seen while the node served */
	struct host host[HOSTED_MAX];
	bool is_suspended; /* set by the caller while a planned stop waits for the hosts */
	uint64_t polled_ns;

	struct hosted_spare spare;
	uint64_t spill_bytes; /* of snapshots that the spill files can hold */
	uint64_t used_bytes, used_keys;
	struct summary_hosted summary;	 /* for the other nodes */
	char program[CONFIG_PATH_BYTES]; /* the server program, or "" */
	uint64_t surveyed_ns;
};

/* Initialise, adopting the hosts that are already running. */
void hosted_init(struct hosted *h, const struct config *config, uint64_t now_ns);

/* Start, stop and examine the hosts. Call in every event loop iteration and at the deadline. */
void hosted_poll(struct hosted *h, const struct api_view *view, struct events *events);
uint64_t hosted_deadline_ns(const struct hosted *h);

/* Signal the hosts to check the configuration file for changes. */
void hosted_reconfigure(struct hosted *h, uint64_t now_ns);

/* Stop all hosts, and start none until is_suspended is cleared. */
void hosted_suspend(struct hosted *h, uint64_t now_ns);
bool hosted_is_running(const struct hosted *h);

/* Return the database's host, or NULL if this node has none. */
const struct host *hosted_find(const struct hosted *h, const char *name);

/* Return the host's report, or NULL if it has none or has stopped reporting. `host` may be NULL. */
const struct hosted_report *hosted_report_of(const struct host *host);

/* Return true if the host serves clients or is ready to take over. */
bool hosted_is_healthy(const struct host *host);

/* Return true if the host is on its way to being a standby that the owner knows of. */
bool hosted_is_warming(const struct host *host);

/* Return what a node reports about catalog.database[index], or NULL if that is not known. */
const uint8_t *hosted_state_at(const struct api_view *view, uint8_t node, uint32_t index);

/* Return the node that owns catalog.database[index], or HOSTED_NO_NODE. */
uint8_t hosted_owner_of(const struct api_view *view, uint32_t index);

/* Return whether catalog.database[index] has an owner that accepts clients. */
bool hosted_is_served(const struct api_view *view, uint32_t index);

/* Return the name of the setting whose listener has this port of a database, or NULL. */
const char *hosted_port_rival(const struct config *c, uint16_t port);

/* Return the space that the catalog reserves. Its memory omits what the spill files can hold. */
struct hosted_spare hosted_reserved(const struct hosted *h);

#endif
