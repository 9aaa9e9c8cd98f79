/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reading and merging chains of incremental backups, and creating backup files while other
 * processes compete for their names.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <errno.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/backup/destination/source.h"
#include "mgmt/backup/file/chain.h"
#include "mgmt/backup/file/output.h"
#include "replication/core/base.h"
#include "replication/core/crc.h"

#define NIGHTS 9u

static char directory[] = "/tmp/cairn-backup-XXXXXX";

static int enter_dir(void **state)
{
	(void)state;
	memcpy(directory + sizeof(directory) - 7, "XXXXXX", 6);
	return mkdtemp(directory) && chdir(directory) == 0 ? 0 : -1;
}

static int leave_dir(void **state)
{
	char command[64];

	(void)state;
	snprintf(command, sizeof(command), "rm -r %s", directory);
	return chdir("/") == 0 && system(command) == 0 ? 0 : -1;
}

/* Version 0 means that the key was deleted, and a NULL value that it is unchanged. */
static void put(struct backup_writer *w, const char *key, uint64_t version, const char *value,
		const char *was)
{
	const char *text = value ? value : was;

	assert_int_equal(backup_add(w,
				    &(struct backup_record) {
					    .kind = version == 0 ? BACKUP_DELETED
						    : value	 ? BACKUP_VALUE
								 : BACKUP_UNCHANGED,
					    .key = (const uint8_t *)key,
					    .key_bytes = (uint16_t)strlen(key),
					    .value = (const uint8_t *)value,
					    .value_bytes = text ? (uint32_t)strlen(text) : 0,
					    .version = version,
					    .value_crc = text ? crc32c(text, strlen(text)) : 0 }),
			 0);
}

static void begin(struct backup_writer *w, const char *name, struct backup_head head)
{
	FILE *out = fopen(name, "w");

	assert_non_null(out);
	*w = (struct backup_writer) { 0 };
	head.begun_ms = head.begun_ms ? head.begun_ms : head.id;
	assert_int_equal(backup_begin(w, out, &head), 0);
}

static void end(struct backup_writer *w)
{
	assert_int_equal(backup_finish(w, 1), 0);
	fclose(w->out);
	backup_writer_free(w);
}

/*
 * Writes the backup of night i. The key "day" changes every night, "dayJ" exists from night J on,
 * and "brief" exists in even nights.
 */
static void night(uint32_t i)
{
	struct backup_writer w;
	char name[16], key[16], value[16], was[16];

	snprintf(name, sizeof(name), "night%u", i);
	begin(&w, name, (struct backup_head) { .cluster = 7, .id = i, .base = i - 1 });
	snprintf(value, sizeof(value), "%u", i);
	put(&w, "day", i, value, NULL);
	for (uint32_t j = 1; j <= i; j++) {
		snprintf(key, sizeof(key), "day%u", j);
		snprintf(was, sizeof(was), "of %u", j);
		put(&w, key, 1, j == i ? was : NULL, was);
	}
	if (i % 2 == 0 || i > 1)
		put(&w, "brief", i % 2 == 0 ? i : 0, i % 2 == 0 ? "here" : NULL, NULL);
	end(&w);
}

/* Checks that the files restore the data of night i. */
static void expect_night(const char *const *names, uint32_t count, uint32_t i)
{
	struct backup_chain c = { 0 };
	struct backup_record r;
	uint32_t seen = 0, days = 0;
	int rc = backup_chain_open(&c, names, count, -1);

	assert_int_equal(rc, 0);
	assert_int_equal(backup_chain_newest(&c)->head.id, i);
	assert_int_equal(backup_chain_check(&c), 0);
	assert_int_equal(c.values, i + 1 + (i % 2 == 0));
	while ((rc = backup_chain_next(&c, &r)) == 1) {
		char value[16];

		seen++;
		assert_int_equal(r.kind, BACKUP_VALUE);
		if (r.key_bytes == 3) {
			snprintf(value, sizeof(value), "%u", i);
			assert_int_equal(r.value_bytes, strlen(value));
			assert_memory_equal(r.value, value, r.value_bytes);
		}
		days += r.key_bytes > 3 && memcmp(r.key, "day", 3) == 0;
	}
	assert_int_equal(rc, 0);
	assert_int_equal(seen, c.values);
	assert_int_equal(days, i);
	backup_chain_close(&c);
}

static int open_named(const char *a, const char *b)
{
	const char *names[] = { a, b };
	struct backup_chain c = { 0 };
	int rc = backup_chain_open(&c, names, b ? 2 : 1, -1);

	if (!rc)
		rc = backup_chain_check(&c);
	backup_chain_close(&c);
	return rc;
}

static void corrections_cancel_earlier_records(void **state)
{
	const char *name = "corrected";
	struct backup_writer w;

	(void)state;
	night(1);
	night(2);
	begin(&w, name, (struct backup_head) { .cluster = 7, .id = 3, .base = 2 });
	put(&w, "day", 2, NULL, "2");
	put(&w, "day1", 1, NULL, "of 1");
	put(&w, "day2", 1, NULL, "of 2");
	put(&w, "brief", 2, NULL, "here");
	put(&w, "day3", 1, "cancelled", NULL);
	for (uint32_t version = 3; version < 5; version++) {
		put(&w, "brief", 0, NULL, NULL);
		put(&w, "day", 0, NULL, NULL);
		put(&w, "day", version, version == 3 ? "cancelled" : "3", NULL);
	}
	put(&w, "day3", 0, NULL, NULL);
	put(&w, "day3", 2, "of 3", NULL);
	w.end.corrected = 3;
	end(&w);
	expect_night(&name, 1, 3);
}

/* A chain opens from its files in any order, or from the newest if they share a directory. */
static void many_nights(void **state)
{
	static const char *const all[] = { "night4", "night9", "night1", "night7", "night2",
					   "night6", "night3", "night8", "night5" };

	(void)state;
	for (uint32_t i = 1; i <= NIGHTS; i++)
		night(i);
	expect_night(all, NIGHTS, NIGHTS);
	expect_night(&(const char *) { "night9" }, 1, 9);
	expect_night(&(const char *) { "./night4" }, 1, 4);
	expect_night((const char *[]) { "night1", "night6" }, 2, 6);
	expect_night(&(const char *) { directory }, 1, 9);
	assert_int_equal(rename("night5", "/tmp/cairn-backup-elsewhere"), 0);
	assert_int_equal(open_named("night9", NULL), -ENOLINK);
	assert_int_equal(open_named("night4", NULL), 0);
	assert_int_equal(rename("/tmp/cairn-backup-elsewhere", "night5"), 0);
}

/* A merged backup replaces its newest input as the base of later backups. */
static void joined(void **state)
{
	const char *name = "night5";
	struct backup_chain c = { 0 };
	FILE *out;

	(void)state;
	for (uint32_t i = 1; i <= NIGHTS; i++)
		night(i);
	assert_int_equal(backup_chain_open(&c, &name, 1, -1), 0);
	assert_int_equal(c.count, 5);
	assert_int_equal(backup_chain_check(&c), 0);
	out = fopen("joined", "w");
	assert_int_equal(backup_chain_join(&c, out), 0);
	fclose(out);
	backup_chain_close(&c);
	for (uint32_t i = 1; i <= 5; i++) {
		char old[16];

		snprintf(old, sizeof(old), "night%u", i);
		assert_int_equal(unlink(old), 0);
	}
	expect_night(&(const char *) { "joined" }, 1, 5);
	expect_night(&(const char *) { "night9" }, 1, 9);
	expect_night((const char *[]) { "night7", "joined" }, 2, 7);
}

/* After a disaster, the new cluster's first backup is a full one. */
static void another_cluster(void **state)
{
	struct backup_writer w;

	(void)state;
	night(1);
	night(2);
	begin(&w, "other", (struct backup_head) { .cluster = 8, .id = 3, .after = 2 });
	put(&w, "day", 3, "3", NULL);
	put(&w, "day1", 1, "of 1", NULL);
	put(&w, "day2", 1, "of 2", NULL);
	put(&w, "day3", 1, "of 3", NULL);
	end(&w);
	expect_night((const char *[]) { "other", "night1", "night2" }, 3, 3);
	expect_night((const char *[]) { "night1", "other" }, 2, 3);
	begin(&w, "strange", (struct backup_head) { .cluster = 9, .id = 9 });
	end(&w);
	assert_int_equal(open_named("night1", "strange"), -ENOTUNIQ);
}

static void incomplete_chains(void **state)
{
	struct backup_writer w;
	struct stat st;

	(void)state;
	night(1);
	night(2);
	night(3);
	assert_int_equal(stat("night3", &st), 0);
	assert_int_equal(truncate("night3", st.st_size - 1), 0);
	assert_int_equal(open_named("night3", NULL), -ENODATA);
	expect_night(&(const char *) { directory }, 1, 2); /* the newest intact one */
	assert_int_equal(open_named("none", NULL), -ENOENT);
	/* The backup names the first night as its base, but that has a different value. */
	begin(&w, "wrong", (struct backup_head) { .cluster = 7, .id = 4, .base = 1 });
	put(&w, "day1", 1, NULL, "of 9");
	end(&w);
	assert_int_equal(open_named("wrong", NULL), -ENXIO);
	/* A forged chain with a cycle. */
	begin(&w, "a", (struct backup_head) { .cluster = 7, .id = 5, .base = 6 });
	end(&w);
	begin(&w, "b", (struct backup_head) { .cluster = 7, .id = 6, .base = 5 });
	end(&w);
	assert_true(open_named("a", "b") < 0);
	assert_true(open_named("a", NULL) < 0);
}

/* If a key changed and appears twice, the newer value wins. */
static void changed_meanwhile(void **state)
{
	const char *name = "second";
	struct backup_chain c = { 0 };
	struct backup_writer w;
	struct backup_record r;

	(void)state;
	night(1);
	begin(&w, name, (struct backup_head) { .cluster = 7, .id = 2, .base = 1 });
	put(&w, "day", 1, NULL, "1");
	put(&w, "day", 2, "new", NULL);
	end(&w);
	assert_int_equal(backup_chain_open(&c, &name, 1, -1), 0);
	assert_int_equal(backup_chain_check(&c), 0);
	assert_int_equal(backup_chain_next(&c, &r), 1);
	assert_memory_equal(r.value, "new", 3);
	assert_int_equal(backup_chain_next(&c, &r), 0);
	backup_chain_close(&c);
}

/* ---- names ----------------------------------------------------------------------------------- */

static void write_text(const char *path, const char *text)
{
	FILE *f = fopen(path, "w");

	assert_non_null(f);
	fputs(text, f);
	fclose(f);
}

static void expect_text(const char *path, const char *text)
{
	char is[32] = "";
	FILE *f = fopen(path, "r");

	assert_non_null(f);
	assert_true(fread(is, 1, sizeof(is) - 1, f) > 0);
	fclose(f);
	assert_string_equal(is, text);
}

static void one_at_a_time(void **state)
{
	struct backup_output first = { 0 }, second = { 0 };

	(void)state;
	assert_int_equal(backup_output_open(&first, "x"), 0);
	assert_int_equal(backup_output_open(&second, "x"), -EBUSY);
	fputs("first", first.file);
	assert_int_equal(backup_output_keep(&first), 0);
	backup_output_close(&first);
	expect_text("x", "first");
	assert_int_equal(access("x.partial", F_OK), -1);
	assert_int_equal(backup_output_open(&second, "x"), -EEXIST);
	expect_text("x", "first");
}

static void existing_files_are_kept(void **state)
{
	struct backup_output o = { 0 };

	(void)state;
	assert_int_equal(backup_output_open(&o, "x"), 0);
	fputs("ours", o.file);
	write_text("x", "theirs");
	write_text("x.1", "theirs, too");
	assert_int_equal(backup_output_keep(&o), -EEXIST);
	assert_string_equal(o.path, "x.2");
	backup_output_close(&o);
	expect_text("x", "theirs");
	expect_text("x.1", "theirs, too");
	expect_text("x.2", "ours");
	write_text("y.partial", "theirs");
	assert_int_equal(backup_output_open(&o, "y"), -EEXIST);
	assert_string_equal(o.path, "y.partial");
	expect_text("y.partial", "theirs");
	assert_int_equal(symlink("nowhere", "z"), 0);
	assert_int_equal(backup_output_open(&o, "z"), -EEXIST);
}

/* However the previous process ended, its leftovers do not block the next one. */
static void interrupted(void **state)
{
	struct backup_output o = { 0 };

	(void)state;
	write_text("x.partial", BACKUP_MAGIC " and half of it");
	assert_int_equal(backup_output_open(&o, "x"), 0);
	fputs("whole", o.file);
	assert_int_equal(backup_output_keep(&o), 0);
	backup_output_close(&o);
	expect_text("x", "whole");
	assert_int_equal(backup_output_open(&o, "y"), 0);
	backup_output_close(&o);
	assert_int_equal(access("y.partial", F_OK), -1);
	assert_int_equal(backup_output_open(&o, "none/x"), -ENOENT);
}

static void largest_values_come_first(void **state)
{
	static const uint32_t sizes[] = { 5, 20000, 90000, 7, 30000, 70000 };
	static char text[90001];
	struct backup_chain c = { .largest_first = true };
	struct backup_writer w;
	struct backup_record r;
	char order[8] = "";

	(void)state;
	memset(text, 'x', sizeof(text) - 1);
	for (uint32_t id = 1; id <= 2; id++) {
		begin(&w, id == 1 ? "full" : "next",
		      (struct backup_head) { .id = id, .base = id - 1 });
		for (uint32_t i = 0; i < ARRAY_LEN(sizes); i++) {
			const char *value = text + sizeof(text) - 1 - sizes[i];
			const char key[] = { (char)('a' + i), 0 };

			put(&w, key, i < 3 ? 1 : id, id == 2 && i < 3 ? NULL : value, value);
		}
		end(&w);
	}
	assert_int_equal(backup_chain_open(&c, (const char *[]) { "next" }, 1, -1), 0);
	assert_int_equal(backup_chain_check(&c), 0);
	assert_int_equal(backup_chain_peek_large(&c), 90000);
	for (uint32_t i = 0; i < ARRAY_LEN(sizes); i++) {
		assert_int_equal(backup_chain_next(&c, &r), 1);
		order[i] = (char)r.key[0];
		assert_memory_equal(r.value, text, sizes[r.key[0] - 'a']);
	}
	assert_int_equal(backup_chain_next(&c, &r), 0);
	assert_string_equal(order, "cfebad");
	backup_chain_close(&c);
}

static void write_keys(const char *name, uint64_t cluster, uint64_t day, uint32_t keys)
{
	struct backup_writer w;
	char key[32];

	begin(&w, name, (struct backup_head) { .cluster = cluster, .id = day });
	for (uint32_t i = 0; i < keys; i++) {
		snprintf(key, sizeof(key), "key%u", i);
		put(&w, key, day, "v", NULL);
	}
	end(&w);
}

static bool suspects_loss(void)
{
	struct backup_chain c = { 0 };
	struct feedback o = { 0 };
	int rc = backup_source_open(&c, (const char *[]) { "." }, 1, -1, false, &o);

	backup_chain_close(&c);
	return rc != CTL_EXIT_OK && strstr(o.failure.text, "far fewer keys");
}

static void a_backup_after_a_loss_is_not_chosen(void **state)
{
	(void)state;
	write_keys("first", 7, 1, 50);
	write_keys("second", 7, 2, 5);
	assert_false(suspects_loss());
	assert_int_equal(rename("first", "cairn-2030-01-01T000000Z.kept"), 0);
	assert_true(suspects_loss());
	assert_int_equal(rename("cairn-2030-01-01T000000Z.kept", "first"), 0);
	write_keys("third", 7, 3, 0);
	assert_true(suspects_loss());
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(many_nights, enter_dir, leave_dir),
		cmocka_unit_test_setup_teardown(corrections_cancel_earlier_records, enter_dir,
						leave_dir),
		cmocka_unit_test_setup_teardown(largest_values_come_first, enter_dir, leave_dir),
		cmocka_unit_test_setup_teardown(a_backup_after_a_loss_is_not_chosen, enter_dir,
						leave_dir),
		cmocka_unit_test_setup_teardown(joined, enter_dir, leave_dir),
		cmocka_unit_test_setup_teardown(another_cluster, enter_dir, leave_dir),
		cmocka_unit_test_setup_teardown(incomplete_chains, enter_dir, leave_dir),
		cmocka_unit_test_setup_teardown(changed_meanwhile, enter_dir, leave_dir),
		cmocka_unit_test_setup_teardown(one_at_a_time, enter_dir, leave_dir),
		cmocka_unit_test_setup_teardown(existing_files_are_kept, enter_dir, leave_dir),
		cmocka_unit_test_setup_teardown(interrupted, enter_dir, leave_dir),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
