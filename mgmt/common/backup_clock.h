/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The clock that dates a node's backups (docs/design/backups.md). It continues steadily from the
 * last time on which a majority of the nodes agreed. cairnd shares it with its commands through a
 * file next to its control socket. Use it from one thread.
 */
#ifndef CAIRN_MGMT_COMMON_BACKUP_CLOCK_H
#define CAIRN_MGMT_COMMON_BACKUP_CLOCK_H

#include <stdint.h>

/* Returns the Unix time. That is this machine's, unless it is known to be over a second wrong. */
uint64_t backup_clock_ms(void);

/* Makes this process use the clock of that node. */
void backup_clock_follow(const char *control_socket);

/* cairnd calls this regularly with the time on which the nodes agree, or 0 if they do not. */
void backup_clock_publish(const char *control_socket, uint64_t agreed_ms);

#endif
