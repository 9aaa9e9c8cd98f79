/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/destination/moment.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>

#include "replication/core/base.h"
#include "replication/core/time_units.h"

#define DIGITS	 "0123456789"
#define CAPITALS "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

const char *backup_moment_text(uint64_t ms, char out[BACKUP_MOMENT_BYTES])
{
	time_t seconds = (time_t)(ms / MSEC_PER_SEC);
	struct tm tm = { 0 };

	gmtime_r(&seconds, &tm);
	size_t at = strftime(out, BACKUP_MOMENT_BYTES, "%Y-%m-%dT%H:%M:%S", &tm);

	snprintf(out + at, BACKUP_MOMENT_BYTES - at, ".%03uZ", (unsigned)(ms % MSEC_PER_SEC));
	return out;
}

/* Moves *at past the word and the spaces around it, if it is next. */
static bool take(const char **at, const char *word)
{
	size_t bytes = strlen(word);

	*at += strspn(*at, " ");
	if (strncasecmp(*at, word, bytes) != 0 || isalpha((unsigned char)(*at)[bytes]))
		return false;
	*at += bytes + strspn(*at + bytes, " ");
	return true;
}

static bool take_format(const char **at, const char *format, struct tm *tm)
{
	struct tm parsed = *tm;
	const char *end = strptime(*at, format, &parsed);

	if (!end)
		return false;
	*at = end;
	*tm = parsed;
	return true;
}

static uint64_t take_fraction_ms(const char **at)
{
	uint64_t ms = 0;

	if (**at != '.' && **at != ',')
		return 0;
	for (uint64_t unit = 100; isdigit((unsigned char)*++*at); unit /= 10)
		ms += unit * (uint64_t)(**at - '0');
	return ms;
}

static uint64_t take_unit_s(const char **at)
{
	static const struct {
		uint64_t seconds;
		const char *names[5];
	} units[] = { { 1, { "s", "sec", "secs", "second", "seconds" } },
		      { SEC_PER_MIN, { "m", "min", "mins", "minute", "minutes" } },
		      { SEC_PER_HOUR, { "h", "hr", "hrs", "hour", "hours" } },
		      { SEC_PER_DAY, { "d", "day", "days" } },
		      { 604800, { "w", "week", "weeks" } } };

	*at += strspn(*at, " ");
	if (**at == 'M' && !isalpha((unsigned char)(*at)[1])) /* a month for systemd */
		return 0;
	for (size_t i = 0; i < ARRAY_LEN(units); i++)
		for (size_t k = 0; k < ARRAY_LEN(units[i].names) && units[i].names[k]; k++)
			if (take(at, units[i].names[k]))
				return units[i].seconds;
	return 0;
}

static bool parse_age(const char *at, uint64_t now_ms, uint64_t *ret_ms)
{
	take(&at, "now");
	take(&at, "-");
	do {
		size_t digits = strspn(at, DIGITS);
		uint64_t ms = strtoull(at, NULL, 10) * MSEC_PER_SEC;

		at += digits;
		ms += take_fraction_ms(&at);
		uint64_t unit_s = take_unit_s(&at);

		if (digits == 0 || digits > 9 || unit_s == 0 || ms * unit_s > now_ms)
			return false;
		now_ms -= ms * unit_s;
	} while (*at && !take(&at, "ago"));
	*ret_ms = now_ms;
	return !*at;
}

static bool parse_unix(const char *at, uint64_t *ret_ms)
{
	take(&at, "@");
	size_t digits = strspn(at, DIGITS);

	*ret_ms = strtoull(at, NULL, 10);
	at += digits;
	if (digits == 10)
		*ret_ms = *ret_ms * MSEC_PER_SEC + take_fraction_ms(&at);
	return !*at && (digits == 10 || digits == 13);
}

/* Returns false for local time. The local zone's name also decides on daylight saving time. */
static bool take_zone(const char **at, struct tm *tm)
{
	bool is_utc = take(at, "UTC") || take(at, "GMT") || take(at, "Z");

	if (take_format(at, "%z", tm)) { /* Go appends the name of the zone, or its offset again */
		*at += **at == ' ' ? 1 + strspn(*at + 1, CAPITALS) : 0;
		(void)take_format(at, "%z", &(struct tm) { 0 });
		return true;
	}
	if (is_utc)
		return true;
	tzset();
	tm->tm_isdst = take(at, tzname[0]) ? 0 : take(at, tzname[1]) ? 1 : -1;
	return false;
}

static void set_day(struct tm *tm, time_t now_s, bool has_zone, int days_ago)
{
	struct tm day;

	now_s += tm->tm_gmtoff;
	(has_zone ? gmtime_r : localtime_r)(&now_s, &day);
	day.tm_mday -= days_ago;
	timegm(&day);
	tm->tm_year = day.tm_year;
	tm->tm_mon = day.tm_mon;
	tm->tm_mday = day.tm_mday;
}

/* The journal omits the year. A date more than two days ahead is from the previous one. */
static void set_year(struct tm *tm, time_t now_s)
{
	struct tm now, given = *tm;

	now_s += 2 * SEC_PER_DAY;
	gmtime_r(&now_s, &now);
	given.tm_year = now.tm_year;
	tm->tm_year = now.tm_year - (timegm(&given) > now_s);
}

/* A change to or from daylight saving time skips or repeats an hour of local time. */
static bool occurs_once(const struct tm *given)
{
	int count = 0;

	for (int is_dst = 0; is_dst < 2; is_dst++) {
		struct tm tm = *given;

		tm.tm_isdst = is_dst;
		count += mktime(&tm) >= 0 && tm.tm_isdst == is_dst;
	}
	return count == 1;
}

/* With `is_absolute`, nothing may be left to the current date or the local zone. */
static bool parse_date(const char *at, uint64_t now_ms, bool is_absolute, uint64_t *ret_ms)
{
	static const char *const dates[] = { "%Y-%m-%d",     "%Y/%m/%d",    "%a %Y-%m-%d",
					     "%a, %d %b %Y", "%a %d %b %Y", "%d %b %Y",
					     "%a %b %d",     "%b %d" };
	static const char *const times[] = { "%I:%M:%S %p", "%I:%M %p", "%H:%M:%S", "%H:%M",
					     "%H%M%S" };
	bool is_yesterday = !take(&at, "today") && take(&at, "yesterday"), has_time = false;
	struct tm tm = { 0 };

	for (size_t i = 0; i < ARRAY_LEN(dates) && tm.tm_mday == 0 && !is_yesterday; i++)
		take_format(&at, dates[i], &tm);
	if (tm.tm_mday == 0 && strspn(at, DIGITS) == 8)
		take_format(&at, "%Y%m%d", &tm);
	at += tm.tm_mday != 0 && (*at == '-' || *at == '_'); /* what follows is not a zone */
	size_t count = ARRAY_LEN(times) - !(take(&at, "T") && strspn(at, DIGITS) == 6);

	for (size_t i = 0; i < count && !has_time; i++)
		has_time = take_format(&at, times[i], &tm);
	uint64_t ms = take_fraction_ms(&at);
	bool has_zone = take_zone(&at, &tm);

	if (is_absolute && (tm.tm_year == 0 || !has_time || !has_zone))
		return false;
	if (tm.tm_mday == 0 && has_time)
		set_day(&tm, (time_t)(now_ms / MSEC_PER_SEC), has_zone, is_yesterday);
	if (tm.tm_year == 0 && !take_format(&at, " %Y", &tm))
		set_year(&tm, (time_t)(now_ms / MSEC_PER_SEC));
	const struct tm given = tm;
	time_t seconds = has_zone ? timegm(&tm) - given.tm_gmtoff : mktime(&tm);

	*ret_ms = (uint64_t)seconds * MSEC_PER_SEC + ms;
	return !*at && seconds >= 0 && tm.tm_mday == given.tm_mday &&
	       (given.tm_isdst >= 0 || occurs_once(&given));
}

bool backup_moment_parse(const char *given, uint64_t now_ms, uint64_t *ret_ms)
{
	uint64_t ms = UINT64_MAX;
	size_t bytes = strlen(given);
	char text[128];

	while (bytes != 0 && isspace((unsigned char)given[bytes - 1]))
		bytes--;
	if (bytes >= sizeof(text))
		return false;
	snprintf(text, sizeof(text), "%.*s", (int)bytes, given);
	if (strcasecmp(text, "now") != 0 && strcasecmp(text, "latest") != 0 &&
	    !parse_unix(text, &ms) && !parse_age(text, now_ms, &ms) &&
	    !parse_date(text, now_ms, false, &ms))
		return false;
	*ret_ms = ms;
	return true;
}

bool backup_moment_parse_absolute(const char *text, uint64_t *ret_ms)
{
	uint64_t ms;

	if (!parse_date(text, 0, true, &ms))
		return false;
	*ret_ms = ms;
	return true;
}
