/* SPDX-License-Identifier: Apache-2.0 */
/* redis_import.h: options, summary and exit code of `kv import` from Redis or an RDB file. */
#ifndef CAIRN_MGMT_KV_REDIS_IMPORT_H
#define CAIRN_MGMT_KV_REDIS_IMPORT_H

#include "mgmt/cli/args.h"
#include "mgmt/formats/kv_reader.h"

/* Import the opened RDB file or, if that is NULL, the URL in the call. Returns an exit code. */
int redis_import(const struct ctl_call *call, const struct kv_reader *rdb);

/* For other inputs, reject the options that apply only to Redis. Returns an exit code. */
int redis_import_reject_options(const struct ctl_call *call);

#endif
