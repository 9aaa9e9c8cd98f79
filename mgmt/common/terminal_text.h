/* SPDX-License-Identifier: Apache-2.0 */
/* Prints stored or foreign text so that it cannot control a terminal. */
#ifndef CAIRN_MGMT_COMMON_TERMINAL_TEXT_H
#define CAIRN_MGMT_COMMON_TERMINAL_TEXT_H

#include <stdbool.h>
#include <stdio.h>

/* Returns false if the text has control characters other than tabs and line ends. */
bool terminal_text_is_harmless(const void *text, size_t bytes);

/* Prints the bytes of those characters as \xHH, and all others unchanged. */
void terminal_text_print(FILE *out, const void *text, size_t bytes);

#endif
