/* SPDX-License-Identifier: Apache-2.0 */
/*
 * clients.h: Redis clients that send pipelines in fragments and record the replies. They check what
 * needs no model: that each command ends, and that failures follow the manual's rules.
 */
#ifndef CAIRN_TESTS_GATEWAY_CLIENTS_H
#define CAIRN_TESTS_GATEWAY_CLIENTS_H

#include "tests/gateway/history.h"

void clients_begin(void);
void clients_step(void);

/* Close all connections. No gateway may be paused. */
void clients_end(void);

/* Send operations until the history has one free slot. Earlier ones may still be pending. */
void clients_fill(struct history *h);
bool clients_have_filled(void);

/* Once nothing is pending, read the history's keys, and repeat that until it succeeds. */
void clients_inspect(struct history *h);

/* Return NULL once all operations have ended, including that read. */
const char *clients_pending(void);

#endif
