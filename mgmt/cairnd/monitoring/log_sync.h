/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Makes cairnd's log output durable, for audit records. journald normally syncs minutes later, so
 * this module requests a sync asynchronously. log_queue.h flushes a log file. Other destinations
 * offer no guarantee.
 */
#ifndef CAIRN_MGMT_CAIRND_MONITORING_LOG_SYNC_H
#define CAIRN_MGMT_CAIRND_MONITORING_LOG_SYNC_H

#include <stdbool.h>
#include <stdint.h>

#define LOG_SYNC_JOURNAL "/run/systemd/journal/io.systemd.journal"

struct log_sync {
	const char *journal; /* journald's socket, or NULL if the log goes elsewhere */
	int fd;		     /* socket of the pending sync, or -1 */
	uint32_t requested;  /* number of the latest record */
	uint32_t covered;    /* latest record that the pending sync covers */
	uint32_t durable;    /* latest record known to be durable */
};

/* Initialise for the current standard error. `journal` must outlive the structure. */
void log_sync_init(struct log_sync *sync, const char *journal);

/*
 * Returns true if a record that has been written is durable, or if that cannot be determined.
 * Otherwise requests a sync.
 */
bool log_sync_done(struct log_sync *sync, uint32_t number);

#endif
