#!/bin/bash
# Runs the named tests, or all, on the image that `./dev image --test` has unpacked. Each has its
# own namespaces, so it reaches no network, and leaves no mount, process or file but its logs.
#
#     tests/image/run.sh [compose] [kubernetes] [api_server] [secrets]
set -euo pipefail
cd "$(dirname "$0")/../.."
[[ $# -gt 0 ]] || set -- compose kubernetes api_server secrets

for name in "$@"; do
    logs=$PWD/build/logs/image/$name
    rm -rf "$logs"
    mkdir -p "$logs"
    # shellcheck disable=SC2016 # the inner shell expands it
    env -i PATH="$PATH" HOME=/run TMPDIR=/run XDG_CACHE_HOME="${XDG_CACHE_HOME:-$HOME/.cache}" \
        PYTHONPATH=bench/harness IMAGE_LOGS="$logs" \
        FLOTILLA_BIN="$PWD/build/image/bundle/rootfs/usr/bin/flotilla" \
        timeout --foreground --signal=KILL 900 unshare --net --pid --mount-proc --kill-child sh -ec \
        'mount -t tmpfs run /run; ip link set lo up; /usr/bin/python3 -Bu "$0"; exit' \
        "tests/image/${name}_test.py" || [[ $? -eq 77 ]]
done
