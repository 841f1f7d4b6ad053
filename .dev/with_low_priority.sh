#!/bin/sh
# Runs a command with the processor time that others leave. It must lead a session, as meson's tests
# do: where Linux shares processors by session (autogroup), only the session's niceness counts.
niceness=5
# There may be no such file, and users may write it ten times a second. Then all have equal shares.
echo "$niceness" 2>/dev/null >/proc/self/autogroup
exec nice -n "$niceness" "$@"
