/* SPDX-License-Identifier: Apache-2.0 */
/*
 * several.h: commands in which one key depends on another: RENAME, COPY, MSETNX, BITOP, locks on
 * several keys. All keys are read, the command is run, and the keys that it has changed are written
 * one by one, each only if it still has the version that was read. Deletions come last, so that a
 * gateway that dies on the way loses no value. If a key has changed, those before it are put back,
 * and all begins again: of two that rename one key, or want the same locks, only one succeeds.
 *
 * Others may see a part of it, and a gateway that dies leaves a part.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_MULTI_KEY_H
#define CAIRN_MGMT_REDIS_GATEWAY_MULTI_KEY_H

#include "mgmt/redis/gateway/request.h"

#define MULTI_KEY_KEYS_MAX 1024u

request_function multi_key_begin;

#endif
