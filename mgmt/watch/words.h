/* SPDX-License-Identifier: Apache-2.0 */
/* Formats numbers, keys and addresses for display, and redacts audit events. */
#ifndef CAIRN_MGMT_WATCH_WORDS_H
#define CAIRN_MGMT_WATCH_WORDS_H

#include <jansson.h>

#include "replication/core/types.h"

#define WORDS_BYTES	24u
#define WORDS_KEY_BYTES 64u /* length of the key prefix that is stored and shown */

/* Format a duration ("850us", "12.3ms") or a count ("950", "12.3k"). Both return `out`. */
const char *words_time(uint64_t us, char out[WORDS_BYTES]);
const char *words_count(uint64_t n, char out[WORDS_BYTES]);

/*
 * Return a key as a new string, with unprintable bytes as \xHH. Reads at most WORDS_KEY_BYTES and
 * appends "..." if the key is longer.
 */
json_t *words_key(const uint8_t *key, uint32_t bytes);

/* Return a new string such as "10.77.0.9:40312". */
json_t *words_address(uint32_t ip, uint16_t port);

/*
 * Redact an "operator" event of the form "NAME: COMMAND ARGUMENTS". Removes the name and any
 * arguments that may be keys or file names. Returns `out`.
 */
#define WORDS_DISCREET_BYTES 176u
const char *words_discreet(const char *text, char out[WORDS_DISCREET_BYTES]);

#endif
