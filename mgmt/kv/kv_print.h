/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_print.h: prints stored keys and values. Every command uses these functions, so that stored
 * bytes can neither forge a line of output nor control a terminal. The line formats are those of
 * formats/kv_text.h. Callers detect write errors with output_flush() or ferror().
 */
#ifndef CAIRN_MGMT_KV_KV_PRINT_H
#define CAIRN_MGMT_KV_KV_PRINT_H

#include "mgmt/formats/kv_text.h"

/* Print one line that `kv import` reads back exactly. `version` may be NULL. */
void kv_print_record(FILE *out, struct cairn_bytes key, struct cairn_bytes value,
		     const struct cairn_version *version);

/* The remaining functions print to standard output. */

/* Print one line that commands accept as a key. */
void kv_print_key(struct cairn_bytes key);

/* Print a lone value without a line end. Only a terminal gets escapes. */
void kv_print_value(struct cairn_bytes value);

/* Print an object as one line, and release it. */
void kv_print_json(json_t *object);

/* Saves system calls in a command that prints many records. Call it before the first output. */
void kv_print_enlarge_buffer(void);

#endif
