/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/http_client.h"

#include <curl/curl.h>
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "mgmt/cli/hosts.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/version.h"
#include "replication/core/base.h"

#define LIBCURL "libcurl.so.4"

_Static_assert(HTTP_CLIENT_ERROR_BYTES >= ACCESS_ERROR_BYTES, "it takes the errors of hosts.h");

/*
 * libcurl brings thirty other libraries, and loading them takes several times as long as all of
 * `cairnctl kv get`, which scripts call in loops. So it is loaded when the first request is made.
 */
static struct {
	__typeof__(curl_global_init) *global_init;
	__typeof__(curl_easy_init) *init;
	__typeof__(curl_easy_setopt) *setopt;
	__typeof__(curl_easy_perform) *perform;
	__typeof__(curl_easy_getinfo) *getinfo;
	__typeof__(curl_easy_strerror) *strerror;
	__typeof__(curl_easy_cleanup) *cleanup;
	char agent[64];
	char error[HTTP_CLIENT_ERROR_BYTES]; /* empty: all of them are there */
} libcurl;

/* find: sets the function pointer at ret_function, by bytes, as ISO C has no cast for that. */
static bool find(void *library, const char *name, void *ret_function)
{
	void *found = dlsym(library, name);

	memcpy(ret_function, &found, sizeof(found));
	return found != NULL;
}

static void load_libcurl(void)
{
	void *library = dlopen(LIBCURL, RTLD_LAZY);

	snprintf(libcurl.agent, sizeof(libcurl.agent), FLOOR_AGENT "%s", version_text);
	if (!library || !find(library, "curl_global_init", &libcurl.global_init) ||
	    !find(library, "curl_easy_init", &libcurl.init) ||
	    !find(library, "curl_easy_setopt", &libcurl.setopt) ||
	    !find(library, "curl_easy_perform", &libcurl.perform) ||
	    !find(library, "curl_easy_getinfo", &libcurl.getinfo) ||
	    !find(library, "curl_easy_strerror", &libcurl.strerror) ||
	    !find(library, "curl_easy_cleanup", &libcurl.cleanup))
		snprintf(libcurl.error, sizeof(libcurl.error), "install the package libcurl4: %s",
			 dlerror());
	else if (libcurl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
		snprintf(libcurl.error, sizeof(libcurl.error), LIBCURL " cannot be initialised");
}

static size_t answer_append(char *data, size_t size, size_t count, void *user)
{
	FILE *text = user;

	return (size_t)ftell(text) + size * count > CTL_BODY_MAX ? 0
								 : fwrite(data, size, count, text);
}

/*
 * curl says only "could not connect"; the errno of our own connect says why. It waits while the
 * daemon's backlog is full, so it has a limit too.
 */
static int probe(const char *socket_path, uint64_t timeout_ms)
{
	struct timeval limit = { .tv_sec = (time_t)(timeout_ms / 1000),
				 .tv_usec = (suseconds_t)(timeout_ms % 1000) * 1000 };
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	int fd, rc = 0;

	if (strlen(socket_path) >= sizeof(address.sun_path))
		return -ENAMETOOLONG;
	memcpy(address.sun_path, socket_path, strlen(socket_path));
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -errno;
	if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) < 0 ||
	    connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0)
		rc = errno == EAGAIN || errno == EINPROGRESS ? -ETIMEDOUT : -errno;
	close(fd);
	return rc;
}

static int perform(CURL *curl, long *ret_status, char *error)
{
	CURLcode code = libcurl.perform(curl);

	if (code != CURLE_OK) {
		snprintf(error, HTTP_CLIENT_ERROR_BYTES, "%s", libcurl.strerror(code));
		if (code == CURLE_OPERATION_TIMEDOUT)
			return -ETIMEDOUT;
		return code == CURLE_WRITE_ERROR ? -EPROTO : -EIO;
	}
	libcurl.getinfo(curl, CURLINFO_RESPONSE_CODE, ret_status);
	return 0;
}

/* `body` is NULL for a GET. */
static int exchange(const char *socket_path, const char *path, const char *body,
		    uint64_t timeout_ms, long *ret_status, char **ret_text,
		    char error[HTTP_CLIENT_ERROR_BYTES])
{
	static pthread_once_t loaded = PTHREAD_ONCE_INIT;
	char url[HTTP_CLIENT_PATH_BYTES + 16], *text = NULL;
	size_t bytes;
	FILE *answer;
	CURL *curl;
	int rc = probe(socket_path, timeout_ms);

	if (rc) {
		snprintf(error, HTTP_CLIENT_ERROR_BYTES, "%s", strerror(-rc));
		return rc;
	}
	pthread_once(&loaded, load_libcurl);
	if (libcurl.error[0]) {
		snprintf(error, HTTP_CLIENT_ERROR_BYTES, "%s", libcurl.error);
		return -ELIBACC;
	}
	curl = libcurl.init();
	answer = curl ? open_memstream(&text, &bytes) : NULL;
	if (!answer) {
		snprintf(error, HTTP_CLIENT_ERROR_BYTES, "out of memory");
		libcurl.cleanup(curl);
		return -ENOMEM;
	}
	snprintf(url, sizeof(url), "http://localhost%s", path);
	libcurl.setopt(curl, CURLOPT_URL, url);
	libcurl.setopt(curl, CURLOPT_UNIX_SOCKET_PATH, socket_path);
	libcurl.setopt(curl, CURLOPT_USERAGENT, libcurl.agent);
	libcurl.setopt(curl, CURLOPT_PROXY, "");
	libcurl.setopt(curl, CURLOPT_NOSIGNAL, 1L);
	libcurl.setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, (long)timeout_ms);
	libcurl.setopt(curl, CURLOPT_TIMEOUT_MS, (long)timeout_ms);
	libcurl.setopt(curl, CURLOPT_WRITEFUNCTION, answer_append);
	libcurl.setopt(curl, CURLOPT_WRITEDATA, answer);
	if (body)
		libcurl.setopt(curl, CURLOPT_POSTFIELDS, body);
	rc = perform(curl, ret_status, error);
	libcurl.cleanup(curl);
	must(fclose(answer) == 0);
	if (rc == 0)
		*ret_text = text;
	else
		free(text);
	return rc;
}

int http_client_text(const char *socket_path, const char *path, bool post, uint64_t timeout_ms,
		     long *ret_status, char **ret_text, char error[HTTP_CLIENT_ERROR_BYTES])
{
	return exchange(socket_path, path, post ? "" : NULL, timeout_ms, ret_status, ret_text,
			error);
}

json_t *http_client_post(const char *socket_path, const char *path, const char *body,
			 uint64_t timeout_ms, char error[HTTP_CLIENT_ERROR_BYTES])
{
	json_t *response;
	long status;
	char *text;

	if (exchange(socket_path, path, body, timeout_ms, &status, &text, error) < 0)
		return NULL;
	response = json_loads(text, 0, NULL);
	free(text);
	snprintf(error, HTTP_CLIENT_ERROR_BYTES, "the response is not a JSON object");
	return response;
}

int http_client_request(const char *socket_path, const char *path, bool post, uint64_t timeout_ms,
			long *ret_status, json_t **ret_body, char error[HTTP_CLIENT_ERROR_BYTES])
{
	json_t *body;
	char *text;
	int rc;

	if (hosts_name(socket_path) && !post)
		return hosts_get(hosts_name(socket_path), path, timeout_ms, ret_status, ret_body,
				 error);
	rc = http_client_text(socket_path, path, post, timeout_ms, ret_status, &text, error);
	if (rc)
		return rc;
	body = json_loads(text, 0, NULL);
	free(text);
	if (!json_is_object(body)) {
		json_decref(body);
		snprintf(error, HTTP_CLIENT_ERROR_BYTES, "the response is not a JSON object");
		return -EPROTO;
	}
	const char *version = json_string_value(
		json_object_get(json_object_get(body, CTL_FIELD_DAEMON), "version"));

	if (version && floor_exceeds(version)) {
		snprintf(error, HTTP_CLIENT_ERROR_BYTES, ACCESS_ERROR_OUTDATED " (%s)", version);
		json_decref(body);
		return -EPROTONOSUPPORT;
	}
	*ret_body = body;
	return 0;
}

static void *ask(void *user)
{
	struct http_client_question *q = user;
	long status;

	if (http_client_request(q->socket_path, q->path, false, q->timeout_ms, &status, &q->body,
				q->error) < 0)
		q->body = NULL;
	return NULL;
}

void http_client_at_once(struct http_client_question *questions, size_t count)
{
	pthread_t thread[HTTP_CLIENT_AT_ONCE];
	size_t n = 0;

	while (n < count && n < HTTP_CLIENT_AT_ONCE &&
	       pthread_create(&thread[n], NULL, ask, &questions[n]) == 0)
		n++;
	for (size_t i = n; i < count; i++)
		ask(&questions[i]);
	while (n-- > 0)
		pthread_join(thread[n], NULL);
}
