/* SPDX-License-Identifier: Apache-2.0 */
/* eval.h: EVAL, EVALSHA, their read-only forms, SCRIPT LOAD and SCRIPT EXISTS. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_EVAL_H
#define CAIRN_MGMT_REDIS_GATEWAY_EVAL_H

#include "mgmt/redis/gateway/request.h"
#include "mgmt/redis/script/cache.h"

/* These calls need a scope (scope.h). */
call_function eval_run, eval_load, eval_exists;

#endif
