/* SPDX-License-Identifier: Apache-2.0 */
/* Loads a handle's credential file, and reloads it when it changes. */
#include "dataplane/client/handle/credential_file.h"

#include "dataplane/auth/secret_file.h"
#include "dataplane/client/core/secure.h"
#include "dataplane/client/handle/client_priv.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#define CHECK_NS 100000000u

/* Applications that sleep on a socket gain too little to load the larger library. */
static const struct cipher *cipher_of(const struct cairn *c)
{
	return c->credential.local || c->credential.fast ? crypto_fastest() : crypto_portable();
}

static int adopt(struct cairn *c, const struct credential *credential, char *error)
{
	const struct cipher *cipher = cipher_of(c);
	uint8_t seed[CRYPTO_SECRET_BYTES];

	if (c->credential.memory) {
		if (client_secure_rotate(c->core, credential))
			return 0;
		snprintf(error, CAIRN_ERROR_BYTES,
			 "the credential file now belongs to another client, '%s'; restart to use "
			 "it",
			 credential->name);
		return -EINVAL;
	}
	if (!cipher) {
		snprintf(error, CAIRN_ERROR_BYTES,
			 "authentication needs " CRYPTO_LIBRARY "; install libnettle8");
		return -ELIBACC;
	}
	if (c->credential.local && credential->principal != PRINCIPAL_LOCAL)
		return -EINVAL;
	if (getrandom(seed, sizeof(seed), 0) != sizeof(seed))
		return -EIO;
	c->credential.memory = malloc(client_secure_size(c->core, cipher));
	if (!c->credential.memory)
		return -ENOMEM;
	client_secure_init(c->core, c->credential.memory, cipher, credential, seed);
	return 0;
}

static void discard(struct cairn *c)
{
	if (!c->credential.memory)
		return;
	client_secure_end(c->core);
	explicit_bzero(c->credential.memory, client_secure_size(c->core, cipher_of(c)));
	free(c->credential.memory);
	c->credential.memory = NULL;
}

static int load(struct cairn *c, char *error)
{
	uint64_t stamp = secret_file_stamp(c->credential.path);
	struct credential credential;
	int rc = secret_file_credential(c->credential.path, &credential, error, CAIRN_ERROR_BYTES);

	if (rc == 0)
		rc = adopt(c, &credential, error);
	explicit_bzero(&credential, sizeof(credential));
	/* A node removes its local credential when authentication is turned off. */
	if (c->credential.local && rc == -ENOENT)
		discard(c);
	if (c->credential.local && (rc == -ENOENT || rc == -EACCES)) {
		error[0] = 0;
		rc = 0;
	}
	if (rc == 0)
		c->credential.stamp = stamp;
	return rc;
}

/*
 * Symbolic links are not resolved, because they may change. A shell that reads CAIRN_KEY from a
 * file with CRLF line endings leaves a carriage return in it.
 */
char *credential_file_absolute(const char *path)
{
	char *directory = path[0] == '/' ? NULL : getcwd(NULL, 0);
	char *copy;

	if (asprintf(&copy, "%s%s%.*s", directory ? directory : "", directory ? "/" : "",
		     (int)strcspn(path, "\r"), path) < 0)
		copy = NULL;
	free(directory);
	return copy;
}

int credential_file_use(struct cairn *c, const char *path, bool local, char *error)
{
	if (!path || !path[0])
		return 0;
	c->credential.path = credential_file_absolute(path);
	if (!c->credential.path)
		return -ENOMEM;
	c->credential.local = local;
	return load(c, error);
}

void credential_file_accelerate(struct cairn *c)
{
	void *old = c->credential.memory;

	if (!old || c->credential.fast)
		return;
	void *memory = malloc(client_secure_size(c->core, crypto_fastest()));

	if (!memory)
		return;
	client_secure_move(c->core, memory, crypto_fastest());
	explicit_bzero(old, client_secure_size(c->core, cipher_of(c)));
	free(old);
	c->credential.memory = memory;
	c->credential.fast = true;
}

void credential_file_poll(struct cairn *c)
{
	char *error = c->credential.error;
	int rc;

	if (!c->credential.path || c->now_ns - c->credential.checked_ns < CHECK_NS)
		return;
	c->credential.checked_ns = c->now_ns;
	error[0] = 0;
	if (secret_file_stamp(c->credential.path) == c->credential.stamp)
		return;
	rc = load(c, error);
	if (rc < 0 && !error[0])
		snprintf(error, CAIRN_ERROR_BYTES, "cannot reload the credential: %s",
			 strerror(-rc));
}

const char *cairn_credential_error(const struct cairn *c)
{
	return c->credential.error[0] ? c->credential.error : NULL;
}

void credential_file_close(struct cairn *c)
{
	discard(c);
	free(c->credential.path);
}
