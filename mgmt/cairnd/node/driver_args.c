/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/driver_args.h"

#include <stdio.h>

#include "dataplane/port/netdev_eal.h"
#include "dataplane/port/nic_ids.h"

static const char *first_word(const char *text)
{
	return text + strspn(text, " ");
}

static const char *next_word(const char *word)
{
	return first_word(word + strcspn(word, " "));
}

static bool exists(const char *word)
{
	for (const struct nic_id *id = nic_ids; id->driver; id++)
		if (netdev_plan_match(word, id->driver))
			return true;
	return netdev_plan_match(word, "af_packet") || netdev_plan_match(word, "af_xdp") ||
	       netdev_plan_match(word, "netvsc");
}

static bool is_used(const struct config *c, const char *word)
{
	const char *devices[CONFIG_DEVICES_MAX];
	struct netdev_device device;
	struct netdev_error error;

	for (uint32_t i = config_devices(c, devices); i-- > 0;) {
		if (netdev_device_parse(devices[i], &device, &error) < 0)
			continue;
		/* A Hyper-V port also opens a PCI function, whose driver varies. */
		if (netdev_plan_match(word, netdev_eal_driver(&device)) ||
		    (device.kind == NETDEV_VMBUS_NIC && exists(word)))
			return true;
	}
	return false;
}

int driver_args_check(const struct config *c, struct problem *p)
{
	for (const char *word = first_word(c->net_driver_args); *word; word = next_word(word))
		if (!exists(word))
			return problem_set(p, PROBLEM_DRIVER_ARGS,
					   "[net] driver_args: there is no driver '%.*s'",
					   (int)strcspn(word, ":"), word);
	return 0;
}

json_t *driver_args_usage(const struct config *c)
{
	json_t *usage = json_object();
	char name[CONFIG_PATH_BYTES];

	for (const char *word = first_word(c->net_driver_args); *word; word = next_word(word)) {
		snprintf(name, sizeof(name), "%.*s", (int)strcspn(word, ":"), word);
		json_object_set_new(usage, name, json_boolean(is_used(c, word)));
	}
	return usage;
}

bool driver_args_are_ignored(const struct config *c, struct problem *p)
{
	for (const char *word = first_word(c->net_driver_args); *word; word = next_word(word))
		if (is_used(c, word))
			return false;
	problem_set(p, PROBLEM_DRIVER_ARGS,
		    "[net] driver_args has no effect, because it names no driver of %.200s",
		    c->net_device);
	return *first_word(c->net_driver_args) != '\0';
}
