/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/release_files.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/output.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"

#define WORD_BYTES 64u /* for the %63 conversions below */

static const char *debian_architecture(const char *name)
{
	if (strcmp(name, "x86_64") == 0)
		return "amd64";
	return strcmp(name, "aarch64") == 0 ? "arm64" : name;
}

static json_t *describe(const char *package, const char *version, const char *architecture,
			const char *format)
{
	return pool_keep(json_pack("{s:s, s:s, s:s, s:s}", "package", package, "version", version,
				   "architecture", debian_architecture(architecture), "format",
				   format));
}

static json_t *identify_by_name(const char *name)
{
	char package[WORD_BYTES], version[WORD_BYTES], machine[WORD_BYTES], format[WORD_BYTES];

	if (sscanf(name, "cairn-%63[^-]-1.%63[^.].%63s", version, machine, format) == 3 &&
	    strcmp(format, RELEASE_RPM) == 0)
		return describe("cairn", version, machine, format);
	if (sscanf(name, "cairn-%63[^-]-linux-%63[^.].%63s", version, machine, format) == 3 &&
	    strcmp(format, RELEASE_ARCHIVE) == 0)
		return describe("cairn", version, machine, format);
	if (sscanf(name, "%63[^_]_%63[^_]_%63[^.].%63s", package, version, machine, format) == 4 &&
	    strstr(package, "cairn") && strcmp(format, RELEASE_DEB) == 0)
		return describe(package, version, machine, format);
	return NULL;
}

/* A Debian package may have any name, provided that this machine can read its contents. */
static json_t *identify_by_dpkg(const char *path)
{
	char package[WORD_BYTES], version[WORD_BYTES], machine[WORD_BYTES];
	struct process c = { 0 };

	if (pool_run(&c, (const char *[]) { "dpkg-deb", "--showformat",
					    "${Package} ${Version} ${Architecture}", "--show", "--",
					    path, NULL }) != 0 ||
	    sscanf(c.output, "%63s %63s %63s", package, version, machine) != 3)
		return NULL;
	return describe(package, version, machine, RELEASE_DEB);
}

/* Finds the version as the appliance's own script does. */
static json_t *identify_image(const char *path)
{
	static const char field[] = "VERSION_ID=";
	struct process c = { 0 };
	char version[80];

	if (pool_run(&c, (const char *[]) { "env", "LC_ALL=C", "grep", "-a", "-m1", "-oE",
					    "^VERSION_ID=[A-Za-z0-9.+~-]{1,64}", "--", path,
					    NULL }) != 0)
		return NULL;
	snprintf(version, sizeof(version), "%s", c.output + strlen(field));
	for (char *plus; (plus = strchr(version, '+'));)
		*plus = '.';
	return pool_keep(json_pack("{s:s}", "version", version));
}

static int fail(const char *path, const char *reason)
{
	return output_fail(CTL_EXIT_USAGE, ERROR_UPGRADE_UNSUITABLE,
			   "name the release's .deb, .rpm, .tar.gz or .efi files, under their "
			   "original names",
			   "'%s': %s; nothing was changed", path, reason);
}

static int add_file(json_t *files, const char *path)
{
	const char *suffix = strrchr(path, '.');

	if (access(path, R_OK) < 0)
		return fail(path, strerror(errno));
	json_t *file = suffix && strcmp(suffix, ".efi") == 0 ? identify_image(path)
							     : identify_by_dpkg(path);

	if (!file)
		file = identify_by_name(basename(path));
	if (!file)
		return fail(path, "not a Debian package, RPM, archive or system image of Cairn");
	json_object_set_new(file, "path", json_string_nocheck(path));
	json_array_append(files, file);
	return CTL_EXIT_OK;
}

static int add_path(json_t *files, const char *path)
{
	size_t before = json_array_size(files);
	DIR *directory = opendir(path);
	int rc = CTL_EXIT_OK;

	if (!directory)
		return add_file(files, path);
	for (const struct dirent *entry; !rc && (entry = readdir(directory));)
		if (identify_by_name(entry->d_name))
			rc = add_file(files, pool_text("%s/%s", path, entry->d_name));
	closedir(directory);
	if (!rc && json_array_size(files) == before)
		return fail(path, "the directory has no package or archive of Cairn");
	return rc;
}

int release_files_read(const char *const *paths, size_t count, json_t **ret_files)
{
	int rc = CTL_EXIT_OK;

	*ret_files = pool_keep(json_array());
	for (size_t i = 0; i < count && !rc; i++)
		rc = add_path(*ret_files, paths[i]);
	return rc;
}

static bool has(const json_t *file, const char *field, const char *text)
{
	return strcmp(ask_text(file, field, ""), text) == 0;
}

json_t *release_files_match(const json_t *files, const char *package, const char *format,
			    const char *architecture)
{
	json_t *found = pool_keep(json_array()), *file;
	size_t k;

	json_array_foreach(files, k, file)
	{
		if ((!package || has(file, "package", package)) && has(file, "format", format) &&
		    has(file, "architecture", debian_architecture(architecture)))
			json_array_append(found, file);
	}
	return found;
}
