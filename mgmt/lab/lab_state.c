/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/lab/lab_state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/os/file.h"

#define BYTES_PER_KEY 384u /* room for key and value of an average record */

void lab_state_path(const struct lab *lab, const char *file, char out[LAB_PATH_BYTES])
{
	snprintf(out, LAB_PATH_BYTES, "%s/%s", lab->dir, file);
}

void lab_state_node_path(const struct lab *lab, uint32_t node, const char *file,
			 char out[LAB_PATH_BYTES])
{
	snprintf(out, LAB_PATH_BYTES, "%s/node%u%s%s", lab->dir, node, *file ? "/" : "", file);
}

enum lab_links lab_state_links_named(const char *name)
{
	static const char *const names[] = { LAB_LINKS_NAMES };

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		if (strcmp(name, names[i]) == 0)
			return (enum lab_links)i;
	return LAB_MEMIF;
}

const char *lab_state_address(const struct lab *lab, uint32_t node, char out[16])
{
	uint32_t own = (uint32_t)(lab->cluster >> 8);

	if (lab->links == LAB_UDP)
		snprintf(out, 16, "127.%u.%u.%u", own >> 8 & 127, own & 255, (uint8_t)(node + 1));
	else
		snprintf(out, 16, "10.77.0.%u", (uint8_t)(node + 1));
	return out;
}

void lab_state_endpoint(const struct lab *lab, uint32_t node, char out[32])
{
	char address[16];

	if (!lab_state_has_switch(lab))
		snprintf(out, 32, "%s:%u", lab_state_address(lab, node, address), lab->port_base);
	else
		snprintf(out, 32, "127.0.0.1:%u", lab->gateway[node]);
}

static const char *own_address(const struct lab *lab, uint32_t node, uint16_t port, char out[32])
{
	uint32_t own = (uint32_t)(lab->cluster >> 8);

	snprintf(out, 32, "127.%u.%u.%u:%u", own >> 8 & 255, own & 255, node + 1, port);
	return out;
}

const char *lab_state_listen(const struct lab *lab, uint32_t node, char out[32])
{
	return own_address(lab, node, LAB_LISTEN_PORT, out);
}

const char *lab_state_metrics(const struct lab *lab, uint32_t node, char out[32])
{
	return own_address(lab, node, LAB_METRICS_PORT, out);
}

const char *lab_state_redis(const struct lab *lab, uint32_t node, char out[LAB_PATH_BYTES])
{
	if (!lab_state_has_namespaces(lab))
		return own_address(lab, node, LAB_REDIS_PORT, out);
	snprintf(out, LAB_PATH_BYTES, "%s/node%u/clients.sock", lab->run, node);
	return out;
}

void lab_state_control(const struct lab *lab, uint32_t node, char out[LAB_PATH_BYTES])
{
	lab_file_control(lab->run, node, out);
}

int lab_state_make_run(struct lab *lab)
{
	char path[LAB_PATH_BYTES];

	snprintf(lab->run, sizeof(lab->run), "/dev/shm/%s", lab->memif_socket);
	if (mkdir(lab->run, 0700) < 0) {
		snprintf(lab->run, sizeof(lab->run), "%.80s/run", lab->dir);
		if (mkdir(lab->run, 0700) < 0)
			goto failed;
	}
	for (uint32_t i = 0; i < NODES_MAX; i++) {
		snprintf(path, sizeof(path), "%s/node%u", lab->run, i);
		if (mkdir(path, 0700) < 0)
			goto failed;
	}
	return CTL_EXIT_OK;

failed:
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0503", "make the directory writable",
			   "cannot create '%s': %s", lab->run, strerror(errno));
}

static json_t *links_json(const struct lab *lab, json_t *o)
{
	json_t *names = json_array();
	char name[32];

	if (lab_state_has_switch(lab)) {
		json_object_set_new(o, "memif_socket", json_string(lab->memif_socket));
		json_object_set_new(o, "memif_client_first", json_integer(lab->ports));
		json_object_set_new(o, "memif_clients", json_integer(LAB_CLIENTS));
	}
	if (!lab_state_has_namespaces(lab)) {
		for (uint32_t i = 0; i < lab->nodes; i++)
			json_array_append_new(names, json_string(lab_state_metrics(lab, i, name)));
		json_object_set_new(o, "metrics", names);
		return o;
	}
	for (uint32_t i = 0; i < lab->nodes; i++) {
		snprintf(name, sizeof(name), "cairn-%s-n%u", lab->tag, i);
		json_array_append_new(names, json_string(name));
	}
	snprintf(name, sizeof(name), "cairn-%s", lab->tag);
	json_object_set_new(o, "bridge", json_string(name));
	json_object_set_new(o, "netns", names);
	if (lab->links == LAB_ROUTED)
		json_object_set_new(o, "router", json_sprintf("cairn-%s-r", lab->tag));
	return o;
}

/* Who takes part, and how fast. */
static void service_json(const struct lab *lab, json_t *o)
{
	json_t *timers = json_object(), *witnesses = json_array(), *ports = json_array();

#define LAB_TIMER(name, value)                  \
	if (lab->timers.name != LAB_TIMER_AUTO) \
		json_object_set_new(timers, #name, json_integer((json_int_t)lab->timers.name));
	LAB_TIMERS(LAB_TIMER)
#undef LAB_TIMER
	for (uint32_t i = 0; i < NODES_MAX; i++) {
		if (lab->witnesses >> i & 1)
			json_array_append_new(witnesses, json_integer(i));
		if (i < lab->ports)
			json_array_append_new(ports, json_integer(lab->gateway[i]));
	}
	json_object_set_new(o, "engine", json_string(lab->engine));
	json_object_set_new(o, "reads", json_string(lab->reads));
	json_object_set_new(o, "founders", json_integer(lab->founders));
	json_object_set_new(o, "witnesses", witnesses);
	json_object_set_new(o, "timers", timers);
	json_object_set_new(o, "ports", json_integer(lab->ports));
	json_object_set_new(o, "gateway_ports", ports);
}

json_t *lab_state_json(const struct lab *lab)
{
	json_t *gateway = json_array(), *control = json_array(), *redis = json_array();
	char text[LAB_PATH_BYTES], hex[24];
	json_t *o;

	for (uint32_t i = 0; i < lab->nodes; i++) {
		lab_state_endpoint(lab, i, text);
		json_array_append_new(gateway, json_string(text));
		lab_state_control(lab, i, text);
		json_array_append_new(control, json_string(text));
		if (lab->redis)
			json_array_append_new(redis, json_string(lab_state_redis(lab, i, text)));
	}
	snprintf(hex, sizeof(hex), "%016" PRIx64, lab->cluster);
	o = json_pack("{s:s, s:s, s:s, s:s, s:s, s:I, s:I, s:I, s:I}", "schema", "cairn.lab/1",
		      "state", lab->up ? "up" : "starting", "dir", lab->dir, "links",
		      lab_state_links(lab), "tag", lab->tag, "nodes", (json_int_t)lab->nodes,
		      "shards", (json_int_t)lab->shards, "workers", (json_int_t)lab->workers,
		      "port_base", (json_int_t)lab->port_base);
	json_object_set_new(o, "cluster", json_string(hex));
	json_object_set_new(o, "for_backup", json_boolean(lab->for_backup));
	json_object_set_new(o, "idle", json_string(lab->idle));
	json_object_set_new(o, "hugepages", json_boolean(lab->hugepages));
	json_object_set_new(o, "keys", json_integer((json_int_t)lab->keys));
	json_object_set_new(o, "value_bytes", json_integer((json_int_t)lab->value_bytes));
	json_object_set_new(o, "wal_bytes", json_integer((json_int_t)lab->wal_bytes));
	json_object_set_new(o, "fault", json_string(lab->fault));
	json_object_set_new(o, "run", json_string(lab->run));
	json_object_set_new(o, "control", control);
	json_object_set_new(o, "gateway", gateway);
	json_object_set_new(o, "redis", redis);
	service_json(lab, o);
	return links_json(lab, o);
}

int lab_state_save(const struct lab *lab)
{
	char path[LAB_PATH_BYTES], next[LAB_PATH_BYTES];
	struct file_options options = { .temporary = next, .transient = true };
	json_t *o = lab_state_json(lab);
	char *text = json_dumps(o, JSON_INDENT(2));
	int rc;

	lab_state_path(lab, "lab.json", path);
	lab_state_path(lab, "lab.json.next", next);
	rc = text ? file_replace(path, text, options) : -ENOMEM;
	free(text);
	json_decref(o);
	if (rc == 0)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0503",
			   "check the directory's permissions and free space",
			   "cannot write '%s': %s", path, strerror(-rc));
}

static void copy_text(const json_t *o, const char *name, char *out, size_t bytes)
{
	const char *text = json_string_value(json_object_get(o, name));

	snprintf(out, bytes, "%s", text ? text : "");
}

static uint64_t number(const json_t *o, const char *name)
{
	json_int_t value = json_integer_value(json_object_get(o, name));

	return value > 0 ? (uint64_t)value : 0;
}

static void service_from_json(const json_t *o, struct lab *lab)
{
	const json_t *timers = json_object_get(o, "timers"), *value;
	size_t i;

	copy_text(o, "engine", lab->engine, sizeof(lab->engine));
	copy_text(o, "reads", lab->reads, sizeof(lab->reads));
#define LAB_TIMER(name, value) \
	lab->timers.name = json_object_get(timers, #name) ? number(timers, #name) : LAB_TIMER_AUTO;
	LAB_TIMERS(LAB_TIMER)
#undef LAB_TIMER
	lab->founders = (uint32_t)number(o, "founders");
	lab->ports = (uint32_t)number(o, "ports");
	json_array_foreach(json_object_get(o, "witnesses"), i, value)
	{
		lab->witnesses |= 1u << (json_integer_value(value) % NODES_MAX);
	}
	json_array_foreach(json_object_get(o, "gateway_ports"), i, value)
	{
		if (i < NODES_MAX)
			lab->gateway[i] = (uint16_t)json_integer_value(value);
	}
}

uint64_t lab_state_value_bytes(uint64_t keys)
{
	return max_u64(round_up(keys * BYTES_PER_KEY, 4096), LAB_VALUE_BYTES_MIN);
}

/* false: it lacks something that this program writes. */
static bool lab_from_json(const json_t *o, struct lab *lab)
{
	char text[64];

	copy_text(o, "state", text, sizeof(text));
	lab->up = strcmp(text, "up") == 0;
	copy_text(o, "links", text, sizeof(text));
	lab->links = lab_state_links_named(text);
	copy_text(o, "run", lab->run, sizeof(lab->run));
	copy_text(o, "tag", lab->tag, sizeof(lab->tag));
	copy_text(o, "memif_socket", lab->memif_socket, sizeof(lab->memif_socket));
	copy_text(o, "idle", lab->idle, sizeof(lab->idle));
	copy_text(o, "fault", lab->fault, sizeof(lab->fault));
	copy_text(o, "cluster", text, sizeof(text));
	lab->cluster = strtoull(text, NULL, 16);
	lab->for_backup = !json_is_false(json_object_get(o, "for_backup"));
	lab->nodes = (uint32_t)number(o, "nodes");
	lab->shards = (uint32_t)number(o, "shards");
	lab->workers = (uint32_t)number(o, "workers");
	lab->port_base = (uint16_t)number(o, "port_base");
	lab->hugepages = json_is_true(json_object_get(o, "hugepages"));
	lab->redis = json_array_size(json_object_get(o, "redis")) > 0;
	lab->keys = number(o, "keys");
	lab->wal_bytes = number(o, "wal_bytes");
	lab->value_bytes = number(o, "value_bytes");
	if (lab->value_bytes == 0) /* an older release made the lab */
		lab->value_bytes = lab_state_value_bytes(lab->keys);
	service_from_json(o, lab);
	return lab->nodes >= 1 && lab->nodes <= NODES_MAX && lab->ports >= lab->nodes &&
	       lab->ports <= NODES_MAX && lab->founders >= 1;
}

int lab_state_load(const char *dir, struct lab *ret_lab)
{
	json_t *file;
	bool good;
	int rc = lab_file_load(dir, &file);

	if (rc)
		return rc;
	memset(ret_lab, 0, sizeof(*ret_lab));
	good = lab_from_json(file, ret_lab);
	json_decref(file);
	if (!good)
		return lab_file_fail(dir, "fields are missing");
	snprintf(ret_lab->dir, sizeof(ret_lab->dir), "%s", dir);
	return CTL_EXIT_OK;
}

int lab_state_lock(const char *dir)
{
	struct stat held, named;
	int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0)
		return output_fail(errno == EACCES ? CTL_EXIT_DENIED : CTL_EXIT_FAILED,
				   "CAIRN-0503", "use a directory that this user owns",
				   "cannot open '%s': %s", dir, strerror(errno));
	/* It may have been removed, and made anew, while we were on the way to its lock. */
	if (flock(fd, LOCK_EX | LOCK_NB) == 0 && fstat(fd, &held) == 0 && stat(dir, &named) == 0 &&
	    held.st_dev == named.st_dev && held.st_ino == named.st_ino)
		return CTL_EXIT_OK; /* held, on purpose, until this process ends */
	close(fd);
	return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0506", "wait for it to finish",
			   "another cairnctl is changing the lab in '%s'", dir);
}

int lab_state_load_locked(const struct ctl_call *call, struct lab *lab)
{
	char dir[LAB_DIR_BYTES];
	int rc = lab_file_dir(call, dir);

	if (!rc)
		rc = lab_state_load(dir, lab);
	if (!rc)
		rc = lab_state_lock(dir);
	return rc ? rc : lab_state_load(dir, lab); /* as it is now, under the lock */
}
