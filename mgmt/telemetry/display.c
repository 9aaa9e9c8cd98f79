/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/telemetry/display.h"

#include <stdio.h>

#include "mgmt/common/config.h"
#include "mgmt/common/deletion_event.h"
#include "replication/core/time_units.h"

/* Format n with three significant digits. Each unit is 1000 times the previous one. */
static const char *three_digits(uint64_t n, const char *const *units, char out[DISPLAY_BYTES])
{
	double x = (double)n;
	int decimals;

	for (; x >= 999.5 && units[1]; units++)
		x /= 1000;
	decimals = n < 1000 || x >= 99.95 ? 0 : x >= 9.995 ? 1 : 2;
	snprintf(out, DISPLAY_BYTES, "%.*f%s", decimals, x, *units);
	return out;
}

const char *display_time(uint64_t us, char out[DISPLAY_BYTES])
{
	static const char *const units[] = { "us", "ms", "s", NULL };

	return three_digits(us, units, out);
}

const char *display_duration(uint64_t ms, char out[DISPLAY_BYTES])
{
	unsigned s = (unsigned)min_u64(ms / MSEC_PER_SEC, UINT32_MAX), min = s / SEC_PER_MIN;

	if (s == 0)
		snprintf(out, DISPLAY_BYTES, "%u ms", (unsigned)ms);
	else if (s < 2 * SEC_PER_MIN)
		snprintf(out, DISPLAY_BYTES, "%u.%u s", s, (unsigned)(ms / 100 % 10));
	else if (s < 2 * SEC_PER_HOUR)
		snprintf(out, DISPLAY_BYTES, "%u min %u s", min, (unsigned)(s % SEC_PER_MIN));
	else
		snprintf(out, DISPLAY_BYTES, "%u h %u min", (unsigned)(s / SEC_PER_HOUR),
			 (unsigned)(s % SEC_PER_HOUR / SEC_PER_MIN));
	return out;
}

const char *display_count(uint64_t n, char out[DISPLAY_BYTES])
{
	static const char *const units[] = { "", "k", "M", "G", "T", NULL };

	return three_digits(n, units, out);
}

/* Escape a key. If `high` is set, keep non-ASCII bytes and return NULL for invalid UTF-8. */
static json_t *escape_key(const uint8_t *key, uint32_t bytes, bool high)
{
	char text[4 * DISPLAY_KEY_BYTES + 4];
	size_t n = 0;

	for (uint32_t i = 0; i < bytes && i < DISPLAY_KEY_BYTES; i++) {
		bool plain = key[i] >= ' ' && key[i] != 0x7f && (key[i] < 0x80 || high);

		n += (size_t)snprintf(text + n, sizeof(text) - n, plain ? "%c" : "\\x%02x", key[i]);
	}
	snprintf(text + n, sizeof(text) - n, "%s", bytes > DISPLAY_KEY_BYTES ? "..." : "");
	return json_string(text);
}

json_t *display_key(const uint8_t *key, uint32_t bytes)
{
	json_t *text = escape_key(key, bytes, true);

	return text ? text : escape_key(key, bytes, false);
}

json_t *display_address(uint32_t ip, uint16_t port)
{
	char text[16];

	return json_sprintf("%s:%u", config_ip_text(ip, text), port);
}

static bool has_any_prefix(const char *text, const char *const *words)
{
	for (; *words; words++)
		if (strncmp(text, *words, strlen(*words)) == 0)
			return true;
	return false;
}

const char *display_redacted(const char *text, char out[DISPLAY_REDACTED_BYTES])
{
	static const char *const about_nodes[] = { "member ", "leader ", "cluster ", "node ",
						   NULL };
	static const char *const groups[] = { "backups ", "kv ", "system ", NULL };
	static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
	const char *colon = strstr(text, ": "), *command = colon ? colon + 2 : "";
	size_t kept = strspn(command, letters);

	if (has_any_prefix(command, about_nodes))
		kept = strcspn(command, "\"\n");
	else if (has_any_prefix(command, groups))
		kept += 1 + strspn(command + kept + 1, letters);
	snprintf(out, DISPLAY_REDACTED_BYTES, "somebody: %.*s%s", (int)min_u64(kept, 150), command,
		 command[kept] == ' ' ? " ..." : "");
	return out;
}

const char *display_public(const char *event, const char *text, char out[DISPLAY_REDACTED_BYTES])
{
	const char *private = strstr(text, DISPLAY_PRIVATE);

	if (strcmp(event, "operator") == 0 || strcmp(event, DELETION_EVENT_NAME) == 0)
		return display_redacted(text, out);
	if (strcmp(event, "outdated_client") == 0)
		return "refused a client of an unsupported release";
	if (strcmp(event, DISPLAY_SLOW_EVENT) != 0 || !private)
		return text;
	snprintf(out, DISPLAY_REDACTED_BYTES, "%.*s", (int)(private - text), text);
	return out;
}
