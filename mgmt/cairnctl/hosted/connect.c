/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/hosted/connect.h"

#include "mgmt/cairnctl/hosted/manager.h"
#include "mgmt/cli/ask.h"
#include "mgmt/common/error_id.h"
#include "mgmt/import/redis/redis_link.h"

#define CONNECT_MS 10000u
#define REPLY_MS   600000u

int connect_check_options(const struct ctl_call *call)
{
	static const char *const names[] = { "user", "cacert", "server-name", "cert", "key" };
	const char *name = args_option(call, "server-name");

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		if (args_option(call, names[i]) && !args_option(call, "hosted"))
			return output_fail(CTL_EXIT_USAGE, ERROR_HOSTED_INVALID, "omit the option",
					   "--%s needs --hosted", names[i]);
	return redis_link_check_name(name);
}

static int read_owner(struct manager *m, struct hosted_definition *ret_definition,
		      struct hosted_owner *ret_owner)
{
	int rc = manager_read_definition(m, ret_definition);

	if (rc ||
	    (manager_read_owner(m, m->name, ret_owner) && ret_owner->role == HOSTED_ROLE_OWNER))
		return rc;
	return output_fail(CTL_EXIT_UNREACHABLE, ERROR_HOSTED_WAIT_EXPIRED,
			   "run cairnctl hosted status", "no node serves the hosted database %s",
			   m->name);
}

static int find_owner(const struct ctl_call *call, struct hosted_owner *ret_owner)
{
	struct hosted_definition d;
	struct manager m;
	int rc = manager_open_named(&m, call, args_option(call, "hosted"));

	if (!rc)
		rc = read_owner(&m, &d, ret_owner);
	manager_close(&m);
	return rc;
}

static json_t *url_of(const char *host, uint16_t port, bool tls)
{
	char url[ANNOUNCE_URL_BYTES];

	return port != 0 ? json_string(announce_url(host, port, tls, url)) : json_null();
}

int connect_describe(const struct ctl_call *call, json_t **ret_service)
{
	struct hosted_definition d = { 0 };
	struct hosted_owner o = { 0 };
	struct manager m;
	int rc = manager_open_named(&m, call, args_option(call, "hosted"));

	if (!rc)
		rc = read_owner(&m, &d, &o);
	if (!rc) {
		const char *address = ask_text(manager_database(m.best, m.name), "address", NULL);

		*ret_service = json_pack(
			"{s:o, s:o, s:b}", "url", url_of(address ? address : o.host, d.port, false),
			"tls_url", url_of(address ? address : o.tls_host, d.tls_port, true),
			"has_service_address", address != NULL);
	}
	manager_close(&m);
	return rc;
}

static int set_address(struct redis_link *l, const struct hosted_owner *o)
{
	bool tls = o->port == 0 || l->ca_file || l->server_name || l->cert_file || l->key_file;
	char url[ANNOUNCE_URL_BYTES];

	if (tls && o->tls_port == 0)
		return output_fail(CTL_EXIT_USAGE, ERROR_HOSTED_INVALID, "omit the TLS options",
				   "the hosted database has no TLS port");
	announce_url(tls ? o->tls_host : o->host, tls ? o->tls_port : o->port, tls, url);
	return redis_url_parse(url, &l->url);
}

static ssize_t receive(void *link, char *data, size_t bytes)
{
	return (ssize_t)redis_link_receive(link, data, bytes);
}

static ssize_t queue(void *link, const char *data, size_t bytes)
{
	buffer_add(&((struct redis_link *)link)->output,
		   (struct text) { (const uint8_t *)data, bytes });
	return (ssize_t)bytes;
}

static int disconnect(void *link)
{
	redis_link_close(link);
	return 0;
}

int connect_to_owner(const struct ctl_call *call, const char *password, FILE **ret_stream)
{
	static struct redis_link l = { .timeout_ms = CONNECT_MS,
				       .login_fix = "check --user and --password-file" };
	struct redis_login *login = &l.url.login;
	struct hosted_owner owner = { 0 };

	redis_link_take_options(&l, call);
	l.rc = find_owner(call, &owner);
	if (!l.rc)
		l.rc = set_address(&l, &owner);
	if (args_option(call, "user"))
		snprintf(login->user, sizeof(login->user), "%s", args_option(call, "user"));
	if (password[0])
		snprintf(login->password, sizeof(login->password), "%s", password);
	/* Any reply completes the TLS handshake, whose failure must not look like a lost command.
	 */
	if (redis_link_open(&l)) {
		redis_link_send(&l, "PING");
		if (redis_link_is_error(redis_link_read(&l), "NOAUTH"))
			redis_link_reject(&l, "PING", l.reply);
	}
	if (l.rc)
		return l.rc;
	l.timeout_ms = REPLY_MS;
	l.is_quiet = true;
	*ret_stream =
		fopencookie(&l, "r+", (cookie_io_functions_t) { receive, queue, NULL, disconnect });
	return CTL_EXIT_OK;
}
