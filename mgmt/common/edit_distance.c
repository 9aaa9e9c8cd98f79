/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/edit_distance.h"

#include <string.h>

#include "replication/core/base.h"

#define KNOWN_BYTES_MAX 127u

uint32_t edit_distance(const char *typed, const char *known)
{
	uint32_t row[KNOWN_BYTES_MAX + 1];
	size_t bytes = strlen(known);

	if (bytes > KNOWN_BYTES_MAX)
		return UINT32_MAX;
	for (uint32_t j = 0; j <= bytes; j++)
		row[j] = j;
	for (uint32_t i = 0; typed[i]; i++) {
		uint32_t diagonal = row[0];

		row[0] = i + 1;
		for (uint32_t j = 0; j < bytes; j++) {
			uint32_t replaced = diagonal + (typed[i] != known[j]);

			diagonal = row[j + 1];
			row[j + 1] = min_u32(replaced, min_u32(row[j], row[j + 1]) + 1);
		}
	}
	return row[bytes];
}
