/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl cluster tls`: stores a certificate in the cluster, and then opens the TLS ports. */
#include <inttypes.h>
#include <string.h>

#include "mgmt/cairnctl/config/config_rollout.h"
#include "mgmt/cairnctl/provision/certificate.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cairnctl/provision/provision.h"
#include "mgmt/cairnctl/provision/publish.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/service_address.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/waiter.h"
#include "mgmt/shared/shared_settings.h"

#define LOAD_MS 20000u
#define POLL_MS 200u

static int inspect(struct publish *p)
{
	for (struct fleet_host *h = p->hosts; h < p->hosts + p->count; h++) {
		int rc = fleet_inspect(h, STEP_DATA_DEFAULT);

		if (rc)
			return rc;
		if (!fleet_state_is(h, STEP_CONFIGURED))
			return output_fail(CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE,
					   "check the list of hosts",
					   "%s has no node; nothing was changed", h->name);
		plan_recall(h);
	}
	return CTL_EXIT_OK;
}

static void check_addresses(const struct publish *p, const char *certificate)
{
	struct service_address list[SERVICE_ADDRESSES_MAX];
	char ip[16];

	for (int i = service_address_list(plan_parsed(p->hosts->settings), list); i-- > 0;)
		if (!certificate_covers(certificate, config_ip_text(list[i].ip, ip)))
			output_note(
				"the certificate does not cover the service address %s, so its "
				"clients need a host name that it covers",
				ip);
}

static int open_ports(const struct ctl_call *call, const struct publish *p, uint64_t port)
{
	json_t *tls = pool_keep(
		json_pack("{s:i, s:b}", "port", (int)port, "ca", args_option(call, "ca") != NULL));
	json_t *settings = pool_keep(json_array());

	for (uint32_t node = 0; node < NODES_MAX; node++)
		json_array_append_new(settings, json_null());
	for (const struct fleet_host *h = p->hosts; h < p->hosts + p->count; h++)
		json_array_set_new(
			settings, h->node,
			shared_settings_for_tls(tls, step_file_path(fleet_is_appliance(h), ""),
						plan_text(h->settings, "redis.listen", ""),
						plan_text(h->settings, "redis.tls_listen", "")));
	int rc = config_rollout_tls(call, settings, tls);

	if (rc)
		output_note(
			"that error concerns the TLS settings; the new certificate remains "
			"installed");
	return rc;
}

/* Names a running service that has not loaded the certificate, or returns NULL. */
static const char *find_outdated(const struct publish *p, const char *fingerprint)
{
	const struct status_set *statuses = pool_keep_statuses(ask_statuses(p->sockets));
	const json_t *service;
	size_t j;

	STATUS_SET_FOREACH (status, statuses) {
		const char *node = status->node.name;

		json_array_foreach(status->certificates, j, service)
		{
			const char *database = ask_text(service, "database", NULL);

			if (strcmp(ask_text(service, "fingerprint", ""), fingerprint) == 0)
				continue;
			return database ? pool_text("the database %s on %s", database, node)
					: pool_text("the gateway on %s", node);
		}
	}
	return NULL;
}

/* A server may still refuse the files, for example because of its clock or its OpenSSL. */
static int await_services(const struct publish *p, uint64_t fingerprint)
{
	const char *wanted = pool_text("%016" PRIx64, fingerprint), *outdated;
	struct waiter waiter = waiter_start(LOAD_MS, POLL_MS);

	kv_signal_release();
	while ((outdated = find_outdated(p, wanted)) != NULL)
		if (!waiter_pause(&waiter))
			return output_fail(CTL_EXIT_FAILED, ERROR_CERTIFICATE_UNUSED,
					   "run cairnctl health to see the cause",
					   "the certificate is stored, but %s does not use it",
					   outdated);
	for (const struct fleet_host *h = p->hosts; h < p->hosts + p->count; h++)
		output_note("%s: the certificate is in effect", members_name(p->status, h->node));
	return CTL_EXIT_OK;
}

static int store(struct publish *p, const struct certificate_files *files)
{
	json_t *request = pool_keep(json_pack(
		"{s:s, s:{s:s, s:s*}, s:b}", "cluster", ask_text(p->hosts->facts, "cluster", ""),
		"files", SHARED_CERTIFICATE, files->certificate, SHARED_CLIENT_CA,
		files->authorities, "publish", true));

	return publish_change(p, "files", request, NULL);
}

int provision_tls(const struct ctl_call *call)
{
	const struct certificate_paths paths = { call->argument[0],
						 call->argument_count > 1 ? call->argument[1]
									  : NULL,
						 args_option(call, "ca") };
	struct certificate_files files;
	struct publish p;
	uint64_t port = 0, began_ms = clock_now_ms();
	int rc = args_number(call, "port", (struct ctl_range) { 1, UINT16_MAX }, &port);

	if (!rc)
		rc = certificate_read(paths, &files);
	if (!rc)
		rc = publish_open(call, &p);
	if (!rc)
		rc = inspect(&p);
	if (rc)
		return rc;
	check_addresses(&p, files.certificate);
	rc = store(&p, &files);
	if (!rc)
		rc = open_ports(call, &p, port);
	if (!rc)
		rc = await_services(&p, files.fingerprint);
	return rc ? rc : change_report(call, "applied", began_ms);
}
