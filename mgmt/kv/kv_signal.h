/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_signal.h: SIGINT, SIGTERM and SIGHUP handling for bulk commands. Import and restore first
 * account for their writes in flight; export and backup exit immediately. A signal that the parent
 * process set to be ignored stays ignored.
 */
#ifndef CAIRN_MGMT_KV_KV_SIGNAL_H
#define CAIRN_MGMT_KV_KV_SIGNAL_H

/*
 * After kv_signal_catch(), the first signal stops kv_pipe_run() and interruptible waiters, and the
 * second terminates the process. kv_signal_caught() returns the signal received, or 0.
 */
void kv_signal_catch(void);
int kv_signal_caught(void);

/* On a signal, delete this incomplete backup, print an error and exit. */
void kv_signal_discard(const char *path);

/* Restore the default handlers. kv_signal_caught() keeps its value. */
void kv_signal_release(void);

#endif
