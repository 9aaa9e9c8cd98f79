/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Writes and reads a key without the kernel's network stack.
 *
 *     cc example_dpdk.c $(pkg-config --cflags --libs cairn-dpdk) -o example_dpdk
 *     ./example_dpdk pci:0000:3b:00.1 10.77.0.50/24 10.77.0.1:7400
 */
#include <stdio.h>

#ifdef CAIRN_IN_TREE
#include "dataplane/client/include/cairn_dpdk.h"
#else
#include <cairn_dpdk.h>
#endif

static int greet(struct cairn *c)
{
	struct cairn_bytes key = cairn_text("greeting");
	struct cairn_result result;

	if (cairn_put(c, key, cairn_text("hello"), &result) == CAIRN_OK &&
	    cairn_get(c, key, &result) == CAIRN_OK)
		printf("%.*s\n", (int)result.value_bytes, (const char *)result.value);
	else
		fprintf(stderr, "%s\n", cairn_status_name(result.status));
	return result.status != CAIRN_OK;
}

int main(int argc, char **argv)
{
	if (argc != 4) {
		fprintf(stderr, "usage: %s DEVICE ADDRESS/PREFIX ENDPOINTS\n", argv[0]);
		return 2;
	}
	char error[CAIRN_DPDK_ERROR_BYTES];
	struct cairn_dpdk_options nic = { .device = argv[1], .address = argv[2], .error = error };
	struct cairn_options options = { .endpoints = argv[3], .error = error };
	struct cairn_dpdk *port = NULL;
	struct cairn *c = NULL;
	int exit_code = 1;

	if (cairn_dpdk_open(&nic, &port) < 0 || cairn_connect(&options, &c) < 0)
		fprintf(stderr, "%s\n", error);
	else if (cairn_dpdk_attach(port, c) < 0)
		fprintf(stderr, "cannot attach the handle to %s\n", nic.device);
	else
		exit_code = greet(c);
	cairn_close(c);
	cairn_dpdk_close(port);
	return exit_code;
}
