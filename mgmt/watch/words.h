/* SPDX-License-Identifier: Apache-2.0 */
/*
 * words.h: numbers, keys and addresses as people read them; and what they may not read.
 */
#ifndef CAIRN_MGMT_WATCH_WORDS_H
#define CAIRN_MGMT_WATCH_WORDS_H

#include <jansson.h>

#include "replication/core/types.h"

#define WORDS_BYTES	24u
#define WORDS_KEY_BYTES 64u /* so much of a key is kept, and shown */

/* words_time: "850us", "12.3ms", "4.56s". words_count: "950", "12.3k", "4.56M". Each returns out.
 */
const char *words_time(uint64_t us, char out[WORDS_BYTES]);
const char *words_count(uint64_t n, char out[WORDS_BYTES]);

/*
 * words_key: a key of so many bytes, as a new string. What is no text becomes \xHH; what is beyond
 * WORDS_KEY_BYTES is not looked at, and becomes "...".
 */
json_t *words_key(const uint8_t *key, uint32_t bytes);

/* words_address: "10.77.0.9:40312", as a new string. */
json_t *words_address(uint32_t ip, uint16_t port);

/*
 * words_discreet: the text of an event "operator", which is "NAME: COMMAND ARGUMENTS", for
 * strangers: without the name, and without arguments that may be keys or files. Returns out.
 */
#define WORDS_DISCREET_BYTES 176u
const char *words_discreet(const char *text, char out[WORDS_DISCREET_BYTES]);

#endif
