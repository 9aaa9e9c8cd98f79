/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Updates that change a few ranges of a key's large value and push a splice with it
 * (docs/design/large-values.md#splices). The base is the last value that a client wrote
 * successfully, so it may be outdated. Some splices are wrong on purpose. A node must store the
 * client's value in every case, which the checks of the ordinary load establish.
 */
#ifndef CAIRN_TESTS_SIM_SIM_SPLICE_H
#define CAIRN_TESTS_SIM_SIM_SPLICE_H

#include "replication/core/types.h"

struct client_op;
struct sim;
struct sim_worker;

struct sim_splices *sim_splices_create(void);
void sim_splices_reset(struct sim_splices *splices);

/* Returns whether every value of this key is large, so that most updates have a base. */
bool sim_splice_is_key(const struct sim *s, uint32_t key);

/* Gives the update a changed copy of its key's value, or returns false if it has none to change. */
bool sim_splice_submit(struct sim *s, uint32_t index, struct client_op *op, uint8_t *body);

/* Makes the value of a successful update the base of its key's later splices. */
void sim_splice_written(struct sim *s, uint32_t index, struct op_ts version);

/* Adds the splices that the worker has applied since the last call to the seed's count. */
void sim_splice_count(struct sim *s, struct sim_worker *w);

#endif
