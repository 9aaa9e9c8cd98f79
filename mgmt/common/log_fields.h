/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the NAME=VALUE fields of a log line so that no value can end its field. */
#ifndef CAIRN_MGMT_COMMON_LOG_FIELDS_H
#define CAIRN_MGMT_COMMON_LOG_FIELDS_H

#include <stdarg.h>
#include <stddef.h>

/*
 * `format` is a printf format of fields NAME=VALUE or NAME="VALUE", separated by single spaces. The
 * arguments cannot add a field. Each field is appended to `out` after a space, with quotation marks
 * if the format has them or the value needs them. A field NAME=VALUE whose value is empty is
 * omitted. A long value is shortened.
 */
void log_fields_append(char *out, size_t bytes, const char *format, va_list args)
	__attribute__((format(printf, 3, 0)));

#endif
