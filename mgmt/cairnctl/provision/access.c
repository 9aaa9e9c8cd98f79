/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/access.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cairnctl/credentials/key_edit.h"
#include "mgmt/cairnctl/provision/network.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/file.h"
#include "mgmt/os/waiter.h"

#define CLIENT		"admin"
#define CLIENT_NUMBER	1u
#define INTERNAL	".redis/"
#define REDIS_WAIT_MS	60000u
#define REDIS_PAUSE_MS	500u
#define REDIS_UNSECURED "user default on nopass"

static struct keyring keys;

static int fail_exists(const char *path)
{
	return output_fail(CTL_EXIT_CONFLICT, ERROR_CREDENTIAL_UNWRITABLE,
			   "move it away, or run the command in another directory",
			   "%s already exists, and may belong to another cluster", path);
}

int access_check_free(const char *name)
{
	static const char *const suffixes[] = { "key", "env", "password" };

	for (size_t i = 0; i < ARRAY_LEN(suffixes); i++)
		if (access(pool_text("%s.%s", name, suffixes[i]), F_OK) == 0)
			return fail_exists(pool_text("%s.%s", name, suffixes[i]));
	return CTL_EXIT_OK;
}

int access_make_keys(bool encrypt, const char **ret_keys)
{
	static char text[KEYRING_TEXT_BYTES];
	const uint8_t *all = (const uint8_t *)"";

	if (!crypto_portable())
		return output_fail(CTL_EXIT_FAILED, ERROR_CREDENTIAL_UNWRITABLE,
				   "install the package libnettle8",
				   "cannot load " CRYPTO_LIBRARY ", which authentication needs");
	keys.nodes_required = keys.clients_required = true;
	keys.encrypt = encrypt;
	key_file_add_secret(&keys.node.credential);
	keyring_finish(&keys);
	const char *error = keyring_add_client(&keys, CLIENT, CLIENT_NUMBER);

	if (!error)
		error = keyring_add_rule(&keys, (struct keyring_rule) { KEYRING_READ, 0, all });
	if (!error)
		error = keyring_add_rule(&keys, (struct keyring_rule) { KEYRING_WRITE, 0, all });
	/* A restore writes the Redis users and the logs, which the empty prefix does not cover. */
	if (!error)
		error = keyring_add_rule(&keys,
					 (struct keyring_rule) { KEYRING_WRITE, strlen(INTERNAL),
								 (const uint8_t *)INTERNAL });
	must(error == NULL);
	key_file_add_secret(&keys.client[0].credential);
	keyring_finish(&keys);
	*ret_keys = pool_text("%.*s", (int)keyring_format(&keys, text), text);
	return CTL_EXIT_OK;
}

/* ---- files ----------------------------------------------------------------------------------- */

/* Creates a file that only its owner can read. An existing file must have the same contents. */
static int create_file(const char *path, const char *text)
{
	const char *existing = pool_read_file(path);
	int rc;

	if (existing)
		return strcmp(existing, text) == 0 ? CTL_EXIT_OK : fail_exists(path);
	rc = file_replace(path, text, (struct file_options) { .mode = 0600 });
	if (rc == 0)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_FAILED, ERROR_CREDENTIAL_UNWRITABLE,
			   "run the command again in a directory that you can write to",
			   "cannot write %s: %s", path, strerror(-rc));
}

/*
 * Docker and systemd accept only assignments, so the shell's export command is disguised as one.
 * The comments absorb the byte order mark and the carriage return that an editor may add.
 */
static const char *environment_text(const char *endpoints, const char *credential)
{
	return pool_text(
		"# For a shell, EnvironmentFile in systemd and --env-file in Docker.\n"
		"CAIRN_ENDPOINTS=%s\n%s"
		"CAIRN_EXPORT=1 export CAIRN_ENDPOINTS CAIRN_KEY # for a shell\n",
		pool_word(endpoints),
		credential ? pool_text("CAIRN_KEY=%s\n", pool_word(credential)) : "");
}

/* Sets *ret_path to NULL if the cluster does not have the client, which may have been revoked. */
static int write_credential(struct fleet_host *host, const char *name, const char **ret_path)
{
	char text[CREDENTIAL_TEXT_BYTES], directory[PATH_MAX];
	const struct keyring_identity *client;
	const char *key_file;
	struct problem p;
	int rc = fleet_keys(host, &key_file);

	*ret_path = NULL;
	if (rc || !key_file)
		return rc;
	if (key_file_parse(fleet_name(host), key_file, strlen(key_file), &keys, &p) < 0)
		return key_edit_fail(&p);
	client = keyring_named(&keys, CLIENT);
	if (!client) {
		output_note("the cluster has no client " CLIENT
			    "; create a credential with cairnctl client add");
		return CTL_EXIT_OK;
	}
	*ret_path = pool_text("%s/%s.key", getcwd(directory, sizeof(directory)) ? directory : ".",
			      name);
	return create_file(
		*ret_path,
		pool_text("%.*s", (int)credential_format(&client->credential, text), text));
}

int access_write(struct fleet_host *hosts, size_t count, const char *name, json_t *report)
{
	const char *endpoints = "", *credential, *text;
	int rc = write_credential(hosts, name, &credential);

	if (rc)
		return rc;
	for (const struct fleet_host *h = hosts; h < hosts + count; h++)
		if (!h->witness)
			endpoints =
				pool_text("%s%s%s:%s", endpoints, h == hosts ? "" : ",", plan_ip(h),
					  plan_text(h->settings, "net.port", "7400"));
	text = environment_text(endpoints, credential);
	json_object_set_new(report, "endpoints", json_string(endpoints));
	json_object_set_new(report, "credential",
			    credential ? json_string(credential) : json_null());
	return create_file(pool_text("%s.env", name), text);
}

/* ---- Redis ----------------------------------------------------------------------------------- */

/* Retries while the gateway is starting. */
static int redis(const struct fleet_host *host, const char *const *words, struct process *c)
{
	struct waiter waiter = waiter_start(REDIS_WAIT_MS, REDIS_PAUSE_MS);

	do {
		if (hosts_run(host->name, words, c) == CTL_EXIT_OK)
			return CTL_EXIT_OK;
	} while (waiter_pause(&waiter));
	return output_fail(CTL_EXIT_FAILED, ERROR_NODES_NOT_IN_SERVICE,
			   "check cairnctl health on that machine, then run the command again",
			   "%s: cannot set the Redis password:\n%s", fleet_name(host), c->errors);
}

int access_secure_redis(const struct fleet_host *host, const char *name)
{
	const char *path = pool_text("%s.password", name);
	struct process c = { 0 };
	int rc = redis(host, (const char *[]) { "redis", "acl", "list", NULL }, &c);

	if (rc || !strstr(c.output, REDIS_UNSECURED))
		return rc;
	/* The file comes first, so that an interruption cannot lose the password. */
	if (!pool_read_file(path)) {
		rc = redis(host, (const char *[]) { "redis", "acl", "genpass", NULL }, &c);
		rc = rc ? rc : create_file(path, pool_text("%s\n", c.output));
	}
	c.input = pool_read_file(path);
	return rc ? rc
		  : redis(host,
			  (const char *[]) { "redis", "--password-file", "-", "acl", "setuser",
					     "default", NULL },
			  &c);
}

void access_explain(const struct fleet_host *host, const char *name, const json_t *report)
{
	const char *listen = plan_text(host->settings, "redis.listen", "");
	const char *context = ask_text(report, "context", NULL);
	const char *address = network_client_address(host);
	const char *redis_host =
		json_string_value(json_array_get(json_object_get(host->facts, "addresses"), 0));

	if (plan_parsed(host->settings)->redis_address != 0)
		redis_host = plan_text(host->settings, "redis.address", "");
	/* On most clouds, the nodes' own addresses are private, unlike those that SSH uses. */
	printf("\nThe cluster is %s. To use it from a machine that can reach %s:\n\n",
	       ask_text(report, CTL_FIELD_STATE, ""), plan_ip(host));
	if (address)
		printf("    ip address add %s dev INTERFACE    # once, on the data network\n",
		       address);
	if (context)
		printf("    cairnctl --context %s kv put greeting hello\n", context);
	else
		printf("    cairnctl --host %s kv put greeting hello\n", host->name);
	if (redis_host && strchr(listen, ':') && access(pool_text("%s.password", name), F_OK) == 0)
		printf("    REDISCLI_AUTH=$(cat %s.password) redis-cli -h %s -p %s get greeting\n",
		       name, redis_host, strrchr(listen, ':') + 1);
	printf("\nApplications connect with the variables in %s.env.\n", name);
}
