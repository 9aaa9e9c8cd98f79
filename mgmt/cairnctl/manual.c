/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/manual.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/cli/output.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"

#define ROOT	 "docs/"
#define CONTENTS "README.md"
/* Below the prefix. Minimal systems, such as the appliance, delete what is in share/doc. */
#define INSTALLED "share/cairn-tools/" ROOT

bool manual_is_page(const char *word)
{
	return strcmp(word, "docs") == 0 || strchr(word, '/') || strstr(word, ".md");
}

/* The archive can be unpacked anywhere, so the prefix is that of the running program. */
static const char *find_directory(void)
{
	char program[PATH_MAX];

	if (!realpath("/proc/self/exe", program))
		return "/usr/" INSTALLED;
	return pool_text("%s/" INSTALLED, dirname(dirname(program)));
}

/* Accepts the forms in which messages and the pages' own links name a page. */
static const char *relative_path(const char *page)
{
	if (strcmp(page, "docs") == 0 || strcmp(page, ROOT) == 0)
		return CONTENTS;
	if (strncmp(page, ROOT, strlen(ROOT)) == 0)
		page += strlen(ROOT);
	if (strncmp(page, "../", 3) == 0)
		page += 3;
	return pool_text("%.*s", (int)strcspn(page, "#"), page);
}

int manual_show(const char *page)
{
	const char *directory = find_directory(), *path = relative_path(page);

	if (!pool_read_file(pool_text("%s" CONTENTS, directory)))
		return output_fail(
			CTL_EXIT_NOT_FOUND, ERROR_PAGE_NOT_FOUND,
			"install the package cairn-tools, or read the page in the source tree",
			"the manual is not installed in %s", directory);
	/* A restricted SSH key may run this command, so it must not leave the directory. */
	const char *text =
		strstr(path, "..") ? NULL : pool_read_file(pool_text("%s%s", directory, path));

	if (!text || !text[0])
		return output_fail(CTL_EXIT_NOT_FOUND, ERROR_PAGE_NOT_FOUND,
				   "list the pages with: cairnctl help docs",
				   "the manual has no page '%s'", page);
	fputs(text, stdout);
	return output_flush();
}
