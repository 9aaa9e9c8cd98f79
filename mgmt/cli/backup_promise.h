/* SPDX-License-Identifier: Apache-2.0 */
/* What commands outside `cairnctl backups` do to keep the promise of a backup schedule. */
#ifndef CAIRN_MGMT_CLI_BACKUP_PROMISE_H
#define CAIRN_MGMT_CLI_BACKUP_PROMISE_H

#include <jansson.h>
#include <stdint.h>

#include "mgmt/status/status_set.h"

/* Both return text from the pool. The second has the arguments of `backups schedule`. */
const char *backup_promise_interval(uint64_t seconds);
const char *backup_promise_arguments(const json_t *schedule);

/* Prints the command that resumes a restored backup's schedule. `context` may be NULL. */
void backup_promise_resume(const json_t *description, const char *context);

/*
 * Call it before ending all recorders. It waits until a continuous backup has the writes up to now,
 * and warns if that is not to be expected soon.
 */
void backup_promise_settle(const json_t *sockets);

/* The same, where `ask` returns a new set with the status of each of `nodes`. */
void backup_promise_settle_with(struct status_set *(*ask)(const void *), const void *nodes);

#endif
