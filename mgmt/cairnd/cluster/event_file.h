/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps a node's events in its data directory (docs/design/storage-format.md). A thread does the
 * writing, so a stalled or failed disk costs only the stored copies of events.
 */
#ifndef CAIRN_MGMT_CAIRND_CLUSTER_EVENT_FILE_H
#define CAIRN_MGMT_CAIRND_CLUSTER_EVENT_FILE_H

#include "mgmt/cairnd/cluster/events.h"

#define EVENT_FILE_NAME "events"

/*
 * Reads the stored events of this cluster into the empty `events`, and stores all later ones.
 * Returns the last time that was passed to event_file_note_service, or 0.
 */
uint64_t event_file_open(struct events *events, const struct config *c);

/* These do nothing if `file` is NULL. */
void event_file_store(struct event_file *file, const struct events_entry *entry);
void event_file_note_service(struct event_file *file, uint64_t unix_ns);

/* Waits for pending writes for at most two seconds. */
void event_file_close(struct events *events);

#endif
