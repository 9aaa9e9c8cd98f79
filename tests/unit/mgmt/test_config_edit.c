/* SPDX-License-Identifier: Apache-2.0 */
/* Editing configuration text, and the rules for changing the settings of a running node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mgmt/cairnd/config/config_change.h"
#include "mgmt/common/config_edit.h"

#define BASE                                                                     \
	"[node]\nid = 0\ndata = \"/d\"\n[cluster]\nid = \"1\"\n[net]\ndevice = " \
	"\"udp:\"\naddress = \"10.0.0.1\"\n"
#define PEERS "[[peer]]\naddr = '10.0.0.2'\nid = 1\n# two\n[[peer]]\nid = 2\naddr = '10.0.0.3'\n"

static void keeps_comments_and_layout(void **state)
{
	static const struct {
		const char *before, *name, *value, *after;
	} cases[] = {
		{ "[cpu] # a\n  workers=1# b\n", "cpu.workers", "2",
		  "[cpu] # a\n  workers=2# b\n" },
		{ "[cpu]\ncores = [1, # ]\n 2] # c\n", "cpu.cores", "3,4",
		  "[cpu]\ncores = [3,4] # c\n" },
		{ "[node]\nname = \"a\\\"#\" # c", "node.name", "x\\\"",
		  "[node]\nname = \"x\\\\\\\"\" # c" },
		{ "[cpu]\nidle = 'wait'\n\n# next\n[net]\n", "cpu.workers", "2",
		  "[cpu]\nidle = 'wait'\nworkers = 2\n\n# next\n[net]\n" },
		{ "\xef\xbb\xbf[cpu]\r\nworkers = 1", "redis.open", "true",
		  "\xef\xbb\xbf[cpu]\r\nworkers = 1\r\n\r\n[redis]\r\nopen = true\r\n" },
		{ "[metrics]\nlisten = ''\n[redis]\nlisten = ''\n", "redis.listen", "\"a\"",
		  "[metrics]\nlisten = ''\n[redis]\nlisten = \"a\"\n" },
		{ "", "memory.value_bytes", "1GiB", "[memory]\nvalue_bytes = \"1GiB\"\n" },
		{ "[cpu]\n workers = 1\nidle = 'wait'", "cpu.workers", NULL,
		  "[cpu]\nidle = 'wait'" },
		{ "[cpu]\nworkers = 1 # why\n", "cpu.workers", NULL, "[cpu]\n# why\n" },
		{ "[cpu]\n", "net.mtu", NULL, "[cpu]\n" },
		{ PEERS, "peer.1.addr", "a",
		  "[[peer]]\naddr = \"a\"\nid = 1\n# two\n[[peer]]\nid = 2\naddr = '10.0.0.3'\n" },
		{ PEERS, "peer.3.addr", "a", PEERS "\n[[peer]]\nid = 3\naddr = \"a\"\n" },
		{ PEERS, "peer.1", NULL, "# two\n[[peer]]\nid = 2\naddr = '10.0.0.3'\n" },
		{ PEERS, "peer.4", NULL, PEERS },
	};
	struct problem p;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		char *text = strdup(cases[i].before);

		assert_int_equal(config_edit(&text, "f", cases[i].name, cases[i].value, &p), 0);
		assert_string_equal(text, cases[i].after);
		free(text);
	}
}

static void rejects_bad_names_and_values(void **state)
{
	static const char *const cases[][2] = {
		{ "workers", "1" },	 { "cpu.worker", NULL },  { "peer.7.addr", "a" },
		{ "peer.1.id", "2" },	 { "peer.1", "2" },	  { "cpu.workers", "" },
		{ "redis.open", "1" },	 { "cpu.cores", "1] x" }, { "cpu.workers", "1\n[net]" },
		{ "node.name", "a\nb" },
	};
	char *text = strdup(BASE);
	struct problem p;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		assert_true(config_edit(&text, "f", cases[i][0], cases[i][1], &p) < 0);
		assert_non_null(strstr(p.text, cases[i][0]));
		assert_string_equal(text, BASE);
	}
	free(text);
}

static void load(const char *text, struct config *c)
{
	struct problem p;

	assert_int_equal(config_edit_load(text, "/etc/cairn/node.toml", c, &p), 0);
}

static void a_removed_setting_is_ignored_and_can_only_be_unset(void **state)
{
	char *text = strdup(BASE
			    "[storage]\ndurability = 'all'\n[redis]\ncluster_mode = true\n"
			    "exec = 'atomic'\npipeline = 'by-key'\n");
	struct problem p;
	struct config c;

	(void)state;
	load(text, &c);
	assert_true(config_edit(&text, "f", "redis.exec", "one-key", &p) < 0);
	assert_non_null(strstr(p.cure, "is atomic or fails"));
	assert_int_equal(config_edit(&text, "f", "redis.exec", NULL, &p), 0);
	assert_int_equal(config_edit(&text, "f", "redis.cluster_mode", NULL, &p), 0);
	assert_string_equal(text,
			    BASE "[storage]\ndurability = 'all'\n[redis]\npipeline = 'by-key'\n");
	free(text);
}

static void undoes_edits_of_the_file(void **state)
{
	static struct config running, edited;
	char *text = strdup(BASE
			    "vlan = 0\n[timers]\nhello_us = 50000\n[cpu]\nworkers = 2\n"
			    "[[peer]]\nid = 1\naddr = '10.0.0.9'\nname = 'b'\n"
			    "[[peer]]\nid = 5\naddr = '10.0.0.5'\n");
	struct problem p;

	(void)state;
	load(BASE "[memory]\nkeys_max = 5000\n" PEERS, &running);
	load(text, &edited);
	assert_int_equal(config_change_undo(&text, &edited, &running, &p), 0);
	assert_null(strstr(text, "hello_us"));
	load(text, &edited);
	json_t *changes = config_change_list(&running, &edited);

	assert_int_equal(json_object_size(changes), 0);
	json_decref(changes);
	free(text);
}

static bool operator_may_set(const char *name, const char *quoted)
{
	json_t *changes = json_pack("{s:{s:s}}", name, "to", quoted);
	struct problem p;
	int rc = config_change_check_unprivileged(changes, changes, "/etc/cairn/node.toml", &p);

	if (rc == 0)
		rc = config_change_check(changes, &p);
	json_decref(changes);
	return rc == 0;
}

/* A new text setting may name a file, so it must be classified here. */
static void operators_cannot_name_files(void **state)
{
	static const char harmless[] =
		"node.name cluster.name redis.service_names redis.announce redis.tls_announce "
		"hosted.listen hosted.addresses";
	static struct config c;
	char name[64], value[1024];

	(void)state;
	load(BASE, &c);
	for (uint32_t i = 0; i < config_key_count(); i++) {
		struct problem p;
		char *text = strdup(BASE);
		struct config unused;

		config_key_name(i, name);
		bool takes_path = config_key_value(&c, i, value, sizeof(value))[0] == '"' &&
				  config_edit(&text, "f", name, "/a/path", &p) == 0 &&
				  config_parse_text(text, strlen(text), "f", &unused, &p) == 0;

		if (takes_path && !strstr(harmless, name))
			assert_false(operator_may_set(name, "\"/a/path\""));
		free(text);
	}
	assert_false(operator_may_set("peer.1.device", "\"memif:/a/path:0\""));
	assert_false(operator_may_set("redis.tls_key", "\"/etc/cairn/../other\""));
	assert_true(operator_may_set("redis.tls_key", "\"/etc/cairn/key.pem\""));
	assert_true(operator_may_set("memory.keys_max", "5000"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(keeps_comments_and_layout),
		cmocka_unit_test(rejects_bad_names_and_values),
		cmocka_unit_test(a_removed_setting_is_ignored_and_can_only_be_unset),
		cmocka_unit_test(undoes_edits_of_the_file),
		cmocka_unit_test(operators_cannot_name_files),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
