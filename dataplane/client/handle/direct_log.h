/* SPDX-License-Identifier: Apache-2.0 */
/* Extensions to cairn_log.h for Cairn's own binaries. Not installed or exported by libcairn.so. */
#ifndef CAIRN_DATAPLANE_CLIENT_DIRECT_LOG_H
#define CAIRN_DATAPLANE_CLIENT_DIRECT_LOG_H

#include "dataplane/client/core/log/clog.h"

/* Like cairn_log_open. A backup reads from CAIRN_LOG_FROM_RECENT. */
enum cairn_status direct_log_open(struct cairn *c, const struct cairn_log_options *options,
				  enum clog_purpose purpose, struct cairn_log **ret);
const struct clog_range *direct_log_range(const struct cairn_log *log);

/* Like clog_assume_segments and clog_is_repaired. */
void direct_log_assume(struct cairn_log *log, const struct clog_segment *segments, uint32_t count);
bool direct_log_is_repaired(const struct cairn_log *log);

/* Like clog_append_gradually. */
enum cairn_status direct_log_append(struct cairn_log *log, struct cairn_bytes record);

/* Like clog_set_lease and clog_is_leased. */
void direct_log_set_lease(struct cairn_log *log, uint16_t lease_ms);
bool direct_log_is_leased(const struct cairn_log *log);

/* Performs I/O until the log's status may have changed, for at most timeout_ns. */
void direct_log_step(struct cairn_log *log, uint64_t timeout_ns);

/* Like clog_suspend, and like clog_heard for a sign of life from age_ns ago. */
void direct_log_suspend(struct cairn_log *log, bool is_suspended);
void direct_log_heard(struct cairn_log *log, uint64_t age_ns);

#endif
