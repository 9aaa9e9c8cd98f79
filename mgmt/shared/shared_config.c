/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/shared/shared_config.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <sys/random.h>

#include "mgmt/common/backup_schedule.h"

#define NAME_BYTES     32u
#define HOST_BYTES_MAX 320u

static struct shared_state state;

static json_int_t number(const json_t *object, const char *name)
{
	return json_integer_value(json_object_get(object, name));
}

bool shared_config_read(const struct config *c, uint64_t since_ns, struct shared_config *s)
{
	char path[SHARED_PATH_BYTES];
	struct shared_status status;

	if (!shared_state_is_current(c, since_ns, &status))
		return false;
	if (!s->entries || status.digest != s->status.digest) {
		if (!crypto_portable() ||
		    shared_state_load(shared_state_path(c, path), &state) < 0 ||
		    paxos_digest(state.text, (uint32_t)strlen(state.text)) != status.digest)
			return false;
		json_decref(s->entries);
		s->entries = json_loads(state.text, 0, NULL);
	}
	s->status = status;
	return json_is_object(s->entries);
}

int shared_config_propose(const struct config *c, const struct shared_config *s, json_t *entries)
{
	json_t *next = json_copy(s->entries);
	char path[SHARED_PATH_BYTES];

	json_object_update(next, entries);
	json_object_set_new(next, "revision", json_integer(number(next, "revision") + 1));
	size_t bytes = json_dumpb(next, state.text, sizeof(state.text), JSON_COMPACT);

	json_decref(next);
	if (bytes == 0 || bytes >= sizeof(state.text))
		return bytes == 0 ? -ENOMEM : -EFBIG;
	state.text[bytes] = '\0';
	state.base = s->status.digest;
	config_runtime_path(c, SHARED_PROPOSAL_FILE, path);
	return shared_state_save(path, &state);
}

json_t *shared_config_entry(json_t *value)
{
	uint64_t id;

	must(getrandom(&id, sizeof(id), 0) == sizeof(id));
	return json_pack("{s:o, s:O}", "id", json_sprintf("%016" PRIx64, id), "value", value);
}

json_t *shared_config_get(const struct shared_config *s, const char *name, const char *field)
{
	return json_object_get(json_object_get(s->entries, name), field);
}

json_t *shared_config_of_node(const struct shared_config *s, const char *kind, uint32_t node)
{
	char name[NAME_BYTES];

	snprintf(name, sizeof(name), "%s.%u", kind, node);
	if (s->status.disk[node] == 0 ||
	    json_integer_value(shared_config_get(s, name, "disk")) != s->status.disk[node])
		return NULL;
	return shared_config_get(s, name, "value");
}

void shared_config_put_node(const struct shared_config *s, const char *kind, uint32_t node,
			    json_t *value, json_t *entries)
{
	json_t *entry = shared_config_entry(value);
	char name[NAME_BYTES];

	snprintf(name, sizeof(name), "%s.%u", kind, node);
	json_object_set_new(entry, "disk", json_integer(s->status.disk[node]));
	json_object_set_new(entries, name, entry);
}

const char *shared_config_path(const struct config *c, const char *name, char out[PATH_MAX])
{
	size_t at = strlen(backup_schedule_path(c->file, out)) - strlen(BACKUP_SCHEDULE_FILE);

	snprintf(out + at, PATH_MAX - at, "%s", name);
	return out;
}

bool shared_config_is_applied(const struct config *c, const struct shared_config *s,
			      const char *name)
{
	const json_t *id = shared_config_get(s, name, "id");
	char path[PATH_MAX];

	if (!id)
		return true;
	json_t *applied = json_load_file(shared_config_path(c, SHARED_APPLIED, path), 0, NULL);
	bool same = json_equal(json_object_get(applied, name), id);

	json_decref(applied);
	return same;
}

bool shared_config_is_host(const char *host)
{
	if (!host || !host[0] || host[0] == '-' || strstr(host, "@-") ||
	    strlen(host) > HOST_BYTES_MAX)
		return false;
	for (; *host; host++)
		if (!isalnum((unsigned char)*host) && !strchr("@.-_:/", *host))
			return false;
	return true;
}

/* Keeps as many backups as `other`, and for as long. 0 keeps all. */
static void extend_retention(json_t *merged, const json_t *other)
{
	json_int_t a = number(merged, "keep"), b = number(other, "keep");
	json_int_t every_s = max_i64(number(merged, "every_s"), 1);

	b = max_i64(b, (b * number(other, "every_s") + every_s - 1) / every_s);
	json_object_set_new(merged, "keep", json_integer(a == 0 || b == 0 ? 0 : max_i64(a, b)));
}

static void add_recipient(json_t *recipients, json_t *key)
{
	for (size_t i = 0; i < json_array_size(recipients); i++)
		if (json_equal(json_array_get(recipients, i), key))
			return;
	if (json_array_size(recipients) < BACKUPS_RECIPIENTS_MAX)
		json_array_append(recipients, key);
}

json_t *shared_config_merge_schedules(const json_t *cluster, const json_t *own)
{
	bool own_wins = !cluster || number(own, "requested_s") > number(cluster, "requested_s");
	const json_t *other = own_wins ? cluster : own;
	const json_t *keys = json_object_get(other, "recipients");
	json_t *merged = json_deep_copy(own_wins ? own : cluster);

	if (other)
		extend_retention(merged, other);
	for (size_t i = 0; i < json_array_size(keys); i++)
		add_recipient(json_object_get(merged, "recipients"), json_array_get(keys, i));
	return merged;
}
