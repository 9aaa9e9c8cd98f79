/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/http/http.h"

#include <errno.h>
#include <microhttpd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "mgmt/common/ctl_proto.h"

#define HTTP_CONNECTIONS_MAX 32u
#define HTTP_MEMORY_BYTES    16384u /* of one connection: request line and headers */
#define HTTP_BODY_BYTES	     (256u << 10)
#define HTTP_TIMEOUT_S	     5u
#define HTTP_WAIT_MS_MAX     500
#define HTTP_OF_ONE_HOST     16u /* connections: nobody takes them all */

/* A browser lets the status page fetch from here, and nothing from elsewhere. */
#define HTTP_POLICY                                               \
	"default-src 'none'; connect-src 'self'; img-src data:; " \
	"style-src 'unsafe-inline'; script-src 'unsafe-inline'"

struct http {
	struct MHD_Daemon *daemon;
	http_handler *handler;
	void *context;
	struct sockaddr_un address; /* zeros: TCP */
};

static int connected(const struct sockaddr_un *address)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd < 0)
		return -errno;
	int rc = connect(fd, (const struct sockaddr *)address, sizeof(*address)) < 0 ? -errno : 0;
	close(fd);
	/* EAGAIN: its backlog is full, so somebody listens. */
	return rc == 0 || rc == -EAGAIN ? 1 : rc;
}

static int clear_path(const struct sockaddr_un *address, struct problem *p)
{
	const char *path = address->sun_path;
	struct stat st;

	if (lstat(path, &st) < 0) {
		if (errno == ENOENT)
			return 0;
		return problem_set(p, PROBLEM_RUNTIME_UNUSABLE, "socket %s: %s", path,
				   strerror(errno));
	}
	if (!S_ISSOCK(st.st_mode)) {
		problem_set(p, PROBLEM_SOCKET_TAKEN, "%s exists and is not a socket", path);
		return problem_cure(p, "move the file, or set a different [control] socket");
	}
	int rc = connected(address);
	if (rc == 1)
		return problem_set(p, PROBLEM_SOCKET_TAKEN,
				   "socket %s is served by another process", path);
	if (rc != -ECONNREFUSED && rc != -ENOENT)
		return problem_set(p, PROBLEM_RUNTIME_UNUSABLE, "socket %s: %s", path,
				   strerror(-rc));
	unlink(path); /* left by a daemon that was killed */
	return 0;
}

static int listen_on(const struct sockaddr_un *address, unsigned mode, struct problem *p)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	/* Nobody may connect before the permissions are the wanted ones. */
	mode_t old = umask(0777);
	int rc = fd < 0 ? -errno : 0;

	if (rc == 0 && bind(fd, (const struct sockaddr *)address, sizeof(*address)) < 0)
		rc = -errno;
	umask(old);
	if (rc == 0 && (chmod(address->sun_path, mode) < 0 || listen(fd, HTTP_CONNECTIONS_MAX) < 0))
		rc = -errno;
	if (rc == 0)
		return fd;
	if (fd >= 0)
		close(fd);
	return problem_set(p, rc == -EADDRINUSE ? PROBLEM_SOCKET_TAKEN : PROBLEM_RUNTIME_UNUSABLE,
			   "socket %s: %s", address->sun_path, strerror(-rc));
}

static enum MHD_Result respond(struct MHD_Connection *connection, unsigned status,
			       struct http_body *body)
{
	if (body->json) {
		body->type = "application/json";
		body->text =
			json_dumps(body->json, (body->compact ? JSON_COMPACT : JSON_INDENT(2)) |
						       JSON_ENSURE_ASCII | JSON_REAL_PRECISION(9));
		body->bytes = body->text ? strlen(body->text) : 0;
		json_decref(body->json);
	}
	if (!body->text)
		return MHD_NO;
	struct MHD_Response *response =
		MHD_create_response_from_buffer(body->bytes, body->text, MHD_RESPMEM_MUST_FREE);
	if (!response) {
		free(body->text);
		return MHD_NO;
	}
	MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, body->type);
	MHD_add_response_header(response, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store");
	MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
	MHD_add_response_header(response, "Content-Security-Policy", HTTP_POLICY);
	enum MHD_Result rc = MHD_queue_response(connection, status, response);
	MHD_destroy_response(response);
	return rc;
}

const char *http_header(const struct http_request *request, const char *name)
{
	return MHD_lookup_connection_value(request->connection, MHD_HEADER_KIND, name);
}

const char *http_argument(const struct http_request *request, const char *name)
{
	return MHD_lookup_connection_value(request->connection, MHD_GET_ARGUMENT_KIND, name);
}

bool http_is_privileged(const struct http_request *request)
{
	const union MHD_ConnectionInfo *info =
		MHD_get_connection_info(request->connection, MHD_CONNECTION_INFO_CONNECTION_FD);
	struct ucred peer;
	socklen_t bytes = sizeof(peer);

	return info && getsockopt(info->connect_fd, SOL_SOCKET, SO_PEERCRED, &peer, &bytes) == 0 &&
	       (peer.uid == 0 || peer.uid == geteuid());
}

struct upload {
	char *text;
	size_t bytes;
};

/* Returns false if the body is too large, or if memory has run out. */
static bool append(struct upload *u, const char *data, size_t bytes)
{
	bool fits = bytes <= HTTP_BODY_BYTES - u->bytes;
	char *text = fits ? realloc(u->text, u->bytes + bytes) : NULL;

	if (!text)
		return false;
	memcpy(text + u->bytes, data, bytes);
	*u = (struct upload) { text, u->bytes + bytes };
	return true;
}

/* Called once for the headers, again for each piece of a body, and then to answer. */
/* tidy: callback, because the HTTP library sets the signature */
static enum MHD_Result on_request(void *context, struct MHD_Connection *connection, const char *url,
				  const char *method, const char *version, const char *data,
				  size_t *data_bytes, void **state)
{
	struct http *http = context;
	struct upload *upload = *state;
	struct http_body body = { 0 };

	(void)version;
	if (!upload) {
		*state = calloc(1, sizeof(*upload));
		return *state ? MHD_YES : MHD_NO;
	}
	if (*data_bytes > 0) {
		if (http->address.sun_family && strcmp(url, CTL_PATH_KEY_FILE) == 0 &&
		    !append(upload, data, *data_bytes))
			return MHD_NO;
		*data_bytes = 0;
		return MHD_YES;
	}
	struct http_request request = { method, url, connection, upload->text, upload->bytes };
	unsigned status = http->handler(http->context, &request, &body);
	return respond(connection, status, &body);
}

static void on_completed(void *context, struct MHD_Connection *connection, void **state,
			 enum MHD_RequestTerminationCode code)
{
	struct upload *upload = *state;

	(void)context;
	(void)connection;
	(void)code;
	if (upload)
		free(upload->text);
	free(upload);
	*state = NULL;
}

/* serve: on a socket that listens, which it takes. NULL: it did not start. */
static struct http *serve(int fd, const struct http *settings)
{
	struct http *http = malloc(sizeof(*http));

	if (http) {
		*http = *settings;
		http->daemon =
			MHD_start_daemon(MHD_USE_EPOLL, 0, NULL, NULL, on_request, http,
					 MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_CONNECTION_LIMIT,
					 HTTP_CONNECTIONS_MAX, MHD_OPTION_PER_IP_CONNECTION_LIMIT,
					 http->address.sun_family ? 0 : HTTP_OF_ONE_HOST,
					 MHD_OPTION_CONNECTION_TIMEOUT, HTTP_TIMEOUT_S,
					 MHD_OPTION_CONNECTION_MEMORY_LIMIT,
					 (size_t)HTTP_MEMORY_BYTES, MHD_OPTION_NOTIFY_COMPLETED,
					 on_completed, NULL, MHD_OPTION_END);
	}
	if (http && http->daemon)
		return http;
	close(fd);
	free(http);
	return NULL;
}

int http_start(const char *path, unsigned mode, http_handler *handler, void *context,
	       struct http **ret_http, struct problem *p)
{
	struct http settings = { .handler = handler,
				 .context = context,
				 .address.sun_family = AF_UNIX };

	snprintf(settings.address.sun_path, sizeof(settings.address.sun_path), "%s", path);
	int fd = clear_path(&settings.address, p);
	if (fd == 0)
		fd = listen_on(&settings.address, mode, p);
	if (fd < 0)
		return -EINVAL;
	struct http *http = serve(fd, &settings);
	if (!http)
		return problem_set(p, PROBLEM_INTERNAL, "the HTTP server did not start");
	*ret_http = http;
	return 0;
}

int http_start_tcp(const struct config_endpoint *at, http_handler *handler, void *context,
		   struct http **ret_http)
{
	int fd = config_endpoint_bind(at, SOCK_STREAM);

	if (fd < 0)
		return -errno;
	if (listen(fd, HTTP_CONNECTIONS_MAX) < 0) {
		int error = errno;

		close(fd);
		return -error;
	}
	struct http *http = serve(fd, &(struct http) { .handler = handler, .context = context });
	if (!http)
		return -ENOMEM;
	*ret_http = http;
	return 0;
}

int http_fd(const struct http *http)
{
	const union MHD_DaemonInfo *info =
		http ? MHD_get_daemon_info(http->daemon, MHD_DAEMON_INFO_EPOLL_FD) : NULL;

	return info ? info->epoll_fd : -1;
}

int http_timeout_ms(const struct http *http)
{
	MHD_UNSIGNED_LONG_LONG timeout;

	/*
	 * At its limit of connections the library stops watching the listening socket and starts
	 * again only in a later run, which no event announces and no timeout asks for.
	 */
	if (!http || MHD_get_timeout(http->daemon, &timeout) != MHD_YES ||
	    timeout > HTTP_WAIT_MS_MAX)
		return HTTP_WAIT_MS_MAX;
	return (int)timeout;
}

void http_run(struct http *http)
{
	if (http)
		MHD_run(http->daemon);
}

void http_stop(struct http *http)
{
	if (!http)
		return;
	if (http->address.sun_family)
		unlink(http->address.sun_path);
	MHD_stop_daemon(http->daemon);
	free(http);
}
