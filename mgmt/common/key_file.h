/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, loads and watches the file that [cluster] keys names. */
#ifndef CAIRN_MGMT_COMMON_KEY_FILE_H
#define CAIRN_MGMT_COMMON_KEY_FILE_H

#include <sys/types.h>

#include "dataplane/auth/keyring.h"
#include "mgmt/common/problem.h"

#define KEY_FILE_DEFAULT "/etc/cairn/cluster.keys"

/* Unless noted, these functions return 0, or -EINVAL and set *p. `name` is used in messages. */
int key_file_parse(const char *name, const char *text, size_t bytes, struct keyring *k,
		   struct problem *p);
int key_file_load(const char *path, struct keyring *k, struct problem *p);

/* Makes a random secret the newest one. The credential must have a free slot. */
void key_file_add_secret(struct credential *c);

/*
 * Write a file atomically and durably. A new file gets `mode`. An existing file is an error unless
 * `replace` is set, and then keeps its owner and mode. key_file_save calls keyring_finish.
 */
int key_file_save(const char *path, struct keyring *k, bool replace, struct problem *p);
int key_file_save_credential(const char *path, const struct credential *c, mode_t mode,
			     bool replace, struct problem *p);

/* The last valid contents of a key file. Zero-initialise it. */
struct key_watch {
	uint64_t stamp;
	bool loaded;
	struct problem problem; /* why the file is unusable now, or PROBLEM_NONE */
	struct keyring keys;
};

/* Reloads the file if needed. Returns whether the keys changed. An empty path unloads them. */
bool key_watch_poll(struct key_watch *w, const char *path);

#endif
