/* SPDX-License-Identifier: Apache-2.0 */
/* Imports from Redis: URLs, source checks, comparisons, and scans of a scripted server. */
#include <openssl/bio.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/cli/output.h"
#include "mgmt/formats/foreign_formats.h"
#include "mgmt/import/redis/redis_info.h"
#include "mgmt/import/redis/redis_scan.h"

#define ALL REDIS_URL_ALL_DATABASES

static int clear_environment(void **state)
{
	(void)state;
	return unsetenv("CAIRN_REDIS_USER") + unsetenv("CAIRN_REDIS_PASSWORD") +
	       unsetenv("REDISCLI_AUTH");
}

static void test_urls(void **state)
{
	static const struct {
		const char *text, *shown, *address, *user, *password;
		uint32_t port, db;
	} cases[] = {
		{ "redis://h", "redis://h", "h", "", "", 6379, ALL },
		{ "VALKEY://p@h:1/", "valkey://h:1/", "h", "", "p", 1, ALL },
		{ "rediss://u:a%40%2f+@[::1]:7/20", "rediss://[::1]:7/20", "::1", "u", "a@/+", 7,
		  20 },
		{ "redis://:a@b/c:d@h?db=0", "redis://h?db=0", "h", "", "a@b/c:d", 6379, 0 },
		{ "unix:///a@b%20c", "unix:///a@b%20c", "/a@b c", "", "", 0, ALL },
		{ "unix://u:p@/s?db=3", "unix:///s?db=3", "/s", "u", "p", 0, 3 },
	};
	static const char *const invalid[] = { "redis://",
					       "http://h",
					       "redis://h:0",
					       "redis://h:65536",
					       "redis://h:1x",
					       "redis://h/-1",
					       "redis://h/4294967295",
					       "redis://::1",
					       "redis://[::1",
					       "redis://:%@h",
					       "redis://:%00@h",
					       "redis://h?password=a@b",
					       "redis://h/1?ssl=true",
					       "unix://s" };
	struct redis_url url;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		assert_int_equal(redis_url_parse(cases[i].text, &url), CTL_EXIT_OK);
		assert_string_equal(url.shown, cases[i].shown);
		assert_string_equal(url.address, cases[i].address);
		assert_string_equal(url.login.user, cases[i].user);
		assert_string_equal(url.login.password, cases[i].password);
		assert_int_equal(url.port, cases[i].port);
		assert_int_equal(url.db, cases[i].db);
		assert_int_equal(url.tls, strncmp(cases[i].text, "rediss", 6) == 0);
	}
	for (size_t i = 0; i < ARRAY_LEN(invalid); i++) {
		assert_true(redis_url_is(invalid[i]));
		assert_int_equal(redis_url_parse(invalid[i], &url), CTL_EXIT_USAGE);
	}
	assert_false(redis_url_is("./redis://h"));
	setenv("CAIRN_REDIS_PASSWORD", "100%", 1);
	assert_int_equal(redis_url_parse("redis://u@h", &url), CTL_EXIT_OK);
	assert_string_equal(url.login.user, "u");
	assert_string_equal(url.login.password, "100%");
	assert_int_equal(redis_url_parse("redis://u:p@h", &url), CTL_EXIT_OK);
	assert_string_equal(url.login.password, "p");
}

static void test_source_checks(void **state)
{
	static const char *const incomplete[] = {
		"redis_mode:sentinel",	    "server_mode:cluster",
		"cluster_enabled:1",	    "loading:1",
		"async_loading:1",	    "master_link_status:down",
		"master_sync_in_progress:1"
	};
	char text[128] = "loading:0\r\n# Keyspace\r\ndb300:keys=7,expires=2\r\ndb4:keys=1\r\n";
	struct redis_info info = { .text = text };
	struct redis_database db = { 0 };
	const char *fix;

	(void)state;
	assert_null(redis_info_problem(&info, &fix));
	assert_true(redis_info_database(&info, 0, &db) && db.number == 4);
	assert_true(redis_info_database(&info, 5, &db) && db.number == 300);
	assert_true(db.keys == 7 && db.keys_with_ttl == 2);
	assert_false(redis_info_database(&info, 301, &db));
	snprintf(text, sizeof(text),
		 "\ndb0:keys=1\r\ndb1:keys=1,expires=0,subexpiry=2\r\ndb2:keys=1,subexpiry=0\r\n"
		 "db3:keys=1,keys_with_volatile_items=1\r\n");
	for (uint32_t i = 0; i < 4; i++)
		assert_true(redis_info_database(&info, i, &db) && db.has_field_ttls == i % 2);
	for (size_t i = 0; i < ARRAY_LEN(incomplete); i++) {
		snprintf(text, sizeof(text), "%s\r\n# Keyspace\r\n", incomplete[i]);
		assert_non_null(redis_info_problem(&info, &fix));
	}
	text[0] = '\0';
	assert_non_null(redis_info_problem(&info, &fix));
}

static void test_rdb_detection(void **state)
{
	(void)state;
	assert_true(foreign_is_rdb(cairn_text("REDIS0010\xfa")));
	assert_true(foreign_is_rdb(cairn_text("VALKEY080\xfa")));
	assert_false(foreign_is_rdb(cairn_text("REDIS0010\tvalue\n")));
	assert_false(foreign_is_rdb(cairn_text("REDIS0010")));
}

/* Each character becomes a field name or value. */
static struct redis_entry hash_of(const char *fields, int64_t expires_ms)
{
	struct redis_entry e = { .type = ITEM_HASH, .expires_ms = expires_ms };

	for (; *fields; fields++)
		buffer_add_field(&e.value, (struct text) { (const uint8_t *)fields, 1 });
	return e;
}

static bool matches(struct redis_entry source, struct redis_entry copy)
{
	struct buffer buf = { 0 };
	struct redis_stored stored = { true, redis_entry_encode(&copy, &buf), copy.expires_ms, 0 };
	bool same = redis_entry_difference(&source, &stored, 100) == NULL;

	buffer_free(&buf);
	buffer_free(&source.value);
	buffer_free(&copy.value);
	return same;
}

static void test_comparison(void **state)
{
	struct redis_entry string = hash_of("a1", 0);

	(void)state;
	string.type = ITEM_STRING;
	assert_false(matches(hash_of("a1", 0), string));
	assert_true(matches(hash_of("a1b2", 0), hash_of("b2a1", 0)));
	assert_false(matches(hash_of("a1b2", 0), hash_of("a2b1", 0)));
	assert_false(matches(hash_of("a1", 0), hash_of("a1b2", 0)));
	assert_true(matches(hash_of("a1", 500), hash_of("a1", 600)));
	assert_false(matches(hash_of("a1", 500), hash_of("a1", 601)));
	assert_false(matches(hash_of("a1", 500), hash_of("a1", 399)));
	assert_false(matches(hash_of("a1", 0), hash_of("a1", 1)));
	assert_false(matches(hash_of("a1", 1), hash_of("a1", 0)));
}

static bool keep_status(void *user, struct redis_entry *entries, size_t count)
{
	assert_int_equal(count, 1);
	*(enum redis_status *)user = entries->status;
	return true;
}

/* Scan a server that sends these replies and then closes the connection. */
static enum redis_status scan_replies(const char *replies)
{
	enum redis_status status = REDIS_FAILED;
	struct redis_link link = { 0 };
	struct redis_scan scan = { .link = &link, .consume = keep_status, .user = &status };
	int ends[2];

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
	assert_int_equal(write(ends[1], replies, strlen(replies)), strlen(replies));
	shutdown(ends[1], SHUT_WR);
	link.context = redisConnectFd(ends[0]);
	link.stream = BIO_new_socket(ends[0], BIO_NOCLOSE);
	bool complete = redis_scan_run(&scan);

	assert_int_equal(complete, link.rc == CTL_EXIT_OK);
	assert_int_equal(complete, status != REDIS_FAILED);
	redis_link_close(&link);
	close(ends[1]);
	return status;
}

#define PAGE   "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nk\r\n"
#define STRING PAGE "+string\r\n:1\r\n"
#define HASH   PAGE "+hash\r\n:1\r\n:80\r\n"
#define FIELDS "*2\r\n$1\r\nf\r\n$1\r\nv\r\n"
#define NO_TTL ":-1\r\n:-1\r\n:-1\r\n" /* a slow PTTL is repeated */

static void test_scan(void **state)
{
	static const struct {
		const char *replies;
		enum redis_status status;
	} cases[] = {
		{ STRING "$1\r\nv\r\n" NO_TTL, REDIS_PENDING },
		{ HASH FIELDS "*1\r\n:-1\r\n" NO_TTL, REDIS_PENDING },
		{ HASH FIELDS "-ERR unknown command\r\n" NO_TTL, REDIS_PENDING },
		{ HASH FIELDS "*1\r\n:5000\r\n", REDIS_FIELD_TTL },
		{ HASH FIELDS "-NOPERM\r\n", REDIS_DENIED },
		{ PAGE "+ReJSON-RL\r\n", REDIS_UNSUPPORTED },
		{ PAGE "+string\r\n:1048577\r\n", REDIS_TOO_LARGE },
		{ PAGE "+hash\r\n:1048577\r\n", REDIS_TOO_LARGE },
		{ PAGE "+none\r\n", REDIS_GONE },
		{ STRING "$-1\r\n", REDIS_GONE },
		{ STRING "-WRONGTYPE\r\n", REDIS_GONE },
		{ STRING "$1\r\nv\r\n:-2\r\n", REDIS_GONE },
		{ STRING "$1\r\nv\r\n:0\r\n", REDIS_GONE },
		{ HASH "*0\r\n", REDIS_GONE },
		{ HASH "*1\r\n$1\r\nf\r\n", REDIS_FAILED },
		{ PAGE "-MOVED 1 h:1\r\n", REDIS_FAILED },
		{ STRING "-LOADING\r\n", REDIS_FAILED },
		{ STRING "$1\r\nv\r\n", REDIS_FAILED },
		{ "*2\r\n:0\r\n*0\r\n", REDIS_FAILED },
		{ "HTTP/1.1 400\r\n", REDIS_FAILED },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++)
		assert_int_equal(scan_replies(cases[i].replies), cases[i].status);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_urls, clear_environment, clear_environment),
		cmocka_unit_test(test_source_checks),
		cmocka_unit_test(test_rdb_detection),
		cmocka_unit_test(test_comparison),
		cmocka_unit_test(test_scan),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
