/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/acl/server_commands.h"

#include <strings.h>

#include "mgmt/redis/gateway/command.h"

/* From COMMAND LIST and ACL CAT, without the names in command_table.c. */
static const char names[] =
	"@array acl|dryrun acl|load acl|log acl|save arcount ardel ardelrange arget argetrange "
	"argrep arinfo arinsert arlastitems arlen armget armset arnext arop arring arscan "
	"arseek arset client|caching client|capa client|getredir client|import-source "
	"client|pause client|trackinginfo client|unblock clusterscan cluster|addslots "
	"cluster|addslotsrange cluster|bumpepoch cluster|cancelslotmigrations "
	"cluster|count-failure-reports cluster|delslots "
	"cluster|delslotsrange cluster|failover cluster|flushslot cluster|flushslots "
	"cluster|forget cluster|getslotmigrations "
	"cluster|links cluster|meet cluster|migrateslots cluster|migration "
	"cluster|replicate "
	"cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot "
	"cluster|slot-stats cluster|syncslots "
	"commandlog commandlog|get commandlog|help commandlog|len commandlog|reset digest "
	"function|delete function|dump function|kill function|list function|load "
	"function|restore function|stats hgetdel hgetex hotkeys hotkeys|get hotkeys|help "
	"hotkeys|reset hotkeys|start hotkeys|stop hsetex increx latency|doctor latency|graph "
	"latency|help latency|histogram latency|history latency|latest latency|reset "
	"memory|doctor memory|malloc-stats memory|purge memory|stats module|help module|list "
	"module|load module|loadex module|unload msetex object|freq object|idletime pfdebug "
	"pfselftest restore-asking script|debug "
	"script|show slowlog|get slowlog|help slowlog|len slowlog|reset trimslots vadd vcard "
	"vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim "
	"xackdel xcfgset xdelex xgroup|create xgroup|createconsumer xgroup|delconsumer "
	"xgroup|destroy xgroup|help xgroup|setid xidmprecord xinfo|consumers xinfo|groups "
	"xinfo|help xinfo|stream xnack ";

bool server_commands_has(struct text name)
{
	for (struct text rest = text_of(names); rest.bytes > 0;) {
		struct text word = text_split(&rest, ' ');

		if (word.bytes == name.bytes &&
		    strncasecmp((const char *)word.data, (const char *)name.data, name.bytes) == 0)
			return true;
	}
	return command_refusal(name) != NULL;
}

const char *server_commands_refusal(struct text name)
{
	const char *reason = command_refusal(name);

	return reason || !server_commands_has(name) ? reason
						    : "the gateway lacks it" REPLY_USE_HOSTED;
}

bool server_commands_offers(const char *parent, struct text name)
{
	static const char *const denied[] = { "acl|load", "acl|save", "client|pause",
					      "script|debug" };
	struct buffer full = { 0 };

	buffer_printf(&full, "%s|%.*s", parent, TEXT_SHOWN(name));
	bool offers = server_commands_has(buffer_text(&full));

	for (size_t i = 0; i < ARRAY_LEN(denied); i++)
		offers &= !text_is(buffer_text(&full), denied[i]);
	buffer_free(&full);
	return offers;
}
