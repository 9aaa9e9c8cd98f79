/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/destination/remotes.h"

#include <stdio.h>
#include <string.h>

#define OPTION_LETTERS "abcdefghijklmnopqrstuvwxyz0123456789_"
#define NAME_LETTERS   OPTION_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ-. "

static const char lines[] = "type = s3,type = b2,type = azureblob,type = webdav,env_auth = false,";
static const char options[] =
	"access_key_id,access_tier,account,acl,bearer_token,bucket_acl,chunk_size,description,"
	"disable_checksum,disable_http2,endpoint,force_path_style,hard_delete,key,list_version,"
	"location_constraint,no_check_bucket,no_head,pass,provider,region,sas_url,"
	"secret_access_key,server_side_encryption,sse_kms_key_id,storage_class,"
	"upload_concurrency,upload_cutoff,url,user,v2_auth,vendor,";

static bool is_listed(const char *list, const char *text, size_t bytes)
{
	for (const char *at = list; *at; at += strcspn(at, ",") + 1)
		if (strcspn(at, ",") == bytes && memcmp(at, text, bytes) == 0)
			return true;
	return false;
}

bool backup_remote_is_confined(const char *location, const char *configuration, char *reason,
			       size_t reason_bytes)
{
	size_t name = strspn(location, NAME_LETTERS);
	const char *at = configuration;

	snprintf(reason, reason_bytes,
		 "an appliance needs a remote of type s3, b2, azureblob or webdav");
	if (name == 0 || location[name] != ':' || at[0] != '[' ||
	    strncmp(at + 1, location, name) != 0 || strncmp(at + 1 + name, "]\n", 2) != 0)
		return false;
	for (at += name + 3; *at; at += strspn(at, "\r\n")) {
		size_t line = strcspn(at, "\r\n"), option = strspn(at, OPTION_LETTERS);

		if (!is_listed(lines, at, line) &&
		    !(is_listed(options, at, option) && strncmp(at + option, " = ", 3) == 0)) {
			if (option != 0 && !is_listed("type,remote,", at, option))
				snprintf(reason, reason_bytes,
					 "an appliance does not accept the option '%.*s' of this "
					 "remote",
					 (int)option, at);
			return false;
		}
		at += line;
	}
	return true;
}
