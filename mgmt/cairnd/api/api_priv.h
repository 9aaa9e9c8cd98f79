/* SPDX-License-Identifier: Apache-2.0 */
/*
 * api_priv.h: what the sources of api.h share.
 */
#ifndef CAIRN_MGMT_CAIRND_API_PRIV_H
#define CAIRN_MGMT_CAIRND_API_PRIV_H

#include "mgmt/cairnd/api/api.h"
#include "mgmt/cairnd/cluster/cluster.h"
#include "mgmt/cairnd/monitoring/totals.h"
#include "mgmt/common/ctl_proto.h"

/* ---- JSON ------------------------------------------------------------------------------------ */

/* api_answer: a new object with its schema. api_set: takes the reference of value. */
json_t *api_answer(const char *schema);
void api_set(json_t *object, const char *name, json_t *value);

/* api_number: a string where a JSON number would lose bits. api_id_text: always a string. */
json_t *api_number(uint64_t n);
json_t *api_id_text(uint64_t id, const char *format);

/* api_text: bytes that are not UTF-8, which a file may have and JSON not, are not quoted. */
json_t *api_text(const char *bytes);

/* Returns a new array of the IDs in a bitmap of nodes. */
json_t *api_node_list(uint32_t nodes);

/* ---- the node -------------------------------------------------------------------------------- */

/* api_healthy: it does its part; what others lack is their matter. */
bool api_healthy(const struct api_view *view);

/* api_each_counter: calls tell with all that there are, as "group" and "name". */
typedef void api_tell_counter(void *context, const char *group, const char *name, uint64_t value);
void api_each_counter(const struct api_view *view, api_tell_counter *tell, void *context);

/* api_add_monitored: to the "members" of a status answer, and beside them what is slow. */
void api_add_monitored(const struct api_view *view, json_t *status);

/* api_warnings: what is not all right, and what cures it; a new array. */
json_t *api_warnings(const struct api_view *view);

/* api_notices: likewise, what is all right now, and will not stay so by itself. */
json_t *api_notices(const struct api_view *view);

/* Replaces NODE and other placeholders in the fixes of such a list, and returns the list. */
json_t *api_complete_fixes(const struct api_view *view, json_t *list);

/* ---- authentication ---- */

json_t *api_auth_status(const struct api_view *view, const struct totals *totals);
void api_auth_warnings(const struct api_view *view, json_t *list);
void api_auth_notices(const struct api_view *view, json_t *list);

/* Return the number of peers whose key file differs from this node's. */
uint32_t api_auth_mismatches(const struct api_view *view);

/* ---- the Redis gateway ---- */

/* Return true if a gateway is configured, which api_redis_status() requires. */
bool api_has_redis(const struct api_view *view);
json_t *api_redis_status(const struct api_view *view);

/* Return false if a configured gateway cannot serve. Adds the cause unless it is a warning. */
bool api_redis_health(const struct api_view *view, json_t *reasons);

void api_redis_warnings(const struct api_view *view, json_t *list);
void api_redis_notices(const struct api_view *view, json_t *list);
void api_announce_notices(const struct api_view *view, json_t *list);

/* Adds the URLs at which clients reach the gateway to its status. */
void api_announce_urls(const struct config *c, json_t *status);

void api_addresses_status(const struct api_view *view, json_t *status);
void api_addresses_warnings(const struct api_view *view, json_t *list);

#endif
