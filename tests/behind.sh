#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# behind.sh COMMAND...: runs it with the processor time that all others leave.
# Meson gives each test a session of its own. Where Linux shares the processors out by session, the
# priority of a process counts only within its session, so that of the session is lowered too.
{ echo 19 > /proc/self/autogroup; } 2> /dev/null
exec chrt --idle 0 "$@"
