/* SPDX-License-Identifier: Apache-2.0 */
/* The shared configuration's files and rules. test_key_sync.c covers the register's protocol. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/os/clock.h"
#include "mgmt/os/file.h"
#include "mgmt/shared/shared_config.h"
#include "mgmt/shared/shared_settings.h"

#define TEXT	       "{\"revision\":4,\"host.1\":{\"id\":\"1\",\"value\":\"root@b\",\"disk\":9}}"
#define STATE_OF_0_5_0 "cairn-shared/1 8f396f8b abc 19 11 0\n" TEXT

static struct config config;
static struct shared_state stored;
static struct shared_config shared;
static char state_path[SHARED_PATH_BYTES], status_path[SHARED_PATH_BYTES];

static void set_status(struct shared_status status)
{
	struct shared_status_region region = { 0 };
	FILE *file = fopen(status_path, "w");

	seqlock_write(&region.version, region.words, &status, sizeof(status));
	assert_int_equal(fwrite(&region, sizeof(region), 1, file), 1);
	fclose(file);
}

static struct shared_status committed(void)
{
	return (struct shared_status) { paxos_digest(TEXT, strlen(TEXT)), 100, { 8, 9 } };
}

static int setup(void **state)
{
	(void)state;
	assert_non_null(crypto_portable());
	snprintf(config.node_data, sizeof(config.node_data), "/tmp/cairn-shared.XXXXXX");
	assert_non_null(mkdtemp(config.node_data));
	memcpy(config.node_runtime, config.node_data, sizeof(config.node_runtime));
	config_runtime_path(&config, SHARED_STATUS_FILE, status_path);
	set_status(committed());
	return file_replace(shared_state_path(&config, state_path), STATE_OF_0_5_0,
			    (struct file_options) { .transient = true });
}

static int teardown(void **state)
{
	(void)state;
	json_decref(shared.entries);
	shared.entries = NULL;
	unlink(state_path);
	unlink(status_path);
	return rmdir(config.node_data);
}

static void state_of_0_5_0_loads_and_truncation_is_detected(void **state)
{
	struct stat st;
	char text[256];

	(void)state;
	assert_int_equal(shared_state_load(state_path, &stored), 0);
	assert_true(stored.cluster == 0xabc && stored.promised == 25 && stored.accepted == 17);
	assert_int_equal(shared_state_save(state_path, &stored), 0);
	assert_true(file_read_text(state_path, text, sizeof(text)) > 0);
	assert_string_equal(text, STATE_OF_0_5_0);
	assert_int_equal(stat(state_path, &st), 0);
	assert_int_equal(st.st_mode & 0777, 0600);
	while (st.st_size-- > 0) {
		assert_int_equal(truncate(state_path, st.st_size), 0);
		assert_int_equal(shared_state_load(state_path, &stored), -EBADMSG);
	}
}

static void only_a_confirmed_revision_is_read(void **state)
{
	(void)state;
	assert_true(shared_config_read(&config, 100, &shared));
	assert_false(shared_config_read(&config, 101, &shared));
	set_status((struct shared_status) { .digest = 0, .confirmed_ns = 100 });
	assert_false(shared_config_read(&config, 100, &shared));
	set_status((struct shared_status) { .digest = 3, .confirmed_ns = 100 }); /* not yet saved */
	assert_false(shared_config_read(&config, 100, &shared));
	set_status((struct shared_status) { .digest = committed().digest,
					    .confirmed_ns = UINT64_MAX });
	assert_false(shared_config_read(&config, clock_now_ns(), &shared));
}

static void a_reused_id_inherits_nothing(void **state)
{
	(void)state;
	assert_true(shared_config_read(&config, 1, &shared));
	assert_string_equal(json_string_value(shared_config_of_node(&shared, "host", 1)), "root@b");
	shared.status.disk[1] = 10;
	assert_null(shared_config_of_node(&shared, "host", 1));
}

static void oversized_proposal_is_refused(void **state)
{
	json_t *entries =
		json_pack("{s:o}", SHARED_CLIENT_CA, json_sprintf("%*s", SHARED_TEXT_BYTES, ""));

	(void)state;
	assert_true(shared_config_read(&config, 1, &shared));
	assert_int_equal(shared_config_propose(&config, &shared, entries), -EFBIG);
	json_decref(entries);
}

static void merged_schedule_retains_the_most(void **state)
{
	static const int keep[][3] = { { 1, 0, 0 }, { 0, 1, 0 }, { 30, 7, 30 }, { 7, 30, 30 } };

	(void)state;
	for (size_t i = 0; i < 2 * ARRAY_LEN(keep); i++) {
		json_t *old = json_pack("{s:i, s:i}", "keep", keep[i / 2][0], "requested_s", 1);
		json_t *new = json_pack("{s:i, s:i}", "keep", keep[i / 2][1], "requested_s", 2);
		json_t *merged =
			shared_config_merge_schedules(i % 2 ? old : new, i % 2 ? new : old);

		json_object_set_new(new, "keep", json_integer(keep[i / 2][2]));
		assert_true(json_equal(merged, new));
		json_decref(old);
		json_decref(new);
		json_decref(merged);
	}
}

/* In release 0.4.0, `backups take` could make an outdated node's schedule the latest. */
static void merged_schedule_keeps_all_recipients_and_the_longest_period(void **state)
{
	const char *format = "{s:i, s:i, s:i, s:[s, s*]}";
	json_t *old = json_pack(format, "requested_s", 1, "keep", 7, "every_s", 24, "recipients",
				"a", "b");
	json_t *new = json_pack(format, "requested_s", 2, "keep", 7, "every_s", 5, "recipients",
				"a", NULL);
	json_t *merged = shared_config_merge_schedules(old, new);
	json_t *again = shared_config_merge_schedules(merged, old);

	(void)state;
	assert_int_equal(json_integer_value(json_object_get(merged, "keep")), 34);
	assert_true(json_equal(json_object_get(merged, "recipients"),
			       json_object_get(old, "recipients")));
	assert_true(json_equal(again, merged));
	json_decref(json_pack("[oooo]", old, new, merged, again));
}

static void renewal_keeps_the_listener_and_the_client_ca(void **state)
{
	json_t *settings =
		shared_settings_for_tls(NULL, "/etc/cairn/", "10.0.0.1:6379", "10.0.0.2:7000");

	(void)state;
	assert_string_equal(json_string_value(json_object_get(settings, "redis.tls_listen")),
			    "10.0.0.2:7000");
	assert_null(json_object_get(settings, "redis.tls_ca"));
	json_decref(settings);
}

static void hosts_are_plain_names(void **state)
{
	static const char *const bad[] = { NULL, "", "-v", "root@-v", "a,b", "a b", "a;b", "a\n" };

	(void)state;
	assert_true(shared_config_is_host("alice@db-1.example"));
	for (size_t i = 0; i < ARRAY_LEN(bad); i++)
		assert_false(shared_config_is_host(bad[i]));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(state_of_0_5_0_loads_and_truncation_is_detected,
						setup, teardown),
		cmocka_unit_test_setup_teardown(only_a_confirmed_revision_is_read, setup, teardown),
		cmocka_unit_test_setup_teardown(a_reused_id_inherits_nothing, setup, teardown),
		cmocka_unit_test_setup_teardown(oversized_proposal_is_refused, setup, teardown),
		cmocka_unit_test(merged_schedule_retains_the_most),
		cmocka_unit_test(merged_schedule_keeps_all_recipients_and_the_longest_period),
		cmocka_unit_test(renewal_keeps_the_listener_and_the_client_ca),
		cmocka_unit_test(hosts_are_plain_names),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
