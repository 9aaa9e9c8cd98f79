/* SPDX-License-Identifier: Apache-2.0 */
/* JSON values, statuses and strings that live until the process exits. For one thread only. */
#ifndef CAIRN_MGMT_CLI_POOL_H
#define CAIRN_MGMT_CLI_POOL_H

#include <jansson.h>

#include "mgmt/os/process.h"
#include "mgmt/status/status_set.h"

/* Takes over the caller's reference and returns the value, which may be NULL. */
json_t *pool_keep(json_t *value);

/* Parses a status, and takes its own reference to the response, which may be NULL. */
const struct node_status *pool_status(json_t *response);

/* Both take over the caller's reference, and return their argument, which must not be NULL. */
const struct node_status *pool_keep_status(const struct node_status *status);
struct status_set *pool_keep_statuses(struct status_set *statuses);

const char *pool_text(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Returns the text as one word of a shell command, as quote_word does, whatever its length. */
const char *pool_word(const char *text);

/* Returns the rest of the input, or NULL and errno if it is unreadable or larger than 4 MiB. */
const char *pool_read(int fd);
const char *pool_read_file(const char *path);

/* Returns the value as one line of JSON. */
const char *pool_dump(const json_t *value);

/* Like process_finish and process_capture, but the texts belong to the pool. */
int pool_finish(struct process *p);
int pool_run(struct process *p, const char *const *argv);

/* Returns a finished child's output as JSON, or NULL if it is not valid JSON. */
json_t *pool_json(const struct process *p);

#endif
