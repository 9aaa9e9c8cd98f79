/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/compare_script.h"

#include "replication/core/base.h"

/* Generated from the Lua files of these names. */
extern const char compare_check_lua[], compare_step_lua[];

struct text compare_script_step(void)
{
	return text_of(compare_step_lua);
}

void compare_script_prepare(uint64_t id, struct buffer *channel, struct buffer *marker,
			    struct buffer *replacement)
{
	int bytes =
		(int)(strlen(compare_check_lua) + strlen("EVAL$1\r\n0\r\n") - strlen("SPUBLISH"));

	buffer_printf(channel, "%0*llx", bytes, (unsigned long long)id);
	buffer_printf(marker, "*3\r\n$8\r\nSPUBLISH\r\n$%d\r\n%.*s\r\n", bytes, bytes,
		      (const char *)channel->data);
	buffer_printf(replacement, "*4\r\n$4\r\nEVAL\r\n$%zu\r\n%s\r\n$1\r\n0\r\n",
		      strlen(compare_check_lua), compare_check_lua);
	must(marker->bytes == replacement->bytes);
}
