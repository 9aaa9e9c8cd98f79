/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/chosen.h"

#include <errno.h>
#include <stdlib.h>

#include "mgmt/os/process.h"
#include "replication/core/base.h"

static struct chosen chosen;

static const struct {
	const char *name;
	const char **value;
} variables[] = {
	{ "CAIRN_CONTEXT", &chosen.context },
	{ "CAIRN_HOST", &chosen.host },
	{ "CAIRN_ENDPOINTS", &chosen.endpoints },
	{ "CAIRN_SOCKET", &chosen.socket },
	{ "CAIRN_LAB_DIR", &chosen.lab },
	{ "CAIRN_KEY", &chosen.credential },
	{ "CAIRN_SSH", &chosen.ssh },
};

struct chosen *chosen_cluster(void)
{
	static bool is_loaded;

	if (!is_loaded) {
		for (size_t i = 0; i < ARRAY_LEN(variables); i++)
			*variables[i].value = process_variable(variables[i].name, NULL);
		is_loaded = true;
	}
	return &chosen;
}

int chosen_export(const void *unused)
{
	(void)unused;
	(void)chosen_cluster();
	for (size_t i = 0; i < ARRAY_LEN(variables); i++) {
		const char *name = variables[i].name, *value = *variables[i].value;

		if ((value ? setenv(name, value, 1) : unsetenv(name)) < 0)
			return -errno;
	}
	return 0;
}
