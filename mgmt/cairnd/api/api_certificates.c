/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/api/api_certificates.h"

#include "mgmt/cairnd/api/api_priv.h"
#include "mgmt/cairnd/node/hosted.h"

static void add(json_t *list, const char *database, uint64_t fingerprint)
{
	json_array_append_new(
		list, json_pack("{s:s?, s:o?}", "database", database, "fingerprint",
				fingerprint != 0 ? api_id_text(fingerprint, "%016llx") : NULL));
}

json_t *api_certificates(const struct api_view *view)
{
	json_t *list = json_array();

	if (api_has_redis(view) && view->config->redis_tls_cert[0] &&
	    view->redis->supervisor.pid != 0)
		add(list, NULL, view->redis->total.certificate_fingerprint);
	for (uint32_t i = 0; view->hosted && i < view->hosted->catalog.count; i++) {
		const struct hosted_definition *d = &view->hosted->catalog.database[i];
		const struct hosted_report *r =
			hosted_report_of(hosted_find(view->hosted, d->name));

		if (r && d->tls_port != 0)
			add(list, d->name, r->certificate_fingerprint);
	}
	return list;
}
