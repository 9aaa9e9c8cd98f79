/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A key is a string of nine-bit symbols: 256 plus each byte, and 0 past its end. A key therefore
 * sorts before its extensions, even if they continue with zero bytes. A bit's position is 16 times
 * the index of its symbol, plus its index in the symbol. Positions increase along every path.
 */
#include "storage/key_order.h"

#include "storage/store_layout.h"

#define LEAF	      0x80000000u /* marks a child that is an entry number */
#define NIL	      UINT32_MAX
#define POSITION_BITS 14u
#define POSITION_MASK ((1u << POSITION_BITS) - 1)
#define SYMBOL_SHIFT  4u
#define EQUAL	      UINT32_MAX /* the position at which equal keys differ */
#define DEPTH_MAX     (9 * KEY_BYTES_MAX + 2)
#define DEPTH_USUAL   64u

#define SUBTREE_FORKS_MAX 32u

_Static_assert(KEY_BYTES_MAX << SYMBOL_SHIFT <= POSITION_MASK, "a position fits");

struct key {
	const uint8_t *data;
	uint32_t bytes;
};

/* node[0] is the fork that holds the root, and node[depth] is a leaf or NIL. */
struct path {
	uint32_t depth;
	uint32_t node[DEPTH_MAX];
};

/* ---- forks ----------------------------------------------------------------------------------- */

static inline uint32_t position_of(const struct key_fork *f)
{
	return f->check & POSITION_MASK;
}

static inline uint32_t check_of(const struct key_fork *f, uint32_t position)
{
	uint32_t crc = crc32c_u64(~0u, (uint64_t)f->child[1] << 32 | f->child[0]);

	return crc32c_u32(crc, position) << POSITION_BITS | position;
}

static void fork_set(struct key_fork *f, uint32_t left, uint32_t right, uint32_t position)
{
	f->child[0] = left;
	f->child[1] = right;
	f->check = check_of(f, position);
}

static void fork_replace(struct key_fork *f, uint32_t child, uint32_t replacement)
{
	f->child[f->child[0] != child] = replacement;
	f->check = check_of(f, position_of(f));
}

/* Returns NULL if the fork is damaged (O-INTACT). */
static inline struct key_fork *fork_at(struct key_order *o, uint32_t node)
{
	struct key_fork *f = &o->forks[node];

	o->steps++;
	if (f->check == check_of(f, position_of(f)))
		return f;
	o->damage = f;
	return NULL;
}

static struct key_fork *fork_take(struct key_order *o)
{
	struct key_fork *f;

	if (o->free_fork == NIL)
		return &o->forks[o->forks_end++];
	f = fork_at(o, o->free_fork);
	if (f)
		o->free_fork = f->child[0];
	return f;
}

static void fork_free(struct key_order *o, uint32_t node)
{
	fork_set(&o->forks[node], o->free_fork, NIL, 0);
	o->free_fork = node;
}

static uint64_t groups_bytes(uint32_t entries)
{
	return round_up((entries + 63ull) / 64 * sizeof(struct key_group), 64);
}

uint64_t key_order_size(uint32_t entries)
{
	return groups_bytes(entries) +
	       round_up(((uint64_t)entries + SHARDS_MAX) * sizeof(struct key_fork), 64);
}

void key_order_init(struct key_order *o, void *mem, uint32_t entries)
{
	o->groups = memset(mem, 0, groups_bytes(entries));
	o->forks = (void *)((uint8_t *)mem + groups_bytes(entries));
	o->top_group[KEY_BACKLOG] = o->top_group[KEY_DEFERRED] = o->free_fork = NIL;
	for (o->forks_end = 0; o->forks_end < SHARDS_MAX; o->forks_end++)
		fork_set(&o->forks[o->forks_end], NIL, NIL, 0);
}

/* ---- keys ------------------------------------------------------------------------------------ */

static inline struct key key_of(const struct key_order *o, uint32_t leaf)
{
	const struct entry *e = &o->entries[leaf & ~LEAF];

	return (struct key) { e->blob, e->key_bytes };
}

static bool key_is_intact(struct key_order *o, uint32_t leaf)
{
	const struct entry *e = &o->entries[leaf & ~LEAF];

	if (!e->blob)
		o->damage = e;
	else if (store_layout_hash(o->layout, e->blob, e->key_bytes) != e->hash)
		o->damage = e->blob;
	return !o->damage;
}

static inline uint32_t symbol_at(struct key key, uint32_t index)
{
	return index < key.bytes ? 256u | key.data[index] : 0;
}

static inline bool bit_at(struct key key, uint32_t position)
{
	return (symbol_at(key, position >> SYMBOL_SHIFT) << (position & 15)) & 256;
}

static uint32_t first_difference(struct key a, struct key b)
{
	uint32_t i = 0, common = min_u32(a.bytes, b.bytes), bits;

	while (i + 8 <= common && load_u64(a.data + i) == load_u64(b.data + i))
		i += 8;
	while (i < common && a.data[i] == b.data[i])
		i++;
	bits = symbol_at(a, i) ^ symbol_at(b, i);
	return bits == 0 ? EQUAL : i << SYMBOL_SHIFT | (uint32_t)__builtin_clz(bits << 23);
}

/* Finds a leaf that shares the most leading bits with the key. Returns false on damage. */
static bool descend(struct key_order *o, uint16_t shard, struct key key, struct path *path)
{
	const struct key_fork *f = o->damage ? NULL : fork_at(o, shard);
	uint32_t depth = 1, node;

	if (!f)
		return false;
	path->node[0] = shard;
	for (node = f->child[0]; !(node & LEAF); node = f->child[bit_at(key, position_of(f))]) {
		f = fork_at(o, node);
		if (!f)
			return false;
		path->node[depth++] = node;
	}
	path->node[depth] = node;
	path->depth = depth;
	return true;
}

static inline __attribute__((always_inline)) void prefetch_node(const struct key_order *o,
								uint32_t node)
{
	if (!(node & LEAF)) { /* one fork in eight spans two cache lines */
		__builtin_prefetch(o->forks[node].child);
		__builtin_prefetch(&o->forks[node].check);
	} else if (node != NIL) {
		__builtin_prefetch(&o->entries[node & ~LEAF]);
	}
}

/* The forks are not checked here, so a child is followed only if it is within the array. */
void key_order_prefetch(const struct key_order *o, const uint32_t *numbers, uint32_t count)
{
	uint32_t node[KEY_ORDER_BATCH];
	struct key key[KEY_ORDER_BATCH];
	bool descending = count > 1;

	for (uint32_t i = 0; i < count; i++) {
		key[i] = key_of(o, numbers[i]);
		node[i] = o->forks[o->shards[numbers[i]] % SHARDS_MAX].child[0];
		__builtin_prefetch(key[i].data);
	}
	for (uint32_t depth = 0; descending && depth < DEPTH_USUAL; depth++) {
		descending = false;
		for (uint32_t i = 0; i < count; i++) {
			const struct key_fork *f;

			if (node[i] >= o->forks_end)
				continue;
			f = &o->forks[node[i]];
			node[i] = f->child[bit_at(key[i], position_of(f))];
			prefetch_node(o, node[i]);
			descending = true;
		}
	}
	for (uint32_t i = 0; i < count; i++)
		if ((node[i] ^ LEAF) < o->layout->entry_count)
			__builtin_prefetch(key_of(o, node[i]).data);
}

/* ---- changes --------------------------------------------------------------------------------- */

static inline uint32_t *length_of(struct key_order *o, enum key_list list)
{
	return list == KEY_BACKLOG ? &o->backlog : &o->deferred;
}

static inline void join_list(struct key_order *o, enum key_list list, uint32_t number)
{
	struct key_group *g = &o->groups[number / 64];

	g->unlinked[list] |= 1ull << number % 64;
	++*length_of(o, list);
	if (g->stacked[list])
		return;
	g->stacked[list] = true;
	g->next[list] = o->top_group[list];
	o->top_group[list] = number / 64;
}

static void leave_list(struct key_order *o, uint32_t number)
{
	uint64_t *unlinked = o->groups[number / 64].unlinked, bit = 1ull << number % 64;
	enum key_list list = unlinked[KEY_BACKLOG] & bit ? KEY_BACKLOG : KEY_DEFERRED;

	unlinked[list] &= ~bit;
	--*length_of(o, list);
}

void key_order_add(struct key_order *o, uint32_t number)
{
	join_list(o, KEY_BACKLOG, number);
}

static void defer(struct key_order *o, uint32_t number)
{
	const struct key key = key_of(o, number);
	struct key_stem *stem = &o->stems[key.data[0]];

	if (o->deferred == 0)
		memset(o->stems, 0, sizeof(o->stems));
	if (stem->bytes == 0) {
		stem->bytes = (uint8_t)min_u32(key.bytes, sizeof(stem->data));
		memcpy(stem->data, key.data, stem->bytes);
	}
	uint32_t position = first_difference(key, (struct key) { stem->data, stem->bytes });

	stem->bytes = (uint8_t)min_u32(stem->bytes, position >> SYMBOL_SHIFT);
	join_list(o, KEY_DEFERRED, number);
}

bool key_order_may_defer(const struct key_order *o, const uint8_t *prefix, uint32_t bytes)
{
	if (o->deferred == 0 || bytes == 0)
		return o->deferred != 0;
	const struct key_stem *stem = &o->stems[prefix[0]];

	return stem->bytes != 0 && memcmp(stem->data, prefix, min_u32(bytes, stem->bytes)) == 0;
}

static void link_entry(struct key_order *o, uint32_t number)
{
	const struct key key = key_of(o, number);
	uint32_t leaf = number | LEAF, position, depth;
	struct key_fork *f;
	struct path path;

	if (!key_is_intact(o, leaf) || !descend(o, o->shards[number], key, &path))
		return;
	depth = path.depth;
	if (path.node[depth] == NIL) {
		fork_replace(&o->forks[path.node[0]], NIL, leaf);
		return;
	}
	position = first_difference(key, key_of(o, path.node[depth]));
	if (position == EQUAL) /* the entry was linked already */
		o->damage = &o->groups[number / 64];
	f = key_is_intact(o, path.node[depth]) ? fork_take(o) : NULL;
	if (!f)
		return;
	while (depth > 1 && position_of(&o->forks[path.node[depth - 1]]) > position)
		depth--;
	if (bit_at(key, position))
		fork_set(f, path.node[depth], leaf, position);
	else
		fork_set(f, leaf, path.node[depth], position);
	fork_replace(&o->forks[path.node[depth - 1]], path.node[depth], (uint32_t)(f - o->forks));
}

/* Takes up to `max` entries from a list. Removals may have left empty groups in its stack. */
static uint32_t take_batch(struct key_order *o, enum key_list list, uint32_t *numbers, uint32_t max)
{
	uint32_t count = 0, *top = &o->top_group[list];

	for (uint32_t i = 0; i < 4 * max && count < max && *length_of(o, list) != 0; i++) {
		struct key_group *g;

		if (*top * 64ull >= o->layout->entry_count) { /* a bit has been lost */
			o->damage = o->groups;
			break;
		}
		g = &o->groups[*top];
		if (g->unlinked[list] == 0) {
			g->stacked[list] = false;
			*top = g->next[list];
			continue;
		}
		numbers[count] = *top * 64 + (uint32_t)__builtin_ctzll(g->unlinked[list]);
		__builtin_prefetch(&o->entries[numbers[count]]);
		leave_list(o, numbers[count++]);
	}
	return count;
}

/* Returns how many entries remain in `numbers`. */
static uint32_t sift_batch(struct key_order *o, uint32_t *numbers, uint32_t count,
			   key_order_filter *defers, const void *context)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < count; i++)
		__builtin_prefetch(key_of(o, numbers[i]).data);
	for (uint32_t i = 0; i < count; i++) {
		uint32_t number = numbers[i];

		if (defers(context, o->shards[number], &o->entries[number]) &&
		    key_is_intact(o, number))
			defer(o, number);
		else
			numbers[kept++] = number;
	}
	return kept;
}

void key_order_sift(struct key_order *o, uint32_t max, key_order_filter *defers,
		    const void *context)
{
	const uint64_t steps_end = o->steps + (uint64_t)max * DEPTH_USUAL;

	while (max != 0 && o->steps < steps_end && !o->damage) {
		enum key_list list = defers || o->backlog != 0 ? KEY_BACKLOG : KEY_DEFERRED;
		uint32_t numbers[KEY_ORDER_BATCH], batch = min_u32(max, KEY_ORDER_BATCH), count;

		if (*length_of(o, list) == 0)
			return;
		count = take_batch(o, list, numbers, batch);
		if (defers)
			count = sift_batch(o, numbers, count, defers, context);
		key_order_prefetch(o, numbers, count);
		for (uint32_t i = 0; i < count; i++) {
			if (o->steps < steps_end)
				link_entry(o, numbers[i]);
			else
				join_list(o, list, numbers[i]);
		}
		max -= batch;
	}
}

void key_order_link(struct key_order *o, uint32_t max)
{
	key_order_sift(o, max, NULL, NULL);
}

static __attribute__((noinline)) void unlink_entry(struct key_order *o, uint32_t number)
{
	const struct key key = key_of(o, number);
	uint32_t leaf = number | LEAF, parent;
	struct key_fork *f;
	struct path path;

	if (!descend(o, o->shards[number], key, &path))
		return;
	parent = path.node[path.depth - 1];
	f = &o->forks[parent];
	if (path.node[path.depth] != leaf) {
		o->damage = key.data;
	} else if (path.depth == 1) {
		fork_replace(f, leaf, NIL);
	} else {
		fork_replace(&o->forks[path.node[path.depth - 2]], parent,
			     f->child[f->child[0] == leaf]);
		fork_free(o, parent);
	}
}

void key_order_remove(struct key_order *o, uint32_t number)
{
	if (key_order_is_linked(o, number))
		unlink_entry(o, number);
	else
		leave_list(o, number);
}

void key_order_unlink_shard(struct key_order *o, uint16_t shard)
{
	struct key_fork *f = o->damage ? NULL : fork_at(o, shard);
	uint32_t stack[DEPTH_MAX], depth = 0;

	if (!f || f->child[0] == NIL)
		return;
	stack[depth++] = f->child[0];
	fork_set(f, NIL, NIL, 0);
	while (depth != 0) {
		uint32_t node = stack[--depth];

		if (node & LEAF) {
			key_order_add(o, node & ~LEAF);
			continue;
		}
		f = fork_at(o, node);
		if (!f)
			return;
		prefetch_node(o, f->child[0]);
		stack[depth++] = f->child[0];
		stack[depth++] = f->child[1];
		fork_free(o, node);
	}
}

/* ---- searches -------------------------------------------------------------------------------- */

/* Turns the bound's path into a stack of the selected subtrees. Returns the stack's depth. */
static uint32_t seek(struct key_order *o, const struct key_search *search, struct path *path)
{
	const struct key bound = { search->bound, search->bound_bytes };
	const uint32_t prefix_end = search->prefix_bytes << SYMBOL_SHIFT;
	const bool whole = search->bound_bytes == search->prefix_bytes;
	uint32_t position, depth = 0, i;

	if (!descend(o, search->shard, bound, path) || path->node[path->depth] == NIL ||
	    !key_is_intact(o, path->node[path->depth]))
		return 0;
	position = first_difference(bound, key_of(o, path->node[path->depth]));
	if (position < prefix_end)
		return 0;
	if (whole)
		position = prefix_end;
	for (i = 1; i < path->depth && position_of(&o->forks[path->node[i]]) < position; i++) {
		const struct key_fork *f = &o->forks[path->node[i]];

		if (position_of(f) >= prefix_end &&
		    bit_at(bound, position_of(f)) == search->reverse)
			path->node[depth++] = f->child[!search->reverse];
	}
	/* The remaining subtree is below the bound exactly if the bound has the differing bit. */
	if (whole || bit_at(bound, position) == search->reverse)
		path->node[depth++] = path->node[i];
	return depth;
}

/* Visits up to `max` unchecked forks breadth first, so that each level shares its cache misses. */
static inline __attribute__((always_inline)) void prefetch_subtree(const struct key_order *o,
								   uint32_t root, uint32_t max)
{
	uint32_t queue[2 * SUBTREE_FORKS_MAX + 1], count = 0;

	queue[count++] = root;
	for (uint32_t i = 0; i < count && count < 2 * min_u32(max, SUBTREE_FORKS_MAX); i++) {
		for (uint32_t side = 0; side < 2 && queue[i] < o->forks_end; side++) {
			queue[count] = o->forks[queue[i]].child[side];
			prefetch_node(o, queue[count++]);
		}
	}
}

uint32_t key_order_search(struct key_order *o, const struct key_search *search, uint32_t *numbers,
			  uint32_t max)
{
	struct path stack;
	uint32_t depth = seek(o, search, &stack), count = 0;

	if (depth != 0)
		prefetch_subtree(o, stack.node[depth - 1], max);
	while (depth != 0 && count < max) {
		uint32_t node = stack.node[--depth];

		while (!(node & LEAF)) {
			const struct key_fork *f = fork_at(o, node);

			if (!f)
				return 0;
			prefetch_node(o, f->child[!search->reverse]);
			stack.node[depth++] = f->child[!search->reverse];
			node = f->child[search->reverse];
		}
		prefetch_node(o, node);
		numbers[count++] = node & ~LEAF;
	}
	return count;
}
