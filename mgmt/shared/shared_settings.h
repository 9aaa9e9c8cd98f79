/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Changes of settings that a node applies when it returns. A change is a JSON object:
 *
 *   settings   as for POST /v1/config; or
 *   tls        the "port" of `cairnctl cluster tls`, or 0, and whether it had a "ca"
 *   operator   true if it came from a restricted SSH key
 *   time_ms    Unix time
 */
#ifndef CAIRN_MGMT_SHARED_SHARED_SETTINGS_H
#define CAIRN_MGMT_SHARED_SHARED_SETTINGS_H

#include <jansson.h>
#include <stdbool.h>

/* Returns true if the setting takes effect without a restart of the dataplane. */
bool shared_settings_is_reloaded(const char *name);

/*
 * Returns a new object with the settings that "tls" implies for a node with these listeners, which
 * may be empty. `directory` holds the node's configuration, and ends with a slash.
 */
json_t *shared_settings_for_tls(const json_t *tls, const char *directory, const char *listen,
				const char *tls_listen);

#endif
