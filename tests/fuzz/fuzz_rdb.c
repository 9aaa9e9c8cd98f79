/* SPDX-License-Identifier: Apache-2.0 */
/* The translation of RDB files. Its output must be valid, and need no further translation. */
#include <stdlib.h>

#include "mgmt/import/redis/rdb_translate.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	char problem[RDB_TRANSLATE_PROBLEM_BYTES] = "", *output = NULL;
	size_t output_bytes = 0;
	FILE *out = open_memstream(&output, &output_bytes);

	must(out != NULL);
	int64_t count = rdb_translate((struct text) { data, bytes }, out, problem);

	must(fclose(out) == 0);
	must((count < 0) == (problem[0] != '\0'));
	fuzz_accepted += count > 0;
	if (count >= 0)
		must(rdb_translate((struct text) { (uint8_t *)output, output_bytes }, NULL,
				   problem) == 0);
	free(output);
	return 0;
}
