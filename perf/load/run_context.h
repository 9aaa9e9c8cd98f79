/* SPDX-License-Identifier: Apache-2.0 */
/* What a result file records besides measurements: versions, hosts and settings. */
#ifndef CAIRN_PERF_RUN_CONTEXT_H
#define CAIRN_PERF_RUN_CONTEXT_H

#include "perf/load/run.h"

/* Adds "label", "started", "client", "cluster" and "settings" to a result, after load_prepare. */
void run_context_add(const struct run *r, json_t *result);

/*
 * Extends "cluster" with the engine and the members, as `cairnctl status` reports them. Prints a
 * note instead if cairnctl does not reach the measured cluster.
 */
void run_context_add_members(const struct run *r, json_t *result);

#endif
