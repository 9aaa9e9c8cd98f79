/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/redis_info.h"

#include <stdlib.h>

#include "mgmt/cli/output.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/waiter.h"

#define POLL_MS 100

struct text redis_info_field(const struct redis_info *info, const char *name)
{
	for (struct text rest = text_of(info->text); rest.bytes > 0;) {
		struct text line = text_split(&rest, '\n');

		if (text_equal(text_split(&line, ':'), text_of(name)))
			return text_split(&line, '\r');
	}
	return text_of("");
}

uint64_t redis_info_number(const struct redis_info *info, const char *name)
{
	int64_t number = 0;

	return text_integer(redis_info_field(info, name), &number) ? (uint64_t)number : 0;
}

static bool has(const struct redis_info *info, const char *name, const char *value)
{
	return text_is(redis_info_field(info, name), value);
}

/* Redis and Valkey have different names for the number of hashes with expiring fields. */
static bool reports_field_ttls(const char *line)
{
	struct text rest = { (const uint8_t *)line, strcspn(line, "\r\n") };

	while (rest.bytes > 0) {
		struct text value = text_split(&rest, ','), name = text_split(&value, '=');

		if (text_is(name, "subexpiry") || text_is(name, "keys_with_volatile_items"))
			return !text_is(value, "0");
	}
	return false;
}

static uint64_t version_of(const struct redis_info *info, const char *name)
{
	struct text rest = redis_info_field(info, name);
	uint64_t version = 0;

	for (int i = 0; i < 3; i++) {
		int64_t part = 0;

		(void)text_integer(text_split(&rest, '.'), &part);
		version = version << 8 | (uint8_t)part;
	}
	return version;
}

uint64_t redis_info_release(const struct redis_info *info)
{
	return version_of(info, "redis_version") << 32 | version_of(info, "valkey_version");
}

bool redis_info_database(const struct redis_info *info, uint32_t from, struct redis_database *ret)
{
	bool found = false;

	for (char *p = info->text; (p = strstr(p, "\ndb"));) {
		unsigned long number = strtoul(p + 3, &p, 10);

		if (strncmp(p, ":keys=", 6) != 0 || number < from || number > INT32_MAX ||
		    (found && number > ret->number))
			continue;
		ret->number = (uint32_t)number;
		ret->keys = strtoull(p + 6, &p, 10);
		ret->keys_with_ttl = strncmp(p, ",expires=", 9) == 0 ? strtoull(p + 9, &p, 10) : 0;
		ret->has_field_ttls = reports_field_ttls(p);
		found = true;
	}
	return found;
}

static bool is_loading(const struct redis_info *info)
{
	return has(info, "loading", "1") || has(info, "async_loading", "1");
}

static bool has_mode(const struct redis_info *info, const char *mode)
{
	return has(info, "redis_mode", mode) || has(info, "server_mode", mode);
}

const char *redis_info_problem(const struct redis_info *info, const char **ret_fix)
{
	if (has_mode(info, "sentinel")) {
		*ret_fix = "import from the primary; SENTINEL MASTERS shows its address";
		return "is a Sentinel, which stores no data";
	}
	if (!info->cluster_node &&
	    (has_mode(info, "cluster") || has(info, "cluster_enabled", "1"))) {
		*ret_fix = "import from every primary in turn, with --cluster-node";
		return "is a Redis Cluster node, which holds only its share of the keys";
	}
	if (is_loading(info)) {
		*ret_fix = "import again when it has finished, or increase --patience";
		return "is still loading its data";
	}
	if (has(info, "master_link_status", "down") || has(info, "master_sync_in_progress", "1")) {
		*ret_fix = "import from the primary; if that is lost, promote this replica first";
		return "is a replica that is not synchronised with its primary";
	}
	if (!strstr(info->text, "# Keyspace")) {
		*ret_fix = "connect to the server instead of a proxy, or import an RDB file";
		return "does not list its databases in INFO";
	}
	return NULL;
}

static bool fetch(struct redis_info *info, struct redis_link *l)
{
	redis_link_send(l, "INFO");
	const redisReply *reply = redis_link_read(l);

	if (!reply || reply->type != REDIS_REPLY_STRING) {
		redis_link_reject(l, "INFO", reply);
		return false;
	}
	free(info->text);
	info->text = strdup(reply->str);
	must(info->text != NULL);
	return true;
}

bool redis_info_refresh(struct redis_info *info, struct redis_link *l)
{
	struct redis_info old = *info;
	const char *fix = "import again", *problem = NULL;

	info->text = NULL;
	bool ok = fetch(info, l);
	struct waiter waiter = waiter_start(l->timeout_ms, POLL_MS);

	if (ok && !old.text && is_loading(info))
		output_note("waiting for %s to load its data", l->url.shown);
	while (ok && !old.text && is_loading(info) && waiter_pause(&waiter))
		ok = fetch(info, l);
	if (ok && old.text &&
	    !text_equal(redis_info_field(&old, "run_id"), redis_info_field(info, "run_id")))
		problem = "restarted or failed over during the import";
	else if (ok)
		problem = redis_info_problem(info, &fix);
	free(old.text);
	if (problem)
		l->rc = output_fail(CTL_EXIT_FAILED, ERROR_SOURCE_CHANGING, fix, "%s %s",
				    l->url.shown, problem);
	return ok && !problem;
}
