/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A summary of one second on one node. Each cairnd computes its own and receives the others by
 * gossip (dataplane/telemetry/gossip.h), so any node can display the whole cluster.
 */
#ifndef CAIRN_MGMT_TELEMETRY_SUMMARY_H
#define CAIRN_MGMT_TELEMETRY_SUMMARY_H

#include <jansson.h>

#include "dataplane/telemetry/gossip.h"
#include "dataplane/telemetry/latency.h"
#include "mgmt/common/gateway_table.h"
#include "mgmt/telemetry/catch_up.h"
#include "replication/core/space/hosted_space.h"

/*
 * Times are in microseconds, or 0 if not measured. `followed` counts sampled writes. See
 * latency_verdict.h for core_us, disk_us and wait_us. wait_permille is the share of the second
 * spent waiting for a CPU. memory_permille is the share of the store in use, or 0 if unknown.
 */
/* clang-format off */
#define SUMMARY_NUMBERS(X) \
	X(reads_s) X(writes_s) X(read_p50_us) X(read_p99_us) X(write_p50_us) X(write_p99_us) \
	X(followed) X(core_us) X(disk_us) X(wait_us) X(wait_permille) X(log_percent) \
	X(memory_permille)
/* clang-format on */

/* Bits of summary_hosted.flags. */
#define SUMMARY_HOSTED_KNOWN  0x01u /* the node has filled in this structure */
#define SUMMARY_HOSTED_SERVES 0x02u /* the node serves, so the figures are current */
#define SUMMARY_HOSTED_SERVER 0x04u /* a server program is installed */
#define SUMMARY_HOSTED_TLS    0x08u /* a certificate is configured */

/*
 * Bits of summary_hosted.state. While a database is being created, the ports are tested. Afterwards
 * their bits mean that the owner is not listening, or that a setting of the node has the port.
 */
#define SUMMARY_HOSTED_ROLE	 0x0fu /* enum hosted_role + 1, or 0 if no host reports */
#define SUMMARY_HOSTED_TROUBLE	 0x10u
#define SUMMARY_HOSTED_PORT	 0x20u /* the node cannot listen on the port */
#define SUMMARY_HOSTED_TLS_PORT	 0x40u
#define SUMMARY_HOSTED_COMPLAINS 0x80u /* like GATEWAY_COMPLAINS */

struct summary_hosted {
	int32_t spare_kib, spare_keys, spare_log_kib; /* for all databases together */
	uint32_t ram_mib;			      /* available, or in use by hosted servers */
	uint32_t layout; /* identifies the catalog that `state` follows */
	uint8_t state[HOSTED_MAX];
	uint8_t flags;
	uint32_t spill_mib : 24; /* the size of the spill files */
};

/* This structure is the wire format, little-endian. Add new fields only at the end. */
struct summary {
	char version[GOSSIP_VERSION_BYTES - sizeof(struct gateway_extra)]; /* dataplane version */
	struct gateway_extra gateway_extra;
	uint32_t incarnation;	      /* 0: there is no summary */
	uint32_t acked_us[NODES_MAX]; /* time until each peer acknowledged */
	uint32_t rtt_us[NODES_MAX];
#define SUMMARY_FIELD(name) uint32_t name;
	SUMMARY_NUMBERS(SUMMARY_FIELD)
#undef SUMMARY_FIELD
	uint32_t suspects; /* bitmap of the nodes whose data differs */
	struct summary_hosted hosted;
	struct catch_up_summary catch_up;
	struct gateway_entry gateway;
};

_Static_assert(sizeof(struct summary) <= GOSSIP_BYTES, "it fits its slot");

/* Cumulative totals since the dataplane started. */
struct summary_sums {
	uint64_t at_ns;
	uint64_t reads, writes;
	uint64_t waited_us, wakes;
	uint32_t workers;
	struct latency stage[LATENCY_STAGES], op[LATENCY_OPS];
};

/* Set the rates and times in *s, except rtt_us, from the difference between two totals. */
void summary_measure(struct summary *s, const struct summary_sums *before,
		     const struct summary_sums *now);

/* Sanitise a summary from the network so that its strings are printable text. */
void summary_check(struct summary *s);

/* Return the numeric fields as a new object. */
json_t *summary_json(const struct summary *s);

#endif
