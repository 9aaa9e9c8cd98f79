/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_signal.h: how SIGINT, SIGTERM and SIGHUP end import, restore, export and backup. What writes
 * to the cluster first accounts for what is in flight; what only reads ends at once. A signal that
 * was switched off by whoever started the program stays so.
 */
#ifndef CAIRN_MGMT_KV_KV_SIGNAL_H
#define CAIRN_MGMT_KV_KV_SIGNAL_H

/*
 * kv_signal_catch: from now on the first signal ends kv_pipe_run, and a second one the program.
 * kv_signal_caught: the one that has come; 0: none.
 */
void kv_signal_catch(void);
int kv_signal_caught(void);

/* kv_signal_discard: a signal removes this half of a backup, says so, and ends the program. */
void kv_signal_discard(const char *path);

/* kv_signal_release: undoes both. What was caught stays caught. */
void kv_signal_release(void);

#endif
