/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The CRC instruction has a latency of three cycles, but one can start in every cycle. Each block
 * is therefore divided into three lanes, whose checksums are computed together and then combined.
 */
#include "replication/core/crc_long.h"

#include "replication/core/crc.h"

#define LANE_BYTES (CRC_LONG_BYTES / 3)

/* x^(8 n - 33) modulo the polynomial, for the n bytes of a word, of one lane and of two. */
#define PAST_ONE_WORD  0x00000001u
#define PAST_ONE_LANE  0x878a92a7u
#define PAST_TWO_LANES 0xbac2fd7bu

/* Carry-less multiplication. Neither baseline processor has an instruction for it. */
static inline uint64_t multiply(uint64_t crc, uint32_t factor)
{
	uint64_t product = 0;

#pragma GCC unroll 32
	for (uint32_t bit = 0; bit < 32; bit++)
		if (factor >> bit & 1)
			product ^= crc << bit;
	return product;
}

__attribute__((noinline)) uint32_t crc32c_update_long(uint32_t crc, const void *data, size_t bytes)
{
	const uint8_t *p = data;

	for (; bytes >= CRC_LONG_BYTES; bytes -= CRC_LONG_BYTES, p += CRC_LONG_BYTES) {
		uint64_t a = crc, b = 0, c = 0, shifted;

		for (uint32_t i = 0; i < LANE_BYTES; i += 8) {
			a = crc32c_word(a, load_u64(p + i));
			b = crc32c_word(b, load_u64(p + LANE_BYTES + i));
			c = crc32c_word(c, load_u64(p + LANE_BYTES + LANE_BYTES + i));
		}
		shifted = multiply(a, PAST_TWO_LANES) ^ multiply(b, PAST_ONE_LANE);
		crc = (uint32_t)(crc32c_word(0, shifted) ^ c);
	}
	return crc32c_update(crc, p, bytes);
}

void crc32c_skip_init(uint32_t *factors, uint32_t count)
{
	for (uint32_t n = LANE_BYTES; n < count; n++)
		factors[n] = n == LANE_BYTES ? PAST_ONE_LANE : crc32c_u8(factors[n - 1], 0);
}

/* Integer products of every fourth bit are carry-less, because the carries stay in the gaps. */
uint32_t crc32c_skip(uint32_t crc, uint32_t factor)
{
	const uint64_t bits = 0x1111111111111111;
	uint64_t product = 0;

#pragma GCC unroll 4
	for (uint32_t i = 0; i < 4; i++) {
		uint64_t sum = 0;

#pragma GCC unroll 4
		for (uint32_t j = 0; j < 4; j++)
			sum ^= (crc & bits << j) * (factor & bits << (i + 4 - j) % 4);
		product |= sum & bits << i;
	}
	return (uint32_t)crc32c_word(0, product);
}

/* Skipping as many bytes as a factor stands for turns it into the factor for twice as many. */
uint32_t crc32c_zeros(uint32_t crc, uint32_t bytes)
{
	uint32_t factor = PAST_ONE_WORD;

	for (uint32_t i = 0; i < bytes % 8; i++)
		crc = crc32c_u8(crc, 0);
	for (uint32_t words = bytes / 8; words != 0; words /= 2) {
		if (words % 2 != 0)
			crc = crc32c_skip(crc, factor);
		factor = crc32c_skip(factor, factor);
	}
	return crc;
}
