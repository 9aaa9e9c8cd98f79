/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the commands that a source's applications use and that the gateway lacks. */
#ifndef CAIRN_MGMT_IMPORT_REDIS_REDIS_USAGE_H
#define CAIRN_MGMT_IMPORT_REDIS_REDIS_USAGE_H

#include "mgmt/import/redis/redis_link.h"

/* Prints each such command that INFO commandstats lists, and returns their number. */
uint32_t redis_usage_review(struct redis_link *l);

#endif
