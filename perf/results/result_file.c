/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/results/result_file.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/os/file.h"
#include "perf/cli/cairn_bench.h"

#define JSON_FLAGS   (JSON_INDENT(2) | JSON_REAL_PRECISION(9))
#define SUFFIX_BYTES 32u /* an extension and the suffix of a temporary file */

static struct result labelled(const json_t *json, const char *path)
{
	const char *label = json_string_value(json_object_get(json, "label"));
	const char *slash = strrchr(path, '/');
	struct result result = { .json = (json_t *)json };

	snprintf(result.label, sizeof(result.label), "%s",
		 label ? label : (slash ? slash + 1 : path));
	size_t bytes = strlen(result.label);

	if (!label && bytes > 5 && strcmp(result.label + bytes - 5, ".json") == 0)
		result.label[bytes - 5] = '\0';
	return result;
}

int result_file_check(const char *name)
{
	char copy[PATH_MAX - SUFFIX_BYTES];
	size_t bytes = strlen(name);

	if (bytes == 0 || bytes >= sizeof(copy) || name[bytes - 1] == '/')
		return bench_fail(BENCH_EXIT_USAGE,
				  "--save '%s': expected a file name without an extension", name);
	memcpy(copy, name, bytes + 1);
	const char *directory = dirname(copy);

	if (access(directory, W_OK | X_OK) != 0)
		return bench_fail(BENCH_EXIT_FAILED,
				  "cannot write to the directory '%s': %s; choose another with "
				  "--save DIRECTORY/NAME",
				  directory, strerror(errno));
	return BENCH_EXIT_OK;
}

/* Writes the chart of the results, or the JSON of the first one. */
static int replace(const char *path, const struct result *results, size_t count, bool chart)
{
	char *text = NULL;
	size_t bytes;
	FILE *f = open_memstream(&text, &bytes);

	must(f != NULL);
	bool ok = chart ? result_chart_write(f, results, count)
			: json_dumpf(results->json, f, JSON_FLAGS) == 0 && fputc('\n', f) != EOF;

	ok = ok && !ferror(f);
	int rc = fclose(f) == 0 && ok ? file_replace(path, text, (struct file_options) { 0 })
				      : -ENOMEM;

	free(text);
	if (rc < 0)
		return bench_fail(BENCH_EXIT_FAILED, "cannot write '%s': %s", path, strerror(-rc));
	return BENCH_EXIT_OK;
}

int result_file_save_chart(const char *path, const struct result *results, size_t count)
{
	return replace(path, results, count, true);
}

int result_file_save(const char *name, const json_t *result)
{
	struct result one = labelled(result, name);
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s.json", name);
	if (replace(path, &one, 1, false) != 0)
		return BENCH_EXIT_FAILED;
	snprintf(path, sizeof(path), "%s.svg", name);
	return replace(path, &one, 1, true);
}

static bool is_result(const json_t *json)
{
	const char *schema = json_string_value(json_object_get(json, "schema"));

	if (schema && strcmp(schema, RESULT_SCHEMA_RUN) == 0)
		return json_is_object(json_object_get(json, "all"));
	return schema && strcmp(schema, RESULT_SCHEMA_SWEEP) == 0 &&
	       json_array_size(json_object_get(json, "steps")) > 0;
}

int result_file_load(const char *path, struct result *ret_result)
{
	json_error_t error;
	json_t *json = json_load_file(path, JSON_DISABLE_EOF_CHECK, &error);

	if (!json && error.line < 1)
		return bench_fail(BENCH_EXIT_FAILED, "%s", error.text);
	if (!is_result(json)) {
		json_decref(json);
		return bench_fail(
			BENCH_EXIT_FAILED,
			"'%s' contains no measurements (%s); use a file that 'cairn-bench "
			"run' or 'cairn-bench sweep' wrote with --save or -o json",
			path, json ? "unexpected JSON fields" : error.text);
	}
	*ret_result = labelled(json, path);
	return BENCH_EXIT_OK;
}

void result_file_print(const json_t *result)
{
	json_dumpf(result, stdout, JSON_FLAGS);
	putchar('\n');
}
