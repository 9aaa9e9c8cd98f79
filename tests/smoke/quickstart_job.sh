#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# quickstart_job.sh BUILD_DIR [LINKS]: the demo that ./quickstart runs. LINKS is as for lab up.
# Imports about 100,000 records that describe this machine's files into a three-node lab, verifies
# each replica, kills and restarts all nodes, and verifies them again. Removes the lab on exit.
set -u
build=${1:?usage: quickstart_job.sh BUILD_DIR [LINKS]}
links=${2:-memif}
transport=udp connection="$links links"
[ "$links" != memif ] || transport=memif connection='shared memory (DPDK memif)'
bin=$(cd "$build" && pwd)/mgmt
ctl=$bin/cairnctl
bench=$bin/../perf/cairn-bench
wanted=100000
cd "$(dirname "$0")/../.." || exit 1

say() {
	printf '[%3ds] %s\n' "$SECONDS" "$*"
}

die() {
	say "FAILED: $*"
	exit 1
}

tmp=$(mktemp -d "${TMPDIR:-/var/tmp}/cairn-quickstart.XXXXXX") || exit 1
export CAIRN_LAB_DIR=$tmp/lab LC_ALL=C
unset CAIRN_ENDPOINTS

cleanup() {
	local status=$?
	trap - EXIT
	trap '' INT TERM HUP
	[ -d "$CAIRN_LAB_DIR" ] && "$ctl" lab down 2> /dev/null
	rm -rf "$tmp"
	exit $status
}
trap cleanup EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM

# The package lists as KEY<TAB>VALUE, paths absolute. A path that several packages list is taken
# once: both records would have the same key.
collect() {
	find /var/lib/dpkg/info -name '*.md5sums' -exec cat {} + 2> /dev/null |
		awk 'length($1) == 32 {
			p = substr($0, 35); sub("^/", "", p); print "/" p "\t" $1 }' |
		sort -t "$(printf '\t')" -k 1,1 -u
}

# The index of Debian packages that apt keeps: file and SHA-256 of each package; or, under "md5/",
# file and MD5.
collect_index() {
	apt-cache dumpavail 2> /dev/null | awk -v field="$1" -v prefix="$2" '
		$1 == "Filename:" { file = $2 }
		$1 == field { sum = $2 }
		$0 == "" { if (file && sum) print prefix file "\t" sum; file = sum = "" }
		END { if (file && sum) print prefix file "\t" sum }' |
		sort -t "$(printf '\t')" -k 1,1 -u
}

# top_up WHAT FIELD PREFIX: more real records, if there are too few; says how many.
top_up() {
	local before after
	before=$(wc -l < "$tmp/records")
	[ "$before" -ge "$wanted" ] && return
	collect_index "$2" "$3" >> "$tmp/records"
	after=$(wc -l < "$tmp/records")
	[ "$after" -eq "$before" ] ||
		say "  $((after - before)) records: $1 of each package in apt's index"
}

# read_back WHEN: reads every key from each replica and compares, byte by byte.
read_back() {
	local node
	for node in 0 1 2; do
		"$ctl" kv export --node "$node" --keys "$tmp/keys" > "$tmp/back" 2> "$tmp/err" ||
			{ cat "$tmp/err" >&2; die "reading from node $node"; }
		cmp "$tmp/records" "$tmp/back" || die "node $node returned different records"
		say "  node $node: $(wc -l < "$tmp/back") records read back $1, all identical"
	done
}

# measure LABEL CAIRN-BENCH-ARGS...
measure() {
	local label=$1 line
	shift
	line=$("$bench" run --target "lab:$CAIRN_LAB_DIR" --transport "$transport" --closed \
		--result --secs 1 --warmup 0.3 "$@" 2> "$tmp/err" | grep '^RESULT ') ||
		{ cat "$tmp/err" >&2; die "cairn-bench run $*"; }
	# shellcheck disable=SC2086
	set -- $line
	printf '        %-44s %9.0f/s   p50 %8.1f us   p99 %8.1f us\n' "$label" "$2" "$3" "$4"
}

say "Collecting sample data from this machine"
collect > "$tmp/records"
if [ -s "$tmp/records" ]; then
	say "  $(wc -l < "$tmp/records") records: path and MD5 of each installed file"
else # no dpkg database
	find /usr -type f -regex '[-+./_0-9A-Za-z]*' -printf '%p\t%s\n' 2> /dev/null |
		awk 'length < 500' | head -n "$wanted" > "$tmp/records"
	say "  $(wc -l < "$tmp/records") records: path and size of files under /usr"
fi
top_up "file name and SHA-256" SHA256: ""
top_up "file name and MD5" MD5sum: md5/
cut -f 1 "$tmp/records" > "$tmp/keys"
count=$(wc -l < "$tmp/records")
[ "$count" -gt 0 ] || die "found no sample data in /var/lib/dpkg/info or /usr"

say "Starting three nodes, connected by $connection"
"$ctl" lab up --links "$links" --keys 1000000 > /dev/null || die "cairnctl lab up"
"$ctl" status -o json > "$tmp/status" || die "cairnctl status"
say "  disk I/O: $(sed -nE 's/^ *"disk": "([^"]*)".*/\1/p' "$tmp/status" | sort -u | xargs)," \
	"with O_DIRECT on $(grep -c '"direct": true' "$tmp/status") of 3 nodes"

say "Importing $count records; each is acknowledged once it is durable on all three nodes"
"$ctl" kv import "$tmp/records" --acked "$tmp/acked" -o table > "$tmp/summary" || {
	cat "$tmp/summary"
	die "the import"
}
sed 's/^/        /' "$tmp/summary"
cut -f 1,2 "$tmp/acked" | sort > "$tmp/acked.sorted"
sort "$tmp/records" | cmp - "$tmp/acked.sorted" || die "not every record was acknowledged"
say "  $(wc -l < "$tmp/acked") records acknowledged"

read_back "after the import"

say "Killing all three nodes with SIGKILL"
"$ctl" lab kill all || die "cairnctl lab kill"
say "Restarting the nodes from their logs"
"$ctl" lab start || die "cairnctl lab start"
read_back "after the restart"

say "Running a brief closed-loop benchmark with 64-byte values over $transport"
say "  The nodes and the client share $(nproc) CPU cores, so the results are only indicative."
measure "durable write, 1 in flight" --op put --inflight 1
measure "durable write, 64 in flight" --op put --inflight 64
measure "linearizable read, 64 in flight" --op get --inflight 64

say "Done: all $count records survived the crash on every replica."
cat <<END

Next steps:
  export PATH=$bin:\$PATH
  cairnctl lab up                      start a local cluster
  cairnctl kv put greeting hello       write a key
  cairnctl kv get greeting --node 2    read it from another node
  cairnctl lab kill 1                  crash a node ('cairnctl lab start' restarts it)
  cairnctl status                      show the state of each node
  cairnctl lab down                    remove the cluster
  ./quickstart test                    run the short test suite

The manual starts at docs/README.md.
END
