/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/kv_print.h"

#include <unistd.h>

#include "mgmt/cli/user.h"
#include "mgmt/common/terminal_text.h"
#include "mgmt/formats/kv_ambiguous.h"

/* The result is cached to avoid a system call for each record. */
static bool is_terminal(const FILE *out)
{
	static int terminal = -1;

	if (terminal < 0)
		terminal = user_is_terminal(STDOUT_FILENO);
	return out == stdout && terminal;
}

static bool needs_escapes(const FILE *out, struct cairn_bytes key, struct cairn_bytes value)
{
	if (is_terminal(out) && !(terminal_text_is_harmless(key.data, key.bytes) &&
				  terminal_text_is_harmless(value.data, value.bytes)))
		return true;
	return kv_ambiguous_record(key, value);
}

void kv_print_enlarge_buffer(void)
{
	static char buffer[64 << 10];

	if (!is_terminal(stdout) && !user_is_remote())
		setvbuf(stdout, buffer, _IOFBF, sizeof(buffer));
}

void kv_print_record(FILE *out, struct cairn_bytes key, struct cairn_bytes value,
		     const struct cairn_version *version)
{
	kv_text_print(out, key, value, version, needs_escapes(out, key, value));
}

void kv_print_key(struct cairn_bytes key)
{
	kv_text_print_key(stdout, key, needs_escapes(stdout, key, cairn_text("")));
}

void kv_print_value(struct cairn_bytes value)
{
	if (is_terminal(stdout))
		terminal_text_print(stdout, value.data, value.bytes);
	else
		fwrite(value.data, 1, value.bytes, stdout);
}

void kv_print_json(json_t *object)
{
	json_dumpf(object, stdout, JSON_COMPACT | (is_terminal(stdout) ? JSON_ENSURE_ASCII : 0));
	json_decref(object);
	putchar('\n');
}
