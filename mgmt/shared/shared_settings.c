/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/shared/shared_settings.h"

#include <fnmatch.h>

#include "mgmt/shared/shared_config.h"

#define TLS_PORT_DEFAULT 6380

bool shared_settings_is_reloaded(const char *name)
{
	static const char *const patterns[] = { "metrics.*", "redis.*", "hosted.*",
						"control.listen", "peer.?.control" };

	for (size_t i = 0; i < ARRAY_LEN(patterns); i++)
		if (fnmatch(patterns[i], name, 0) == 0)
			return true;
	return false;
}

/* Takes the address, and unless `port` is set also the port, from an existing listener. */
static json_t *choose_listener(const char *listen, const char *tls_listen, int port)
{
	const char *model = tls_listen[0] ? tls_listen : listen;

	if (tls_listen[0] && port == 0)
		return json_string(tls_listen);
	if (!strchr(model, ':'))
		model = "0.0.0.0:";
	return json_sprintf("%.*s:%d", (int)(strrchr(model, ':') - model), model,
			    port ? port : TLS_PORT_DEFAULT);
}

json_t *shared_settings_for_tls(const json_t *tls, const char *directory, const char *listen,
				const char *tls_listen)
{
	int port = (int)json_integer_value(json_object_get(tls, "port"));
	json_t *settings = json_pack("{s:o, s:s+, s:n}", "redis.tls_listen",
				     choose_listener(listen, tls_listen, port), "redis.tls_cert",
				     directory, SHARED_CERTIFICATE, "redis.tls_key");

	if (json_is_true(json_object_get(tls, "ca")))
		json_object_set_new(settings, "redis.tls_ca",
				    json_sprintf("%s" SHARED_CLIENT_CA, directory));
	return settings;
}
