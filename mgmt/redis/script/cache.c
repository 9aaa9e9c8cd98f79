/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/script/cache.h"

struct cached {
	struct table_entry entry;
	struct list link;
	enum cache_origin origin;
	struct script *script;
};

void cache_init(struct cache *c, uint64_t seed)
{
	*c = (struct cache) { .lock = PTHREAD_MUTEX_INITIALIZER, .by_sha.seed = seed };
	for (enum cache_origin i = 0; i < CACHE_ORIGINS; i++)
		list_init(&c->by_use[i]);
}

void cache_free(struct cache *c)
{
	cache_clear(c);
	table_free(&c->by_sha);
}

static size_t size_of(const struct script *s)
{
	return sizeof(struct cached) + sizeof(*s) + s->code.capacity;
}

static struct cached *look_up(struct cache *c, const struct script_sha *sha, uint64_t *ret_hash)
{
	struct table_entry *e = table_find(&c->by_sha, text_of(sha->hex), ret_hash);

	return e ? CONTAINER(e, struct cached, entry) : NULL;
}

static void evict(struct cache *c, struct cached *e)
{
	c->bytes[e->origin] -= size_of(e->script);
	list_remove(&e->link);
	table_remove(&c->by_sha, &e->entry);
	script_release(e->script);
	buffer_release(NULL, e, 0);
}

static void shrink(struct cache *c, enum cache_origin origin, size_t bytes)
{
	while (c->bytes[origin] > bytes)
		evict(c, CONTAINER(c->by_use[origin].next, struct cached, link));
}

struct script *cache_find(struct cache *c, const struct script_sha *sha)
{
	uint64_t hash;

	pthread_mutex_lock(&c->lock);
	struct cached *e = look_up(c, sha, &hash);
	struct script *s = e ? script_retain(e->script) : NULL;

	if (e)
		list_add(&c->by_use[e->origin], &e->link);
	pthread_mutex_unlock(&c->lock);
	return s;
}

static void add(struct cache *c, struct script *s, enum cache_origin origin)
{
	uint64_t hash;
	struct cached *e = look_up(c, &s->sha, &hash);

	if (e) {
		origin = e->origin == CACHE_LOAD ? CACHE_LOAD : origin;
		evict(c, e);
	}
	shrink(c, origin, CACHE_BYTES_MAX - min_u64(size_of(s), CACHE_BYTES_MAX));
	e = buffer_alloc(NULL, sizeof(*e));
	*e = (struct cached) { .entry = { .name = text_of(s->sha.hex), .hash = hash },
			       .origin = origin,
			       .script = script_retain(s) };
	table_add(&c->by_sha, &e->entry);
	list_init(&e->link);
	list_add(&c->by_use[origin], &e->link);
	c->bytes[origin] += size_of(s);
}

void cache_add(struct cache *c, struct script *s, enum cache_origin origin)
{
	pthread_mutex_lock(&c->lock);
	add(c, s, origin);
	pthread_mutex_unlock(&c->lock);
}

void cache_replace(struct cache *c, struct script *s)
{
	uint64_t hash;

	pthread_mutex_lock(&c->lock);
	if (look_up(c, &s->sha, &hash))
		add(c, s, CACHE_EVAL);
	pthread_mutex_unlock(&c->lock);
}

void cache_offer(struct cache *c, struct script *s, uint64_t generation)
{
	uint64_t hash;

	pthread_mutex_lock(&c->lock);
	if (generation == c->generation && !look_up(c, &s->sha, &hash))
		add(c, s, CACHE_LOAD);
	pthread_mutex_unlock(&c->lock);
}

static void clear(struct cache *c)
{
	for (enum cache_origin i = 0; i < CACHE_ORIGINS; i++)
		shrink(c, i, 0);
}

uint64_t cache_generation(struct cache *c)
{
	pthread_mutex_lock(&c->lock);
	uint64_t generation = c->generation;

	pthread_mutex_unlock(&c->lock);
	return generation;
}

void cache_set_generation(struct cache *c, uint64_t generation, uint64_t asked_ns)
{
	pthread_mutex_lock(&c->lock);
	if (asked_ns >= c->generation_ns) {
		if (generation != c->generation)
			clear(c);
		c->generation = generation;
		c->generation_ns = asked_ns;
	}
	pthread_mutex_unlock(&c->lock);
}

void cache_clear(struct cache *c)
{
	pthread_mutex_lock(&c->lock);
	clear(c);
	pthread_mutex_unlock(&c->lock);
}

struct cache_usage cache_usage(struct cache *c)
{
	pthread_mutex_lock(&c->lock);
	struct cache_usage usage = { c->by_sha.count, c->bytes[CACHE_EVAL] + c->bytes[CACHE_LOAD] };

	pthread_mutex_unlock(&c->lock);
	return usage;
}
