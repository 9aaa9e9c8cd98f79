/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/redis_users.h"

#include <string.h>

#include "mgmt/formats/kv_text.h"

static bool equal(struct cairn_bytes a, struct cairn_bytes b)
{
	return a.bytes == b.bytes && memcmp(a.data, b.data, a.bytes) == 0;
}

bool redis_users_is_key(struct cairn_bytes key)
{
	return equal(key, cairn_text(REDIS_USERS_KEY));
}

void redis_users_read(struct redis_users *u, struct cairn *client)
{
	struct cairn_result result;
	enum cairn_status status =
		cairn_read(client, cairn_text(REDIS_USERS_KEY), u->text, sizeof(u->text), &result);

	u->known = status == CAIRN_OK || status == CAIRN_NOT_FOUND;
	u->bytes = status == CAIRN_OK ? result.value_bytes : 0;
}

/* Remove and return the text up to the next separator. */
static struct cairn_bytes split(struct cairn_bytes *rest, char separator)
{
	const char *from = rest->data, *end = memchr(from, separator, rest->bytes);
	size_t bytes = end ? (size_t)(end - from) : rest->bytes, taken = bytes + (end != NULL);

	*rest = (struct cairn_bytes) { from + taken, rest->bytes - taken };
	return (struct cairn_bytes) { from, bytes };
}

static bool has_line(struct cairn_bytes lines, struct cairn_bytes line)
{
	while (lines.bytes > 0)
		if (equal(split(&lines, '\n'), line))
			return true;
	return false;
}

void redis_users_warn(const struct redis_users *cluster, struct cairn_bytes backup, bool restored,
		      struct feedback *o)
{
	struct cairn_bytes own = { cluster->text, cluster->bytes };
	struct cairn_bytes discarded = restored ? own : backup, kept = restored ? backup : own;
	bool warned = false;

	if (restored && !cluster->known)
		feedback_warn(o, "the backup's Redis users have replaced those of the cluster");
	while (discarded.bytes > 0) {
		struct cairn_bytes line = split(&discarded, '\n');

		if (has_line(kept, line))
			continue;
		if (!memchr(line.data, ' ', line.bytes)) {
			feedback_warn(o, "the Redis gateway's setting %s was %s",
				      kv_text_show(line),
				      restored ? "replaced with the backup's" : "not restored");
			continue;
		}
		split(&line, ' '); /* "user NAME RULES" */
		feedback_warn(
			o, "Redis user '%s' %s", kv_text_show(split(&line, ' ')),
			restored ? "was removed or changed, because the backup's users replace "
				   "the cluster's"
				 : "was not restored, because the cluster has its own users");
		warned = true;
	}
	if (warned)
		feedback_note(o,
			      "  fix: recreate the users that you need with cairnctl redis -- acl "
			      "setuser%s",
			      restored ? ""
				       : "; cairnutil get " REDIS_USERS_KEY
					 " BACKUP prints their rules");
}
