/* SPDX-License-Identifier: Apache-2.0 */
/* Formats numbers, keys and addresses for display, and redacts audit events. */
#ifndef CAIRN_MGMT_TELEMETRY_DISPLAY_H
#define CAIRN_MGMT_TELEMETRY_DISPLAY_H

#include <jansson.h>

#include "replication/core/types.h"

#define DISPLAY_BYTES	  24u
#define DISPLAY_KEY_BYTES 64u /* length of the key prefix that is stored and shown */

/* Format a duration ("850us", "12.3ms") or a count ("950", "12.3k"). Both return `out`. */
const char *display_time(uint64_t us, char out[DISPLAY_BYTES]);
const char *display_count(uint64_t n, char out[DISPLAY_BYTES]);

/* Formats a duration for a sentence: "850 ms", "38.4 s", "12 min 5 s" or "3 h 20 min". */
const char *display_duration(uint64_t ms, char out[DISPLAY_BYTES]);

/*
 * Return a key as a new string, with unprintable bytes as \xHH. Reads at most DISPLAY_KEY_BYTES and
 * appends "..." if the key is longer.
 */
json_t *display_key(const uint8_t *key, uint32_t bytes);

/* Return a new string such as "10.77.0.9:40312". */
json_t *display_address(uint32_t ip, uint16_t port);

/*
 * Redact an "operator" event of the form "NAME: COMMAND ARGUMENTS". Removes the name and any
 * arguments that may be keys or file names. Returns `out`.
 */
#define DISPLAY_REDACTED_BYTES 204u
const char *display_redacted(const char *text, char out[DISPLAY_REDACTED_BYTES]);

/* In these events, a key and a client's address follow DISPLAY_PRIVATE. */
#define DISPLAY_SLOW_EVENT "slow_requests"
#define DISPLAY_PRIVATE	   "; slowest: "

/* Returns an event's text without keys, operators and clients' addresses: `text` itself or `out`.
 */
const char *display_public(const char *event, const char *text, char out[DISPLAY_REDACTED_BYTES]);

#endif
