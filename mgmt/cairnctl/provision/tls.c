/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl cluster tls`: installs a certificate on every node, and then opens the TLS ports. */
#include <inttypes.h>
#include <string.h>

#include "mgmt/cairnctl/config/config_rollout.h"
#include "mgmt/cairnctl/provision/certificate.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cairnctl/provision/pool.h"
#include "mgmt/cairnctl/provision/provision.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"

#define PORT_DEFAULT 6380u

/* Takes the address, and unless `port` is set also the port, from an existing listener. */
static const char *choose_listener(const struct fleet_host *host, uint64_t port)
{
	const char *listen = plan_text(host->settings, "redis.tls_listen", "");

	if (listen[0] && port == 0)
		return listen;
	if (!listen[0])
		listen = plan_text(host->settings, "redis.listen", "");
	if (!strchr(listen, ':'))
		listen = "0.0.0.0:";
	return pool_text("%.*s:%" PRIu64, (int)(strrchr(listen, ':') - listen), listen,
			 port ? port : PORT_DEFAULT);
}

static json_t *choose_settings(const struct fleet_host *host, uint64_t port, const json_t *files)
{
	bool appliance = fleet_is_appliance(host);

	return json_pack("{s:s, s:s, s:n, s:s*}", "redis.tls_listen", choose_listener(host, port),
			 "redis.tls_cert", step_file_path(appliance, STEP_FILE_CERTIFICATE),
			 "redis.tls_key", "redis.tls_ca",
			 json_object_get(files, STEP_FILE_CLIENT_CA)
				 ? step_file_path(appliance, STEP_FILE_CLIENT_CA)
				 : NULL);
}

static int read_files(const struct ctl_call *call, json_t **ret_files)
{
	const char *certificate, *authorities = NULL, *ca = args_option(call, "ca");
	int rc =
		certificate_read(call->argument[0],
				 call->argument_count > 1 ? call->argument[1] : NULL, &certificate);

	if (!rc && ca)
		rc = certificate_read_authorities(ca, &authorities);
	if (!rc)
		*ret_files = pool_keep(json_pack("{s:s, s:s*}", STEP_FILE_CERTIFICATE, certificate,
						 STEP_FILE_CLIENT_CA, authorities));
	return rc;
}

int provision_tls(const struct ctl_call *call)
{
	json_t *settings = pool_keep(json_array()), *files = NULL;
	struct fleet_host hosts[NODES_MAX];
	uint64_t port = 0;
	size_t count = 0;
	int rc = args_number(call, "port", (struct ctl_range) { 1, UINT16_MAX }, &port);

	if (!rc)
		rc = read_files(call, &files);
	if (!rc)
		rc = fleet_of_option(call, hosts, &count);
	for (size_t i = 0; i < count && !rc; i++) {
		rc = fleet_inspect(&hosts[i], STEP_DATA_DEFAULT);
		if (!rc && !fleet_state_is(&hosts[i], STEP_CONFIGURED))
			return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0922",
					   "check the list of hosts",
					   "%s has no node; nothing was changed", hosts[i].name);
	}
	if (rc)
		return rc;
	for (uint32_t node = 0; node < NODES_MAX; node++)
		json_array_append_new(settings, json_object());
	for (struct fleet_host *h = hosts; h < hosts + count; h++) {
		plan_recall(h);
		json_array_set_new(settings, h->node, choose_settings(h, port, files));
	}
	rc = fleet_put_files(hosts, count, ask_text(hosts->facts, "cluster", ""), files);
	if (!rc)
		output_note("installed the certificate on every host");
	return rc ? rc : config_rollout(call, settings);
}
