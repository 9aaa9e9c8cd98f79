/* SPDX-License-Identifier: Apache-2.0 */
/* backend_sample.h: the backend's figures that are too costly for backend_facts(). */
#ifndef CAIRN_MGMT_REDIS_STORE_BACKEND_SAMPLE_H
#define CAIRN_MGMT_REDIS_STORE_BACKEND_SAMPLE_H

#include <stdint.h>

struct backend;

struct backend_database {
	uint64_t keys;
	double ttl_share; /* the fraction of them that have a TTL, from a sample */
};

/* Describes a database in the local node's memory. Returns zeros if that is not mapped. */
struct backend_database backend_database(struct backend *b, uint8_t db);

#endif
