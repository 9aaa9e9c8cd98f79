/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/nic/nic_use.h"

#include <fcntl.h>
#include <glob.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <sched.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "replication/core/base.h"

#define NAMESPACES_MAX 1024u /* remembered as visited; further ones may be visited twice */

typedef bool message_test(const struct nlmsghdr *message, uint32_t index);

static const struct rtattr *find_attribute(const void *start, size_t bytes, unsigned short type)
{
	int left = (int)bytes;

	for (const struct rtattr *a = start; RTA_OK(a, left); a = RTA_NEXT(a, left))
		if ((a->rta_type & NLA_TYPE_MASK) == type)
			return a;
	return NULL;
}

static bool has_value(const struct rtattr *attribute, uint32_t value)
{
	return attribute && RTA_PAYLOAD(attribute) == sizeof(value) &&
	       memcmp(RTA_DATA(attribute), &value, sizeof(value)) == 0;
}

static bool is_route_through(const struct nlmsghdr *message, uint32_t index)
{
	return has_value(
		find_attribute(RTM_RTA(NLMSG_DATA(message)), RTM_PAYLOAD(message), RTA_OIF), index);
}

/* The link of a veth is its peer, and not a lower interface. */
static bool is_stacked_on(const struct nlmsghdr *message, uint32_t index)
{
	const struct rtattr *all = IFLA_RTA(NLMSG_DATA(message));
	const struct rtattr *info = find_attribute(all, IFLA_PAYLOAD(message), IFLA_LINKINFO);
	const struct rtattr *kind =
		info ? find_attribute(RTA_DATA(info), RTA_PAYLOAD(info), IFLA_INFO_KIND) : NULL;

	return kind && has_value(find_attribute(all, IFLA_PAYLOAD(message), IFLA_LINK), index) &&
	       find_attribute(all, IFLA_PAYLOAD(message), IFLA_LINK_NETNSID) &&
	       strcmp(RTA_DATA(kind), "veth") != 0 && strcmp(RTA_DATA(kind), "netkit") != 0;
}

/* Returns true if any message of a dump passes the test. Closes the socket. */
static bool search_dump(int fd, uint16_t type, message_test *test, uint32_t index)
{
	static _Alignas(struct nlmsghdr) char buffer[32768];
	struct {
		struct nlmsghdr header;
		struct ifinfomsg body; /* every request starts with the address family */
	} request = { { sizeof(request), type, NLM_F_REQUEST | NLM_F_DUMP, 1, 0 },
		      { .ifi_family = type == RTM_GETROUTE ? AF_INET : AF_UNSPEC } };
	bool found = false, done = fd < 0 || send(fd, &request, sizeof(request), 0) < 0;

	while (!done && !found) {
		ssize_t left = recv(fd, buffer, sizeof(buffer), 0);

		done = left <= 0;
		for (const struct nlmsghdr *m = (const void *)buffer; !done && NLMSG_OK(m, left);
		     m = NLMSG_NEXT(m, left)) {
			done = m->nlmsg_type == NLMSG_DONE || m->nlmsg_type == NLMSG_ERROR;
			found |= !done && test(m, index);
		}
	}
	if (fd >= 0)
		close(fd);
	return found;
}

static int open_netlink(void)
{
	return socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
}

/* A socket stays in the namespace in which it was created. */
static int open_netlink_in(const char *path, int home)
{
	int other = open(path, O_RDONLY | O_CLOEXEC), fd = -1;

	if (other < 0)
		return -1;
	if (setns(other, CLONE_NEWNET) == 0) {
		fd = open_netlink();
		must(setns(home, CLONE_NEWNET) == 0);
	}
	close(other);
	return fd;
}

static bool is_used_elsewhere(uint32_t index, int home)
{
	static ino_t visited[NAMESPACES_MAX];
	size_t count = 0;
	bool found = false;
	struct stat st;
	glob_t paths;

	/* Entering its own namespace proves that this process could return to it. */
	if (fstat(home, &st) < 0 || setns(home, CLONE_NEWNET) < 0 ||
	    glob("{/run/netns/*,/proc/[0-9]*/ns/net}", GLOB_BRACE | GLOB_NOSORT, NULL, &paths) != 0)
		return false;
	visited[count++] = st.st_ino;
	for (size_t i = 0; i < paths.gl_pathc && !found; i++) {
		bool skip = stat(paths.gl_pathv[i], &st) < 0;

		for (size_t k = 0; k < count; k++)
			skip |= visited[k] == st.st_ino;
		if (skip)
			continue;
		if (count < NAMESPACES_MAX)
			visited[count++] = st.st_ino;
		found = search_dump(open_netlink_in(paths.gl_pathv[i], home), RTM_GETLINK,
				    is_stacked_on, index);
	}
	globfree(&paths);
	return found;
}

const char *nic_use_find(const char *interface)
{
	uint32_t index = if_nametoindex(interface);

	if (index == 0)
		return NULL;
	if (search_dump(open_netlink(), RTM_GETROUTE, is_route_through, index))
		return "IPv4 address or route";
	int home = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
	bool used = home >= 0 && is_used_elsewhere(index, home);

	if (home >= 0)
		close(home);
	return used ? "interface in a container" : NULL;
}
