/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The runtime file in which cairn-redis reports its state to cairnd. Each event loop rewrites its
 * own slot from a timer, so a slot that stops changing reveals a hung loop.
 */
#ifndef CAIRN_MGMT_COMMON_REDIS_REPORT_H
#define CAIRN_MGMT_COMMON_REDIS_REPORT_H

#include "dataplane/client/core/txn/txn_route.h"
#include "dataplane/telemetry/seqlock.h"

#define REDIS_REPORT_FILE      "redis.stats"
#define REDIS_REPORT_MAGIC     0x315344524e524143ull
#define REDIS_REPORT_LOOPS_MAX 64u
#define REDIS_REPORT_BYTES     504u

#define REDIS_REPORT_AT_MAXMEMORY 1u
#define REDIS_REPORT_AT_MARGIN	  2u

/* The fields that cairnd sums over the event loops. */
/* clang-format off */
#define REDIS_REPORT_SUMS(X) \
	X(connections) X(connections_max) X(accepted) X(rejected) X(evicted) X(memory_bytes) \
	X(commands_ok) X(commands_failed) X(commands_refused) X(unknown) X(hits) X(misses) \
	X(wrong_passwords) X(bytes_in) X(bytes_out) X(unused_1) X(unused_2) X(unused_3) \
	X(direct_reads) X(direct_changing) X(direct_unsupported) X(direct_unavailable) \
	X(unused_4)
/* clang-format on */

/* The two processes may run different releases, so add fields only at the end. */
struct redis_report {
	uint64_t certificate_expires_s; /* Unix time, or 0 without a certificate */
	uint32_t closed_listeners;	/* configured listeners that are not open */
	uint32_t cut_off;		/* 1 if no node serves the loop's requests */
#define REDIS_REPORT_FIELD(name) uint64_t name;
	REDIS_REPORT_SUMS(REDIS_REPORT_FIELD)
#undef REDIS_REPORT_FIELD
	uint64_t routed[TXN_REASONS]; /* also summed */
	uint64_t limits;	      /* REDIS_REPORT_AT_* */
	uint64_t is_unverifiable;     /* 1 if the certificate does not cover the announced host */
	uint64_t certificate_fingerprint; /* its first 64 bits, or 0 */
};

_Static_assert(sizeof(struct redis_report) <= REDIS_REPORT_BYTES, "a report must fit its slot");

struct redis_report_slot {
	_Alignas(THREAD_LINE_BYTES) _Atomic uint32_t seq;
	_Atomic uint64_t word[REDIS_REPORT_BYTES / 8];
};

struct redis_report_region {
	uint64_t magic;
	int32_t pid;
	uint32_t loop_count;
	struct redis_report_slot loop[REDIS_REPORT_LOOPS_MAX];
};

#endif
