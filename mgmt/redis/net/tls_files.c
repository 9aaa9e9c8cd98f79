/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/net/tls_files.h"

#include <openssl/err.h>
#include <string.h>
#include <time.h>

#include "replication/core/base.h"

static SSL_CTX *new_context(void)
{
	SSL_CTX *context = SSL_CTX_new(TLS_server_method());

	must(context != NULL);
	SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
	SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
	SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE |
					  SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
					  SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_session_id_context(context, (const uint8_t *)"cairn", 5);
	/* The empty passphrase prevents a prompt. */
	SSL_CTX_set_default_passwd_cb_userdata(context, (void *)"");
	return context;
}

static SSL_CTX *fail(SSL_CTX *context, enum tls_file file, struct tls_fault *ret_fault)
{
	unsigned long error = ERR_get_error();
	const char *reason = ERR_SYSTEM_ERROR(error) ? strerror(ERR_GET_REASON(error))
						     : ERR_reason_error_string(error);

	*ret_fault = (struct tls_fault) { file, reason ? reason : "cannot be used" };
	SSL_CTX_free(context);
	ERR_clear_error();
	return NULL;
}

SSL_CTX *tls_files_load(const char *const path[TLS_FILES], struct tls_fault *ret_fault)
{
	SSL_CTX *context = new_context();

	ERR_clear_error();
	if (SSL_CTX_use_certificate_chain_file(context, path[TLS_FILE_CERT]) != 1)
		return fail(context, TLS_FILE_CERT, ret_fault);
	if (SSL_CTX_use_PrivateKey_file(context, path[TLS_FILE_KEY], SSL_FILETYPE_PEM) != 1 ||
	    SSL_CTX_check_private_key(context) != 1)
		return fail(context, TLS_FILE_KEY, ret_fault);
	if (path[TLS_FILE_CA][0]) {
		SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
				   NULL);
		if (SSL_CTX_load_verify_file(context, path[TLS_FILE_CA]) != 1)
			return fail(context, TLS_FILE_CA, ret_fault);
	}
	ERR_clear_error();
	return context;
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

struct tls_validity tls_files_validity(SSL_CTX *context)
{
	struct tls_validity v = { INT64_MIN, INT64_MAX };
	STACK_OF(X509) *chain = NULL;

	intersect(&v, SSL_CTX_get0_certificate(context));
	SSL_CTX_get0_chain_certs(context, &chain);
	for (int i = 0; i < sk_X509_num(chain); i++)
		intersect(&v, sk_X509_value(chain, i));
	return v;
}

uint64_t tls_files_fingerprint(const X509 *certificate)
{
	uint8_t digest[EVP_MAX_MD_SIZE] = { 0 };
	uint64_t fingerprint = 0;

	(void)X509_digest(certificate, EVP_sha256(), digest, NULL);
	for (size_t i = 0; i < sizeof(fingerprint); i++)
		fingerprint = fingerprint << 8 | digest[i];
	return fingerprint;
}
