/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/inherit.h"

#include <arpa/inet.h>
#include <string.h>

#include "mgmt/cairnctl/provision/certificate.h"
#include "mgmt/cairnctl/provision/network.h"
#include "mgmt/cairnctl/provision/pinning.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"

#define NETWORK_BITS_MIN 16 /* that two addresses share if they are on one network */

static bool is_udp(const struct fleet_host *host)
{
	return strcmp(host->device, NETWORK_UDP) == 0;
}

/* ---- addresses and names --------------------------------------------------------------------- */

static int common_bits(const char *a, const char *b)
{
	struct in_addr x, y;

	if (!a || !b || inet_pton(AF_INET, a, &x) != 1 || inet_pton(AF_INET, b, &y) != 1)
		return 0;
	return x.s_addr == y.s_addr ? 32 : __builtin_clz(ntohl(x.s_addr ^ y.s_addr));
}

/* Returns the host's kernel address that shares the most bits with `ip`, if at least `bits`. */
static const char *nearest_address(const struct fleet_host *host, const char *ip, int bits)
{
	const json_t *addresses = json_object_get(host->facts, "addresses");
	const char *nearest = NULL;

	for (size_t i = 0; i < json_array_size(addresses); i++) {
		const char *own = json_string_value(json_array_get(addresses, i));

		if (common_bits(own, ip) >= bits) {
			nearest = own;
			bits = common_bits(own, ip) + 1;
		}
	}
	return nearest;
}

static const char *first_label(const char *name)
{
	return pool_text("%.*s", (int)strcspn(name, "."), name);
}

/* Returns what corresponds on the host to an address or name of the model, or NULL. */
static const char *counterpart(const struct fleet_host *model, const struct fleet_host *host,
			       const char *text)
{
	const char *old = fleet_machine(model), *new = fleet_machine(host);

	if (is_udp(model) && is_udp(host) && strcmp(text, plan_ip(model)) == 0)
		return plan_ip(host);
	if (nearest_address(model, text, 32))
		return nearest_address(host, text, NETWORK_BITS_MIN);
	if (strcmp(text, old) == 0)
		return new;
	if (common_bits(text, text) || common_bits(new, new) ||
	    strcmp(first_label(text), first_label(old)) != 0)
		return NULL;
	return pool_text("%s%s", first_label(new), text + strcspn(text, "."));
}

bool inherit_names_machine(const char *name)
{
	return strstr(name, "listen") || strstr(name, "announce");
}

/* Returns the host's value for a listener or an announced address, or NULL. */
static const char *translate(const struct fleet_host *model, const struct fleet_host *host,
			     const char *value)
{
	size_t bytes = strcspn(value, ":");

	if (!value[0] || string_starts_with(value, "0.0.0.0") ||
	    string_starts_with(value, "127.") || string_starts_with(value, "[::") ||
	    string_starts_with(value, "::"))
		return value;
	const char *own = counterpart(model, host, pool_text("%.*s", (int)bytes, value));

	return own ? pool_text("%s%s", own, value + bytes) : NULL;
}

/* ---- TLS ------------------------------------------------------------------------------------- */

static bool covers(const char *certificate, const struct fleet_host *host, const json_t *settings)
{
	static const char *const announced[] = { "redis.announce", "redis.tls_announce" };
	const json_t *addresses = json_object_get(host->facts, "addresses");
	bool covered = certificate_covers(certificate, fleet_machine(host));

	for (size_t i = 0; i < ARRAY_LEN(announced); i++) {
		const char *value = plan_text(settings, announced[i], "");

		covered |= certificate_covers(certificate,
					      pool_text("%.*s", (int)strcspn(value, ":"), value));
	}
	for (size_t i = 0; i < json_array_size(addresses); i++)
		covered |= certificate_covers(certificate,
					      json_string_value(json_array_get(addresses, i)));
	return covered;
}

static int inherit_file(const struct fleet_host *host, json_t *settings, json_t *files,
			const char *setting, const char *file)
{
	if (!plan_text(settings, setting, "")[0]) {
		json_object_del(files, file);
		return CTL_EXIT_OK;
	}
	if (!json_is_string(json_object_get(files, file)))
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_NODE_NOT_ADMITTED,
			pool_text(
				"upgrade the cluster, or put the file on %s and pass --set %s=PATH",
				fleet_name(host), setting),
			"cannot read the existing node's %s; nothing was changed", setting);
	plan_set_text(settings, setting, step_file_path(fleet_is_appliance(host), file));
	return CTL_EXIT_OK;
}

static int inherit_tls(const struct fleet_host *model, const struct fleet_host *host,
		       json_t *settings, json_t *files)
{
	int rc = inherit_file(host, settings, files, "redis.tls_cert", SHARED_CERTIFICATE);
	const char *certificate = ask_text(files, SHARED_CERTIFICATE, NULL);

	json_object_del(settings, "redis.tls_key");
	if (!rc)
		rc = inherit_file(host, settings, files, "redis.tls_ca", SHARED_CLIENT_CA);
	if (rc || !certificate || !covers(certificate, model, model->settings) ||
	    covers(certificate, host, settings))
		return rc;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_NODE_NOT_ADMITTED,
			   "pass --certificate FILE, or first install one that names the new host "
			   "with cairnctl cluster tls",
			   "the TLS certificate names %s but not %s; nothing was changed",
			   fleet_machine(model), fleet_machine(host));
}

/* ---- all settings ---------------------------------------------------------------------------- */

static bool is_omitted(const struct fleet_host *host, const char *name)
{
	return string_starts_with(name, "node.") || strcmp(name, "cluster.copies_min") == 0 ||
	       strcmp(name, "control.socket") == 0 ||
	       (is_udp(host) &&
		(strcmp(name, "net.gateway") == 0 || strcmp(name, "net.vlan") == 0));
}

static bool names_cores(const char *name)
{
	return strcmp(name, "cpu.cores") == 0 || strcmp(name, "cpu.io_core") == 0;
}

/* These describe the model's hardware or position, and clients do not notice their absence. */
static bool is_tuning(const char *name)
{
	return names_cores(name) || string_starts_with(name, "net.bond_") ||
	       strcmp(name, "redis.endpoints") == 0;
}

int inherit_settings(const struct fleet_host *model, const struct fleet_host *host,
		     const json_t *overrides, json_t *files, json_t **ret_settings)
{
	json_t *settings = *ret_settings = pool_keep(json_object()), *value;
	const char *name;

	json_object_foreach(model->settings, name, value)
	{
		const char *text = plan_text(model->settings, name, "");

		if (is_omitted(host, name) || json_object_get(overrides, name))
			continue;
		if (names_cores(name) &&
		    pinning_cores(host, plan_parsed(model->settings)->cpu_workers))
			continue; /* plan_configure chooses them */
		if (is_tuning(name))
			output_note(
				"warning: %s is specific to %s and is not copied; pass it with "
				"--set if the new node needs it",
				name, fleet_name(model));
		else if (!inherit_names_machine(name))
			json_object_set(settings, name, value);
		else if (translate(model, host, text))
			plan_set_text(settings, name, translate(model, host, text));
		else
			return output_fail(
				CTL_EXIT_CONFLICT, ERROR_NODE_NOT_ADMITTED,
				pool_text("give the new node's value with --set %s=VALUE", name),
				"%s has %s = \"%s\", which has no counterpart on %s; nothing was "
				"changed",
				fleet_name(model), name, text, fleet_name(host));
	}
	if (!plan_text(settings, "cluster.keys", "")[0])
		json_object_del(settings, "cluster.keys");
	int rc = inherit_tls(model, host, settings, files);

	json_object_update(settings, (json_t *)overrides);
	return rc;
}

/* The cluster itself distributes the TLS files, and the other commands choose these per node. */
static bool is_copied(const struct fleet_host *host, const char *name)
{
	bool is_per_node = strcmp(name, "net.device") == 0 || strcmp(name, "net.address") == 0 ||
			   strcmp(name, "cluster.keys") == 0;
	bool sizes_data_node =
		strcmp(name, "storage.wal_bytes") == 0 || strcmp(name, "cpu.workers") == 0;

	if (is_omitted(host, name) || is_tuning(name))
		return false;
	if (is_per_node || string_starts_with(name, "redis.tls_"))
		return false;
	return !(host->witness && sizes_data_node);
}

json_t *inherit_changes(const struct fleet_host *model, const json_t *current,
			const struct fleet_host *host, const json_t *overrides)
{
	json_t *changes = pool_keep(json_object());
	char name[64];

	for (uint32_t i = 0; current && i < config_key_count(); i++) {
		const char *text = plan_text(current, config_key_name(i, name), NULL);

		if (!is_copied(host, name) || json_object_get(overrides, name) ||
		    strcmp(ask_text(current, name, ""), ask_text(model->settings, name, "")) == 0)
			continue;
		if (!text)
			json_object_set_new(changes, name, json_null());
		else if (!inherit_names_machine(name) || (text = translate(model, host, text)))
			json_object_set_new(changes, name, json_string(text));
	}
	return changes;
}
