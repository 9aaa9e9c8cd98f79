/* SPDX-License-Identifier: Apache-2.0 */
/* The status page, page.html, embedded in cairnd. */
#ifndef CAIRN_MGMT_TELEMETRY_PAGE_H
#define CAIRN_MGMT_TELEMETRY_PAGE_H

#include <stddef.h>

extern const unsigned char page_html[];
extern const size_t page_bytes;

#endif
