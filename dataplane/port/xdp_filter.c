/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/xdp_filter.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_ether.h>
#include <linux/if_link.h>
#include <net/if.h>
#include <stdio.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "dataplane/port/cable.h"

#define PREFIX "cairn_" /* of the program's name, which ends with the address */

/* Offsets in an untagged frame. No frame of a port is shorter than an ARP packet. */
#define ETHERTYPE  12
#define IP_TARGET  30
#define ARP_TARGET 38
#define ARP_END	   42
#define TAG_BYTES  4

enum { RESULT, CONTEXT, FRAME, END, VALUE }; /* the registers, from R0 */
/* Jump targets. */
enum { UNTAGGED = 15, TYPE = 16, IPV4 = 23, TAKE = 25, PASS = 31, LENGTH = 33 };

/* clang-format off */
#define LOAD(size, to, from, offset) { BPF_LDX | BPF_MEM | (size), to, from, offset, 0 }
#define ALU(op, to, value)	     { BPF_ALU64 | (op), to, 0, 0, value }
#define COPY(to, from)		     { BPF_ALU64 | BPF_MOV | BPF_X, to, from, 0, 0 }
/* These name their own position, so the compiler detects an instruction that is overwritten. */
#define GOTO(at, to)	      [at] = { BPF_JMP | BPF_JA, 0, 0, (int16_t)((to) - (at) - 1), 0 }
#define IF(at, op, value, to) [at] = { BPF_JMP32 | (op), VALUE, 0, (to) - (at) - 1, value }
#define IF_SHORTER(at, bytes, to) \
	[at] = COPY(VALUE, FRAME), ALU(BPF_ADD, VALUE, bytes), \
	{ BPF_JMP | BPF_JGT | BPF_X, VALUE, END, (to) - (at) - 3, 0 }
/* clang-format on */

static const char *name_of(uint32_t ip, char name[BPF_OBJ_NAME_LEN])
{
	snprintf(name, BPF_OBJ_NAME_LEN, PREFIX "%08x", ip);
	return name;
}

int xdp_filter_load(const struct xdp_filter *f)
{
	const struct bpf_insn code[LENGTH] = {
		LOAD(BPF_W, FRAME, CONTEXT, offsetof(struct xdp_md, data)),
		LOAD(BPF_W, END, CONTEXT, offsetof(struct xdp_md, data_end)),
		IF_SHORTER(2, ARP_END, PASS),
		LOAD(BPF_H, VALUE, FRAME, ETHERTYPE),
		IF(6, BPF_JNE, htons(ETH_P_8021Q), UNTAGGED),
		IF_SHORTER(7, ARP_END + TAG_BYTES, PASS),
		LOAD(BPF_H, VALUE, FRAME, ETHERTYPE + 2),
		ALU(BPF_AND, VALUE, htons(0xfff)),
		IF(12, BPF_JNE, htons(f->vlan), PASS),
		ALU(BPF_ADD, FRAME, TAG_BYTES),
		GOTO(14, TYPE),
		GOTO(UNTAGGED, f->takes_untagged ? TYPE : PASS),
		[TYPE] = LOAD(BPF_H, VALUE, FRAME, ETHERTYPE),
		IF(17, BPF_JEQ, htons(ETH_P_IP), IPV4),
		IF(18, BPF_JEQ, htons(CABLE_ETHERTYPE), TAKE),
		IF(19, BPF_JNE, htons(ETH_P_ARP), PASS),
		LOAD(BPF_W, VALUE, FRAME, ARP_TARGET),
		IF(21, BPF_JEQ, (int32_t)htonl(f->ip), TAKE),
		GOTO(22, PASS),
		[IPV4] = LOAD(BPF_W, VALUE, FRAME, IP_TARGET),
		IF(24, BPF_JNE, (int32_t)htonl(f->ip), PASS),
		[TAKE] = LOAD(BPF_W, BPF_REG_2, CONTEXT, offsetof(struct xdp_md, rx_queue_index)),
		{ BPF_LD | BPF_DW, BPF_REG_1, BPF_PSEUDO_MAP_FD, 0, f->sockets },
		{ 0 },
		ALU(BPF_MOV, BPF_REG_3, XDP_PASS), /* the result if the queue has no socket */
		{ .code = BPF_JMP | BPF_CALL, .imm = BPF_FUNC_redirect_map },
		{ .code = BPF_JMP | BPF_EXIT },
		[PASS] = ALU(BPF_MOV, RESULT, XDP_PASS),
		{ .code = BPF_JMP | BPF_EXIT },
	};
	size_t start = f->ip != 0 ? 0 : TAKE, end = f->ip != 0 ? LENGTH : PASS;
	char name[BPF_OBJ_NAME_LEN];

	return bpf_prog_load(BPF_PROG_TYPE_XDP, name_of(f->ip, name), "Apache-2.0", code + start,
			     end - start, NULL);
}

struct attached {
	uint32_t id;   /* 0 if there is no program */
	uint32_t mode; /* XDP_FLAGS_*_MODE */
};

static struct attached find_attached(int index)
{
	static const uint32_t modes[] = { XDP_FLAGS_DRV_MODE, XDP_FLAGS_SKB_MODE };
	uint32_t id;

	for (size_t i = 0; index != 0 && i < ARRAY_LEN(modes); i++)
		if (bpf_xdp_query_id(index, (int)modes[i], &id) == 0 && id != 0)
			return (struct attached) { id, modes[i] };
	return (struct attached) { 0 };
}

/* Replaces `old`, or removes it if `program` is -1. Returns -EBUSY if its name lacks the prefix. */
static int replace(int index, struct attached old, const char *prefix, int program,
		   struct bpf_prog_info *ret_info)
{
	struct bpf_xdp_attach_opts options;
	uint32_t bytes = sizeof(*ret_info);
	int r = -EBUSY;

	memset(ret_info, 0, sizeof(*ret_info));
	memset(&options, 0, sizeof(options)); /* libbpf also checks the padding */
	options.sz = sizeof(options);
	options.old_prog_fd = bpf_prog_get_fd_by_id(old.id);
	if (options.old_prog_fd < 0)
		return options.old_prog_fd;
	if (bpf_obj_get_info_by_fd(options.old_prog_fd, ret_info, &bytes) == 0 &&
	    strncmp(ret_info->name, prefix, strlen(prefix)) == 0)
		r = bpf_xdp_attach(index, program, old.mode | XDP_FLAGS_REPLACE, &options);
	close(options.old_prog_fd);
	return r;
}

/* libbpf passes the driver's explanation only to its log function, which takes no context. */
static _Thread_local char *driver_message;

__attribute__((format(printf, 2, 0))) static int keep_message(enum libbpf_print_level level,
							      const char *format, va_list args)
{
	static const char start[] = "Kernel error message: ";
	char line[256];

	(void)level;
	vsnprintf(line, sizeof(line), format, args);
	const char *found = strstr(line, start);

	if (found && driver_message) {
		found += strlen(start);
		snprintf(driver_message, XDP_FILTER_REFUSAL_BYTES, "%.*s",
			 (int)strcspn(found, "\n"), found);
	}
	return 0;
}

static int attach_first(int index, int program, char refusal[XDP_FILTER_REFUSAL_BYTES])
{
	const uint32_t flags = XDP_FLAGS_UPDATE_IF_NOEXIST;
	libbpf_print_fn_t log = libbpf_set_print(keep_message);

	driver_message = refusal;
	int r = bpf_xdp_attach(index, program, flags | XDP_FLAGS_DRV_MODE, NULL);

	driver_message = NULL;
	libbpf_set_print(log);
	if (r == 0)
		return 0;
	if (!refusal[0])
		snprintf(refusal, XDP_FILTER_REFUSAL_BYTES, "%s", strerror(-r));
	return bpf_xdp_attach(index, program, flags | XDP_FLAGS_SKB_MODE, NULL);
}

int xdp_filter_attach(const struct xdp_filter *f, const char *interface,
		      char refusal[XDP_FILTER_REFUSAL_BYTES], struct netdev_error *error)
{
	int index = (int)if_nametoindex(interface), program = xdp_filter_load(f);
	struct attached old = find_attached(index);
	struct bpf_prog_info info = { 0 };

	if (program < 0)
		return netdev_fail(error, -EIO, "cannot load the XDP program for %s: %s", interface,
				   strerror(-program));
	refusal[0] = '\0';
	/* The driver may accept the filter by now, and removing a generic one keeps the link up. */
	if (old.mode == XDP_FLAGS_SKB_MODE && replace(index, old, PREFIX, -1, &info) == 0)
		old.id = 0;
	int r = old.id != 0 ? replace(index, old, PREFIX, program, &info)
			    : attach_first(index, program, refusal);

	close(program);
	if (r == -EBUSY && old.id != 0)
		return netdev_fail(error, r,
				   "%s already has the XDP program '%s' (ID %u): remove that "
				   "program, or use udp: or af_packet:",
				   interface, info.name, old.id);
	return r == 0 ? 0
		      : netdev_fail(error, -EIO, "cannot attach the XDP program to %s: %s",
				    interface, strerror(-r));
}

void xdp_filter_detach(const char *interface, uint32_t ip)
{
	int index = (int)if_nametoindex(interface);
	struct attached old = find_attached(index);
	struct bpf_prog_info unused;
	char name[BPF_OBJ_NAME_LEN];

	if (old.id != 0)
		(void)replace(index, old, name_of(ip, name), -1, &unused);
}

enum port_xdp xdp_filter_mode(const char *interface)
{
	struct attached program = find_attached((int)if_nametoindex(interface));

	if (program.id == 0)
		return PORT_XDP_NONE;
	return program.mode == XDP_FLAGS_DRV_MODE ? PORT_XDP_NATIVE : PORT_XDP_GENERIC;
}
