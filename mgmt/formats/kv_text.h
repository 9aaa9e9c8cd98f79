/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_text.h: a record as one line of text, whatever bytes it has: what kv export and --acked write,
 * and kv import and --keys read.
 *
 *   KEY<TAB>VALUE                        plain: the bytes as they are
 *   <TAB>escaped<TAB>KEY<TAB>VALUE       \t \n \r \\ and \xHH stand for one byte each
 *   {"key": KEY, "value": VALUE}         JSON; what is no UTF-8 is {"base64": "..."}
 *
 * A version may follow, as another column or member. Plain lines have no empty key: so the second
 * form is known by its first byte, on each line by itself, and lines may be sorted and picked out.
 */
#ifndef CAIRN_MGMT_KV_KV_TEXT_H
#define CAIRN_MGMT_KV_KV_TEXT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

#include "dataplane/client/include/cairn.h"
#include "mgmt/common/escape.h"

#define KV_TEXT_MARK	   ESCAPE_MARK
#define KV_TEXT_MARK_BYTES 9u

/* kv_text_print: a line, its end too. version: NULL, or what follows. */
void kv_text_print(FILE *out, struct cairn_bytes key, struct cairn_bytes value,
		   const struct cairn_version *version, bool escaped);

/*
 * kv_text_print_key: a line of a list of keys. It is escaped where kv_text_print's would be, or
 * where it could be taken for JSON.
 */
void kv_text_print_key(FILE *out, struct cairn_bytes key, bool escaped);

bool kv_text_is_utf8(struct cairn_bytes b);
bool kv_text_is_version(struct cairn_bytes b);

/* kv_text_show: key for a message, on one line and cut when long. Static storage of one text. */
const char *kv_text_show(struct cairn_bytes key);

/* kv_text_argument: escape_argument; false: that fails. */
bool kv_text_argument(const char *text, char *room, struct cairn_bytes *ret);

/* kv_text: bytes as a JSON string, or as {"base64": "..."} when they are no UTF-8. */
json_t *kv_text(const void *bytes, size_t count);

/*
 * kv_text_base64: its bytes into out, which has as many as the text. Strict: false unless it is
 * whole groups, padded at the end only.
 */
bool kv_text_base64(const char *text, size_t count, char *out, size_t *ret_bytes);

/*
 * kv_text_object: the record of a JSON line. *ret_json owns the strings; what was base64 is decoded
 * into scratch, which has as many bytes as the line. false: no JSON object with a key, and with a
 * value if one is wanted; nothing to free then.
 */
bool kv_text_object(struct cairn_bytes line, char *scratch, bool with_value, json_t **ret_json,
		    struct cairn_bytes fields[2]);

#endif
