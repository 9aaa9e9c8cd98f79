/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/daemon/routes_keys.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>

#include "mgmt/cairnd/api/api_priv.h"
#include "mgmt/credentials/key_file.h"
#include "mgmt/os/file.h"

#define SCHEMA	   "cairn.key-file/1"
#define TOKEN_FILE "key-file.token"

static struct keyring keys;
static char token[33]; /* empty until it is first needed */

static bool has_token(const struct http_request *request)
{
	const char *given = http_argument(request, "token");
	unsigned difference = 0;

	if (!token[0] || !given || strlen(given) != strlen(token))
		return false;
	for (size_t i = 0; token[i]; i++)
		difference |= (unsigned)(token[i] ^ given[i]);
	return difference == 0;
}

static unsigned offer_token(const struct config *c, struct http_body *body)
{
	char path[CONFIG_PATH_BYTES + 32];
	uint64_t random[2];
	struct problem p;

	if (!token[0]) {
		must(getrandom(random, sizeof(random), 0) == sizeof(random));
		snprintf(token, sizeof(token), "%016" PRIx64 "%016" PRIx64, random[0], random[1]);
	}
	config_runtime_path(c, TOKEN_FILE, path);
	(void)file_replace(path, token, (struct file_options) { .mode = 0640, .transient = true });
	problem_set(&p, PROBLEM_KEY_FILE, "the request lacks the token in %s", path);
	body->json = api_error(&p);
	api_set(body->json, "token_file", api_text(path));
	return 403;
}

static json_t *format_keys(void)
{
	static char text[KEYRING_TEXT_BYTES];

	return json_stringn(text, keyring_format(&keys, text));
}

static json_t *read_keys(const struct config *c)
{
	json_t *answer = api_answer(SCHEMA);
	char state[CONFIG_PATH_BYTES + 32];
	struct key_ballots ballots;
	struct problem p;

	if (key_file_load(c->cluster_keys, &keys, &p) == 0)
		api_set(answer, "file", format_keys());
	snprintf(state, sizeof(state), "%s/" KEY_FILE_STATE, c->node_data);
	if (key_file_load_state(state, &keys, &ballots, &p) == 0 && ballots.accepted != 0)
		api_set(answer, "revision", format_keys());
	return answer;
}

unsigned routes_keys_post(struct daemon *d, const struct http_request *request,
			  struct http_body *body)
{
	const struct config *c = &d->config;
	struct problem p;

	if (!has_token(request))
		return offer_token(c, body);
	if (!c->cluster_keys[0]) {
		problem_set(&p, PROBLEM_KEY_FILE, "[cluster] keys is not set");
	} else if (request->body_bytes == 0) {
		body->json = read_keys(c);
		return 200;
	} else if (key_file_parse(c->cluster_keys, request->body, request->body_bytes, &keys, &p) ==
			   0 &&
		   key_file_save(c->cluster_keys, &keys, true, &p) == 0) {
		body->json = api_answer(SCHEMA);
		return 200;
	}
	body->json = api_error(&p);
	return 409;
}
