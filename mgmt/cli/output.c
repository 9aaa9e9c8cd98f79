/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/output.h"

#include <errno.h>
#include <libsmartcols.h>
#include <poll.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cli/args.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/terminal_text.h"

/* ---- for people ---- */

#define WRAP_INDENT "    "

static size_t wrap_columns = SIZE_MAX;

void output_wrap(size_t columns)
{
	wrap_columns = columns;
}

static void print_wrapped(FILE *out, const char *text, size_t columns)
{
	for (size_t column = 0; *text;) {
		size_t blanks = strspn(text, " "), word = strcspn(text + blanks, " \n");

		if (column > 0 && column + blanks + word > columns) {
			fputs("\n" WRAP_INDENT, out);
			column = strlen(WRAP_INDENT);
			text += blanks;
			blanks = 0;
		}
		terminal_text_print(out, text, blanks + word);
		column += blanks + word;
		for (text += blanks + word; *text == '\n'; column = 0)
			fputc(*text++, out);
	}
}

static void print_message(FILE *out, size_t columns, const char *format, va_list args)
{
	char *text;
	int bytes = vasprintf(&text, format, args);

	if (bytes < 0)
		return;
	if ((size_t)bytes > columns)
		print_wrapped(out, text, columns);
	else
		terminal_text_print(out, text, (size_t)bytes);
	free(text);
}

static void print_error(const char *id, const char *text, const char *cure)
{
	fflush(stdout);
	fprintf(stderr, "cairnctl: error %s: ", id);
	terminal_text_print(stderr, text, strlen(text));
	if (cure) {
		fputs("\n  fix: ", stderr);
		terminal_text_print(stderr, cure, strlen(cure));
	}
	fputc('\n', stderr);
}

static void on_failure(const struct failure *f)
{
	print_error(f->id, f->text, f->fix[0] ? f->fix : NULL);
}

static void on_note(const char *line)
{
	output_note("%s", line);
}

struct feedback *output_feedback(void)
{
	static struct feedback printed;

	printed.on_failure = on_failure;
	printed.on_note = on_note;
	return &printed;
}

/* A command's own errors may be longer than an feedback can hold. */
int output_fail(enum ctl_exit code, const char *id, const char *cure, const char *format, ...)
{
	struct feedback *o = output_feedback();
	va_list args;
	char *text;

	va_start(args, format);
	if (vasprintf(&text, format, args) < 0)
		feedback_no_memory();
	va_end(args);
	print_error(id, text, cure);
	o->on_failure = NULL;
	feedback_fail(o, code, id, cure, "%s", text);
	o->on_failure = on_failure;
	free(text);
	return code;
}

void output_note(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	print_message(stderr, wrap_columns, format, args);
	va_end(args);
	fputc('\n', stderr);
}

void output_line(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	print_message(stdout, wrap_columns, format, args);
	va_end(args);
	putchar('\n');
}

void output_no_memory(void)
{
	feedback_no_memory();
}

void *output_allocate(size_t bytes)
{
	void *memory = malloc(bytes ? bytes : 1);

	if (!memory)
		output_no_memory();
	return memory;
}

/* ---- data ---- */

bool output_format(const char *text, enum ctl_format *ret_format)
{
	if (!text)
		*ret_format = user_is_terminal(STDOUT_FILENO) ? CTL_TABLE : CTL_PLAIN;
	else if (strcmp(text, "table") == 0)
		*ret_format = CTL_TABLE;
	else if (strcmp(text, "plain") == 0)
		*ret_format = CTL_PLAIN;
	else if (strcmp(text, "json") == 0)
		*ret_format = CTL_JSON;
	else
		return false;
	return true;
}

/* The text of one cell: strings as they are, everything else as JSON writes it. */
static const char *cell_text(const json_t *row, const char *column, char *buffer, size_t bytes)
{
	const json_t *value = json_object_get(row, column);

	if (!value || json_is_null(value))
		return "-";
	if (json_is_string(value))
		return json_string_value(value);
	if (json_is_boolean(value))
		return json_is_true(value) ? "yes" : "no";
	if (json_is_array(value)) {
		size_t used = json_dumpb(value, buffer, bytes - 1, JSON_COMPACT | JSON_EMBED);

		if (used == 0 || used >= bytes)
			return used == 0 ? "-" : "...";
		buffer[used] = 0;
	} else if (json_is_integer(value)) {
		snprintf(buffer, bytes, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
	} else {
		snprintf(buffer, bytes, "%.3f", json_number_value(value));
	}
	return buffer;
}

static void rows_plain(bool no_header, const char *const *columns, const json_t *rows)
{
	bool shown = user_is_terminal(STDOUT_FILENO);
	const json_t *row;
	char buffer[64];
	size_t i, c;

	if (!no_header) {
		for (c = 0; columns[c]; c++)
			printf("%s%s", c ? "\t" : "", columns[c]);
		putchar('\n');
	}
	json_array_foreach((json_t *)rows, i, row)
	{
		for (c = 0; columns[c]; c++) {
			const char *text = cell_text(row, columns[c], buffer, sizeof(buffer));

			fputs(c ? "\t" : "", stdout);
			if (shown)
				terminal_text_print(stdout, text, strlen(text));
			else
				fputs(text, stdout);
		}
		putchar('\n');
	}
}

void output_rows(enum ctl_format format, bool no_header, const char *const *columns,
		 const json_t *rows)
{
	struct libscols_table *table;
	struct libscols_line *line;
	const json_t *row;
	char buffer[64];
	size_t i, c;

	scols_init_debug(0);
	table = format == CTL_TABLE ? scols_new_table() : NULL;
	if (!table) {
		rows_plain(no_header, columns, rows);
		return;
	}
	if (user_columns()) {
		scols_table_set_termforce(table, SCOLS_TERMFORCE_ALWAYS);
		scols_table_set_termwidth(table, user_columns());
	}
	scols_table_enable_noheadings(table, no_header);
	for (c = 0; columns[c]; c++)
		if (!scols_table_new_column(table, columns[c], 0, 0))
			output_no_memory();
	json_array_foreach((json_t *)rows, i, row)
	{
		line = scols_table_new_line(table, NULL);
		for (c = 0; columns[c]; c++) {
			const char *text = cell_text(row, columns[c], buffer, sizeof(buffer));

			if (!line || scols_line_set_data(line, c, text) != 0)
				output_no_memory();
		}
	}
	if (scols_print_table(table) == -ENOMEM)
		output_no_memory();
	scols_unref_table(table);
}

static int broken_errno; /* of the first write that failed; later calls overwrite errno */

bool output_broken(void)
{
	if (ferror(stdout) && broken_errno == 0)
		broken_errno = errno ? errno : EIO;
	return broken_errno != 0;
}

bool output_is_closed(void)
{
	return poll(&(struct pollfd) { .fd = STDOUT_FILENO }, 1, 0) > 0;
}

int output_flush(void)
{
	if (!output_broken()) {
		errno = 0;
		if (fflush(stdout) == 0 && !output_broken())
			return CTL_EXIT_OK;
		if (broken_errno == 0)
			broken_errno = errno ? errno : EIO;
	}
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0709",
			   "redirect standard output to a writable location with enough free space",
			   "standard output: %s", strerror(broken_errno));
}

int output_json(const char *schema, json_t *object)
{
	json_t *whole = json_pack("{s:s}", CTL_FIELD_SCHEMA, schema);

	json_object_update(whole, object);
	json_dumpf(whole, stdout, JSON_INDENT(2) | JSON_ENSURE_ASCII);
	putchar('\n');
	json_decref(whole);
	json_decref(object);
	return output_flush();
}

int output_table(const struct ctl_call *call, const char *const *columns, json_t *rows)
{
	output_rows(call->format, call->no_header, columns, rows);
	json_decref(rows);
	return output_flush();
}

int output_record(const struct ctl_call *call, const char *schema, const char *const *columns,
		  json_t *object)
{
	if (call->format == CTL_JSON)
		return output_json(schema, object);
	return output_table(call, columns, json_pack("[o]", object));
}
