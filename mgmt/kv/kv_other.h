/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_other.h: what other programs write that people hand to kv import: files that are no text, and
 * exports of Consul and etcd, which have their data in base64.
 */
#ifndef CAIRN_MGMT_KV_KV_OTHER_H
#define CAIRN_MGMT_KV_KV_OTHER_H

#include "mgmt/kv/kv_text.h"

struct kv_other_file {
	const char *what; /* "a gzip file" */
	const char *cure; /* what to do with it */
};

/* kv_other_file: what a file is that begins so; NULL: none that is known, perhaps text. */
const struct kv_other_file *kv_other_file(struct cairn_bytes start);

/* kv_other_is_binary: control characters among bytes that are no UTF-8: nobody writes such text. */
bool kv_other_is_binary(struct cairn_bytes b);

/* kv_other_consul, _etcd: this JSON text has a member that only their exports have. */
bool kv_other_consul(struct cairn_bytes text);
bool kv_other_etcd(struct cairn_bytes text);

/*
 * kv_other_object: as kv_text_object, for an object of Consul, or, with key_coded, of etcd. A value
 * that is missing is empty.
 */
bool kv_other_object(struct cairn_bytes text, char *scratch, bool key_coded, json_t **ret_json,
		     struct cairn_bytes fields[2]);

#endif
