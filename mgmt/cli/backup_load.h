/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The backup of --from-backup. Most keys are written directly to the logs of the new nodes, and the
 * running cluster restores the rest (docs/design/backups.md). Functions that return an exit code
 * have printed its error.
 */
#ifndef CAIRN_MGMT_CLI_BACKUP_LOAD_H
#define CAIRN_MGMT_CLI_BACKUP_LOAD_H

#include <jansson.h>

#include "mgmt/backup/file/chain.h"
#include "mgmt/backup/file/needs.h"
#include "mgmt/cli/load_space.h"

/* Set the first three fields, and zero the rest. */
struct backup_load {
	const char *source;
	void (*visit)(void *context, const struct backup_record *r); /* for each key; may be NULL */
	void *context;

	struct backup_chain chain; /* what the running cluster has to restore */
	struct backup_needs needs;
	struct load_space *space;
	json_t *description; /* the response of step_describe; NULL for an unencrypted backup */
	uint64_t versions_above;
};

/* Fetches and verifies the backup. */
int backup_load_open(struct backup_load *l);
void backup_load_close(struct backup_load *l);

/* Returns the Unix time at which keys that have expired are omitted from the logs. */
uint64_t backup_load_as_of_ms(const struct backup_load *l);

/*
 * Writes the keys for the logs to `out`, as input for `cairnutil format --load-as-of`, and removes
 * them from l->chain.
 */
int backup_load_split(struct backup_load *l, FILE *out);

/* Restores l->chain with this command, which reads it from standard input and opens the cluster. */
int backup_load_finish(struct backup_load *l, const char *const *argv, const char *fix);

#endif
