/* SPDX-License-Identifier: Apache-2.0 */
/* workload.h: draws operations. Each seed uses a random subset of the commands. */
#ifndef CAIRN_TESTS_GATEWAY_WORKLOAD_H
#define CAIRN_TESTS_GATEWAY_WORKLOAD_H

#include "tests/gateway/op.h"

void workload_begin(void);

/* Set the kind and steps of a zeroed operation, for a connection with or without a WATCH. */
void workload_draw(struct op *op, bool is_watching);

/* Likewise, for a transaction that reads everything about every key. */
void workload_inspect(struct op *op);

#endif
