/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl cluster tls`: stores a certificate in the cluster, and then opens the TLS ports. */
#include "mgmt/cairnctl/config/config_rollout.h"
#include "mgmt/cairnctl/provision/certificate.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cairnctl/provision/provision.h"
#include "mgmt/cairnctl/provision/publish.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/service_address.h"
#include "mgmt/shared/shared_settings.h"

static int read_files(const struct ctl_call *call, json_t **ret_files)
{
	const char *certificate, *authorities = NULL, *ca = args_option(call, "ca");
	int rc =
		certificate_read(call->argument[0],
				 call->argument_count > 1 ? call->argument[1] : NULL, &certificate);

	if (!rc && ca)
		rc = certificate_read_authorities(ca, &authorities);
	if (!rc)
		*ret_files = pool_keep(json_pack("{s:s, s:s*}", SHARED_CERTIFICATE, certificate,
						 SHARED_CLIENT_CA, authorities));
	return rc;
}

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

static void check_addresses(const struct publish *p, const json_t *files)
{
	struct service_address list[SERVICE_ADDRESSES_MAX];
	char ip[16];

	for (int i = service_address_list(plan_parsed(p->hosts->settings), list); i-- > 0;)
		if (!certificate_covers(ask_text(files, SHARED_CERTIFICATE, ""),
					config_ip_text(list[i].ip, ip)))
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

int provision_tls(const struct ctl_call *call)
{
	json_t *files = NULL;
	struct publish p;
	uint64_t port = 0;
	int rc = args_number(call, "port", (struct ctl_range) { 1, UINT16_MAX }, &port);

	if (!rc)
		rc = read_files(call, &files);
	if (!rc)
		rc = publish_open(call, &p);
	if (!rc)
		rc = inspect(&p);
	if (!rc)
		check_addresses(&p, files);
	if (!rc)
		rc = publish_change(&p, "files",
				    pool_keep(json_pack("{s:s, s:O, s:b}", "cluster",
							ask_text(p.hosts->facts, "cluster", ""),
							"files", files, "publish", true)),
				    args_option(call, "ca") ? "the certificate with its client CA"
							    : "the certificate");
	return rc ? rc : open_ports(call, &p, port);
}
