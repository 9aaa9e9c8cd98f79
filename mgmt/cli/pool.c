/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/pool.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cli/output.h"
#include "mgmt/common/feedback.h"
#include "mgmt/os/quote.h"

#define INPUT_BYTES_MAX (4u << 20)

json_t *pool_keep(json_t *value)
{
	static json_t *pool;

	if (!pool)
		pool = json_array();
	if (value)
		json_array_append_new(pool, value);
	return value;
}

const struct node_status *pool_status(json_t *response)
{
	return pool_keep_status(node_status_parse(response));
}

const struct node_status *pool_keep_status(const struct node_status *status)
{
	static struct status_set *pool;

	if (!pool)
		pool = status_set_new();
	status_set_add(pool, status);
	node_status_unref(status);
	return status;
}

struct status_set *pool_keep_statuses(struct status_set *statuses)
{
	static struct status_set **pool;
	static size_t count;

	pool = reallocarray(pool, count + 1, sizeof(struct status_set *));
	if (!pool)
		output_no_memory();
	pool[count++] = statuses;
	return statuses;
}

const char *pool_text(const char *format, ...)
{
	const char *kept;
	va_list args;
	char *text;
	int bytes;

	va_start(args, format);
	bytes = vasprintf(&text, format, args);
	va_end(args);
	if (bytes < 0)
		output_no_memory();
	kept = json_string_value(pool_keep(json_string_nocheck(text)));
	free(text);
	return kept;
}

const char *pool_word(const char *text)
{
	size_t bytes = QUOTE_BYTES(strlen(text));
	char *word = malloc(bytes);

	if (!word)
		feedback_no_memory();
	const char *kept = pool_text("%s", quote_word(text, word, bytes));

	free(word);
	return kept;
}

const char *pool_read(int fd)
{
	static char text[INPUT_BYTES_MAX];
	size_t have = 0;

	while (have < sizeof(text)) {
		ssize_t n = TEMP_FAILURE_RETRY(read(fd, text + have, sizeof(text) - have));

		if (n < 0)
			return NULL;
		if (n == 0)
			return pool_text("%.*s", (int)have, text);
		have += (size_t)n;
	}
	errno = EFBIG;
	return NULL;
}

const char *pool_read_file(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	const char *text = fd < 0 ? NULL : pool_read(fd);

	if (fd >= 0)
		close(fd);
	return text;
}

const char *pool_dump(const json_t *value)
{
	char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
	const char *kept = pool_text("%s", text ? text : "null");

	free(text);
	return kept;
}

int pool_finish(struct process *p)
{
	int code = process_finish(p);
	const char *output = pool_text("%s", p->output), *errors = pool_text("%s", p->errors);

	process_release(p);
	p->output = output;
	p->errors = errors;
	return code;
}

int pool_run(struct process *p, const char *const *argv)
{
	process_launch(p, argv);
	return pool_finish(p);
}

json_t *pool_json(const struct process *p)
{
	return pool_keep(json_loads(p->output, 0, NULL));
}
