/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/redis_url.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/un.h>

#include "mgmt/cli/output.h"
#include "mgmt/common/error_id.h"
#include "replication/core/base.h"

#define DEFAULT_PORT 6379

bool redis_url_is(const char *text)
{
	const char *p = text;

	while (isalnum((unsigned char)*p) || *p == '+' || *p == '-')
		p++;
	return p > text && strncmp(p, "://", 3) == 0;
}

/* Undo percent-encoding. Returns false for an invalid escape, a NUL byte or too long a result. */
static bool decode(const char *from, const char *end, char *out, size_t size)
{
	size_t bytes = 0;

	while (from < end) {
		char c = *from++;

		if (c == '%') {
			if (end - from < 2 || !isxdigit((unsigned char)from[0]) ||
			    !isxdigit((unsigned char)from[1]))
				return false;
			const char digits[] = { from[0], from[1], '\0' };

			c = (char)strtoul(digits, NULL, 16);
			from += 2;
		}
		if (c == '\0' || bytes + 1 == size)
			return false;
		out[bytes++] = c;
	}
	out[bytes] = '\0';
	return true;
}

static bool take_number(const char **p, uint32_t max, uint32_t *ret_number)
{
	char *end;
	unsigned long number = strtoul(*p, &end, 10);

	if (!isdigit((unsigned char)**p) || number > max)
		return false;
	*p = end;
	*ret_number = (uint32_t)number;
	return true;
}

static bool default_from(const char *variable, char *out, size_t size)
{
	const char *value = getenv(variable);

	return out[0] || !value || (size_t)snprintf(out, size, "%s", value) < size;
}

static bool parse_login(const char *from, const char *end, struct redis_login *l)
{
	const char *colon = memchr(from, ':', (size_t)(end - from));
	const char *password = getenv("CAIRN_REDIS_PASSWORD");
	/* A single word is the password, as for redis-cli, unless the environment supplies that. */
	const char *split = password && *password ? end : from;

	/* After a question mark, the @ may belong to a password in the query. */
	if (memchr(from, '?', (size_t)(end - from)))
		return false;
	return decode(from, colon ? colon : split, l->user, sizeof(l->user)) &&
	       decode(colon ? colon + 1 : split, end, l->password, sizeof(l->password)) &&
	       default_from("CAIRN_REDIS_USER", l->user, sizeof(l->user)) &&
	       default_from("CAIRN_REDIS_PASSWORD", l->password, sizeof(l->password)) &&
	       default_from("REDISCLI_AUTH", l->password, sizeof(l->password));
}

/* The following functions return NULL, or a description of what is wrong. */
static const char *parse_database(const char *p, struct redis_url *url)
{
	p += *p == '/';
	if (*p == '\0')
		return NULL;
	if (strncmp(p, "?db=", 4) == 0)
		p += 4;
	if (strpbrk(p, "?&"))
		return "the only supported parameter is db, in place of /DB";
	return take_number(&p, INT32_MAX, &url->db) && *p == '\0' ? NULL
								  : "the database is not a number";
}

static const char *parse_socket(const char *p, struct redis_url *url)
{
	const char *end = strchrnul(p, '?');
	struct sockaddr_un address;

	if (*p != '/' || !decode(p, end, url->address, sizeof(address.sun_path)))
		return "the socket needs an absolute path of at most 107 bytes";
	return parse_database(end, url);
}

static const char *parse_host(const char *p, struct redis_url *url)
{
	bool bracketed = *p == '[';
	const char *end = bracketed ? strchr(p, ']') : p + strcspn(p, ":/?");
	uint32_t port = DEFAULT_PORT;

	if (!end || !decode(p + bracketed, end, url->address, sizeof(url->address)) ||
	    !url->address[0])
		return "the host is missing or invalid (an IPv6 address needs brackets)";
	/* Some clients append options such as ",password=", which must not reach DNS or a log. */
	if (strpbrk(url->address, ",;=& "))
		return "the host is followed by options or by another host";
	p = end + bracketed;
	if (*p == ':') {
		p++;
		if (!take_number(&p, UINT16_MAX, &port))
			port = 0;
	}
	if (port == 0 || (*p && *p != '/' && *p != '?'))
		return "the port is not a number from 1 to 65535";
	url->port = (uint16_t)port;
	return parse_database(p, url);
}

static const char *parse(const char *text, struct redis_url *url)
{
	static const struct {
		const char *prefix;
		bool tls, socket;
	} schemes[] = {
		{ "redis://", false, false },	   { "valkey://", false, false },
		{ "rediss://", true, false },	   { "valkeys://", true, false },
		{ "unix://", false, true },	   { "redis+unix://", false, true },
		{ "valkey+unix://", false, true },
	};

	for (size_t i = 0; i < ARRAY_LEN(schemes); i++) {
		const char *prefix = schemes[i].prefix;

		if (strncasecmp(text, prefix, strlen(prefix)) != 0)
			continue;
		const char *p = text + strlen(prefix);
		const char *at = schemes[i].socket && *p == '/' ? NULL : strrchr(p, '@');

		if (!parse_login(p, at ? at : p, &url->login))
			return "the user or password is too long, or is not percent-encoded (write "
			       "% as %25 and ? as %3F)";
		p = at ? at + 1 : p;
		if ((size_t)snprintf(url->shown, sizeof(url->shown), "%s%s", prefix, p) >=
		    sizeof(url->shown))
			return "it is too long";
		url->tls = schemes[i].tls;
		return schemes[i].socket ? parse_socket(p, url) : parse_host(p, url);
	}
	return "the scheme is not redis, rediss, valkey, valkeys or unix";
}

int redis_url_parse(const char *text, struct redis_url *url)
{
	*url = (struct redis_url) { .db = REDIS_URL_ALL_DATABASES };
	const char *problem = parse(text, url);

	if (!problem)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, ERROR_SOURCE_URL_INVALID,
			   "use redis://[USER:PASSWORD@]HOST[:PORT][/DB] or unix:///PATH",
			   "invalid URL: %s", problem);
}
