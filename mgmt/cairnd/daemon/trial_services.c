/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/daemon/trial_services.h"

#include <string.h>

#include "mgmt/cairnd/node/addresses.h"
#include "mgmt/cairnd/node/hosted.h"
#include "mgmt/cairnd/supervision/redis.h"

struct trial_services trial_services_record(const struct api_view *view)
{
	const struct hosted_catalog *catalog = &view->hosted->catalog;
	struct trial_services s = { .recorded_ns = view->now_ns };

	if (!view->redis->node_serves)
		return s;
	s.gateway = config_has_redis(view->config) && redis_is_healthy(view->redis);
	for (uint32_t i = 0; i < catalog->count; i++)
		if (hosted_is_served(view, i))
			s.database_id[s.database_count++] = catalog->database[i].id;
	for (int i = 0; i < view->addresses->count; i++)
		if (addresses_holder(&view->addresses->address[i], view) >= 0)
			s.address[s.address_count++] = view->addresses->address[i].setting;
	return s;
}

static bool had_database(const struct trial_services *before, const struct hosted_definition *d)
{
	for (uint32_t i = 0; i < before->database_count; i++)
		if (before->database_id[i] == d->id)
			return true;
	return false;
}

static bool had_address(const struct trial_services *before, const struct service_address *a)
{
	for (uint32_t i = 0; i < before->address_count; i++)
		if (before->address[i].ip == a->ip &&
		    strcmp(before->address[i].database, a->database) == 0)
			return true;
	return false;
}

const char *trial_services_missing(const struct trial_services *before, const struct api_view *view)
{
	const struct hosted_catalog *catalog = &view->hosted->catalog;

	/* Listeners may wait for their first user, who is often created after such a change. */
	if (!view->redis->node_serves || view->redis->trouble.id == PROBLEM_REDIS_NO_USERS)
		return NULL;
	if (before->gateway && config_has_redis(view->config) && !redis_is_healthy(view->redis))
		return "the Redis gateway";
	for (uint32_t i = 0; i < catalog->count; i++)
		if (catalog->database[i].phase == HOSTED_READY &&
		    had_database(before, &catalog->database[i]) && !hosted_is_served(view, i))
			return "a hosted database";
	for (int i = 0; i < view->addresses->count; i++) {
		const struct address *a = &view->addresses->address[i];
		/* An earlier announcement does not show that the address is still held. */
		bool is_served = addresses_holder(a, view) >= 0 &&
				 (a->is_held || a->announced_ns > before->recorded_ns);

		if (had_address(before, &a->setting) && !is_served)
			return "a service address";
	}
	return NULL;
}
