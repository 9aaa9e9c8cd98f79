#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Sourced by quickstart: runs commands with logging, progress reports and cleanup on exit.
set -u
export PYTHONUNBUFFERED=1 PYTHONDONTWRITEBYTECODE=1
log_dir=.build/log
child=

report() {
	printf '[%3ds] %s\n' "$SECONDS" "$*" >&2
}

fail() {
	report "$@"
	exit 1
}

# Terminates the running command and waits until it has cleaned up.
cleanup() {
	local status=$?
	trap - EXIT INT TERM HUP
	if [ -n "$child" ] && kill -TERM -- "-$child" 2> /dev/null; then
		wait "$child" 2> /dev/null
	fi
	exit $status
}
trap cleanup EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM

# run COMMAND...: runs the command in its own process group, so that cleanup() can terminate it.
run() {
	set -m
	"$@" <&0 9>&- &
	child=$!
	set +m
	wait "$child"
	local status=$?
	child=
	return $status
}

# show_progress NAME FILE: prints the last line of FILE every 10 s until standard input is closed.
show_progress() {
	local line
	trap - EXIT INT TERM HUP
	while read -r -t 10 || [ $? -gt 128 ]; do
		line=$(tail -c 2000 "$2" | tr '\r' '\n' | sed '/^ *$/d' | tail -n 1)
		report "  $1: ${line:0:70}"
	done
}

# logged NAME COMMAND...: sends the output to a log file and shows its end if the command fails.
logged() {
	local file=$log_dir/$1.log status
	mkdir -p "$log_dir"
	exec 9> >(show_progress "$1" "$file")
	run "${@:2}" > "$file" 2>&1 < /dev/null
	status=$?
	exec 9>&-
	[ $status -eq 0 ] && return 0
	report "FAILED: ${*:2}"
	report "The last lines of $file are:"
	tail -n 40 "$file" >&2
	return 1
}

# as_root NAME COMMAND...: like logged, through sudo if necessary.
as_root() {
	local sudo=() root_command=("${@:2}")
	if [ "$(id -u)" -ne 0 ]; then
		sudo=(sudo -n)
		# A password prompt works only in the foreground.
		if ! { sudo -n true || sudo -v; } 2> /dev/null; then
			report "This step needs root, and sudo is unavailable. Run as root:"
			report "${root_command[*]@Q}"
			return 1
		fi
	fi
	logged "$1" "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive "${root_command[@]}"
}
