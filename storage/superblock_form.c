/* SPDX-License-Identifier: Apache-2.0 */
/* superblock_form.c: what the bytes of a copy say. No device: programs without one read it, too. */
#include <errno.h>

#include "replication/core/crc.h"
#include "replication/core/release.h"
#include "storage/superblock.h"

_Static_assert(SUPERBLOCK_BYTES <= 512, "a copy is one sector: a torn write leaves old or new");

uint32_t superblock_segment_bytes(uint64_t device_bytes)
{
	uint64_t area = device_bytes - min_u64(device_bytes, LOG_OFFSET);
	uint64_t bytes = area / 64;

	/* A start looks through two segments for signs of damage: they must not be too long. */
	if (bytes > 128u << 20)
		bytes = min_u64(max_u64(128u << 20, area / 1024), 2u << 30);
	if (bytes < 1u << 20)
		bytes = max_u64(min_u64(area / 16, 1u << 20), 4u * SEGMENT_BYTES_MIN);
	return (uint32_t)(bytes / BLOCK_BYTES * BLOCK_BYTES);
}

uint64_t superblock_fingerprint(uint64_t cluster, uint8_t node_count, uint16_t shard_count)
{
	uint8_t b[11];
	uint32_t low, high;

	store_u64(b, cluster);
	b[8] = node_count;
	store_u16(b + 9, shard_count);
	low = crc32c(b, sizeof(b));
	high = ~crc32c_update(low, b, sizeof(b));
	return (uint64_t)high << 32 | low;
}

uint64_t superblock_shape(const struct superblock *sb)
{
	return superblock_fingerprint(sb->cluster, (uint8_t)(sb->node_count | sb->engine << 4),
				      sb->shard_count);
}

static uint32_t copy_crc(const uint8_t *block)
{
	uint32_t crc = crc32c_update(~0u, block + 8, 4);

	return ~crc32c_update(crc, block + 16, SUPERBLOCK_BYTES - 16);
}

void superblock_encode(uint8_t *block, const struct superblock *sb)
{
	memset(block, 0, BLOCK_BYTES);
	store_u64(block, SUPERBLOCK_MAGIC);
	store_u32(block + 8, sb->features != 0 ? SUPERBLOCK_FORMAT_MORE : sb->format);
	store_u64(block + 16, sb->generation);
	store_u64(block + 24, sb->cluster);
	store_u64(block + 32, sb->disk_id);
	store_u64(block + 40, sb->fingerprint);
	store_u64(block + 48, sb->device_bytes);
	store_u32(block + 56, sb->incarnation);
	store_u16(block + 60, sb->shard_count);
	block[62] = sb->node;
	block[63] = sb->node_count;
	store_u16(block + 64, sb->stream);
	store_u16(block + 66, sb->stream_count);
	block[68] = sb->engine;
	block[69] = sb->flags;
	block[70] = sb->forgot;
	store_u64(block + 72, sb->blank_from);
	store_u32(block + 80, sb->segment_bytes);
	store_u32(block + 84, sb->features);
	store_u64(block + 88, sb->versions_above);
	store_u64(block + 96, sb->moved);
	store_u64(block + 104, sb->before);
	store_u32(block + 12, copy_crc(block));
}

static bool blank(const uint8_t *block)
{
	return block[0] == 0 && memcmp(block, block + 1, BLOCK_BYTES - 1) == 0;
}

static bool segments_ok(const struct superblock *sb)
{
	if (sb->format == SUPERBLOCK_FORMAT_GROW)
		return sb->segment_bytes == 0 && sb->features == 0 && sb->versions_above == 0 &&
		       sb->moved == 0;
	if (sb->format != SUPERBLOCK_FORMAT || sb->blank_from != 0 ||
	    sb->versions_above > VERSIONS_ABOVE_MAX)
		return false;
	if (sb->segment_bytes < SEGMENT_BYTES_MIN || sb->segment_bytes % BLOCK_BYTES != 0)
		return false;
	return superblock_segments(sb) >= SEGMENTS_MIN && superblock_segments(sb) <= SEGMENTS_MAX;
}

bool superblock_ok(const struct superblock *sb)
{
	if (sb->node_count < 1 || sb->node_count > NODES_MAX || sb->node >= sb->node_count)
		return false;
	if (sb->shard_count < 1 || sb->shard_count > SHARDS_MAX)
		return false;
	if (sb->stream_count < 1 || sb->stream_count > WORKERS_MAX ||
	    sb->stream >= sb->stream_count)
		return false;
	if (sb->engine > 1 || (sb->flags & ~(SUPERBLOCK_JOINING | SUPERBLOCK_WITNESS)) != 0)
		return false;
	if ((sb->features & ~FEATURES_KNOWN) != 0)
		return false;
	if (sb->device_bytes % BLOCK_BYTES != 0 || sb->device_bytes <= LOG_OFFSET)
		return false;
	if (sb->blank_from % BLOCK_BYTES != 0 || sb->blank_from > sb->device_bytes)
		return false;
	if (!segments_ok(sb))
		return false;
	return sb->generation != 0 && sb->incarnation <= INCARNATION_MAX;
}

/* is_known: this release can read such a log. */
static bool is_known(uint32_t format, uint32_t features)
{
	if (format == SUPERBLOCK_FORMAT_MORE)
		return features != 0 && (features & ~FEATURES_KNOWN) == 0;
	return (format == SUPERBLOCK_FORMAT || format == SUPERBLOCK_FORMAT_GROW) && features == 0;
}

int superblock_parse(const uint8_t *block, struct superblock *ret_sb)
{
	struct superblock sb;

	if (blank(block))
		return -ENODATA;
	if (load_u64(block) != SUPERBLOCK_MAGIC || load_u32(block + 12) != copy_crc(block))
		return -EBADMSG;
	sb.format = load_u32(block + 8);
	sb.features = load_u32(block + 84);
	if (!is_known(sb.format, sb.features)) {
		*ret_sb = (struct superblock) { .format = sb.format };
		return -EPROTONOSUPPORT;
	}
	if (sb.format == SUPERBLOCK_FORMAT_MORE)
		sb.format = SUPERBLOCK_FORMAT;
	sb.generation = load_u64(block + 16);
	sb.cluster = load_u64(block + 24);
	sb.disk_id = load_u64(block + 32);
	sb.fingerprint = load_u64(block + 40);
	sb.device_bytes = load_u64(block + 48);
	sb.incarnation = load_u32(block + 56);
	sb.shard_count = load_u16(block + 60);
	sb.node = block[62];
	sb.node_count = block[63];
	sb.stream = load_u16(block + 64);
	sb.stream_count = load_u16(block + 66);
	sb.engine = block[68];
	sb.flags = block[69];
	sb.forgot = block[70] != 0;
	sb.blank_from = load_u64(block + 72);
	sb.segment_bytes = load_u32(block + 80);
	sb.versions_above = load_u64(block + 88);
	sb.moved = load_u64(block + 96);
	sb.before = load_u64(block + 104);
	if (!superblock_ok(&sb))
		return -EBADMSG;
	*ret_sb = sb;
	return 0;
}

bool superblock_decode(const uint8_t *block, struct superblock *ret_sb)
{
	struct superblock sb;

	if (superblock_parse(block, &sb) != 0)
		return false;
	*ret_sb = sb;
	return true;
}

uint32_t superblock_version_features(uint8_t version)
{
	_Static_assert(RELEASE_CURRENT == RELEASE_0_8_0, "each release needs a feature bit");

	return (version >= RELEASE_0_7_0 ? FEATURE_RAISED_EARLIER | FEATURE_RAISED_0_7 : 0) |
	       (version >= RELEASE_0_8_0 ? FEATURE_RAISED_0_8 : 0);
}
