/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/config_edit.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/common/config_keys.h"
#include "mgmt/common/config_reads.h"
#include "mgmt/common/config_removed.h"
#include "mgmt/common/config_timers.h"
#include "mgmt/os/quote.h"
#include "mgmt/os/saved_text.h"

#define LITERAL_BYTES (2 * TOML_STRING_BYTES_MAX + 8)
#define LINES_BYTES   (LITERAL_BYTES + 256)

struct setting {
	const char *section;
	const char *name; /* NULL: a whole [[peer]] block */
	int peer;	  /* ID of the [[peer]] block, or -1 */
	enum config_kind kind;
};

/* Offsets in the text. */
struct location {
	bool has_table, has_setting;
	size_t table_start, table_end; /* from the header to the end of its last setting's line */
	size_t name_start, value_start, value_end;
};

static bool find_peer_setting(const char *name, struct setting *ret)
{
	static const struct setting fields[] = {
		{ .name = "addr", .kind = CONFIG_IP },
		{ .name = "name", .kind = CONFIG_TEXT },
		{ .name = "witness", .kind = CONFIG_FLAG },
		{ .name = "control", .kind = CONFIG_ENDPOINT },
		{ .name = "device", .kind = CONFIG_TEXT },
	};

	if (strncmp(name, "peer.", 5) != 0 || name[5] < '0' || name[5] >= '0' + (int)NODES_MAX)
		return false;
	*ret = (struct setting) { .section = "peer", .peer = name[5] - '0' };
	for (size_t i = 0; i < ARRAY_LEN(fields) && name[6] == '.'; i++) {
		if (strcmp(name + 7, fields[i].name) == 0) {
			ret->name = fields[i].name;
			ret->kind = fields[i].kind;
		}
	}
	return ret->name || name[6] == '\0';
}

static const struct config_removed *find_removed(const char *name)
{
	const struct config_removed *r;
	char text[256];

	for (size_t i = 0; (r = config_removed_at(i)); i++) {
		snprintf(text, sizeof(text), "%s.%s", r->section, r->name);
		if (strcmp(text, name) == 0)
			break;
	}
	return r;
}

/* A setting that no longer exists can still be unset. */
static int find_setting(const char *name, bool unsets, struct setting *ret, struct problem *p)
{
	const struct config_removed *removed = find_removed(name);
	const char *dot = strchr(name, '.');
	struct problem hint = { 0 };
	char text[256];
	struct config unused;

	for (uint32_t i = 0; i < config_keys_count; i++) {
		const struct config_key *key = &config_keys[i];

		if (strcmp(config_key_name(i, text), name) == 0) {
			*ret = (struct setting) { key->section, key->name, -1, key->kind };
			return 0;
		}
	}
	if (find_peer_setting(name, ret))
		return 0;
	if (removed && unsets) {
		*ret = (struct setting) { removed->section, removed->name, -1, CONFIG_TEXT };
		return 0;
	}
	problem_set(p, PROBLEM_CONFIG_UNKNOWN_KEY, "unknown setting \"%.100s\"", name);
	if (removed)
		return problem_cure(p, "omit it, because %s", removed->instead);
	if (!dot || strncmp(name, "peer.", 5) == 0)
		return problem_cure(p,
				    "write SECTION.SETTING, such as memory.keys_max, or peer.ID "
				    "followed by .addr, .name, .witness, .control or .device");
	/* The parser suggests similar names. */
	snprintf(text, sizeof(text), "[%.*s]\n%s = 0", (int)(dot - name), name, dot + 1);
	(void)config_parse_text(text, strlen(text), "", &unused, &hint);
	if (hint.id == PROBLEM_CONFIG_UNKNOWN_KEY)
		problem_cure(p, "%s", hint.cure);
	return -EINVAL;
}

static bool is_literal(const char *literal, enum toml_type type)
{
	char line[LINES_BYTES];
	struct toml_reader reader;
	struct toml_item item;

	toml_init(&reader, line, (size_t)snprintf(line, sizeof(line), "x = %s", literal));
	return toml_next(&reader, &item) == 1 && item.value.type == type;
}

/* Returns NULL, or a description of the expected value. */
static const char *make_literal(enum config_kind kind, const char *value, char out[LITERAL_BYTES])
{
	if (strlen(value) > TOML_STRING_BYTES_MAX)
		return "a shorter value";
	for (const char *at = value; *at; at++)
		if ((unsigned char)*at < ' ' || *at == 127)
			return "a value without control characters";
	snprintf(out, LITERAL_BYTES, kind == CONFIG_CORES && value[0] != '[' ? "[%s]" : "%s",
		 value);
	if (kind == CONFIG_NUMBER)
		return is_literal(out, TOML_INTEGER) ? NULL : "an integer";
	if (kind == CONFIG_FLAG)
		return is_literal(out, TOML_BOOLEAN) ? NULL : "true or false";
	if (kind == CONFIG_CORES)
		return is_literal(out, TOML_ARRAY) ? NULL : "a list of cores such as 2,3";
	if (!is_literal(out, TOML_STRING))
		quote_string(value, out, LITERAL_BYTES);
	return NULL;
}

static size_t next_line(const char *text, size_t at)
{
	at += strcspn(text + at, "\n");
	return at + (text[at] == '\n');
}

static size_t offset_of(const char *text, struct toml_pos pos)
{
	size_t at = saved_text_mark_bytes(text);

	for (uint32_t line = 1; line < pos.line; line++)
		at = next_line(text, at);
	return at + pos.column - 1;
}

/* Returns the end of the value at `at`, which the TOML reader has accepted. */
static size_t skip_value(const char *text, size_t at)
{
	char first = text[at];

	if (first == '"' || first == '\'') {
		for (at++; text[at] != first; at++)
			at += first == '"' && text[at] == '\\';
		return at + 1;
	}
	if (first != '[')
		return at + strcspn(text + at, " \t\r\n#");
	for (at++; text[at] != ']';) {
		if (text[at] == '#')
			at = next_line(text, at);
		else if (text[at] == '"' || text[at] == '\'')
			at = skip_value(text, at);
		else
			at++;
	}
	return at + 1;
}

static void note_key(const char *text, const struct toml_item *item, const struct setting *s,
		     struct location *l)
{
	size_t start = offset_of(text, item->value.pos), end = skip_value(text, start);

	l->table_end = next_line(text, end);
	if (s->peer >= 0 && strcmp(item->name, "id") == 0)
		l->has_table = item->value.type == TOML_INTEGER && item->value.integer == s->peer;
	if (!s->name || strcmp(item->name, s->name) != 0)
		return;
	l->has_setting = true;
	l->name_start = offset_of(text, item->pos);
	l->value_start = start;
	l->value_end = end;
}

static int locate(const char *text, const char *file, const struct setting *s, struct location *ret,
		  struct problem *p)
{
	struct location l = { 0 };
	struct toml_reader reader;
	struct toml_item item;
	bool candidate = false;
	int rc;

	toml_init(&reader, text, strlen(text));
	while ((rc = toml_next(&reader, &item)) > 0) {
		if (item.kind == TOML_KEY) {
			if (candidate)
				note_key(text, &item, s, &l);
			continue;
		}
		if (l.has_table)
			break;
		candidate = strcmp(item.name, s->section) == 0;
		l = (struct location) { .has_table = candidate && s->peer < 0 };
		l.table_start = offset_of(text, (struct toml_pos) { item.pos.line, 1 });
		l.table_end = next_line(text, l.table_start);
	}
	if (rc < 0)
		return problem_set(p, PROBLEM_CONFIG_SYNTAX, "%s:%u:%u: %s", file,
				   reader.error_pos.line, reader.error_pos.column, reader.error);
	*ret = l.has_table ? l : (struct location) { 0 };
	return 0;
}

static int splice(char **text, size_t start, size_t end, const char *with, struct problem *p)
{
	char *result;

	if (asprintf(&result, "%.*s%s%s", (int)start, *text, with, *text + end) < 0)
		return problem_set(p, PROBLEM_NO_MEMORY, "out of memory");
	free(*text);
	*text = result;
	return 0;
}

/* A comment at the end of the setting's line stays. */
static int remove_setting(char **text, const struct location *l, struct problem *p)
{
	size_t start = l->name_start, end = l->value_end + strspn(*text + l->value_end, " \t");

	if ((*text)[end] != '#') {
		end = next_line(*text, end);
		while (start > 0 && (*text)[start - 1] != '\n')
			start--;
	}
	return splice(text, start, end, "", p);
}

static int add_setting(char **text, const struct setting *s, const struct location *l,
		       const char *literal, struct problem *p)
{
	const char *eol = strstr(*text, "\r\n") ? "\r\n" : "\n";
	size_t at = l->has_table ? l->table_end : strlen(*text);
	char header[128] = "", lines[LINES_BYTES];

	if (!l->has_table && s->peer >= 0)
		snprintf(header, sizeof(header), "%s[[peer]]%sid = %d%s", at ? eol : "", eol,
			 s->peer, eol);
	else if (!l->has_table)
		snprintf(header, sizeof(header), "%s[%s]%s", at ? eol : "", s->section, eol);
	snprintf(lines, sizeof(lines), "%s%s%s = %s%s", at && (*text)[at - 1] != '\n' ? eol : "",
		 header, s->name, literal, eol);
	return splice(text, at, at, lines, p);
}

int config_edit(char **text, const char *file, const char *name, const char *value,
		struct problem *p)
{
	char literal[LITERAL_BYTES];
	struct location l = { 0 };
	struct setting s = { 0 };

	if (find_setting(name, !value, &s, p) < 0 || locate(*text, file, &s, &l, p) < 0)
		return -EINVAL;
	if (!value && !s.name)
		return splice(text, l.table_start, l.table_end, "", p);
	if (!value)
		return l.has_setting ? remove_setting(text, &l, p) : 0;
	const char *wanted = s.name ? make_literal(s.kind, value, literal)
				    : "one setting of the block, such as peer.1.addr";

	if (wanted) {
		problem_set(p, PROBLEM_CONFIG_WRONG_TYPE, "%s cannot be \"%.100s\"", name, value);
		return problem_cure(p, "use %s", wanted);
	}
	return l.has_setting ? splice(text, l.value_start, l.value_end, literal, p)
			     : add_setting(text, &s, &l, literal, p);
}

int config_edit_load(const char *text, const char *path, struct config *ret_config,
		     struct problem *p)
{
	if (strlen(text) > CONFIG_FILE_BYTES_MAX)
		return problem_set(p, PROBLEM_CONFIG_UNREADABLE, "%s: would be too large", path);
	if (config_parse_text(text, strlen(text), path, ret_config, p) < 0 ||
	    config_validate(ret_config, path, p) < 0)
		return -EINVAL;
	snprintf(ret_config->file, sizeof(ret_config->file), "%s", path);
	config_finish(ret_config);
	config_timers_choose(ret_config, "");
	config_reads_choose(ret_config, "");
	return 0;
}
