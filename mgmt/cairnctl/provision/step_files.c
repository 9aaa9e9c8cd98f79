/* SPDX-License-Identifier: Apache-2.0 */
/* The secrets besides the key file that every node of a cluster has next to its configuration. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/file.h"
#include "replication/core/base.h"

/* SHARED_APPLIED is read first, so that it never describes newer files than those collected. */
static const char *const names[] = { SHARED_APPLIED, SHARED_CERTIFICATE, SHARED_CLIENT_CA,
				     BACKUP_SCHEDULE_FILE };

const char *step_file_path(bool appliance, const char *name)
{
	return pool_text("%s/%s", appliance ? "/data/config" : "/etc/cairn", name);
}

static const char *read_setting(const char *path)
{
	return path[0] ? pool_read_file(path) : NULL;
}

/* The TLS files may be anywhere, and the private key may have a file of its own. */
static const char *read_named(const struct step_machine *m, const char *name)
{
	const struct config *c = &m->config;

	if (strcmp(name, SHARED_CLIENT_CA) == 0)
		return read_setting(c->redis_tls_ca);
	if (strcmp(name, SHARED_CERTIFICATE) != 0)
		return pool_read_file(step_file_path(m->appliance, name));
	const char *chain = read_setting(c->redis_tls_cert), *key = read_setting(c->redis_tls_key);

	if (!c->redis_tls_key[0])
		return chain;
	return chain && key ? pool_text("%s\n%s", chain, key) : NULL;
}

json_t *step_collect_files(const struct step_machine *m)
{
	json_t *files = pool_keep(json_object());

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		json_object_set_new(files, names[i], json_string(read_named(m, names[i])));
	return files;
}

void step_remove_files(const struct step_machine *m)
{
	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		unlink(step_file_path(m->appliance, names[i]));
}

static json_t *publish_tls(const struct config *c, const json_t *files)
{
	static const char *const tls[] = { SHARED_CERTIFICATE, SHARED_CLIENT_CA };
	json_t *entries = pool_keep(json_object());
	struct shared_config shared;
	json_t *error = step_read_shared(c, &shared);

	for (size_t i = 0; i < ARRAY_LEN(tls); i++)
		if (json_is_string(json_object_get(files, tls[i])))
			json_object_set_new(entries, tls[i],
					    shared_config_entry(json_object_get(files, tls[i])));
	return error ? error : step_publish(c, &shared, entries);
}

json_t *step_files(struct step_machine *m, const json_t *request)
{
	const json_t *files = json_object_get(request, "files");
	json_t *error = step_read_state(m, STEP_DATA_DEFAULT);

	if (error)
		return error;
	if (strcmp(step_cluster(m), ask_text(request, "cluster", "")) != 0)
		return step_error(CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE, "check the list of hosts",
				  "the machine does not belong to this cluster");
	if (json_object_get(request, "publish") && shared_state_exists(&m->config))
		return publish_tls(&m->config, files);
	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		const char *path = step_file_path(m->appliance, names[i]);
		const json_t *text = json_object_get(files, names[i]);
		int rc = 0;

		if (strcmp(names[i], BACKUP_SCHEDULE_FILE) == 0 &&
		    step_check_remote(
			    m, pool_keep(json_loads(ask_text(files, names[i], ""), 0, NULL))))
			continue; /* the servers take these backups */
		if (json_is_string(text))
			rc = file_replace(path, json_string_value(text),
					  (struct file_options) { .mode = 0600 });
		else if (text && unlink(path) < 0 && errno != ENOENT)
			rc = -errno;
		if (rc < 0)
			return step_error(CTL_EXIT_FAILED, ERROR_HOST_SETUP_FAILED,
					  "correct the cause, then run the command again",
					  pool_text("cannot write %s: %s", path, strerror(-rc)));
	}
	return pool_keep(json_object());
}
