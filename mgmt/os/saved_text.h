/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes the invisible characters that editors add to a text file. All texts end with a NUL. */
#ifndef CAIRN_MGMT_OS_SAVED_TEXT_H
#define CAIRN_MGMT_OS_SAVED_TEXT_H

#include <stdbool.h>
#include <stddef.h>

#define SAVED_TEXT_MARK_BYTES 3u

/*
 * Returns the length of the UTF-8 byte order mark at the start of the text, or 0. A text of at
 * least SAVED_TEXT_MARK_BYTES needs no NUL.
 */
size_t saved_text_mark_bytes(const char *text);

/* Returns true if the text starts like UTF-16. `bytes` includes any NULs within it. */
bool saved_text_is_utf16(const char *text, size_t bytes);

/* Returns the length of the leading white space, which includes no-break spaces and Ctrl-Z. */
size_t saved_text_blank_bytes(const char *text);

/* Returns the length of the text without its trailing white space. */
size_t saved_text_trimmed_bytes(const char *text);

/* Cuts off trailing white space, and returns the text after any mark and leading white space. */
char *saved_text_trim(char *text);

#endif
