#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# workers.sh BUILD_DIR measures the speedup of two workers over one, and the instructions per read
# with up to 16 workers. Callgrind counts from request to response and excludes the clients. As in
# cost.sh, each figure is the difference between two runs.
set -u
program=$(cd "${1:?usage: workers.sh BUILD_DIR}" && pwd)/perf/cairn-bench || exit 1
count=16384 # total reads; each worker gets a multiple of its 512 in flight
toggles=()
for function in rx_poll tx_flush; do
	toggles+=("--toggle-collect=$function")
done

# instructions WORKERS COUNT prints the instruction count of one run.
instructions() {
	valgrind --tool=callgrind --fair-sched=yes --callgrind-out-file=/dev/null "${toggles[@]}" \
		"$program" workers --workers "$1" --requests "$2" 2>&1 |
		sed -n 's/^==[0-9]*== Collected *: *\([0-9]*\)$/\1/p'
}

"$program" workers --op get && "$program" workers --op put || exit 1
for workers in 1 2 4 8 16; do
	one=$(instructions $workers $((count / workers)))
	three=$(instructions $workers $((3 * count / workers)))
	if [ "${one:-0}" -eq 0 ] || [ "${three:-0}" -le "$one" ]; then
		echo "workers.sh: callgrind gave no figure (is valgrind installed?)" >&2
		exit 1
	fi
	echo "$workers workers: $(((three - one) / (2 * count))) instructions per read"
done
