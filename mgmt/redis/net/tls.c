/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/net/tls.h"

#include <openssl/err.h>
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

static bool fail(struct tls *t, const char *key, const char *path)
{
	unsigned long error = ERR_get_error();
	const char *reason = ERR_SYSTEM_ERROR(error) ? strerror(ERR_GET_REASON(error))
						     : ERR_reason_error_string(error);

	problem_set(&t->problem, PROBLEM_REDIS_CERTIFICATE, "[redis] %s \"%.300s\": %s; %s", key,
		    path, reason ? reason : "cannot be used",
		    t->context ? "the previous certificate remains in use"
			       : "TLS is unavailable until this is fixed");
	return false;
}

static bool load(struct tls *t, SSL_CTX *context)
{
	const struct config *c = t->config;
	const char *key = c->redis_tls_key[0] ? c->redis_tls_key : c->redis_tls_cert;

	SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
	SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
	SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE |
					  SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
					  SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_session_id_context(context, (const uint8_t *)"cairn", 5);
	SSL_CTX_set_default_passwd_cb_userdata(context,
					       (void *)""); /* never prompt for a passphrase */
	if (SSL_CTX_use_certificate_chain_file(context, c->redis_tls_cert) != 1)
		return fail(t, "tls_cert", c->redis_tls_cert);
	if (SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) != 1 ||
	    SSL_CTX_check_private_key(context) != 1)
		return fail(t, "tls_key", key);
	if (c->redis_tls_ca[0] == 0)
		return true;
	SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
	return SSL_CTX_load_verify_file(context, c->redis_tls_ca) == 1 ||
	       fail(t, "tls_ca", c->redis_tls_ca);
}

static int64_t unix_time(const ASN1_TIME *when)
{
	struct tm tm;

	return ASN1_TIME_to_tm(when, &tm) == 1 ? timegm(&tm) : 0;
}

static void intersect(struct tls_validity *v, const X509 *certificate)
{
	v->from = max_i64(v->from, unix_time(X509_get0_notBefore(certificate)));
	v->until = min_i64(v->until, unix_time(X509_get0_notAfter(certificate)));
}

static bool is_valid(struct tls_validity v, int64_t now)
{
	return v.from <= now && now <= v.until;
}

/* Without a valid certificate to keep, accept any dates, because the local clock may be wrong. */
static bool accept_dates(struct tls *t, SSL_CTX *context, int64_t now)
{
	struct tls_validity v = { INT64_MIN, INT64_MAX };
	STACK_OF(X509) *chain = NULL;

	intersect(&v, SSL_CTX_get0_certificate(context));
	SSL_CTX_get0_chain_certs(context, &chain);
	for (int i = 0; i < sk_X509_num(chain); i++)
		intersect(&v, sk_X509_value(chain, i));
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
	SSL_CTX *context = SSL_CTX_new(TLS_server_method());

	must(context != NULL);
	t->stamp = stamp;
	t->retry_at = 0;
	if (load(t, context) && accept_dates(t, context, now)) {
		SSL_CTX_free(t->context); /* existing connections hold their own references */
		t->context = context;
		t->problem = (struct problem) { .id = PROBLEM_NONE };
		log_event(LOG_LEVEL_INFO, "certificate", "file=\"%s\"", c->redis_tls_cert);
	} else {
		SSL_CTX_free(context);
	}
	ERR_clear_error();
}

bool tls_covers(const SSL_CTX *context, const char *host)
{
	X509 *certificate = SSL_CTX_get0_certificate(context);
	int result = X509_check_ip_asc(certificate, host, 0);
	bool is_name = result == -2; /* OpenSSL found no address in the text */

	return (is_name ? X509_check_host(certificate, host, 0, 0, NULL) : result) == 1;
}
