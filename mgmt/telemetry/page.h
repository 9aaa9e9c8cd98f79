/* SPDX-License-Identifier: Apache-2.0 */
/* The status page, page.html, embedded in cairnd. */
#ifndef CAIRN_MGMT_TELEMETRY_PAGE_H
#define CAIRN_MGMT_TELEMETRY_PAGE_H

extern const char page_html[];

#endif
