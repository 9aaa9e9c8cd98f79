/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the fixes of a node's warnings into complete commands. */
#include "mgmt/cairnd/api/api_priv.h"

#include <ctype.h>

struct placeholder {
	const char *before; /* the text that precedes it, or "" */
	const char *name;
	const char *value; /* NULL if it is unknown */
};

static bool is_word_part(char c)
{
	return isalnum((unsigned char)c) || c == '_' || c == '/';
}

static const struct placeholder *find_placeholder(const struct placeholder *p, const char *text,
						  const char *at)
{
	for (; p->name; p++) {
		size_t before = strlen(p->before), bytes = strlen(p->name);

		if (p->value && (size_t)(at - text) > before && at[-1] == ' ' &&
		    strncmp(at - before, p->before, before) == 0 &&
		    strncmp(at, p->name, bytes) == 0 && !is_word_part(at[bytes]))
			return p;
	}
	return NULL;
}

static json_t *fill(const char *text, const struct placeholder *table)
{
	char out[PROBLEM_CURE_BYTES + 2 * CONFIG_PATH_BYTES];
	size_t used = 0;

	for (const char *at = text; *at;) {
		const struct placeholder *p = find_placeholder(table, text, at);
		size_t bytes = p ? strlen(p->value) : 1;

		if (bytes >= sizeof(out) - used)
			return api_text(text);
		memcpy(out + used, p ? p->value : at, bytes);
		used += bytes;
		at += p ? strlen(p->name) : 1;
	}
	out[used] = '\0';
	return api_text(out);
}

static void complete(const struct api_view *view, json_t *warning)
{
	const struct config *c = view->config;
	const struct cluster_look look = api_look(view);
	const struct membership_state *s = cluster_known(&look) ? &look.service->state : NULL;
	const json_t *about = json_object_get(warning, CTL_FIELD_ABOUT);
	uint8_t node = (uint8_t)(about ? json_integer_value(about) : (json_int_t)c->node_id);
	const char id[] = { (char)('0' + node), '\0' };
	const char *name = s && s->node[node].name[0] ? s->node[node].name : id;
	const char copies[] = { (char)('0' + (s ? cluster_copies(&look) : 0)), '\0' };
	char ip[16];
	const struct placeholder table[] = {
		{ "", "NODE", node == c->node_id ? api_name(view) : name },
		{ "--id ", "ID", id },
		{ "remove ", "ID", id },
		{ "", "ADDRESS", config_ip_text(c->net_address.ip, ip) },
		{ "--engine ", "ENGINE",
		  !s			     ? NULL
		  : s->engine == ENGINE_RAFT ? "raft"
					     : "hermes" },
		{ "copies ", "COUNT", copies[0] != '0' ? copies : NULL },
		{ "--data ", "DIR", c->node_data },
		{ "--config ", "FILE", c->file },
		{ 0 },
	};
	const char *cure = json_string_value(json_object_get(warning, CTL_FIELD_CURE));

	/* The default fix protects the missing nodes' data from a cluster of empty disks. */
	if (s && s->revision > 1 &&
	    strcmp(cure, problem_default_cure(PROBLEM_AWAITING_FOUNDERS)) == 0)
		cure = "start the missing nodes. If they are permanently lost, continue with the "
		       "data "
		       "of the running nodes: cairnctl cluster resume --bootstrap";
	api_set(warning, CTL_FIELD_CURE, fill(cure, table));
}

json_t *api_complete_fixes(const struct api_view *view, json_t *list)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		complete(view, json_array_get(list, i));
	return list;
}
