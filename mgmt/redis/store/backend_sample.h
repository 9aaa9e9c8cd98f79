/* SPDX-License-Identifier: Apache-2.0 */
/* backend_sample.h: the backend's figures that are too costly for backend_facts(). */
#ifndef CAIRN_MGMT_REDIS_STORE_BACKEND_SAMPLE_H
#define CAIRN_MGMT_REDIS_STORE_BACKEND_SAMPLE_H

struct backend;

/* Estimates the fraction of backend_facts.keys that have a TTL. Returns 0 if it is unknown. */
double backend_ttl_share(struct backend *b);

#endif
