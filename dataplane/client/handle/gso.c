/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/handle/gso.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "dataplane/client/include/cairn.h"

int gso_init(enum gso_mode *ret_mode, char *error)
{
	static const char *const names[] = {
		[GSO_LOOPBACK] = "auto", [GSO_ON] = "on", [GSO_OFF] = "off"
	};
	const char *name = getenv("CAIRN_GSO");

	if (!name || *name == '\0')
		name = names[GSO_LOOPBACK];
	for (uint32_t i = 0; i < ARRAY_LEN(names); i++) {
		if (!names[i] || strcmp(name, names[i]) != 0)
			continue;
		*ret_mode = gso_is_supported() ? (enum gso_mode)i : GSO_OFF;
		return 0;
	}
	snprintf(error, CAIRN_ERROR_BYTES, "CAIRN_GSO '%.60s': expected auto, on or off", name);
	return -EINVAL;
}
