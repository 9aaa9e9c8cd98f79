/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Suspect disks (replication/membership/trust.h). A disk that has lost writes is always suspect.
 * With plan.power_ppm, any other crash may take the machine down too. The cluster then waits for
 * missing nodes. If no timer may end that wait, the operator does.
 */
#ifndef CAIRN_TESTS_SIM_SIM_TRUST_H
#define CAIRN_TESTS_SIM_SIM_TRUST_H

#include <stdbool.h>
#include <stdint.h>

struct membership_config;
struct sim;

/* Call before the node is marked as down. */
void sim_trust_on_crash(struct sim *s, uint8_t node);
/* Call once previous_life is set. */
void sim_trust_on_start(struct sim *s, uint8_t node);
void sim_trust_configure(const struct sim *s, uint8_t node, struct membership_config *config);

/*
 * Whether this node reports a wait that only an operator can end, and ending it loses nothing. The
 * simulated operator knows that no running node has lost a write.
 */
bool sim_trust_may_resume(struct sim *s, uint8_t node);

/*
 * The same for a wait for founders (replication/membership/founding.h). The operator knows that the
 * cluster has registered none of the disks that this node takes for new.
 */
bool sim_trust_may_found(struct sim *s, uint8_t node);

/* Whether the cluster waits for a node that is down, while a running node has really lost writes.
 */
bool sim_trust_must_wait(struct sim *s);

#endif
