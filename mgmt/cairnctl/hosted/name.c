/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/hosted/name.h"

#include "mgmt/cli/ask.h"
#include "mgmt/common/error_id.h"
#include "mgmt/redis/resp/text.h"

#define ATTEMPTS_MAX 20u

struct record {
	struct service_names names;
	struct cairn_version version; /* zeros if the key is absent */
};

bool name_is_configured(const struct manager *m, const char *name)
{
	const json_t *answer;
	size_t i;

	json_array_foreach(m->answers, i, answer)
	{
		for (struct text rest = text_of(ask_text(answer, "service_names", ""));
		     rest.bytes > 0;)
			if (text_equal(text_split(&rest, ' '), text_of(name)))
				return true;
	}
	return false;
}

static int read_record(struct manager *m, struct record *r)
{
	char value[SERVICE_NAMES_BYTES];
	struct cairn_result result = { 0 };
	enum cairn_status status = cairn_read(m->target.client, cairn_text(SERVICE_NAMES_KEY),
					      value, sizeof(value), &result);

	r->version = status == CAIRN_OK ? result.version : (struct cairn_version) { 0 };
	service_names_decode(value, status == CAIRN_OK ? result.value_bytes : 0, &r->names);
	if (status != CAIRN_OK && status != CAIRN_NOT_FOUND)
		return manager_fail_request(status, "cannot read " SERVICE_NAMES_KEY);
	return CTL_EXIT_OK;
}

static int read_and_check(struct manager *m, struct record *r)
{
	int rc = read_record(m, r);

	if (rc)
		return rc;
	if (name_is_configured(m, m->name))
		return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_CONFLICT,
				   "choose another name, or first move the gateway's clients to "
				   "another with: cairnctl config set redis.service_names=gateway",
				   "Sentinel clients of '%s' would reach the gateway, because that "
				   "name is in [redis] service_names",
				   m->name);
	if (service_names_find(&r->names, m->name) != SERVICE_GATEWAY ||
	    args_option(m->call, "take-name"))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_CONFLICT,
			   "choose another name; or stop those clients, or give them a name from "
			   "[redis] service_names, and pass --take-name",
			   "Sentinel clients have been sent to the gateway for the name '%s', and "
			   "would not share the database's keys and locks",
			   m->name);
}

int name_check(struct manager *m)
{
	struct record r;

	return read_and_check(m, &r);
}

static int store(struct manager *m, enum service_kind kind, bool checks)
{
	enum cairn_status status = CAIRN_CONFLICT;
	char value[SERVICE_NAMES_BYTES + 1];
	struct cairn_result result;
	struct record r;

	for (uint32_t i = 0; i < ATTEMPTS_MAX; i++) {
		int rc = checks ? read_and_check(m, &r) : read_record(m, &r);

		if (rc || service_names_find(&r.names, m->name) == kind)
			return rc;
		service_names_set(&r.names, m->name, kind);
		status = cairn_cas(
			m->target.client, cairn_text(SERVICE_NAMES_KEY), r.version,
			(struct cairn_bytes) { value, service_names_encode(&r.names, value) },
			&result);
		if (status != CAIRN_CONFLICT && status != CAIRN_NOT_FOUND &&
		    kv_exit(status) != CTL_EXIT_UNKNOWN)
			break;
	}
	return status == CAIRN_OK
		       ? CTL_EXIT_OK
		       : manager_fail_request(status, "cannot reserve the Sentinel name");
}

int name_claim(struct manager *m)
{
	return store(m, SERVICE_HOSTED, true);
}

void name_assign(struct manager *m, enum service_kind kind)
{
	(void)store(m, kind, false);
}
