/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/hosted/source_settings.h"

#include <stdlib.h>

#include "mgmt/import/redis/rdb_source.h"
#include "mgmt/import/redis/redis_settings.h"

static void adopt_policy(const struct ctl_call *call, const char *policy,
			 struct hosted_definition *d)
{
	const char *name;

	for (uint8_t i = 0; !args_option(call, "eviction") && (name = hosted_eviction_name(i)); i++)
		if (strcmp(policy, name) == 0)
			d->eviction = i;
	output_note("the source has maxmemory-policy '%s'; using --eviction %s", policy,
		    hosted_eviction_name(d->eviction));
}

static void adopt_events(const struct ctl_call *call, const char *events,
			 struct hosted_definition *d)
{
	char text[HOSTED_EVENTS_BYTES];

	if (!args_option(call, "keyspace-events"))
		check_set_events(d, events);
	output_note("the source has notify-keyspace-events '%s'; using --keyspace-events '%s'",
		    events, hosted_events_text(d, text));
}

int source_settings_adopt(const struct ctl_call *call, struct hosted_definition *d)
{
	char limit[MANAGER_SIZE_BYTES], budget[MANAGER_SIZE_BYTES];
	struct redis_settings s = { 0 };
	struct redis_info info = { 0 };
	struct redis_link link = { 0 };

	if (!redis_url_is(args_option(call, "from"))) {
		output_note(
			"an RDB file has no users or settings; see --eviction and "
			"--keyspace-events");
		return CTL_EXIT_OK;
	}
	if (rdb_source_connect(call, &link, &info))
		s = redis_settings_review(&link, &info);
	free(info.text);
	redis_link_close(&link);
	if (s.policy[0])
		adopt_policy(call, s.policy, d);
	if (s.events[0])
		adopt_events(call, s.events, d);
	if (s.maxmemory > d->memory_bytes)
		output_note("the source has maxmemory %s; using --memory %s",
			    manager_size((int64_t)s.maxmemory, limit),
			    manager_size((int64_t)d->memory_bytes, budget));
	return link.rc;
}
