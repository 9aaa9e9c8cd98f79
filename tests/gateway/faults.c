/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/gateway/faults.h"

#include "tests/gateway/gateways.h"
#include "tests/gateway/network.h"
#include "tests/gateway/nodes.h"

#define GAP_NS	   (80 * RUN_MS) /* mean time between two faults of one kind */
#define FAULTS_MAX 8u		 /* of one kind, so that the cluster makes progress */

struct fault {
	void (*inject)(void);
	void (*heal)(void);
	bool is_active;
	uint32_t left;
	uint64_t due_ns;
};

static struct rng rng;
static struct fault faults[4];

static struct {
	uint8_t node;
	uint64_t hears_ns; /* when its peers' frames reach it again, or 0 */
} machine;

static void crash(void)
{
	uint64_t victims = RNG_PICK(&rng, 1, 2, 4, 1, 2, 4, 3, 5, 6, 7);

	for (uint8_t n = 0; n < RUN_NODES; n++)
		if (victims >> n & 1)
			nodes_crash(n);
}

static void restart(void)
{
	for (uint8_t n = 0; n < RUN_NODES; n++)
		nodes_restart(n);
}

static void partition(void)
{
	uint8_t node = (uint8_t)(1u << rng_below(&rng, RUN_NODES));
	uint8_t gateway = (uint8_t)(1u << (RUN_NODES + rng_below(&rng, plan.gateways)));
	uint8_t hosts = (uint8_t)RNG_PICK(&rng, node, gateway, gateway, node | gateway);
	bool one_way = rng_below(&rng, 2); /* the best source of writes with lost responses */

	run_trace("hosts %#x are cut off%s", hosts, one_way ? ", but can still send" : "");
	network_partition(hosts, one_way);
}

static void reconnect(void)
{
	run_trace("the partition heals");
	network_partition(0, false);
}

static void pause_gateway(void)
{
	uint8_t gateway = (uint8_t)rng_below(&rng, plan.gateways);

	run_trace("gateway %u pauses", gateway);
	gateways_pause((uint8_t)(1u << gateway));
}

static void resume_gateway(void)
{
	run_trace("the gateway resumes");
	gateways_pause(0);
}

static void hear_again(void)
{
	nodes_deafen(machine.node, false);
	machine.hears_ns = 0;
}

static void pause_machine(void)
{
	hear_again();
	machine.node = (uint8_t)rng_below(&rng, plan.gateways);
	run_trace("machine %u pauses, and its clock stops", machine.node);
	nodes_pause(machine.node, true);
	nodes_deafen(machine.node, true);
}

static void resume_machine(void)
{
	run_trace("the machine resumes");
	nodes_pause(machine.node, false);
	machine.hears_ns = nodes_now_ns() + RNG_PICK(&rng, 0, 5, 20) * RUN_MS;
}

void faults_begin(void)
{
	const bool pauses_machines = plan.is_virtual && !plan.is_calm;

	rng = rng_make(plan.seed, RUN_FAULTS);
	faults[0] = (struct fault) { crash, restart, .left = plan.crashes * FAULTS_MAX };
	faults[1] = (struct fault) { partition, reconnect, .left = plan.partitions * FAULTS_MAX };
	faults[2] =
		(struct fault) { pause_gateway, resume_gateway, .left = plan.pauses * FAULTS_MAX };
	faults[3] = (struct fault) { pause_machine, resume_machine,
				     .left = pauses_machines * FAULTS_MAX };
	for (struct fault *f = faults; f < faults + ARRAY_LEN(faults); f++)
		f->due_ns = nodes_now_ns() + rng_below(&rng, GAP_NS);
	network_set_loss(plan.loss_ppm);
}

void faults_step(void)
{
	if (machine.hears_ns != 0 && nodes_now_ns() >= machine.hears_ns)
		hear_again();
	for (struct fault *f = faults; f < faults + ARRAY_LEN(faults); f++) {
		if (f->left == 0 || nodes_now_ns() < f->due_ns)
			continue;
		(f->is_active ? f->heal : f->inject)();
		f->left -= f->is_active;
		f->is_active = !f->is_active;
		f->due_ns = nodes_now_ns() + (f->is_active ? RNG_PICK(&rng, 2, 20, 60, 150) * RUN_MS
							   : rng_exponential(&rng, GAP_NS));
	}
}

void faults_end(void)
{
	network_set_loss(0);
	for (struct fault *f = faults; f < faults + ARRAY_LEN(faults); f++)
		if (f->is_active)
			f->heal();
	hear_again();
}
