/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/net/tls.h"

#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <time.h>

#include "mgmt/common/log.h"

static uint64_t stamp_of(const char *path, uint64_t stamp)
{
	struct stat st;

	if (path[0] == 0 || stat(path, &st) < 0)
		return stamp + 1;
	uint64_t facts[] = { st.st_ino, (uint64_t)st.st_size, (uint64_t)st.st_ctim.tv_sec,
			     (uint64_t)st.st_ctim.tv_nsec };

	for (size_t i = 0; i < ARRAY_LEN(facts); i++)
		stamp = (stamp ^ facts[i]) * 0x100000001b3ull + 1;
	return stamp;
}

static SSL_CTX *load(struct tls *t)
{
	static const char *const settings[TLS_FILES] = { "tls_cert", "tls_key", "tls_ca" };
	const struct config *c = t->config;
	const char *const path[TLS_FILES] = { c->redis_tls_cert,
					      c->redis_tls_key[0] ? c->redis_tls_key
								  : c->redis_tls_cert,
					      c->redis_tls_ca };
	struct tls_fault fault;
	SSL_CTX *context = tls_files_load(path, &fault);

	if (!context)
		problem_set(&t->problem, PROBLEM_REDIS_CERTIFICATE, "[redis] %s \"%.300s\": %s; %s",
			    settings[fault.file], path[fault.file], fault.reason,
			    t->context ? "the previous certificate remains in use"
				       : "TLS is unavailable until this is fixed");
	return context;
}

static bool is_valid(struct tls_validity v, int64_t now)
{
	return v.from <= now && now <= v.until;
}

/* Without a valid certificate to keep, accept any dates, because the local clock may be wrong. */
static bool accept_dates(struct tls *t, SSL_CTX *context, int64_t now)
{
	struct tls_validity v = tls_files_validity(context);

	if (is_valid(v, now) || !t->context || !is_valid(t->valid, now)) {
		t->valid = v;
		return true;
	}
	t->retry_at = now < v.from ? v.from : 0;
	problem_set(&t->problem, PROBLEM_REDIS_CERTIFICATE,
		    "[redis] tls_cert \"%.300s\": a certificate in this file %s; the previous "
		    "certificate remains in use",
		    t->config->redis_tls_cert, now < v.from ? "is not valid yet" : "has expired");
	problem_cure(&t->problem, "install a valid certificate, and check this machine's clock");
	return false;
}

void tls_reload(struct tls *t)
{
	const struct config *c = t->config;
	uint64_t stamp = stamp_of(c->redis_tls_cert,
				  stamp_of(c->redis_tls_key, stamp_of(c->redis_tls_ca, 0)));
	int64_t now = time(NULL);
	bool retry = t->retry_at != 0 && now >= t->retry_at;

	if (c->redis_tls_cert[0] == 0 || (stamp == t->stamp && !retry))
		return;
	SSL_CTX *context = load(t);

	t->stamp = stamp;
	t->retry_at = 0;
	if (context && accept_dates(t, context, now)) {
		SSL_CTX_free(t->context); /* existing connections hold their own references */
		t->context = context;
		t->fingerprint = tls_files_fingerprint(SSL_CTX_get0_certificate(context));
		t->problem = (struct problem) { .id = PROBLEM_NONE };
		log_event(LOG_LEVEL_INFO, "certificate", "file=\"%s\"", c->redis_tls_cert);
	} else {
		SSL_CTX_free(context);
	}
}

bool tls_covers(const SSL_CTX *context, const char *host)
{
	X509 *certificate = SSL_CTX_get0_certificate(context);
	int result = X509_check_ip_asc(certificate, host, 0);
	bool is_name = result == -2; /* OpenSSL found no address in the text */

	return (is_name ? X509_check_host(certificate, host, 0, 0, NULL) : result) == 1;
}
