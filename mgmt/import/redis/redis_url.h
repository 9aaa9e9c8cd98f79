/* SPDX-License-Identifier: Apache-2.0 */
/*
 * redis_url.h: the address of a Redis or Valkey server, and the credentials for it.
 *
 *   redis://[[USER:]PASSWORD@]HOST[:PORT][/DB]     also valkey://; rediss:// and valkeys:// use TLS
 *   unix://[[USER:]PASSWORD@]/PATH[?db=DB]         also redis+unix:// and valkey+unix://
 */
#ifndef CAIRN_MGMT_KV_REDIS_URL_H
#define CAIRN_MGMT_KV_REDIS_URL_H

#include <stdbool.h>
#include <stdint.h>

#define REDIS_URL_ALL_DATABASES UINT32_MAX

/*
 * With --host, the URL is sent without credentials, which keeps them out of the remote machine's
 * logs. The remote command reads a struct redis_login from the input with this name.
 */
#define REDIS_URL_LOGIN_INPUT "redis-login"

/* An empty string means that the value was not given. */
struct redis_login {
	char user[256];
	char password[8192]; /* large enough for the access tokens of managed services */
};

struct redis_url {
	char shown[512];   /* the URL without credentials */
	char address[256]; /* a host, or the path of a Unix socket */
	uint16_t port;	   /* 0 for a Unix socket */
	bool tls;
	uint32_t db; /* or REDIS_URL_ALL_DATABASES */
	struct redis_login login;
};

/* Return true for any SCHEME://, so that a mistyped URL is never printed as a file name. */
bool redis_url_is(const char *text);

/*
 * Parse text that satisfies redis_url_is(). Missing credentials are taken from CAIRN_REDIS_USER
 * and from CAIRN_REDIS_PASSWORD or REDISCLI_AUTH. Returns an exit code. The error that it prints
 * quotes no part of the URL.
 */
int redis_url_parse(const char *text, struct redis_url *url);

#endif
