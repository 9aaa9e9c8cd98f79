/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/pinning.h"

#include "mgmt/cli/pool.h"
#include "mgmt/common/config.h"

#define CORES_MIN  4u /* a smaller machine cannot spare a core that only polls */
#define CHOSEN_MAX 8u
#define SHARED_MIN 2u /* cores that an I/O core leaves to the gateway and the kernel */

static json_int_t number(const json_t *object, const char *name)
{
	const json_t *value = json_object_get(object, name);

	return json_is_integer(value) ? json_integer_value(value) : -1;
}

static const json_t *nic_of(const struct fleet_host *host)
{
	const char *colon = strchr(host->device, ':');

	return colon ? json_object_get(json_object_get(host->facts, "nics"), colon + 1) : NULL;
}

/* Returns the CPUs on the NIC's NUMA node, except the first, which is left for interrupts. */
static json_t *nearby_cpus(const struct fleet_host *host)
{
	const json_t *cores = json_object_get(host->facts, "cores"), *core;
	json_int_t numa = number(nic_of(host), "numa");
	json_t *cpus = pool_keep(json_array());
	size_t i;

	if (json_array_size(cores) < CORES_MIN ||
	    !(config_is_nic(host->device) || strncmp(host->device, "af_xdp:", 7) == 0))
		return cpus;
	if (numa < 0)
		numa = number(json_array_get(cores, 0), "numa");
	json_array_foreach(cores, i, core)
	{
		if (number(core, "numa") == numa)
			json_array_append(cpus, json_object_get(core, "cpu"));
	}
	json_array_remove(cpus, 0);
	return cpus;
}

/* Half of the cores remain for the gateway, the disk and the kernel. */
uint32_t pinning_workers(const struct fleet_host *host)
{
	uint64_t most = min_u64(json_array_size(nearby_cpus(host)),
				json_array_size(json_object_get(host->facts, "cores")) / 2);
	json_int_t queues = number(nic_of(host), "queues");
	uint32_t workers = CHOSEN_MAX;

	while (workers > 1 && (workers > most || (queues > 0 && workers > queues)))
		workers /= 2;
	return workers;
}

const char *pinning_cores(const struct fleet_host *host, uint64_t workers)
{
	json_t *cpus = nearby_cpus(host);

	while (json_array_size(cpus) > workers)
		json_array_remove(cpus, 0);
	return json_array_size(cpus) == workers ? pool_dump(cpus) : NULL;
}

const char *pinning_io_core(const struct fleet_host *host, uint64_t workers)
{
	const json_t *cpus = nearby_cpus(host);
	size_t count = json_array_size(cpus);

	if (host->witness || !json_is_true(json_object_get(host->facts, "supports_io_core")) ||
	    count <= workers ||
	    json_array_size(json_object_get(host->facts, "cores")) <= workers + SHARED_MIN)
		return NULL;
	return pool_text("[%d]",
			 (int)json_integer_value(json_array_get(cpus, count - workers - 1)));
}
