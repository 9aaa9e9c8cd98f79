/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_key.h: commands in which one key depends on another, such as RENAME, COPY, MSETNX, BITOP
 * and multi-key locks. For MGET, MSET and DEL, see fanout.h.
 *
 * The gateway reads all keys, runs the command, and writes the modified keys one at a time, each
 * conditional on the version read. Deletions come last, so that a gateway crash loses no value. On
 * a conflict it rolls back the earlier writes and retries. Of two clients that rename the same key
 * or take the same locks, only one succeeds.
 *
 * These commands are not atomic: other clients can see a partial result, and a crash can leave one.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_MULTI_KEY_H
#define CAIRN_MGMT_REDIS_GATEWAY_MULTI_KEY_H

#include "mgmt/redis/gateway/request.h"

#define MULTI_KEY_MAX 1024u

request_function multi_key_begin;

#endif
