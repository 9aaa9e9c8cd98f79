/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/hosted_catalog.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define LOOPBACK       0x7f000001u
#define KEY_COST_BYTES 128u /* a key's name and the header of its record in the write-ahead log */
/* The Debian package has links to the servers in the last directory. */
#define SYSTEM_PATH	 "/usr/local/bin:/usr/bin:/usr/lib/cairn"
#define ENTRIES_LEAST	 4096u
#define MEMORY_PER_ENTRY 4096u

bool hosted_name_is_valid(const char *name)
{
	size_t bytes = strnlen(name, HOSTED_NAME_BYTES);

	return bytes < HOSTED_NAME_BYTES && name[0] >= 'a' && name[0] <= 'z' &&
	       strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-_") == bytes;
}

static bool is_valid(const struct hosted_definition *d)
{
	return hosted_name_is_valid(d->name) && d->memory_bytes >= HOSTED_MEMORY_MIN &&
	       d->memory_bytes <= HOSTED_MEMORY_MAX && (d->port != 0 || d->tls_port != 0) &&
	       d->phase >= HOSTED_CREATING && d->phase <= HOSTED_DELETING &&
	       d->pops <= HOSTED_POPS_HELD;
}

bool hosted_catalog_decode(const void *value, size_t bytes, struct hosted_catalog *ret_catalog)
{
	struct hosted_catalog c = { 0 };

	if (bytes % HOSTED_RECORD_BYTES != 0 || bytes > sizeof(c.database))
		return false;
	if (bytes != 0)
		memcpy(c.database, value, bytes);
	for (; c.count < bytes / HOSTED_RECORD_BYTES; c.count++)
		if (!is_valid(&c.database[c.count]) ||
		    hosted_catalog_find(&c, c.database[c.count].name))
			return false;
	*ret_catalog = c;
	return true;
}

struct hosted_definition *hosted_catalog_find(const struct hosted_catalog *c, const char *name)
{
	for (uint32_t i = 0; i < c->count; i++)
		if (strcmp(c->database[i].name, name) == 0)
			return (struct hosted_definition *)&c->database[i];
	return NULL;
}

const char *hosted_log_name(const char *name, char out[HOSTED_TEXT_BYTES])
{
	snprintf(out, HOSTED_TEXT_BYTES, HOSTED_LOG_PREFIX "%.31s", name);
	return out;
}

const char *hosted_eviction_name(uint8_t eviction)
{
	static const char *const names[] = { "noeviction",	"allkeys-lru",	"allkeys-lfu",
					     "allkeys-random",	"volatile-lru", "volatile-lfu",
					     "volatile-random", "volatile-ttl" };

	return eviction < ARRAY_LEN(names) ? names[eviction] : NULL;
}

const char *hosted_events_text(const struct hosted_definition *d, char out[HOSTED_EVENTS_BYTES])
{
	size_t bytes = 0;

	for (size_t i = 0; HOSTED_EVENT_LETTERS[i]; i++)
		if (d->keyspace_events >> i & 1)
			out[bytes++] = HOSTED_EVENT_LETTERS[i];
	out[bytes] = '\0';
	return out;
}

/* ---- space ----------------------------------------------------------------------------------- */

uint64_t hosted_log_bytes_max(const struct hosted_definition *d)
{
	return d->memory_bytes / (d->has_short_log ? 4 : 2) + (2u << 20);
}

uint64_t hosted_entries_max(const struct hosted_definition *d)
{
	return ENTRIES_LEAST + d->memory_bytes / MEMORY_PER_ENTRY;
}

void hosted_set_memory(struct hosted_definition *d, uint64_t memory_bytes)
{
	d->memory_bytes = memory_bytes;
	uint64_t snapshots = 2 * memory_bytes, log = 2 * hosted_log_bytes_max(d);

	/* Half for entries; the rest for snapshot chunks and the tombstones of trimmed keys. */
	d->reserved_keys = 4 * hosted_entries_max(d);
	/*
	 * The store rounds an entry up by at most a sixth. A chunk consists of full fragments, to
	 * which the store adds 1% and the write-ahead log 3.6%.
	 */
	d->reserved_bytes =
		snapshots + snapshots / 24 + log + log / 6 + d->reserved_keys * KEY_COST_BYTES;
}

/* ---- addresses ------------------------------------------------------------------------------- */

struct config_endpoint hosted_listen_address(const struct config *c, uint16_t port)
{
	struct config_endpoint at = c->redis_listen.port ? c->redis_listen : c->redis_tls_listen;

	if (!config_endpoint_parse_host(c->hosted_listen, &at) &&
	    (at.port == 0 || (!at.is_ipv6 && at.ip == LOOPBACK)))
		at = (struct config_endpoint) { .ip = LOOPBACK + (uint32_t)c->node_id };
	at.port = port;
	return at;
}

bool hosted_shares_tls_address(const struct config *c)
{
	const struct config_endpoint at = hosted_listen_address(c, c->redis_tls_listen.port);

	return !config_endpoint_is_host(&at) || config_endpoint_equal(&at, &c->redis_tls_listen);
}

const char *hosted_announced_host(const struct config *c, bool tls, char out[ANNOUNCE_HOST_BYTES])
{
	const struct announce chosen = announce_choose(c, hosted_listen_address(c, 0), tls);

	return memcpy(out, chosen.host, ANNOUNCE_HOST_BYTES);
}

/* ---- the server program ---------------------------------------------------------------------- */

static bool find_in(const char *directories, const char *program, char out[CONFIG_PATH_BYTES])
{
	for (const char *at = directories; at && *at; at += *at == ':') {
		int bytes = (int)strcspn(at, ":");
		int length = snprintf(out, CONFIG_PATH_BYTES, "%.*s/%s", bytes, at, program);

		if (*at == '/' && length < (int)CONFIG_PATH_BYTES && access(out, X_OK) == 0)
			return true;
		at += bytes;
	}
	return false;
}

int hosted_find_server(const struct config *c, char out[CONFIG_PATH_BYTES], struct problem *p)
{
	static const char *const programs[] = { "valkey-server", "redis-server" };

	if (c->hosted_server[0]) {
		memcpy(out, c->hosted_server, CONFIG_PATH_BYTES);
		if (access(out, X_OK) == 0)
			return 0;
		return problem_set(p, PROBLEM_HOSTED_NO_SERVER,
				   "[hosted] server: cannot run %s: %s", out, strerror(errno));
	}
	for (size_t i = 0; i < ARRAY_LEN(programs); i++)
		if (find_in(getenv("PATH"), programs[i], out) ||
		    find_in(SYSTEM_PATH, programs[i], out))
			return 0;
	return problem_set(p, PROBLEM_HOSTED_NO_SERVER,
			   "neither valkey-server nor redis-server is installed");
}
