/* SPDX-License-Identifier: Apache-2.0 */
/* The backup key, and the rules for who can decrypt a backup. */
#include <libgen.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/backup/file/crypt.h"
#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/file.h"

static int fail_key(const char *text)
{
	return output_fail(CTL_EXIT_FAILED, ERROR_BACKUP_ENCRYPTION,
			   "install the package age, and check that file or pass --recipient",
			   "the backup key %s: %s", backup_crypt_key_path(), text);
}

static int create_key(void)
{
	const char *path = backup_crypt_key_path();
	char directory[PATH_MAX];
	struct process c = { 0 };

	snprintf(directory, sizeof(directory), "%s", path);
	if (pool_run(&c, (const char *[]) { "mkdir", "-p", "-m", "700", "--", dirname(directory),
					    NULL }) != 0 ||
	    pool_run(&c, (const char *[]) { "age-keygen", NULL }) != 0)
		return fail_key(c.errors);
	int rc = file_replace(path, pool_text("%s\n", c.output),
			      (struct file_options) { .mode = 0600, .exclusive = true });

	if (rc)
		return fail_key(strerror(-rc));
	output_note(
		"created the backup key %s\n  Keep a copy in a safe place. Without it, no "
		"backup can be restored.",
		path);
	return CTL_EXIT_OK;
}

/* Returns the public halves of this machine's backup key, or NULL after setting *ret_error. */
static json_t *own_recipients(const char **ret_error)
{
	json_t *recipients = pool_keep(json_array());
	int fd = backup_crypt_open_key();
	struct process c = { 0 };

	*ret_error = "it is unreadable or not in UTF-8";
	if (fd < 0)
		return NULL;
	int code = pool_run(
		&c, (const char *[]) { "age-keygen", "-y", pool_text("/dev/fd/%d", fd), NULL });

	close(fd);
	*ret_error = c.errors;
	for (const char *at = c.output; *at; at += strspn(at, "\n")) {
		json_array_append_new(recipients, json_stringn(at, strcspn(at, "\n")));
		at += strcspn(at, "\n");
	}
	return code == 0 ? recipients : NULL;
}

static bool has_key(void)
{
	return access(backup_crypt_key_path(), F_OK) == 0;
}

static const char *recipient_at(const json_t *recipients, size_t index)
{
	const char *text = json_string_value(json_array_get(recipients, index));

	return text ? text : "";
}

/* Returns the index, or SIZE_MAX. */
static size_t find(const json_t *recipients, const char *key)
{
	for (size_t i = 0; i < json_array_size(recipients); i++)
		if (strcmp(recipient_at(recipients, i), key) == 0)
			return i;
	return SIZE_MAX;
}

void backups_warn_of_key(const json_t *recipients)
{
	const char *error;
	const json_t *own = own_recipients(&error);

	if (!own && has_key()) /* an SSH key, or one with a passphrase */
		return;
	for (size_t i = 0; i < json_array_size(own); i++)
		if (find(recipients, recipient_at(own, i)) != SIZE_MAX)
			return;
	output_note(
		"warning: this machine cannot decrypt new backups, because %s %s\n"
		"  fix: check a saved key with CAIRN_BACKUP_KEY=FILE cairnctl backups verify, or "
		"add one with --recipient",
		backup_crypt_key_path(), own ? "is not among their recipients" : "does not exist");
}

static int apply_options(const struct ctl_call *call, json_t *recipients)
{
	for (unsigned i = 0; i < call->option_count; i++) {
		const char *name = call->option[i]->name, *key = call->value[i];

		if (strcmp(name, "recipient") == 0 && strcasestr(key, "AGE-SECRET-KEY-"))
			return output_fail(CTL_EXIT_USAGE, ERROR_RECIPIENT_INVALID,
					   "pass the output of age-keygen -y FILE",
					   "--recipient is a private key");
		if (strcmp(name, "recipient") == 0 && find(recipients, key) == SIZE_MAX)
			json_array_append_new(recipients, json_string(key));
		if (strcmp(name, "remove-recipient") == 0 &&
		    json_array_remove(recipients, find(recipients, key)) != 0)
			return output_fail(CTL_EXIT_NOT_FOUND, ERROR_RECIPIENT_INVALID,
					   pool_text("choose from %s", pool_dump(recipients)),
					   "'%s' is not a recipient", key);
	}
	if (json_array_size(recipients) == 0 ||
	    json_array_size(recipients) > BACKUPS_RECIPIENTS_MAX)
		return output_fail(CTL_EXIT_USAGE, ERROR_RECIPIENT_INVALID,
				   "use --recipient together with --remove-recipient",
				   "the backups would have %zu recipients, but need 1 to %u",
				   json_array_size(recipients), BACKUPS_RECIPIENTS_MAX);
	return CTL_EXIT_OK;
}

int backups_edit_recipients(const struct ctl_call *call, bool replaces, json_t *schedule)
{
	json_t *old = pool_keep(json_copy(json_object_get(schedule, "recipients")));
	json_t *recipients = pool_keep(old && !replaces ? json_copy(old) : json_array());

	if (!args_option(call, "recipient") && !args_option(call, "remove-recipient"))
		return CTL_EXIT_OK;
	int rc = apply_options(call, recipients);

	if (rc || json_equal(old, recipients))
		return rc;
	for (size_t i = 0; i < json_array_size(old); i++)
		if (find(recipients, recipient_at(old, i)) == SIZE_MAX)
			output_note(
				"warning: %s cannot decrypt new backups; keep its private key for "
				"the existing ones",
				recipient_at(old, i));
		else
			output_note("%s remains a recipient", recipient_at(old, i));
	json_object_set(schedule, "recipients", recipients);
	return CTL_EXIT_OK;
}

static int fail_other_key(const char *destination)
{
	return output_fail(
		CTL_EXIT_CONFLICT, ERROR_BACKUP_KEY_DIFFERS,
		"put their key there, or pass its public key as --recipient. If the key is lost, "
		"create one with age-keygen and pass that",
		"'%s' has backups of this cluster, but the backup key %s %s; nothing was changed",
		destination, backup_crypt_key_path(),
		has_key() ? "does not decrypt the newest" : "does not exist");
}

/* A credential that can only write, or archival storage, leaves the question open. */
static bool is_for_other_key(const char *destination, uint64_t cluster)
{
	struct backup_store s = { destination, .feedback = &(struct feedback) { 0 } };
	const struct backup_file *newest = backup_store_list(&s) == CTL_EXIT_OK
						   ? backup_catalog_last(&s.catalog, cluster)
						   : NULL;
	char path[PATH_MAX];
	int fd = -1;
	bool fetched = newest && backup_store_open(&s, backup_store_path(&s, newest->name, path),
						   BACKUP_CRYPT_PROBE_BYTES, &fd) == CTL_EXIT_OK;
	bool is_other = fetched && !backup_crypt_probe(fd);

	if (!fetched)
		output_note("warning: cannot check that %s decrypts the existing backups in '%s'",
			    backup_crypt_key_path(), destination);
	if (fd >= 0)
		close(fd);
	backup_store_free(&s);
	return is_other;
}

int backups_use_own_key(json_t *schedule, uint64_t cluster, uint64_t existing)
{
	const char *destination = json_string_value(json_object_get(schedule, "destination")),
		   *error;
	int rc = has_key() ? CTL_EXIT_OK : existing ? fail_other_key(destination) : create_key();

	if (rc)
		return rc;
	if (json_object_set(schedule, "recipients", own_recipients(&error)) != 0)
		return fail_key(error);
	return existing && is_for_other_key(destination, cluster) ? fail_other_key(destination)
								  : CTL_EXIT_OK;
}
