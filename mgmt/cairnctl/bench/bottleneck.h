/* SPDX-License-Identifier: Apache-2.0 */
/* Names the resource that limits a sweep, by the rules in docs/design/qualification.md. */
#ifndef CAIRN_MGMT_CAIRNCTL_BENCH_BOTTLENECK_H
#define CAIRN_MGMT_CAIRNCTL_BENCH_BOTTLENECK_H

#include <jansson.h>

/*
 * `step` is the sweep's first saturated step above the sustained rate, or otherwise its last one.
 * Returns a new object with that step's "rate", a "resource", the evidence as "text", and a "fix".
 * The resource is none, node, client, network, cpu, worker, disk or unknown.
 */
json_t *bottleneck_find(const json_t *step);

#endif
