/* SPDX-License-Identifier: Apache-2.0 */
/*
 * service_names.h: records which service a Sentinel name has meant, so that it never means both the
 * gateway and a hosted database. Gateways and cairnctl claim names by compare-and-set on one key.
 * It has a line "KIND NAME" for each, oldest first. Scans and backups omit the key.
 */
#ifndef CAIRN_MGMT_HOSTED_SERVICE_NAMES_H
#define CAIRN_MGMT_HOSTED_SERVICE_NAMES_H

#include "mgmt/hosted/hosted_catalog.h"

#define SERVICE_NAMES_KEY   HOSTED_CATALOG_KEY "/names"
#define SERVICE_NAMES_MAX   64u /* of each kind, because lookups need no authentication */
#define SERVICE_NAMES_BYTES ((size_t)2 * SERVICE_NAMES_MAX * (HOSTED_NAME_BYTES + 2))

enum service_kind { SERVICE_NONE = 0, SERVICE_GATEWAY = 'g', SERVICE_HOSTED = 'h' };

struct service_names {
	uint32_t count;
	struct service_name {
		char kind, name[HOSTED_NAME_BYTES];
	} entry[2 * SERVICE_NAMES_MAX];
};

/* Decoding skips invalid lines. Encoding returns the size. */
void service_names_decode(const void *value, size_t bytes, struct service_names *ret_names);
size_t service_names_encode(const struct service_names *names, char out[SERVICE_NAMES_BYTES + 1]);

/* Once the gateway has SERVICE_NAMES_MAX names, every unknown name counts as the gateway's. */
enum service_kind service_names_find(const struct service_names *names, const char *name);

/* Sets the kind of a valid name. At the limit, this drops the oldest name of that kind. */
void service_names_set(struct service_names *names, const char *name, enum service_kind kind);

#endif
