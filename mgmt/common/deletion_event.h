/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reports a bulk deletion to the local cairnd, which lists it among its events. The report is a
 * datagram to a socket next to the control socket, so the sender never waits for cairnd.
 */
#ifndef CAIRN_MGMT_COMMON_DELETION_EVENT_H
#define CAIRN_MGMT_COMMON_DELETION_EVENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DELETION_EVENT_NAME "bulk_deletion"

/* Zero it first. The two processes may run different releases, so this layout is fixed. */
struct deletion_event {
	uint64_t unix_ns; /* set by deletion_event_send() */
	char text[160];	  /* "AUTHOR: COMMAND" */
};

/* These append to the text. They escape unprintable bytes, and end a full text with "...". */
void deletion_event_add_bytes(struct deletion_event *e, const void *data, size_t bytes);
void deletion_event_add(struct deletion_event *e, const char *text);

/* Call this before the deletion changes the cluster. Returns false if the event is lost. */
bool deletion_event_send(const char *control_socket, struct deletion_event *e);

/* For cairnd, once it owns the control socket. Returns a descriptor or a negative errno. */
int deletion_event_listen(const char *control_socket, unsigned mode);
void deletion_event_close(const char *control_socket, int fd);

/* Returns false if no valid event is waiting. */
bool deletion_event_receive(int fd, struct deletion_event *ret_event);

#endif
