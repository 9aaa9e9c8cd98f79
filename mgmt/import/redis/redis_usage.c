/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/redis_usage.h"

#include "mgmt/cli/output.h"
#include "mgmt/redis/data/server_commands.h"

/* Operators, monitoring, replicas and this import send these, with any of their subcommands. */
static const char tool_commands[] =
	"acl bgrewriteaof bgsave client cluster clusterscan commandlog debug dump failover "
	"function hotkeys hpttl lastsave latency memory migrate module monitor object psync "
	"replconf replicaof restore save script shutdown slaveof slowlog sync";

static bool is_of_tools(struct text name)
{
	struct text parent = text_split(&name, '|');

	for (struct text rest = text_of(tool_commands); rest.bytes > 0;)
		if (text_equal(text_split(&rest, ' '), parent))
			return true;
	return false;
}

uint32_t redis_usage_review(struct redis_link *l)
{
	uint32_t count = 0;

	redis_link_send(l, "INFO commandstats");
	const redisReply *reply = redis_link_read(l);

	for (struct text rest = reply ? redis_link_text(reply) : text_of(""); rest.bytes > 0;) {
		struct text line = text_split(&rest, '\n'), name = text_split(&line, ':');

		if (!text_is(text_split(&name, '_'), "cmdstat") || is_of_tools(name))
			continue;
		const char *reason = server_commands_refusal(name);

		if (!reason)
			continue;
		output_note("the source's clients have used %.*s, but %s", TEXT_SHOWN(name),
			    reason);
		count++;
	}
	return count;
}
