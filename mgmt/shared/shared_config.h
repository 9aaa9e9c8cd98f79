/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The configuration that a cluster holds for all its nodes (docs/design/provisioning.md). It is
 * a JSON object with a "revision" and these entries, each with a "value" and the "id" of its
 * change:
 *
 *   backups.json   the backup schedule, or null; "adopted" is set until a command changes it
 *   certificate    the text of that file
 *   client-ca      likewise
 *   host.N         how SSH reaches node N
 *   settings.N     the changes of settings that node N has missed, oldest first
 *
 * The last two also have the node's "disk", so that they do not apply to a later node with its ID.
 * For one thread only.
 */
#ifndef CAIRN_MGMT_SHARED_SHARED_CONFIG_H
#define CAIRN_MGMT_SHARED_SHARED_CONFIG_H

#include <jansson.h>
#include <limits.h>

#include "mgmt/shared/shared_state.h"

/* Files next to the node's configuration file, like BACKUP_SCHEDULE_FILE. */
#define SHARED_CERTIFICATE "certificate" /* with its private key */
#define SHARED_CLIENT_CA   "client-ca"
#define SHARED_APPLIED	   "applied.json" /* for each file, the "id" that cairnd last wrote to it */

#define SHARED_FIELD "shared" /* in a node's status: "revision", and "hosts" by node ID */

/* Zero-initialise it, and release `entries` with json_decref. */
struct shared_config {
	json_t *entries;
	struct shared_status status;
};

/* Returns false unless it has read a revision that was the newest at since_ns or later. */
bool shared_config_read(const struct config *c, uint64_t since_ns, struct shared_config *s);

/*
 * Proposes to replace these entries, provided that `s` is still the newest revision. The dataplane
 * tries for a short time, so the caller repeats this until it reads the outcome. Returns 0 or a
 * negative errno, which is -EFBIG if the result would exceed SHARED_TEXT_BYTES.
 */
int shared_config_propose(const struct config *c, const struct shared_config *s, json_t *entries);

/* Returns a new entry with a new ID. */
json_t *shared_config_entry(json_t *value);

/* These return borrowed references, or NULL. `kind` is "host" or "settings". */
json_t *shared_config_get(const struct shared_config *s, const char *name, const char *field);
json_t *shared_config_of_node(const struct shared_config *s, const char *kind, uint32_t node);

/* Adds an entry for the node to `entries`. */
void shared_config_put_node(const struct shared_config *s, const char *kind, uint32_t node,
			    json_t *value, json_t *entries);

/* Returns true if the node's file has the entry's latest change, or if there is no such entry. */
bool shared_config_is_applied(const struct config *c, const struct shared_config *s,
			      const char *name);

/* Returns the path of a file next to the configuration file. */
const char *shared_config_path(const struct config *c, const char *name, char out[PATH_MAX]);

/* Returns true for a [USER@]NAME that is safe as an argument of ssh and in a list of hosts. */
bool shared_config_is_host(const char *host);

/*
 * Combines the schedules that two nodes had before they shared one, and returns a new reference.
 * The later one wins, but with the retention and the recipients of both. `cluster` may be NULL.
 */
json_t *shared_config_merge_schedules(const json_t *cluster, const json_t *own);

#endif
