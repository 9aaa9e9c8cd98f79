/* SPDX-License-Identifier: Apache-2.0 */
/*
 * preloaded.h: the SHA-1 digests of some lock, cache and rate-limit libraries' scripts, which every
 * gateway accepts without SCRIPT LOAD. Applications written for Cairn 0.1 rely on that when they
 * fail over. Until a client sends the library's own text, an equivalent script runs in its place.
 * The list exists for compatibility and does not grow.
 */
#ifndef CAIRN_MGMT_REDIS_SCRIPT_PRELOADED_H
#define CAIRN_MGMT_REDIS_SCRIPT_PRELOADED_H

#include "mgmt/redis/script/script.h"

/* Return the source of the equivalent script, or NULL if the digest is not listed. */
const char *preloaded_source(const struct script_sha *sha);

#endif
