/* SPDX-License-Identifier: Apache-2.0 */
/*
 * foreign_formats.h: recognizes files from other tools that users pass to `kv import`: archives and
 * other binary files, and the base64-encoded JSON exports of Consul and etcd.
 */
#ifndef CAIRN_MGMT_KV_FOREIGN_FORMATS_H
#define CAIRN_MGMT_KV_FOREIGN_FORMATS_H

#include "mgmt/formats/kv_text.h"

#define FOREIGN_AOF_FIX "start a server on the append-only files, and import from that server"

struct foreign_file {
	const char *what; /* "a gzip file" */
	const char *cure; /* how to convert it */
};

/* Identify a binary format from the start of a file. Returns NULL if no signature matches. */
const struct foreign_file *foreign_file(struct cairn_bytes start);

/* Return true if a file starts like an RDB file of Redis or Valkey. */
bool foreign_is_rdb(struct cairn_bytes start);

/* Return true if an RDB file's header marks it as the first part of an append-only file. */
bool foreign_is_aof_base(struct cairn_bytes start);

/* Return true if the bytes include control characters and are not valid UTF-8. */
bool foreign_is_binary(struct cairn_bytes b);

/* Return true if the JSON text has a member characteristic of that system's exports. */
bool foreign_is_consul(struct cairn_bytes text);
bool foreign_is_etcd(struct cairn_bytes text);

/*
 * Like kv_text_object(), for a Consul object or, with key_coded, an etcd object. A missing value is
 * treated as empty.
 */
bool foreign_object(struct cairn_bytes text, char *scratch, bool key_coded, json_t **ret_json,
		    struct cairn_bytes fields[2]);

#endif
