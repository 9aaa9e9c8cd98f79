/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/size.h"

#include <ctype.h>
#include <float.h>
#include <stdlib.h>
#include <string.h>

_Static_assert(LDBL_MANT_DIG >= 64, "a long double holds every 64-bit integer exactly");

/* Returns 0 for an unknown unit. */
static uint64_t unit_bytes(const char *unit)
{
	static const char prefixes[] = "KMGT";
	const char *prefix = strchr(prefixes, toupper((unsigned char)unit[0]));
	uint64_t base, bytes = 1;

	if (unit[0] == '\0' || strcmp(unit, "B") == 0)
		return 1;
	if (!prefix)
		return 0;
	if (unit[1] == '\0' || strcmp(unit + 1, "iB") == 0)
		base = 1024;
	else if ((unit[0] == *prefix || unit[0] == 'k') && strcmp(unit + 1, "B") == 0)
		base = 1000;
	else
		return 0;
	for (const char *p = prefixes; p <= prefix; p++)
		bytes *= base;
	return bytes;
}

bool size_parse(const char *text, uint64_t *ret_bytes)
{
	char *end;
	long double number = strtold(text, &end);
	uint64_t unit = unit_bytes(end);
	long double bytes = number * (long double)unit;

	if (!isdigit((unsigned char)text[text[0] == '.']) || unit == 0 || bytes >= 0x1p64L)
		return false;
	/* A decimal fraction, as in 1.1KB, is off by a rounding error. */
	uint64_t whole = (uint64_t)bytes;
	long double fraction = bytes - (long double)whole, error = 2 * LDBL_EPSILON * bytes;

	if (fraction > error && 1 - fraction > error)
		return false;
	return !__builtin_add_overflow(whole, fraction > 0.5L, ret_bytes);
}
