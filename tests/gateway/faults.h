/* SPDX-License-Identifier: Apache-2.0 */
/* faults.h: the schedule of crashes, partitions and pauses of gateways, which may overlap. */
#ifndef CAIRN_TESTS_GATEWAY_FAULTS_H
#define CAIRN_TESTS_GATEWAY_FAULTS_H

void faults_begin(void);
void faults_step(void);

/* Heal the network, and restart or resume everything. */
void faults_end(void);

#endif
