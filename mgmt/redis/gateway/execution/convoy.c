/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/execution/convoy.h"

bool convoy_follow(struct list *leaders, struct convoy_member *m, uint64_t id, bool creates)
{
	if (m->leads)
		return false;
	m->id = id;
	list_init(&m->link);
	list_init(&m->followers);
	LIST_FOREACH (link, leaders) {
		struct convoy_member *leader = CONTAINER(link, struct convoy_member, link);

		if (leader->id == id) {
			list_add(&leader->followers, &m->link);
			return true;
		}
	}
	m->leads = creates;
	if (creates)
		list_add(leaders, &m->link);
	return false;
}

void convoy_leave(struct list *leaders, struct convoy_member *m, uint64_t now_ns, uint64_t limit_ns)
{
	if (!m->leads)
		return;
	m->leads = false;
	list_remove(&m->link);
	for (struct list *link; (link = list_take(&m->followers));) {
		struct convoy_member *next = CONTAINER(link, struct convoy_member, link);

		next->leads = now_ns - next->began_ns < limit_ns;
		if (next->leads) {
			list_add(leaders, &next->link);
			list_join(&next->followers, &m->followers);
		}
		next->resume(next);
	}
}
