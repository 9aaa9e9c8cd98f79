/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/service_names.h"

#include <stdio.h>

static uint32_t count_of(const struct service_names *names, enum service_kind kind)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < names->count; i++)
		count += names->entry[i].kind == (char)kind;
	return count;
}

enum service_kind service_names_find(const struct service_names *names, const char *name)
{
	for (uint32_t i = 0; i < names->count; i++)
		if (strcmp(names->entry[i].name, name) == 0)
			return (enum service_kind)names->entry[i].kind;
	return count_of(names, SERVICE_GATEWAY) == SERVICE_NAMES_MAX ? SERVICE_GATEWAY
								     : SERVICE_NONE;
}

void service_names_set(struct service_names *names, const char *name, enum service_kind kind)
{
	bool is_full = count_of(names, kind) == SERVICE_NAMES_MAX;
	struct service_name *end = names->entry;

	for (uint32_t i = 0; i < names->count; i++) {
		if (is_full && names->entry[i].kind == (char)kind)
			is_full = false;
		else if (strcmp(names->entry[i].name, name) != 0)
			*end++ = names->entry[i];
	}
	end->kind = (char)kind;
	snprintf(end->name, sizeof(end->name), "%s", name);
	names->count = (uint32_t)(end + 1 - names->entry);
}

void service_names_decode(const void *value, size_t bytes, struct service_names *ret_names)
{
	const char *line = value, *end = line + min_u64(bytes, SERVICE_NAMES_BYTES);

	ret_names->count = 0;
	for (const char *next; (next = memchr(line, '\n', (size_t)(end - line))); line = next + 1) {
		size_t length = (size_t)(next - line);
		char name[HOSTED_NAME_BYTES] = "";

		if (length > 2 && length - 2 < sizeof(name))
			memcpy(name, line + 2, length - 2);
		if (hosted_name_is_valid(name) &&
		    (line[0] == SERVICE_GATEWAY || line[0] == SERVICE_HOSTED))
			service_names_set(ret_names, name, (enum service_kind)line[0]);
	}
}

size_t service_names_encode(const struct service_names *names, char out[SERVICE_NAMES_BYTES + 1])
{
	size_t bytes = 0;

	for (uint32_t i = 0; i < names->count; i++)
		bytes += (size_t)snprintf(out + bytes, SERVICE_NAMES_BYTES + 1 - bytes, "%c %s\n",
					  names->entry[i].kind, names->entry[i].name);
	return bytes;
}
